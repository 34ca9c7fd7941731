//! Observes a running node for its [diagnosis](crate::diagnosis), and raises its alarms.

mod facts;
mod figures;
mod folder;
mod notices;
mod saving;
mod stalled;
#[cfg(test)]
mod tests;

pub use folder::{StartFiles, faults_of_stopped};
pub use saving::save_before_exit;

use super::{
    chain_view::Tip,
    lock,
    monitoring::{
        clocks::block_in_future,
        jobs::{Job, Jobs},
    },
    services::{Monitor, Peers, Services},
    storage::recovery::damage::Hole,
    threads::{clock::now, limit},
};
use crate::{
    diagnosis::obstacle,
    replica::{Alarm, WaitingFor},
    tasks,
};
use api_types::{Problem, ProblemKind};
use ledger::{hash::Address, keys::PublicKey, units::Height};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

const CHECK_EVERY: Duration = Duration::from_millis(500);
/// The pause between the repeats of a write that has failed.
const RETRY_EVERY: Duration = Duration::from_secs(10);
/// A validator that does not vote for this long needs help. One that was wiped usually votes again after a few seconds.
const NOT_VOTING_MIN: Duration = Duration::from_secs(10);

/// Checks the node's health until the task is aborted.
pub async fn watch(services: &Services) -> Infallible {
    if let Some(why) = Health::of(services).before_genesis() {
        tracing::warn!("{why}");
    }
    let mut has_warned_of_budget = false;
    loop {
        let is_due = services.monitor.absence.is_check_due.notified();
        let _ = tokio::time::timeout(CHECK_EVERY, is_due).await;
        check_threads(&services.monitor.jobs);
        let health = Health::of(services);
        if !has_warned_of_budget && let Some(why) = health.budget_too_small() {
            tracing::warn!("{why}");
            has_warned_of_budget = true;
        }
        let head = services.head().map(|head| head.certificate.block);
        services.monitor.diagnostics.record_own_head(head);
        health.check_absence();
        health.check();
    }
}

fn check_threads(jobs: &Jobs) {
    let started = tasks::spawn_thread("check", || ());
    let explain = |_| format!("{}; {}", limit::describe(), limit::HELP);
    jobs.report(Job::StartThreads, started.map_err(explain));
}

/// Repeats the failed writes whose owners would otherwise wait for new data, which may never come.
fn retry_failed_writes(services: &Services) {
    let (monitor, intake) = (&services.monitor, &services.intake);
    if monitor.jobs.is_failing(Job::StoreAccepted) {
        // The result goes to the job.
        let _ = intake.transactions.store(services.chain.latest(), &[]);
    }
    if monitor.jobs.is_failing(Job::StoreApprovals) {
        intake.upgrades.save_again();
    }
    monitor.evidence.store_again();
}

/// Notices what the operator does to the folder, until the task is aborted.
pub async fn watch_folder(services: &Arc<Services>, mut files: StartFiles) {
    let mut retried_at = Instant::now();
    loop {
        let is_retry_due = retried_at.elapsed() >= RETRY_EVERY;
        if is_retry_due {
            retried_at = Instant::now();
        }
        let shared = Arc::clone(services);
        // On a blocking thread, so that a slow disk does not hold up the network.
        let checked = tasks::spawn_blocking(move || {
            let monitor = &shared.monitor;
            files.check(&shared.id, &monitor.jobs);
            let is_replaced = files.dir.replaced().exists();
            monitor.diagnostics.set_replaced(is_replaced);
            // A node whose snapshot was damaged, too, has a worse problem.
            if monitor.diagnostics.lost_up_to <= Some(shared.chain.latest()) {
                Hole::check(&files.dir, shared.chain.first_block(), &monitor.jobs);
            }
            monitor.evidence.refresh(&monitor.absence.validators());
            if is_retry_due {
                retry_failed_writes(&shared);
            }
            files
        });
        match checked.await {
            Ok(same) => files = same,
            Err(error) => return services.monitor.jobs.fails(Job::Thread("folder"), error),
        }
        saving::save_state_after_damage(&services.chain, &services.snapshots).await;
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

/// Reads what the owners of a node's state know about its health, at one height.
pub struct Health<'a> {
    services: &'a Services,
    monitor: &'a Monitor,
    peers: &'a Peers,
    tip: Arc<Tip>,
}

impl<'a> Health<'a> {
    pub fn of(services: &'a Services) -> Self {
        Self::at(services, services.chain.tip())
    }

    pub const fn at(services: &'a Services, tip: Arc<Tip>) -> Self {
        Self {
            services,
            monitor: &services.monitor,
            peers: &services.peers,
            tip,
        }
    }

    /// Why this node disagrees with the chain. On an abandoned branch that is no fault of its own.
    pub fn diverged(&self) -> Option<String> {
        let went_back = self.monitor.diagnostics.went_back();
        self.monitor
            .alarms
            .diverged()
            .filter(|_| went_back.is_none())
    }

    /// Says so if this node has lost its last blocks, and no peer shows them. Its state is then
    /// older than what it has confirmed.
    pub fn lost_blocks(&self) -> Option<String> {
        let last = self.monitor.diagnostics.lost_up_to?;
        let known = self.tip.height.max(self.services.chain.highest_certified());
        (known < last && self.services.spaces.is_none()).then(|| {
            let first = known.next();
            format!("this node has lost blocks {first} to {last}, and no peer shows them")
        })
    }

    /// Logs a new obstacle. Raises an alarm as long as this validator does not vote, its votes do not count, or no block becomes final.
    fn check(&self) {
        if self.monitor.alarms.needs_upgrade().is_some() || self.diverged().is_some() {
            return;
        }
        for alarm in self
            .votes_missing()
            .into_iter()
            .chain(self.not_voting_alarm())
            .chain(self.wrong_clocks())
        {
            self.monitor.alarms.raise(alarm);
        }
        let obstacle = match self.monitor.diagnostics.went_back() {
            Some(proof) => Some(proof.to_string()),
            None => obstacle(&self.observations()),
        };
        {
            let mut logged = lock(&self.monitor.diagnostics.logged_obstacle);
            if *logged != obstacle
                && let Some(obstacle) = &obstacle
            {
                tracing::warn!("this node cannot follow the chain: {obstacle}");
            }
            logged.clone_from(&obstacle);
        }
        let Some(waiting) = self.waiting_for() else {
            return;
        };
        let height = waiting.height;
        self.monitor.alarms.raise(match obstacle {
            Some(why) => Alarm::CannotFollow { height, why },
            None => Alarm::Stalled {
                height,
                waiting_for: self.text_of(&waiting),
            },
        });
    }

    /// What a stalled height waits for. `None` if it is decided, and its block is arriving.
    fn waiting_for(&self) -> Option<WaitingFor> {
        let waiting = self.services.replica.waiting_for()?;
        let is_decided = self.services.chain.highest_certified() >= waiting.height;
        (!is_decided || !self.peers.driver.is_downloading()).then_some(waiting)
    }

    /// Says how long this node still waits for the time of the genesis, if it does.
    fn before_genesis(&self) -> Option<String> {
        let left_ms = self.services.id.genesis.time.0.checked_sub(now().unix.0)?;
        self.tip.head.is_none().then(|| {
            format!(
                "waiting for the genesis time: the chain begins in {} s. If it should have begun, check this machine's clock and `time` in \
                 genesis.json",
                left_ms.div_ceil(1000)
            )
        })
    }

    fn budget_too_small(&self) -> Option<String> {
        let state = self.tip.state.as_ref()?;
        let (least, budget) = (
            state.least_budget()?,
            state.tree().memory()?.usage().budget_bytes,
        );
        (budget < least).then(|| {
            format!(
                "state.memory is too small for the index of this state, so the node can exceed \
                 it: set it to at least {}MiB",
                least.div_ceil(1 << 20)
            )
        })
    }

    fn text_of(&self, waiting: &WaitingFor) -> String {
        stalled::text(waiting, |validator| self.monitor.alarms.name_of(validator))
    }

    fn double_signers(&self) -> Vec<String> {
        let own = self.services.id.public_key.address();
        let name = |validator: &Address| self.monitor.alarms.label_of(validator);
        self.monitor.evidence.problems(Some(own), name)
    }

    fn differing_roots(&self) -> Vec<Problem> {
        let mut differing = self.services.chain.differing_validators();
        // A node that has diverged differs from all, and would blame healthy validators.
        differing.retain(|_| self.monitor.alarms.diverged().is_none());
        let problem = |(key, height): (PublicKey, Height)| {
            let name = self.monitor.alarms.label_of(&key.address());
            let text = format!("validator {name} has signed another state root at height {height}");
            Problem::new(ProblemKind::RootDiffers, text).about(key.address(), height)
        };
        differing.into_iter().map(problem).collect()
    }

    fn differing_clocks(&self) -> Vec<(Address, String)> {
        let own = self.services.id.public_key.address();
        let validators = &self.tip.next_validators;
        let name = |validator: &Address| self.monitor.alarms.label_of(validator);
        self.monitor.diagnostics.clocks.wrong(own, validators, name)
    }

    fn block_in_future(&self) -> Option<String> {
        block_in_future(self.tip.head.as_ref()?.header.time, now().unix)
    }

    fn wrong_clocks(&self) -> Vec<Alarm> {
        let own = self.services.id.public_key.address();
        let height = self.tip.height;
        let mut wrong = self.differing_clocks();
        if wrong.is_empty() {
            wrong.extend(self.block_in_future().map(|problem| (own, problem)));
        }
        let alarm = |(node, problem)| Alarm::ClockWrong {
            node,
            height,
            problem,
        };
        wrong.into_iter().map(alarm).collect()
    }

    fn votes_missing(&self) -> Option<Alarm> {
        let votes = self.services.replica.is_voting();
        votes.then(|| self.monitor.vote_inclusion.alarm())?
    }

    /// Returned if this validator has followed the chain for a long time without voting.
    fn not_voting_alarm(&self) -> Option<Alarm> {
        let Services { id, replica, .. } = self.services;
        // A node that is catching up cannot know yet whether it may vote.
        let is_catching_up = self.services.progress_from(self.tip.height).is_some();
        let why = replica.why_not_voting().filter(|_| !is_catching_up);
        let mut since = lock(&self.monitor.diagnostics.not_voting_since);
        let Some(why) = why else {
            *since = None;
            return None;
        };
        let since = since.get_or_insert_with(Instant::now);
        (since.elapsed() >= NOT_VOTING_MIN).then(|| Alarm::NotVoting {
            validator: id.public_key.address(),
            height: self.tip.height,
            why,
        })
    }
}
