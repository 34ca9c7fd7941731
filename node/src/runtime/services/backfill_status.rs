//! Whether a node fetches the blocks before its first one, and how far that has come.

use crate::{
    config::{Config, NodeDir, SyncMode},
    runtime::chain_view::ChainView,
};
use ledger::{genesis::Genesis, units::Height};
use std::sync::atomic::{AtomicBool, Ordering};

pub struct BackfillStatus {
    /// The lowest block to fetch.
    pub target: Height,
    /// Whether the backfill has reached the target, or the limit of `[ledger]`.
    pub is_complete: AtomicBool,
    /// Whether its last step has found no source for the next block.
    pub is_waiting: AtomicBool,
}

impl BackfillStatus {
    /// `None` if the node needs no older blocks.
    pub fn of(
        dir: &NodeDir,
        config: &Config,
        genesis: &Genesis,
        chain: &ChainView,
    ) -> Option<Self> {
        // Such a chain can only be joined by a snapshot, and this mode asks for every block.
        let needs_all = genesis.continues.is_some() && config.sync.mode == SyncMode::Blocks;
        let target = if config.sync.backfill || needs_all || dir.hole().exists() {
            genesis.base_height().next()
        } else {
            chain.earlier_logs.first()?
        };
        Some(Self {
            target,
            is_complete: AtomicBool::new(false),
            is_waiting: AtomicBool::new(false),
        })
    }

    pub fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Relaxed)
    }

    pub fn is_waiting(&self) -> bool {
        self.is_waiting.load(Ordering::Relaxed)
    }
}
