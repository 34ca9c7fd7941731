//! What changes a node's folder before a start: the options that are meant for one start only, and a
//! key that the folder was not made for.

use super::set_blocks_aside;
use crate::{
    failure::{Failure, Result},
    nodes::folder::start_once::{FILE, OnceArgs, read_file},
};
use ::node::{config::NodeDir, runtime, versions};
use ledger::{
    store::{StoreError, Wal, disk, volume},
    units::Height,
};
use recovery::restore::replaced;

/// Prepares a locked folder for the start.
pub(super) fn prepare(dir: &NodeDir, given: &OnceArgs) -> Result {
    let filed = read_file(dir)?;
    if given.resume_replaced || filed.as_ref().is_some_and(|filed| filed.resume_replaced) {
        replaced::unmark(dir)?;
    }
    replaced::refuse(dir)?;
    check_signer(dir)?;
    if let Some(mut filed) = filed {
        // A crash before the file was removed must not keep the node from starting.
        if filed.vote_from.is_some() && !filed.from_backup && !runtime::is_wiped(dir)? {
            tracing::warn!("ignoring --vote-from in {FILE}: the node has a write-ahead log");
            filed.vote_from = None;
        }
        apply(dir, &filed)?;
        disk::remove_file(&dir.path().join(FILE))?;
        disk::fsync_dir(dir.path())?;
    }
    apply(dir, given)
}

fn apply(dir: &NodeDir, options: &OnceArgs) -> Result {
    if options.from_backup {
        runtime::set_wal_aside(dir)?;
    }
    if let Some(height) = options.vote_from.map(Height) {
        versions::check_indexes(dir)?;
        runtime::vote_from(dir, height).map_err(|error| match error {
            StoreError::Exists { .. } => {
                Failure::failed("not_wiped", "this node knows what it has signed")
                    .help("remove --vote-from; it is only for a node that lost its write-ahead log")
            }
            other => other.into(),
        })?;
    }
    if options.repair {
        runtime::repair_blocks(dir)?;
    }
    if options.resync {
        set_blocks_aside(dir)?;
    }
    Ok(())
}

/// Sets the write-ahead log of another key aside, unless a validator has replaced its key.
///
/// A copied key may be that of a new chain. A linked one outlives its folders, which can all be
/// lost at once, so it always counts as wiped.
fn check_signer(dir: &NodeDir) -> Result {
    let key = dir.key()?;
    if !dir.has_other_signer(&key)? {
        return Ok(());
    }
    let opened = match Wal::open(&dir.wal(), Height::GENESIS) {
        // The start reports this with advice, unless `--from-backup` sets the log aside.
        Err(StoreError::Damaged { .. }) => return Ok(()),
        opened => opened?,
    };
    // A signer has a guard of its own.
    let has_signer = dir.config()?.signer.is_some();
    if let Some(entries) = opened.map(|opened| opened.entries).filter(|_| !has_signer)
        && !runtime::allows_new_key(&entries, dir.recorded_signer(), key.public_key())
    {
        if entries.is_empty() && !dir.key_file().is_symlink() {
            volume::clear(&dir.wal())?;
            dir.mark_key_as_copied(None)?;
        } else {
            tracing::warn!(
                "this folder was made for another key, so it does not know what this one has signed. If \
                 the key has never signed on this chain, start once with --vote-from 1"
            );
            runtime::set_wal_aside(dir)?;
        }
    }
    Ok(dir.write_signer(&key)?)
}
