//! The rules by which the planner chooses between a snapshot and blocks.

use ledger::units::Height;
use replica::NotVoting;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SyncMode {
    /// Loads a snapshot if that is faster than executing the missing blocks.
    #[default]
    Auto,
    /// Always loads a snapshot.
    Snapshot,
    /// Always executes every block.
    Blocks,
}

/// How long a starting node waits for offers of snapshots before it executes blocks.
pub const WAIT_FOR_OFFERS: Duration = Duration::from_millis(2_000);
/// The same, if the node is configured to start from a snapshot.
const WAIT_IN_SNAPSHOT_MODE: Duration = Duration::from_millis(5_000);

/// What a node without a state does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plan {
    /// Wait for more peers to answer.
    Wait,
    Snapshot,
    /// Execute every block, for this reason.
    Blocks(&'static str),
}

/// What the decision depends on.
#[derive(Clone, Copy, Debug)]
pub struct JoinConditions {
    /// Peers that have said which blocks and snapshots they have.
    pub peers: usize,
    /// How many of them offer a snapshot.
    pub offering: usize,
    /// Peers that are listed in the configuration.
    pub configured: usize,
    /// Whether this node is the only validator. Then nobody can be ahead of it.
    pub alone: bool,
    pub waited: Duration,
}

/// Decides what a node without a state does next.
pub fn plan(mode: SyncMode, conditions: JoinConditions) -> Plan {
    let JoinConditions {
        peers,
        offering,
        configured,
        alone,
        waited,
    } = conditions;
    match mode {
        SyncMode::Blocks => Plan::Blocks("this node is configured to execute every block"),
        _ if offering > 0 => Plan::Snapshot,
        SyncMode::Auto if alone => Plan::Blocks("this node is the only validator"),
        SyncMode::Auto if configured > 0 && peers >= configured => {
            Plan::Blocks("no peer has a snapshot")
        }
        SyncMode::Auto if waited >= WAIT_FOR_OFFERS => {
            Plan::Blocks("no peer has offered a snapshot in time")
        }
        SyncMode::Snapshot if waited >= WAIT_IN_SNAPSHOT_MODE => {
            Plan::Blocks("no peer offers a snapshot, although this node is configured to use one")
        }
        SyncMode::Auto | SyncMode::Snapshot => Plan::Wait,
    }
}

/// How long a node with a state waits for all its configured peers to say what they have.
const WAIT_FOR_PEERS: Duration = Duration::from_secs(5);

/// Whether a node that has started knows enough to jump to a snapshot. The first
/// peer that answers may be the only one without the old blocks.
pub fn has_heard_peers(answered: usize, configured: usize, waited: Duration) -> bool {
    answered >= configured || waited >= WAIT_FOR_PEERS
}

/// Executing fewer blocks than this is faster than fetching and loading a snapshot.
pub const LAG_MIN: u64 = 1_000;

/// The lowest height at which a snapshot is `lag_min` blocks ahead of `own`, if the newest offer
/// reaches it.
pub fn snapshot_height_min(lag_min: u64, own: Height, offered: Option<Height>) -> Option<Height> {
    let height_min = Height(own.0.saturating_add(lag_min));
    (offered? >= height_min).then_some(height_min)
}

/// About what each chunk of a newer snapshot takes to be fetched, and loaded at the next start.
const TIME_PER_CHUNK: Duration = Duration::from_millis(3);

/// Whether a node that has just executed so many blocks in `time` gets through `lag` more before it
/// could change to a snapshot of so many chunks.
pub fn are_blocks_faster(executed: u64, time: Duration, lag: u64, chunks: u64) -> bool {
    let by_snapshot = TIME_PER_CHUNK.as_millis() * u128::from(chunks);
    u128::from(lag) * time.as_millis() < u128::from(executed) * by_snapshot
}

/// Whether a validator that started at height `start` could vote at the next height if it started again.
///
/// A node that starts far below the last height that it has signed does not vote up to there, because it does not read what it has signed. It
/// must at that height: the others may need its vote to decide it.
pub fn votes_after_restart(start: Height, latest: Height, why_not: Option<&NotVoting>) -> bool {
    let last_signed = latest.next();
    latest > start && why_not == Some(&NotVoting::Until(last_signed.next()))
}

#[cfg(test)]
mod tests;
