//! The folder in which a recovery writes what all nodes of the new chain begin with.

use crate::failure::{Failure, Result};
use ledger::block::CommittedBlock;
use node::{config::NodeDir, past::PastWriter};
use snapshot::store::Store;
use std::path::Path;

pub struct Workspace {
    /// It is laid out like a node's folder.
    pub(super) dir: NodeDir,
    pub(super) store: Store,
    pub(super) past: PastWriter,
}

impl Workspace {
    pub fn create(path: &Path) -> Result<Self> {
        let dir = NodeDir::new(path);
        let past =
            PastWriter::create(&dir.past()).map_err(|e| Failure::io("cannot create", path, &e))?;
        let store =
            Store::open(&dir.snapshots()).map_err(|e| Failure::failed("io", e.to_string()))?;
        Ok(Self { dir, store, past })
    }

    pub(super) fn keep(&mut self, block: &CommittedBlock) -> Result {
        self.past
            .append(block)
            .map_err(|e| Failure::io("cannot write", &self.dir.past(), &e))
    }
}
