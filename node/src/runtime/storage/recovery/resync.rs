//! Sets the blocks of a stopped node aside. At its next start, the node takes the state from its newest snapshot and gets everything after it
//! from peers. It verifies all of this, so it does not matter what was wrong.
//!
//! The write-ahead log stays, because the node must never sign something that conflicts with what it has signed. The snapshots stay, so that
//! only what has changed since is fetched.

use super::keep_old_headers;
use crate::{config::NodeDir, earlier_logs, versions};
use ledger::store::{DirLock, StoreError, volume};
use std::path::PathBuf;

/// Moves the block log of a node to a folder `ledger.set-aside-N`, and returns that folder. `None` if there was no log.
///
/// # Errors
/// If the node is running, a newer program wrote its data, or its folder cannot be written.
pub fn set_blocks_aside(dir: &NodeDir) -> Result<Option<PathBuf>, StoreError> {
    versions::check_files(dir)?;
    let _lock = DirLock::acquire(dir.path())?;
    dir.claim_volumes()?;
    versions::check_indexes(dir)?;
    // The indexes are rebuilt from the new log.
    volume::clear(&dir.index())?;
    volume::clear(&dir.history())?;
    // They may come from the wrong state.
    volume::clear(&dir.movements())?;
    // So the next start verifies the whole snapshot.
    volume::clear(&dir.scratch())?;
    let log = dir.ledger();
    keep_old_headers(dir);
    let aside = volume::is_used(&log).then(|| volume::set_aside(&log, "set-aside"));
    // The blocks from before a jump are distrusted, too.
    earlier_logs::unmark_all(&log)?;
    aside.transpose()
}
