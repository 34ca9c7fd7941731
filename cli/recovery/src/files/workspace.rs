//! The folder in which a recovery writes what all nodes of the new chain begin with.

use crate::{error::io_error, observer::Observer};
use client::{Error, Result};
use ledger::block::CommittedBlock;
use node_folder::{config::NodeDir, past::PastWriter};
use snapshot::store::Store;
use std::path::Path;

pub struct Workspace {
    /// It is laid out like a node's folder.
    pub(crate) dir: NodeDir,
    pub(crate) store: Store,
    pub(crate) past: PastWriter,
    pub(crate) observer: &'static dyn Observer,
}

impl Workspace {
    pub fn create(path: &Path, observer: &'static dyn Observer) -> Result<Self> {
        let dir = NodeDir::new(path);
        let past =
            PastWriter::create(&dir.past()).map_err(|e| io_error("cannot create", path, &e))?;
        let store =
            Store::open(&dir.snapshots()).map_err(|e| Error::failed("io", e.to_string()))?;
        Ok(Self {
            dir,
            store,
            past,
            observer,
        })
    }

    pub(crate) fn keep(&mut self, block: &CommittedBlock) -> Result {
        self.past
            .append(block)
            .map_err(|e| io_error("cannot write", &self.dir.past(), &e))
    }
}
