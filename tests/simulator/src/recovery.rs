//! Ends the faults of a world, and checks that the network recovers.
//!
//! Links, clocks, disks and processors are good from then on, though delayed packets still arrive.
//! Faulty validators continue or fall silent. Soon every honest node must have caught up and vote,
//! and every accepted transaction that can be in a block must be in one. Once a quorum of honest
//! validators works on a height, it must be decided within a bounded number of rounds.

use super::{Event, RunSummary, Simulation, Violation, World, clocks::Clock};
use ledger::units::{Height, Power, Round};
use replica::Replica;
use std::collections::BTreeMap;

/// Rounds that a height may take beyond one turn of each validator. It may need a whole turn,
/// since only one validator may know the block on which others are locked.
const SPARE_ROUNDS: u64 = 3;
/// The longest time without a new round or block. Validators repeat their messages after five
/// seconds in the first round, and after half as much more in each later one.
const SILENCE_US_MAX: u64 = 120_000_000;
/// Blocks that all honest nodes must commit after the faults.
const BLOCKS_AFTER: u64 = 3;
/// The time after the first new block in which everything must have settled, and the blocks.
const SETTLE_US_MAX: u64 = 60_000_000;
const SETTLE_BLOCKS_MAX: u64 = 60;
/// The faults end within this time after their last block, so at any step of a round.
const END_WITHIN_US: u64 = 300_000;

/// How far the honest nodes have come.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The highest round that one of them has reached at each height.
    rounds: BTreeMap<Height, Round>,
    /// When one of them last reached a new round or height.
    at_us: u64,
    ended: Option<FaultsEnded>,
}

#[derive(Debug)]
struct FaultsEnded {
    height: Height,
    /// When the faults ended, or an operator last restarted a node.
    at_us: u64,
    /// The round from which the bound of each height is counted.
    rounds: BTreeMap<Height, Round>,
    /// When the first block after the faults was committed.
    resumed_at_us: Option<u64>,
}

impl Simulation {
    /// Runs with faults for the world's blocks or time, and then until the network has recovered.
    ///
    /// # Errors
    /// [`Violation`] if something happened that must never happen, or the network did not recover.
    pub fn run_until_recovered(mut self) -> Result<RunSummary, Violation> {
        self.schedule(self.world.faulty_ms * 1_000, Event::EndFaults);
        while !self.have_faults_ended() && self.height().0 < self.world.faulty_blocks {
            self.handle_next()?;
        }
        let after_us = self.random.below(END_WITHIN_US);
        self.schedule(after_us, Event::EndFaults);
        while !self.has_recovered()? {
            self.handle_next()?;
        }
        self.finish()
    }

    pub(super) const fn have_faults_ended(&self) -> bool {
        self.progress.ended.is_some()
    }

    pub(super) fn end_faults(&mut self) {
        if self.have_faults_ended() {
            return;
        }
        self.note(format_args!("the faults end"));
        let world = self.world;
        let calm = World::calm(self.world.seed);
        self.world = World {
            loss_percent: 0,
            delay_us_max: world.delay_us_max.min(calm.delay_us_max),
            partitions: false,
            one_way_partitions: false,
            slow_links: false,
            clock_jumps: false,
            freezes: None,
            crash_every: None,
            wipe_percent: 0,
            outage: None,
            transactions_per_second: world.transactions_per_second.min(2),
            ..world
        };
        let good = self.good_links();
        let before = std::mem::replace(&mut self.links, good);
        self.reconnect(&before);
        for node in 0..self.nodes.len() {
            self.nodes[node].clock = Clock::TRUE;
            self.nodes[node].disk.crash_in = None;
            self.nodes[node].machine.become_fast();
            if world.faulty_ones_quit && !self.is_honest(node) {
                self.stop(node);
            }
        }
        self.progress.at_us = self.now_us;
        self.progress.ended = Some(FaultsEnded {
            height: self.height(),
            at_us: self.now_us,
            rounds: self.progress.rounds.clone(),
            resumed_at_us: None,
        });
    }

    /// Restarts the time to settle, because a node's sync starts over with its process.
    pub(super) const fn record_restart_by_operator(&mut self) {
        if let Some(ended) = &mut self.progress.ended {
            ended.at_us = self.now_us;
        }
    }

    /// Whether a faulty validator has fallen silent for ever.
    pub(super) fn has_quit(&self, node: usize) -> bool {
        self.world.faulty_ones_quit && self.have_faults_ended() && !self.is_honest(node)
    }

    /// Records the round that an honest node has reached at a height, and checks its bound.
    pub(super) fn record_round(&mut self, height: Height, round: Round) -> Result<(), Violation> {
        let progress = &mut self.progress;
        if progress.rounds.get(&height) >= Some(&round) {
            return Ok(());
        }
        progress.rounds.insert(height, round);
        progress.at_us = self.now_us;
        let has_honest_quorum = self.has_honest_quorum(height);
        let Some(ended) = &mut self.progress.ended else {
            return Ok(());
        };
        // A faulty validator can delay an honest one's sync, and make every round fail meanwhile.
        if !has_honest_quorum && self.now_us <= ended.at_us + SETTLE_US_MAX {
            ended.rounds.insert(height, round);
        }
        let first = ended.rounds.get(&height).copied().unwrap_or_default();
        let rounds = u64::from(round.0 - first.0) + 1;
        self.report.rounds_after_faults = self.report.rounds_after_faults.max(rounds);
        if rounds > self.world.rounds_per_turn() + SPARE_ROUNDS {
            Err(self.not_recovered(&format!("height {height} takes {rounds} rounds")))
        } else {
            Ok(())
        }
    }

    /// Whether a quorum of honest validators has begun this height, or an honest node has decided it.
    fn has_honest_quorum(&self, height: Height) -> bool {
        let has_begun = |replica: &&Replica| {
            replica
                .waiting_for()
                .is_some_and(|waiting| waiting.height == height)
        };
        let mut power = Power(0);
        for node in &self.nodes[self.honest()] {
            if node.disk.height() >= height {
                return true;
            }
            if let Some(replica) = node.replica.as_ref().filter(has_begun) {
                let validators = replica.state().next_validators();
                power.0 += validators.get(&node.address).map_or(0, |own| own.power.0);
                if validators.is_quorum(power) {
                    return true;
                }
            }
        }
        false
    }

    fn has_recovered(&mut self) -> Result<bool, Violation> {
        let height = self.height();
        let now_us = self.now_us;
        let Some(ended) = &mut self.progress.ended else {
            return Ok(false);
        };
        let before = ended.height;
        let mut is_overdue = false;
        if height > before {
            let resumed_at_us = *ended.resumed_at_us.get_or_insert(now_us);
            let deadline_us = resumed_at_us.max(ended.at_us) + SETTLE_US_MAX;
            is_overdue = now_us > deadline_us && height > before.after(SETTLE_BLOCKS_MAX);
        }
        if now_us > self.progress.at_us + SILENCE_US_MAX {
            return Err(self.not_recovered("no round begins"));
        }
        match self.unsettled(before.after(BLOCKS_AFTER)) {
            Some(what) if is_overdue => Err(self.not_recovered(what)),
            unsettled => Ok(unsettled.is_none()),
        }
    }

    /// What has not recovered yet, if anything.
    fn unsettled(&self, height: Height) -> Option<&'static str> {
        let honest = || self.honest().map(|node| self.nodes[node].replica.as_ref());
        if !honest().all(|r| r.is_some_and(|r| r.state().height() >= height)) {
            Some("a node does not catch up")
        } else if honest().flatten().any(|r| r.why_not_voting().is_some()) {
            Some("a validator does not vote")
        } else if honest().flatten().any(|r| self.accepted.has_due(r.state())) {
            Some("an accepted transaction gets into no block")
        } else if self.honest().any(|node| self.can_backfill(node)) {
            Some("a backfill does not finish")
        } else {
            None
        }
    }

    fn not_recovered(&self, what: &str) -> Violation {
        let position = |node: usize| match &self.nodes[node].replica {
            Some(replica) => format!("{}/{}", replica.state().height().next(), replica.round()),
            None if self.nodes[node].process.is_some() => "syncing".into(),
            None => "down".into(),
        };
        let positions: Vec<String> = (0..self.nodes.len()).map(position).collect();
        Violation::NotRecovered {
            seed: self.world.seed,
            what: what.into(),
            positions: positions.join(" "),
        }
    }
}
