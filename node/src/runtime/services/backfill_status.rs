//! Whether a node fetches the blocks before its first one, and how far that has come.

use crate::{
    config::{Config, NodeDir, SyncMode},
    runtime::{chain_view::ChainView, lock},
};
use ledger::{genesis::Genesis, units::Height};
use std::sync::Mutex;

pub struct BackfillStatus {
    /// The lowest block to fetch.
    pub target: Height,
    phase: Mutex<BackfillPhase>,
}

/// What the backfill has done in its last step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackfillPhase {
    /// It has not yet looked whether blocks are missing.
    Starting,
    Fetching,
    /// No peer has the next block.
    NoSource,
    /// It pauses until the disk has more free space.
    DiskLow,
    /// It has reached the target, or the limit of `[ledger]`.
    Complete,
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
        let is_wanted = config.sync.backfill && config.sync.spaces.is_empty();
        let target = if is_wanted || needs_all || dir.hole().exists() {
            genesis.base_height().next()
        } else {
            chain.earlier_logs.first()?
        };
        Some(Self {
            target,
            phase: Mutex::new(BackfillPhase::Starting),
        })
    }

    pub fn phase(&self) -> BackfillPhase {
        *lock(&self.phase)
    }

    pub fn set_phase(&self, phase: BackfillPhase) {
        *lock(&self.phase) = phase;
    }
}
