//! The folder of the scratch file. Like the budget, it belongs to the process, and stays when the
//! node starts over.

use crate::config::NodeDir;
use ::snapshot::store::Store;
use ledger::{scratch_folder::ScratchFolder, state::tree::StateMemory, store::StoreError};
use std::sync::OnceLock;

static FOLDER: OnceLock<(NodeDir, ScratchFolder)> = OnceLock::new();

/// Keeps the scratch file of the process in the locked folder of its first node.
pub fn open(dir: &NodeDir, store: &Store) -> Result<(), StoreError> {
    let all = store.manifests().into_iter().chain(store.incomplete());
    let newest = all.max_by_key(|manifest| manifest.height());
    let newest = newest.filter(|manifest| StateMemory::needed_for(manifest.totals()).is_some());
    if let Some(memory) = StateMemory::of_process()
        && let Some(folder) = ScratchFolder::open(&dir.scratch(), memory, newest.map(|m| m.root()))?
    {
        FOLDER.get_or_init(|| (dir.clone(), folder));
    }
    Ok(())
}

/// `None` if it is another node's.
pub fn folder_of(dir: &NodeDir) -> Option<&'static ScratchFolder> {
    let (owner, folder) = FOLDER.get()?;
    (owner == dir).then_some(folder)
}
