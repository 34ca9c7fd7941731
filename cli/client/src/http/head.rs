//! Asks a node how far its chain is. The answer is not verified, and only serves to choose a node.

use super::Client;
use crate::clock::age_of;
use api_types::Status;
use ledger::{
    hash::ChainId,
    units::{Height, TimestampMs},
};
use std::{
    sync::PoisonError,
    time::{Duration, Instant},
};

/// A paused node does not refuse the connection.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);
/// After a timeout, a node is not probed for this long, so that it does not delay every comparison.
const SILENT_PAUSE: Duration = Duration::from_secs(5);
/// By default an idle chain makes a block each second, so a node whose newest block is older than
/// this may be behind.
pub(crate) const CURRENT_AGE_MAX: Duration = Duration::from_secs(5);

/// How well a node can answer questions about the chain, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Readiness {
    /// It follows the whole chain and is synced.
    Synced,
    /// It follows the whole chain, but is still catching up.
    CatchingUp,
    /// It follows only some spaces, updated at each snapshot.
    SpacesOnly,
}

impl Readiness {
    pub fn of(status: &Status) -> Self {
        match (status.spaces.is_empty(), status.ready) {
            (true, true) => Self::Synced,
            (true, false) => Self::CatchingUp,
            (false, _) => Self::SpacesOnly,
        }
    }
}

/// What a node says of its newest block.
#[derive(Clone, Copy, Debug)]
pub struct NodeHead {
    pub chain: ChainId,
    pub height: Height,
    pub time: TimestampMs,
    pub readiness: Readiness,
    /// Whether the node was ready, and had a recent block.
    pub(crate) is_current: bool,
}

impl NodeHead {
    pub fn of(status: &Status) -> Self {
        let time = status.block_time.unwrap_or_default();
        Self {
            chain: status.chain_id,
            height: status.height,
            time,
            readiness: Readiness::of(status),
            is_current: status.ready && age_of(time) < CURRENT_AGE_MAX,
        }
    }

    /// Whether the node follows all of this chain, and not only some spaces.
    pub fn has_blocks_of(&self, chain: ChainId) -> bool {
        self.chain == chain && self.readiness != Readiness::SpacesOnly
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct LastProbe {
    at: Instant,
    head: Option<NodeHead>,
    has_timed_out: bool,
}

impl Client {
    /// `None` if the node does not answer. An earlier result is used if it is younger than `age_max`.
    pub(crate) fn head(&self, age_max: Duration) -> Option<NodeHead> {
        let last_probe = || {
            self.last_probe
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if let Some(last) = *last_probe()
            && (last.at.elapsed() < age_max
                || last.has_timed_out && last.at.elapsed() < SILENT_PAUSE)
        {
            return last.head;
        }
        let begun = Instant::now();
        let head = self.status(PROBE_TIMEOUT).ok().as_ref().map(NodeHead::of);
        *last_probe() = Some(LastProbe {
            at: Instant::now(),
            head,
            has_timed_out: head.is_none() && begun.elapsed() > PROBE_TIMEOUT / 2,
        });
        head
    }
}
