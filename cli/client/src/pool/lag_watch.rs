//! Tells a node that gets no more blocks from a chain that makes none.
//!
//! A node is left behind if its height stays the same while other nodes have a higher one. On a
//! stalled or idle chain all heights are equal, so a stream stays where it is.

use super::probes::others_at;
use crate::Client;
use ledger::{hash::ChainId, units::Height};
use std::time::{Duration, Instant};

const CHECK_INTERVAL: Duration = Duration::from_millis(2500);

pub(crate) struct LagWatch {
    chain: ChainId,
    height: Height,
    next_check: Instant,
    was_behind: bool,
}

impl LagWatch {
    pub fn new(chain: ChainId, height: Height) -> Self {
        Self {
            chain,
            height,
            next_check: Instant::now(),
            was_behind: false,
        }
    }

    /// Call this while the stream of `node` is quiet. Returns the nodes that have left it behind.
    pub fn nodes_ahead(&mut self, node: &Client, all: impl FnOnce() -> Vec<Client>) -> Vec<Client> {
        if !self.was_behind && Instant::now() < self.next_check {
            return Vec::new();
        }
        self.next_check = Instant::now() + CHECK_INTERVAL;
        let was_behind = std::mem::take(&mut self.was_behind);
        if let Some(head) = node
            .head(Duration::ZERO)
            .filter(|head| head.height > self.height)
        {
            self.height = head.height;
            return Vec::new();
        }
        let all = all();
        let ahead = others_at(node, &all, (self.chain, self.height.next()), Duration::ZERO);
        self.was_behind = !ahead.is_empty();
        // The first time, the block may be on its way.
        if !was_behind {
            return Vec::new();
        }
        ahead.into_iter().cloned().collect()
    }
}
