//! Asks nodes how far their chains are. The answers are not verified, and only choose a node.

use super::Client;
use crate::clock::now;
use ledger::{hash::ChainId, units::Height};
use std::{
    cmp::Reverse,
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

#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeHead {
    pub chain: ChainId,
    pub height: Height,
    /// False for a node that follows only some spaces.
    pub has_whole_chain: bool,
    /// Whether the node is synced, and has a recent block.
    pub is_current: bool,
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
        let head = self.status(PROBE_TIMEOUT).ok().map(|status| {
            let age_ms = now()
                .0
                .saturating_sub(status.block_time.unwrap_or_default().0);
            NodeHead {
                chain: status.chain_id,
                height: status.height,
                has_whole_chain: status.spaces.is_empty(),
                is_current: status.ready && Duration::from_millis(age_ms) < CURRENT_AGE_MAX,
            }
        });
        *last_probe() = Some(LastProbe {
            at: Instant::now(),
            head,
            has_timed_out: head.is_none() && begun.elapsed() > PROBE_TIMEOUT / 2,
        });
        head
    }

    /// The other `nodes` that have the whole `chain` up to at least `height`, as indexes. The node
    /// with the newest block comes first. All are asked at once.
    pub(crate) fn others_at(
        &self,
        nodes: &[Self],
        (chain, height): (ChainId, Height),
        age_max: Duration,
    ) -> Vec<usize> {
        let others = nodes.iter().enumerate();
        let others = others.filter(|(_, node)| node.url() != self.url());
        let mut heads: Vec<(usize, NodeHead)> = std::thread::scope(|scope| {
            let probes: Vec<_> = others
                .map(|(index, node)| scope.spawn(move || Some((index, node.head(age_max)?))))
                .collect();
            probes
                .into_iter()
                .filter_map(|probe| probe.join().ok()?)
                .collect()
        });
        heads.retain(|(_, head)| {
            head.chain == chain && head.has_whole_chain && head.height >= height
        });
        heads.sort_by_key(|(_, head)| Reverse(head.height));
        heads.into_iter().map(|(index, _)| index).collect()
    }
}
