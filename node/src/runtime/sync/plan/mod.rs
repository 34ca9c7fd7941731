//! Decides whether a node fetches a snapshot or executes every block, from what its peers have. Pure.

use crate::{config::SyncMode, runtime::services::peer_heads::PeerHistory};
use ledger::units::Height;
use std::time::Duration;

/// How long a new node waits for offers of snapshots before it executes blocks.
const WAIT_FOR_OFFERS: Duration = Duration::from_millis(2_000);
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

/// Whether a node that has started knows enough to give up its blocks for a snapshot. The first
/// peer that answers may be the only one without the old blocks.
pub fn has_heard_peers(answered: usize, configured: usize, waited: Duration) -> bool {
    answered >= configured || waited >= WAIT_FOR_PEERS
}

/// Executing fewer blocks than this is faster than fetching and loading a snapshot.
pub const LAG_MIN: u64 = 1_000;

/// Returns the lowest height at which a snapshot is worth fetching, if a peer has one at or above it. `own` is the height of this node's
/// state. A snapshot is worth it if it is `lag_min` blocks ahead. If no peer has the next block any more, any newer snapshot is.
pub fn snapshot_height_min(
    lag_min: Option<u64>,
    own: Height,
    peers: &[PeerHistory],
) -> Option<Height> {
    let newest = peers.iter().filter_map(|peer| peer.snapshot).max()?;
    let next = own.next();
    let has_next = |peer: &PeerHistory| peer.earliest_block.is_some_and(|first| first <= next);
    let blocks_are_gone = !peers.iter().any(has_next);
    let lag_min = if blocks_are_gone { 1 } else { lag_min? };
    let height_min = Height(own.0.saturating_add(lag_min));
    (newest >= height_min).then_some(height_min)
}

/// About what each chunk of a newer snapshot takes to be fetched, and loaded at the next start.
const TIME_PER_CHUNK: Duration = Duration::from_millis(3);

/// Whether a node that has just executed so many blocks in `time` gets through `lag` more before it
/// could change to a snapshot of so many chunks.
pub fn are_blocks_faster((executed, time): (u64, Duration), lag: u64, chunks: u64) -> bool {
    let by_snapshot = TIME_PER_CHUNK.as_millis() * u128::from(chunks);
    u128::from(lag) * time.as_millis() < u128::from(executed) * by_snapshot
}

#[cfg(test)]
mod tests;
