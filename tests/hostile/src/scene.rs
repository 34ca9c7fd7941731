//! The frame of a test: a testnet with a small load, measurements before, during and after the attack, and checks of the honest nodes.
//!
//! The machine may be busy with other work, which makes the measurements noisy. So only large differences count as failures.

use crate::{
    attack::Attack,
    load,
    measure::{Monitor, Phase},
    pause::{pause, pause_async, wait_until},
    testnet::{Node, Testnet},
    validator::Validator,
};
use anyhow::{Context, Result};
use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::runtime::Runtime;

/// How long and how strictly modes are tested.
#[derive(Clone, Copy)]
pub struct Plan {
    /// How long an attack lasts.
    pub attack: Duration,
    /// How long the speed is measured before and after the attack.
    pub calm: Duration,
    /// The share of the original speed that must remain, unless a mode sets its own.
    pub pace_left_min: f64,
    /// Whether to keep the testnet's folder.
    pub keep: bool,
}

impl Plan {
    /// For manual runs.
    pub fn thorough(attack: Duration, keep: bool) -> Self {
        let calm = Duration::from_secs(4);
        Self {
            attack,
            calm,
            pace_left_min: 0.2,
            keep,
        }
    }

    /// For `run --short`, on a machine that may be busy.
    pub fn short(keep: bool) -> Self {
        let (attack, calm) = (Duration::from_secs(4), Duration::from_secs(2));
        Self {
            attack,
            calm,
            pace_left_min: 0.1,
            keep,
        }
    }
}

/// Most memory of an honest node under attack. Normally it needs about 30 MB, and its mempool can hold 64 MiB.
const MEMORY_BYTES_MAX: u64 = 400 << 20;
/// Most log output of a node: 700 MB a day.
const LOG_BYTES_PER_SECOND_MAX: f64 = 8.0 * 1024.0;
/// Most blocks a second on an idle chain. Normally it makes one.
const IDLE_PACE_MAX: f64 = 2.0;
/// A restarted validator must vote again within this time. Without an attack this takes one or two seconds.
const VOTE_LIMIT: Duration = Duration::from_secs(30);
/// How long the chain is measured without the attacker. This is enough for some rounds without a proposer.
const WITHOUT_ATTACKER: Duration = Duration::from_secs(5);
/// The validator that an attacker takes over.
const TAKEN_OVER: &str = "node3";

/// The test of one or more modes on one testnet.
pub struct Scene {
    pub testnet: Testnet,
    pub runtime: Runtime,
    pub plan: Plan,
    honest: Vec<String>,
    attacker: Option<Arc<Validator>>,
    watch: Option<Monitor>,
    load: Vec<Attack>,
    outcome: Outcome,
}

#[derive(Default)]
pub struct Outcome {
    pub phases: Vec<Phase>,
    /// Other measurements.
    pub notes: Vec<String>,
    /// Why the network did not withstand the mode. Empty if it did.
    pub failures: Vec<String>,
}

impl Scene {
    pub fn prepare(plan: Plan) -> Result<Self> {
        let testnet = Testnet::start(plan.keep)?;
        let honest = testnet.nodes()?.into_iter().map(|node| node.name).collect();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        runtime.spawn(clean_up_after_interrupt(testnet.dir().to_owned()));
        Ok(Self {
            testnet,
            runtime,
            plan,
            honest,
            attacker: None,
            watch: None,
            load: Vec::new(),
            outcome: Outcome::default(),
        })
    }

    /// Stops a validator and runs a malicious one with its key. That one behaves honestly until it is told otherwise. If an earlier mode
    /// already took over a validator, that one is used again.
    pub fn take_over_a_validator(&mut self) -> Result<Arc<Validator>> {
        let validator = match &self.attacker {
            Some(validator) => Arc::clone(validator),
            None => {
                self.testnet
                    .tintype(&format!("testnet stop {TAKEN_OVER}"))?;
                self.honest.retain(|name| name != TAKEN_OVER);
                Validator::start(&self.testnet, TAKEN_OVER, &self.runtime)?
            }
        };
        self.attacker = Some(Arc::clone(&validator));
        Ok(validator)
    }

    /// The nodes that are not taken over.
    pub fn honest_nodes(&self) -> Result<Vec<Node>> {
        self.honest
            .iter()
            .map(|name| self.testnet.node(name))
            .collect()
    }

    /// Measures the speed before the attack. If a validator is taken over, first waits until it votes.
    pub fn measure_before(&mut self) -> Result<()> {
        let names: Vec<&str> = self.honest.iter().map(String::as_str).collect();
        self.load = load::start(&self.testnet, &names[..3])?;
        self.watch = Some(Monitor::start(self.honest_nodes()?));
        // The first blocks are slower, because the clients are still connecting.
        pause(Duration::from_secs(1));
        if self.attacker.is_some() {
            self.wait_for_vote_of(TAKEN_OVER)?;
        }
        self.measure("before", self.plan.calm);
        Ok(())
    }

    /// Measures the speed of an idle chain before the attack.
    pub fn measure_before_idle(&mut self) -> Result<()> {
        self.watch = Some(Monitor::start(self.honest_nodes()?));
        pause(Duration::from_secs(1));
        self.measure("before", self.plan.calm);
        Ok(())
    }

    /// Measures an idle chain during the attack, and checks that it stays idle.
    pub fn measure_during_idle(&mut self) {
        let phase = self.measure("during", self.plan.attack);
        let pace = phase.blocks_per_second;
        let why =
            format!("an idle chain made {pace:.1} blocks/s, expected at most {IDLE_PACE_MAX}");
        self.expect(pace <= IDLE_PACE_MAX, why);
        self.expect_small_resources(&phase);
    }

    /// Restarts a validator after `away`, and checks that it votes again.
    pub fn restart(&mut self, name: &str, away: Duration) -> Result<()> {
        self.restart_after(name, |_| {
            pause(away);
            Ok(())
        })
    }

    /// Like [`restart`](Self::restart), but runs `meanwhile` while the node is stopped.
    pub fn restart_after(
        &mut self,
        name: &str,
        meanwhile: impl FnOnce(&Node) -> Result<()>,
    ) -> Result<()> {
        self.testnet.tintype(&format!("testnet stop {name}"))?;
        let node = self.testnet.node(name)?;
        meanwhile(&node)?;
        // The command may fail or take long. What counts is the vote.
        if let Err(error) = self.testnet.tintype(&format!("testnet start {name}")) {
            self.note(format!("{error}"));
        }
        self.expect_vote_of(name)
    }

    /// Checks that a validator's vote appears in a new block.
    pub fn expect_vote_of(&mut self, name: &str) -> Result<()> {
        let begun = Instant::now();
        let voted = self.wait_for_vote_of(name);
        let seconds = begun.elapsed().as_secs_f64();
        match voted {
            Ok(()) => self.note(format!("{name} voted again after {seconds:.1} s")),
            Err(error) => self.expect(false, format!("{name} does not vote again: {error}")),
        }
        Ok(())
    }

    /// Waits until another node has a new block with this validator's vote.
    fn wait_for_vote_of(&self, name: &str) -> Result<()> {
        let address = self.testnet.node(name)?.key.address().to_string();
        let others = self.honest_nodes()?;
        let witness = others
            .iter()
            .find(|other| other.name != name)
            .context("there is no other node")?;
        // Older blocks can contain votes from before the restart.
        let known = wait_until("the others have blocks", VOTE_LIMIT, || witness.height())?;
        wait_until("a block with its vote", VOTE_LIMIT, || {
            let (height, signers) = witness.newest_block()?;
            (height > known + 1 && signers.contains(&address)).then_some(())
        })
    }

    /// Measures the speed during the attack, and checks that the chain keeps going.
    pub fn measure_during(&mut self) {
        self.measure_during_with_pace(self.plan.pace_left_min);
    }

    /// Like [`measure_during`](Self::measure_during), but with another minimum share of the original speed. At least one block is always
    /// required.
    pub fn measure_during_with_pace(&mut self, left_min: f64) {
        let phase = self.measure("during", self.plan.attack);
        self.expect_pace(&phase, left_min);
        self.expect_small_resources(&phase);
    }

    /// Measures the chain while the attackers exist, and again after they are dropped.
    pub fn withstand<T>(&mut self, attackers: T) -> Result<()> {
        self.measure_during();
        drop(attackers);
        self.measure_after();
        Ok(())
    }

    /// Like [`Self::withstand`], for a validator that then falls silent before it is honest again.
    pub fn withstand_and_miss<T>(&mut self, attack: T, validator: &Validator) -> Result<()> {
        self.measure_during();
        drop(attack);
        validator.replace_messages(|_, _| Vec::new());
        // The chain is slower without it, because its turns time out.
        let goes_on = self.measure("alone", WITHOUT_ATTACKER).blocks_per_second > 0.0;
        self.expect(
            goes_on,
            "the other validators make no blocks without the attacker",
        );
        validator.behave_honestly();
        self.measure_after();
        Ok(())
    }

    /// Measures the speed after the attack, and checks that the chain keeps going.
    pub fn measure_after(&mut self) {
        let phase = self.measure("after", self.plan.calm);
        self.expect_pace(&phase, self.plan.pace_left_min);
    }

    pub fn note(&mut self, text: impl Into<String>) {
        self.outcome.notes.push(text.into());
    }

    /// Reports a failure unless `holds`.
    pub fn expect(&mut self, holds: bool, failure: impl Into<String>) {
        if !holds {
            self.outcome.failures.push(failure.into());
        }
    }

    /// Ends a mode and returns its result. The testnet keeps running for the next mode.
    pub fn end_mode(&mut self) -> Outcome {
        self.load.clear();
        self.watch = None;
        if let Some(attacker) = &self.attacker {
            attacker.behave_honestly();
            attacker.claim_status(None);
        }
        std::mem::take(&mut self.outcome)
    }

    /// Stops the testnet.
    pub fn close(self) {
        if let Some(attacker) = &self.attacker {
            attacker.stop();
        }
        self.runtime.shutdown_background();
    }

    fn measure(&mut self, name: &'static str, time: Duration) -> Phase {
        let Some(watch) = &self.watch else {
            unreachable!("a mode measures before its attack")
        };
        let phase = watch.measure(name, time);
        self.outcome.phases.push(phase.clone());
        phase
    }

    fn expect_pace(&mut self, phase: &Phase, left_min: f64) {
        let before = self
            .outcome
            .phases
            .first()
            .map_or(0.0, |phase| phase.blocks_per_second);
        let (name, pace, least) = (phase.name, phase.blocks_per_second, before * left_min);
        let why = format!("{name}: {pace:.1} blocks/s, expected at least {least:.1}");
        self.expect(pace >= least && pace > 0.0, why);
    }

    fn expect_small_resources(&mut self, phase: &Phase) {
        for (name, memory) in &phase.memory {
            match memory {
                None => self.expect(false, format!("{name} has stopped")),
                Some(bytes) => {
                    let why = format!("{name} used {} MB of memory", bytes >> 20);
                    self.expect(*bytes <= MEMORY_BYTES_MAX, why);
                }
            }
        }
        let kib = phase.log_bytes_per_second / 1024.0;
        let most = LOG_BYTES_PER_SECOND_MAX * phase.memory.len() as f64;
        let why = format!("the nodes wrote {kib:.0} KiB of log a second");
        self.expect(phase.log_bytes_per_second <= most, why);
    }
}

/// After Ctrl-C the launcher stops the nodes by itself. This removes their folder.
async fn clean_up_after_interrupt(dir: PathBuf) {
    if tokio::signal::ctrl_c().await.is_ok() {
        pause_async(Duration::from_secs(2)).await;
        let _ = std::fs::remove_dir_all(dir);
        std::process::exit(130);
    }
}
