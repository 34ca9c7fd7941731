//! Checks whether this node works as it should, and reports what prevents it: in its status, its log, and by alarms.

mod figures;
mod folder;
mod obstacle;
mod remedies;
mod signer;
mod stalled;
#[cfg(test)]
mod tests;

pub use folder::{StartFiles, problems_of_stopped};

use super::{
    lock,
    monitoring::{clocks::block_in_future, jobs::Job},
    services::{Services, peer_heads::PeerHistory},
    storage::recovery::damage::Hole,
    threads::clock::now,
};
use crate::{
    handle::StateReader,
    replica::{Alarm, WaitingFor},
    tasks,
};
use ledger::{hash::Address, keys::PublicKey, units::Height};
use obstacle::{Observations, obstacle};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

const CHECK_EVERY: Duration = Duration::from_millis(500);
/// The pause after a snapshot that has failed.
const SAVE_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// A validator that does not vote for this long needs help. One that was wiped usually votes again after a few seconds.
const NOT_VOTING_MIN: Duration = Duration::from_secs(10);

/// The words by which `tintype status` knows that state roots still differ.
pub const ANOTHER_ROOT: &str = "has signed another state root";

/// Notices what the operator does to the folder, until the task is aborted.
pub async fn watch_folder(services: &Arc<Services>, mut files: StartFiles) {
    loop {
        let shared = Arc::clone(services);
        // On a blocking thread, so that a slow disk does not hold up the network.
        let checked = tasks::spawn_blocking(move || {
            files.check(&shared.id, &shared.jobs);
            // A node whose snapshot was damaged, too, has a worse problem.
            if shared.diagnostics.lost_up_to <= Some(shared.chain.latest()) {
                Hole::check(&files.dir, shared.chain.first_block(), &shared.jobs);
            }
            shared.evidence.refresh(&shared.absence.validators());
            files
        });
        match checked.await {
            Ok(same) => files = same,
            Err(error) => return services.jobs.fails(Job::Thread("folder"), error),
        }
        save_state_after_damage(services).await;
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

/// Takes a snapshot if the next start could not rebuild the state, which may exist nowhere else.
async fn save_state_after_damage(services: &Services) {
    if Health::of(services).has_unsaved_state()
        && let Some((state, head)) = services.chain.newest_certified()
        && services.snapshots.take_now(state, head).await.is_err()
    {
        tokio::time::sleep(SAVE_AGAIN_AFTER).await;
    }
}

/// Judges a node by what the owners of its state know.
pub struct Health<'a> {
    services: &'a Services,
}

impl<'a> Health<'a> {
    pub const fn of(services: &'a Services) -> Self {
        Self { services }
    }

    /// Checks the node's health until the task is aborted.
    pub async fn watch(&self) -> Infallible {
        if let Some(why) = self.before_genesis() {
            tracing::warn!("{why}");
        }
        let mut has_warned_of_budget = false;
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            if !has_warned_of_budget && let Some(why) = self.budget_too_small() {
                tracing::warn!("{why}");
                has_warned_of_budget = true;
            }
            let head = self.services.head().map(|head| head.certificate.block);
            self.services.diagnostics.record_own_head(head);
            self.check_absence();
            self.check();
        }
    }

    /// Why this node disagrees with the chain. On an abandoned branch that is no fault of its own.
    pub fn diverged(&self) -> Option<String> {
        let went_back = self.services.diagnostics.went_back();
        self.services
            .alarms
            .diverged()
            .filter(|_| went_back.is_none())
    }

    /// Says so if this node has lost its last blocks, and no peer shows them. Its state is then
    /// older than what it has confirmed.
    pub fn lost_blocks(&self) -> Option<String> {
        let (last, chain) = (self.services.diagnostics.lost_up_to?, &self.services.chain);
        let known = chain.latest().max(chain.highest_certified());
        (known < last && self.services.spaces.is_none()).then(|| {
            let first = known.next();
            format!("this node has lost blocks {first} to {last}, and no peer shows them")
        })
    }

    /// Whether a restart may lose the state. A disk that has damaged one block may have damaged
    /// later ones, which nobody has read yet.
    fn has_unsaved_state(&self) -> bool {
        let saved = || self.services.snapshots.newest().map(|newest| newest.height);
        let noticed_at = self.services.chain.damage_noticed_at();
        noticed_at.is_some() && noticed_at > saved()
    }

    fn job_problems(&self) -> Vec<String> {
        let mut problems = self.services.jobs.problems();
        // Most of them advise a restart.
        if self.has_unsaved_state() {
            for problem in &mut problems {
                problem.push_str(". But do not stop the node before it has saved its state");
            }
        }
        problems
    }

    /// Logs a new obstacle. Raises an alarm as long as this validator does not vote, its votes do not count, or no block becomes final.
    fn check(&self) {
        if self.services.alarms.needs_upgrade().is_some() {
            return;
        }
        for alarm in self
            .votes_missing()
            .into_iter()
            .chain(self.not_voting_alarm())
            .chain(self.wrong_clocks())
        {
            self.services.alarms.raise(alarm);
        }
        let obstacle = self.obstacle();
        {
            let mut logged = lock(&self.services.diagnostics.logged_obstacle);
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
        self.services.alarms.raise(match obstacle {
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
        (!is_decided || !self.services.replica.is_downloading()).then_some(waiting)
    }

    /// What an operator may want to know although nothing is wrong, each as a sentence.
    pub fn notices(&self) -> Vec<String> {
        let Services {
            alarms,
            envelopes,
            replica,
            ..
        } = self.services;
        let saturated = envelopes.saturated_links();
        let names = saturated
            .iter()
            .map(|peer| alarms.label_of(&peer.address()));
        let mut names: Vec<String> = names.collect();
        names.sort();
        let mut notices = Vec::new();
        if !names.is_empty() {
            let links = if names.len() == 1 { "link" } else { "links" };
            notices.push(format!(
                "saturated {links} to {}: this node's clients submit more than the bandwidth carries",
                names.join(", ")
            ));
        }
        if replica.is_downloading() && self.services.chain.stalled().is_some() {
            notices.push("this node is downloading blocks over a slow link".into());
        }
        notices
    }

    /// Says how long this node still waits for the time of the genesis, if it does.
    fn before_genesis(&self) -> Option<String> {
        let left_ms = self.services.id.genesis.time.0.checked_sub(now().unix.0)?;
        self.services.chain.head().is_none().then(|| {
            format!(
                "waiting for the genesis time: the chain begins in {} s. If it should have begun, check this machine's clock and `time` in \
                 genesis.json",
                left_ms.div_ceil(1000)
            )
        })
    }

    fn budget_too_small(&self) -> Option<String> {
        let state = self.services.chain.newest_state()?;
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
        stalled::text(waiting, |validator| self.services.alarms.name_of(validator))
    }

    /// Why the node cannot follow the chain, if a reason is known.
    fn obstacle(&self) -> Option<String> {
        let Services {
            id,
            network,
            chain,
            replica,
            heads,
            sync_status,
            diagnostics,
            ..
        } = self.services;
        if let Some(proof) = diagnostics.went_back() {
            return Some(proof.to_string());
        }
        if network.is_refused() && network.peers().is_empty() {
            let key = id.node_key.to_bech32();
            return Some(format!(
                "the network is private, and this node is no member: the validators admit it with \
                 `tintype tx member add {key}`"
            ));
        }
        if network.is_refused_by_other_chain() && network.peers().is_empty() {
            return Some("a peer runs another chain, which is private: compare genesis.json and `p2p.peers` with those of the other nodes".into());
        }
        let own = id.public_key.address();
        if chain.next_validators().iter().all(|v| v.address == own) {
            let no_snapshot = diagnostics.no_snapshot();
            return no_snapshot.filter(|_| !replica.is_running());
        }
        let next = chain.latest().next();
        let has_next = |peer: &PeerHistory| peer.earliest_block.is_some_and(|first| first <= next);
        let executes_blocks = replica.is_running();
        let waits_for_blocks = executes_blocks
            && sync_status.snapshot_progress().is_none()
            && !replica.is_downloading()
            && chain.stalled().is_some();
        obstacle(&Observations {
            waited: diagnostics.elapsed(),
            peers: network.peers().len(),
            had_peer: diagnostics.had_peer(),
            had_connection: network.metrics().connections_opened > 0,
            other_chain: diagnostics.met_other_chain(),
            no_snapshot: diagnostics.no_snapshot(),
            executes_blocks,
            next,
            has_next: heads.histories_reaching(next).iter().any(has_next),
            is_left_behind: waits_for_blocks && chain.highest_certified() >= next,
        })
    }

    /// Everything that prevents this node from working as it should, each as a sentence.
    pub fn problems(&self) -> Vec<String> {
        // All other problems would follow from this one, and blame healthy nodes.
        if let Some(problem) = self.services.alarms.needs_upgrade() {
            return vec![problem];
        }
        if let Some(proof) = self.services.diagnostics.went_back() {
            return vec![proof.to_string()];
        }
        let obstacle = self.obstacle();
        // A node that gets no blocks cannot tell what the chain waits for, and would blame healthy validators.
        let waiting = self
            .waiting_for()
            .filter(|waiting| obstacle.is_none() && waiting.height > self.services.chain.latest());
        let stalled = waiting.map(|waiting| {
            let (height, text) = (waiting.height, self.text_of(&waiting));
            format!("no block becomes final: height {height} waits for {text}")
        });
        let votes_missing = self.votes_missing().map(|_| {
            "this validator's votes do not count: other validators' certificates contain none of them. No validator says that they arrive"
                .to_owned()
        });
        let obstacle = obstacle.map(|why| format!("this node cannot follow the chain: {why}"));
        let problems = self
            .before_genesis()
            .into_iter()
            .chain(self.lost_blocks())
            .chain(obstacle)
            .chain(stalled);
        let not_voting = self.not_voting_alarm().map(|alarm| alarm.to_string());
        let problems = problems.chain(votes_missing).chain(not_voting);
        let problems = problems.chain(self.signer_problem().map(|(text, _)| text));
        let problems = problems.chain(self.double_signers());
        let problems = problems.chain(self.differing_roots());
        let problems = problems.chain(self.wrong_clocks().into_iter().map(|a| a.to_string()));
        let problems = problems.chain(self.job_problems());
        let absent = self.services.absence.alarms();
        problems
            .chain(absent.iter().map(Alarm::to_string))
            .collect()
    }

    fn signer_problem(&self) -> Option<(String, api_types::Remedy)> {
        let (link, replica) = (self.services.signer.as_ref()?, &self.services.replica);
        let stalled_at = replica.waiting_for().map(|waiting| waiting.height);
        signer::problem(link.address(), link.state(), stalled_at)
    }

    fn double_signers(&self) -> Vec<String> {
        let own = self.services.id.public_key.address();
        let name = |validator: &Address| self.services.alarms.label_of(validator);
        self.services.evidence.problems(Some(own), name)
    }

    fn differing_roots(&self) -> Vec<String> {
        let mut differing = self.services.chain.differing_validators();
        // A node that has diverged differs from all, and would blame healthy validators.
        differing.retain(|_| self.services.alarms.diverged().is_none());
        let problem = |(key, height): (PublicKey, Height)| {
            let name = self.services.alarms.label_of(&key.address());
            format!(
                "validator {name} {ANOTHER_ROOT} at height {height}. Compare the states with \
                 `tintype diff`, and restart the node that has diverged"
            )
        };
        differing.into_iter().map(problem).collect()
    }

    fn wrong_clocks(&self) -> Vec<Alarm> {
        let Services {
            id,
            chain,
            diagnostics,
            ..
        } = self.services;
        let (own, height) = (id.public_key.address(), chain.latest());
        let name = |validator: &Address| self.services.alarms.label_of(validator);
        let mut wrong = diagnostics
            .clocks
            .wrong(own, &chain.next_validators(), name);
        if wrong.is_empty() {
            let head = chain.head();
            let problem = head.and_then(|head| block_in_future(head.header.time, now().unix));
            wrong.extend(problem.map(|problem| (own, problem)));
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
        votes.then(|| self.services.vote_inclusion.alarm())?
    }

    /// Returned if this validator has followed the chain for a long time without voting.
    fn not_voting_alarm(&self) -> Option<Alarm> {
        let Services {
            id, chain, replica, ..
        } = self.services;
        // A node that is catching up cannot know yet whether it may vote.
        let is_catching_up = self.services.progress().is_some();
        let why = replica.why_not_voting().filter(|_| !is_catching_up);
        let mut since = lock(&self.services.diagnostics.not_voting_since);
        let Some(why) = why else {
            *since = None;
            return None;
        };
        let since = since.get_or_insert_with(Instant::now);
        (since.elapsed() >= NOT_VOTING_MIN).then(|| Alarm::NotVoting {
            validator: id.public_key.address(),
            height: chain.latest(),
            why,
        })
    }
}
