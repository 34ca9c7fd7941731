//! Chooses between blocks and a snapshot.
//!
//! The caller repeats [`Planner::next`] and does what each [`SyncStep`] says. A running replica's
//! state is never replaced. After a download the node starts over from its folder, as after a crash.
//!
//! # Trust
//! What peers claim to have decides only what is tried. A false offer costs one attempt. A false
//! claim to have the next block delays a snapshot by 35 seconds for each key, or longer if the peer
//! trickles an answer.

use crate::{
    SyncFacts, SyncMode, Time,
    heads::is_quorum,
    rules::{self, JoinConditions, LAG_MIN, Plan, WAIT_FOR_OFFERS},
    trust::TrustSearch,
};
use ledger::{light::Checkpoint, units::Height};
use std::time::Duration;

/// How often a starting node looks at its peers' offers.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often a running node checks how far it is behind.
const LAG_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a starting node may take to fetch a newer snapshot. Peers can offer snapshots that do
/// not exist, or send them slowly.
const FETCH_BEFORE_START_MAX: Duration = Duration::from_secs(10);
/// The pause before a new node searches again for a snapshot that it cannot do without.
const JOIN_RETRY_AFTER: Duration = Duration::from_secs(1);
/// The pause of a running node after a snapshot could not be fetched, or came too late.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// The next block counts as gone when all peers that claim it have withheld it for this time.
/// An honest peer may fail a few requests, and a snapshot leaves a gap in this node's history.
const WITHHELD_MAX: Duration = Duration::from_secs(15);
/// More configured peers are dialled in turn, and each dead host delays the others by this time.
const DIALLED_AT_ONCE_MAX: usize = 16;
const TIME_PER_DIAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub struct SyncSettings {
    pub mode: SyncMode,
    /// The block that the operator trusts.
    pub checkpoint: Option<Checkpoint>,
    /// The number of peers in the configuration.
    pub configured_peers: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The node has no state.
    Joining,
    /// The node has a state, and its replica does not run yet.
    Starting {
        /// Whether the state is a snapshot that this process has just fetched.
        has_fetched: bool,
    },
    Running,
}

pub enum SyncStep<P> {
    /// Ask again after this time.
    Wait(Duration, WaitReason),
    /// Run the search, download a snapshot that its validators have signed, and start from that.
    /// If this fails or exceeds `time_max`, call [`Planner::record_failure`] and ask again.
    Fetch {
        trust: Box<TrustSearch<P>>,
        time_max: Option<Duration>,
    },
    /// Start the replica from the node's own state or else the genesis, for this reason.
    ExecuteBlocks(&'static str),
    /// Start over, so that the replica reads what it has signed for its next height.
    RestartToVote,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    Undecided,
    /// No offered snapshot is worth fetching.
    BlocksSuffice,
    /// The chain continues another one, so its genesis gives no state to execute blocks on.
    NeedsFirstSnapshot,
}

pub struct Planner {
    settings: SyncSettings,
    stage: Stage,
    /// Since when a joining node has waited for offers.
    waiting_since: Duration,
    failed_at: Option<Duration>,
    /// `None` until a running node has been looked at once.
    progress: Option<BlockProgress>,
}

#[derive(Clone, Copy)]
struct BlockProgress {
    start: Height,
    /// The height at the last check.
    latest: Height,
    withheld_since: Option<Duration>,
}

impl Planner {
    pub const fn new(settings: SyncSettings, stage: Stage) -> Self {
        Self {
            settings,
            stage,
            waiting_since: Duration::ZERO,
            failed_at: None,
            progress: None,
        }
    }

    pub const fn stage(&self) -> Stage {
        self.stage
    }

    pub const fn record_failure(&mut self, now: Time) {
        self.failed_at = Some(now.elapsed);
    }

    pub fn next<P: Copy + Ord>(&mut self, now: Time, facts: &SyncFacts<'_, P>) -> SyncStep<P> {
        match self.stage {
            Stage::Joining => self.while_joining(now, facts),
            // Not twice in a row: if peers take snapshots faster than it loads them, it never runs.
            Stage::Starting { has_fetched: false } if self.settings.mode == SyncMode::Snapshot => {
                self.while_starting(now, facts)
            }
            Stage::Starting { .. } => SyncStep::ExecuteBlocks("it had a state already"),
            Stage::Running => self.while_running(now, facts),
        }
    }

    fn while_joining<P: Copy + Ord>(&mut self, now: Time, facts: &SyncFacts<'_, P>) -> SyncStep<P> {
        let needs_snapshot = facts.genesis.continues.is_some();
        let mode = match self.settings.mode {
            SyncMode::Blocks if needs_snapshot => SyncMode::Snapshot,
            mode => mode,
        };
        let validators = facts.genesis_validators;
        let offering = facts
            .peers
            .values()
            .filter(|peer| !peer.snapshots.is_empty());
        let conditions = JoinConditions {
            peers: facts.peers.len(),
            offering: offering.count(),
            configured: self.settings.configured_peers,
            alone: validators.iter().all(|one| one.public_key == facts.own_key),
            waited: now.elapsed.saturating_sub(self.waiting_since),
        };
        let plan = match self.failed_at.take() {
            Some(_) => Plan::Blocks("no peer sent the snapshot that it had offered"),
            None => rules::plan(mode, conditions),
        };
        // With a part of a snapshot and no peer, beginning with blocks would gain nothing.
        let has_lost_providers = mode != SyncMode::Blocks
            && facts.peers.is_empty()
            && facts.has_partial_snapshot
            && validators.get(&facts.own_key.address()).is_none();
        match plan {
            Plan::Snapshot => SyncStep::Fetch {
                trust: Box::new(TrustSearch::for_new_node(
                    self.settings.checkpoint,
                    now,
                    facts,
                )),
                time_max: None,
            },
            _ if has_lost_providers => {
                self.waiting_since = now.elapsed;
                SyncStep::Wait(POLL_INTERVAL, WaitReason::Undecided)
            }
            Plan::Wait => SyncStep::Wait(POLL_INTERVAL, WaitReason::Undecided),
            Plan::Blocks(_) if needs_snapshot => {
                self.waiting_since = now.elapsed + JOIN_RETRY_AFTER;
                SyncStep::Wait(JOIN_RETRY_AFTER, WaitReason::NeedsFirstSnapshot)
            }
            Plan::Blocks(why) => SyncStep::ExecuteBlocks(why),
        }
    }

    fn while_starting<P: Copy + Ord>(&self, now: Time, facts: &SyncFacts<'_, P>) -> SyncStep<P> {
        if self.failed_at.is_some() {
            return SyncStep::ExecuteBlocks("no newer snapshot could be fetched");
        }
        if let Some(height_min) =
            rules::snapshot_height_min(1, facts.height(), facts.newest_offer())
        {
            let are_blocks_gone = facts.is_next_block_gone();
            let trust = TrustSearch::new(
                self.settings.checkpoint,
                height_min,
                are_blocks_gone,
                now,
                facts,
            );
            return SyncStep::Fetch {
                trust: Box::new(trust),
                time_max: Some(FETCH_BEFORE_START_MAX),
            };
        }
        let configured = self.settings.configured_peers;
        let has_heard_all = configured > 0 && facts.peers.len() >= configured;
        if has_heard_all || now.elapsed >= WAIT_FOR_OFFERS {
            return SyncStep::ExecuteBlocks("no peer offers a newer snapshot");
        }
        SyncStep::Wait(POLL_INTERVAL, WaitReason::Undecided)
    }

    fn while_running<P: Copy + Ord>(&mut self, now: Time, facts: &SyncFacts<'_, P>) -> SyncStep<P> {
        let wait = |reason| SyncStep::Wait(LAG_CHECK_INTERVAL, reason);
        let own = facts.height();
        let Some(progress) = &mut self.progress else {
            self.progress = Some(BlockProgress {
                start: own,
                latest: own,
                withheld_since: None,
            });
            return wait(WaitReason::Undecided);
        };
        let executed = own.0.saturating_sub(progress.latest.0);
        progress.latest = own;
        if executed == 0 && facts.is_next_block_withheld() {
            progress.withheld_since.get_or_insert(now.elapsed);
        } else {
            progress.withheld_since = None;
        }
        if rules::votes_after_restart(progress.start, own, facts.why_not_voting.as_ref()) {
            return SyncStep::RestartToVote;
        }
        if self
            .failed_at
            .is_some_and(|at| now.elapsed < at + RETRY_AFTER)
        {
            return wait(WaitReason::Undecided);
        }
        let configured = self.settings.configured_peers;
        let dialled_in_turn = if configured > DIALLED_AT_ONCE_MAX {
            configured
        } else {
            0
        };
        let dialling = TIME_PER_DIAL * u32::try_from(dialled_in_turn).unwrap_or(0);
        if !rules::has_heard_peers(
            facts.peers.len(),
            configured,
            now.elapsed.saturating_sub(dialling),
        ) {
            return wait(WaitReason::Undecided);
        }
        let are_blocks_gone = facts.is_next_block_gone()
            || progress
                .withheld_since
                .is_some_and(|since| now.elapsed >= since + WITHHELD_MAX);
        // The lag also applies in snapshot mode, since a running node is always a few blocks behind.
        let lag_min = if are_blocks_gone { 1 } else { LAG_MIN };
        match rules::snapshot_height_min(lag_min, own, facts.newest_offer()) {
            Some(height_min) if are_blocks_gone || self.is_snapshot_faster(executed, facts) => {
                let trust = TrustSearch::new(
                    self.settings.checkpoint,
                    height_min,
                    are_blocks_gone,
                    now,
                    facts,
                );
                SyncStep::Fetch {
                    trust: Box::new(trust),
                    time_max: None,
                }
            }
            _ => wait(WaitReason::BlocksSuffice),
        }
    }

    /// Whether to prefer an offer far ahead to blocks, of which `executed` came since the last check.
    fn is_snapshot_faster<P: Ord>(&self, executed: u64, facts: &SyncFacts<'_, P>) -> bool {
        let offered = facts.newest_offer().unwrap_or_default();
        let lag = offered.0.saturating_sub(facts.height().0);
        let catches_up_soon = facts.snapshot_chunks.is_some_and(|chunks| {
            rules::are_blocks_faster(executed, LAG_CHECK_INTERVAL, lag, chunks)
        });
        self.settings.mode != SyncMode::Blocks && !catches_up_soon && !is_with_validators(facts)
    }
}

/// Whether the validators are near this node's height. Anybody can offer a snapshot far ahead, and
/// a failed attempt to fetch it delays the next one. Proof of a far height outweighs the validators'
/// word, because this node's set may be out of date.
fn is_with_validators<P: Ord>(facts: &SyncFacts<'_, P>) -> bool {
    let far = facts.height().after(LAG_MIN);
    let near = facts.peers.iter().filter(|(_, status)| status.height < far);
    let keys = near.filter_map(|(peer, _)| facts.connected.get(peer));
    facts.highest_certified < far
        && is_quorum(keys.chain([&facts.own_key]), facts.next_validators())
}

#[cfg(test)]
mod tests;
