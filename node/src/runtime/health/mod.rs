//! Checks whether this node works as it should, and reports what prevents it: in its status, its log, and by alarms.

mod figures;
mod obstacle;
mod stalled;
#[cfg(test)]
mod tests;

use super::{
    lock,
    monitoring::{
        absence::AbsenceWatch, alarms::Alarms, diagnostics::WentBack, instruments::Instruments,
        vote_inclusion::VoteInclusion,
    },
    network::peer_heads::PeerHistory,
    replica_thread::now,
    sync::SyncContext,
};
use crate::{
    handle::{Backend, VotesIncluded},
    replica::{Alarm, WaitingFor},
};
use obstacle::{Observations, obstacle};
use std::{
    convert::Infallible,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

const CHECK_EVERY: Duration = Duration::from_millis(500);
/// A validator that does not vote for this long needs help. One that was wiped usually votes again after a few seconds.
const NOT_VOTING_MIN: Duration = Duration::from_secs(10);

pub struct Health {
    context: Arc<SyncContext>,
    pub alarms: Arc<Alarms>,
    pub absence: Arc<AbsenceWatch>,
    instruments: Arc<Instruments>,
    vote_inclusion: Arc<VoteInclusion>,
    /// The last obstacle that was logged.
    logged: Mutex<Option<String>>,
    /// Since when this validator follows the chain without voting.
    not_voting_since: Mutex<Option<Instant>>,
}

impl Health {
    pub fn new(
        context: &Arc<SyncContext>,
        alarms: &Arc<Alarms>,
        absence: &Arc<AbsenceWatch>,
        instruments: &Arc<Instruments>,
        vote_inclusion: &Arc<VoteInclusion>,
    ) -> Arc<Self> {
        Arc::new(Self {
            context: Arc::clone(context),
            alarms: Arc::clone(alarms),
            absence: Arc::clone(absence),
            instruments: Arc::clone(instruments),
            vote_inclusion: Arc::clone(vote_inclusion),
            logged: Mutex::default(),
            not_voting_since: Mutex::default(),
        })
    }

    /// Checks the node's health until the task is aborted.
    pub async fn watch(&self, node: &dyn Backend) -> Infallible {
        if let Some(why) = self.before_genesis() {
            tracing::warn!("{why}");
        }
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            self.check_absence(node);
            self.check();
        }
    }

    /// Logs a new obstacle. Raises an alarm as long as this validator does not vote, its votes do not count, or no block becomes final.
    fn check(&self) {
        if self.alarms.needs_upgrade().is_some() {
            return;
        }
        for alarm in self
            .votes_missing()
            .into_iter()
            .chain(self.not_voting_alarm())
        {
            self.alarms.raise(alarm);
        }
        let obstacle = self.obstacle();
        {
            let mut logged = lock(&self.logged);
            if *logged != obstacle
                && let Some(obstacle) = &obstacle
            {
                tracing::warn!("this node cannot follow the chain: {obstacle}");
            }
            logged.clone_from(&obstacle);
        }
        let Some(waiting) = self.context.replica.waiting_for() else {
            return;
        };
        let height = waiting.height;
        self.alarms.raise(match obstacle {
            Some(why) => Alarm::CannotFollow { height, why },
            None => Alarm::Stalled {
                height,
                waiting_for: self.text_of(&waiting),
            },
        });
    }

    /// Says how long this node still waits for the time of the genesis, if it does.
    fn before_genesis(&self) -> Option<String> {
        let left_ms = self.context.id.genesis.time.0.checked_sub(now().unix.0)?;
        self.context.chain.head().is_none().then(|| {
            format!(
                "waiting for the genesis time: the chain begins in {} s. If it should have begun, check this machine's clock and `time` in \
                 genesis.json",
                left_ms.div_ceil(1000)
            )
        })
    }

    fn text_of(&self, waiting: &WaitingFor) -> String {
        stalled::text(waiting, |validator| self.alarms.name_of(validator))
    }

    /// Why the node cannot follow the chain, if a reason is known.
    fn obstacle(&self) -> Option<String> {
        let SyncContext {
            id,
            network,
            chain,
            replica,
            heads,
            status,
            diagnostics,
            ..
        } = &*self.context;
        if let Some(WentBack { from, to, .. }) = diagnostics.went_back() {
            return Some(format!(
                "the chain went back: a peer has a block of height {to} that is newer than this node's of height \
                 {from}, as after `tintype testnet load`. This node's data is not the chain's any more: \
                 replace it with a new node"
            ));
        }
        let own = id.public_key.address();
        if chain.next_validators().iter().all(|v| v.address == own) {
            let no_snapshot = diagnostics.no_snapshot();
            return no_snapshot.filter(|_| !replica.is_running());
        }
        let next = chain.latest().next();
        let has_next = |peer: &PeerHistory| peer.earliest_block.is_some_and(|first| first <= next);
        let executes_blocks = replica.is_running();
        let waits_for_blocks =
            executes_blocks && status.snapshot_progress().is_none() && chain.stalled().is_some();
        obstacle(&Observations {
            waited: diagnostics.elapsed(),
            peers: network.peers().len(),
            had_peer: diagnostics.had_peer(),
            had_connection: network.metrics().connections_opened > 0,
            other_chain: diagnostics.met_other_chain(),
            no_snapshot: diagnostics.no_snapshot(),
            executes_blocks,
            next,
            has_next: heads.histories().iter().any(has_next),
            is_left_behind: waits_for_blocks && chain.highest_certified() >= next,
        })
    }

    /// Everything that prevents this node from working as it should, each as a sentence.
    pub fn problems(&self) -> Vec<String> {
        // All other problems would follow from this one, and blame healthy nodes.
        if let Some(problem) = self.alarms.needs_upgrade() {
            return vec![problem];
        }
        let obstacle = self.obstacle();
        // A node that gets no blocks cannot tell what the chain waits for, and would blame healthy validators.
        let waiting = self.context.replica.waiting_for();
        let waiting = waiting
            .filter(|waiting| obstacle.is_none() && waiting.height > self.context.chain.latest());
        let stalled = waiting.map(|waiting| {
            let (height, text) = (waiting.height, self.text_of(&waiting));
            format!("no block becomes final: height {height} waits for {text}")
        });
        let votes_missing = self.votes_missing().map(|_| {
            "this validator's votes do not count: other validators' certificates contain none of them. They do not arrive, or always arrive too late"
                .to_owned()
        });
        let obstacle = obstacle.map(|why| format!("this node cannot follow the chain: {why}"));
        let problems = self
            .before_genesis()
            .into_iter()
            .chain(obstacle)
            .chain(stalled);
        let not_voting = self.not_voting_alarm().map(|alarm| alarm.to_string());
        let problems = problems.chain(votes_missing).chain(not_voting);
        let problems = problems.chain(self.alarms.own_equivocation());
        let problems = problems.chain(self.context.jobs.problems());
        let absent = self.absence.alarms();
        problems
            .chain(absent.iter().map(Alarm::to_string))
            .collect()
    }

    fn votes_missing(&self) -> Option<Alarm> {
        let votes = self.context.replica.is_voting();
        votes.then(|| self.vote_inclusion.alarm())?
    }

    /// Returned if this validator has followed the chain for a long time without voting.
    fn not_voting_alarm(&self) -> Option<Alarm> {
        let SyncContext {
            id, chain, replica, ..
        } = &*self.context;
        // A node that is catching up cannot know yet whether it may vote.
        let is_catching_up = self.context.progress().is_some();
        let why = replica.why_not_voting().filter(|_| !is_catching_up);
        let mut since = lock(&self.not_voting_since);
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

    /// How many of the last certificates made by other validators have this validator's vote.
    pub fn votes_included(&self) -> Option<VotesIncluded> {
        self.vote_inclusion.recent()
    }
}
