//! Decides which side of a damaged block log stays.
//!
//! If the newest snapshot is beyond the damage, the end stays: the node keeps its state and goes on,
//! even if no peer has its blocks. It notes the [`Hole`] and fetches the earlier blocks again.
//! Otherwise the beginning stays, and the rest must come from peers.

use super::keep_old_headers;
use crate::{
    config::NodeDir,
    runtime::monitoring::jobs::{Job, Jobs},
    versions,
};
use ::snapshot::store::Inspector;
use ledger::{
    store::{DirLock, IntactEnd, Log, StoreError, disk},
    units::Height,
};
use serde::{Deserialize, Serialize};
use std::{fmt, fs};

/// The blocks that a node had, and has set aside because of damage among them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Hole {
    pub first: Height,
    pub damaged: Height,
}

impl Hole {
    pub fn read(dir: &NodeDir) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.hole()).ok()?).ok()
    }

    /// Forgets a hole up to the block `latest`, once the node has all older blocks that it keeps.
    pub fn accept(dir: &NodeDir, latest: Height) -> Result<(), StoreError> {
        if Self::read(dir).is_some_and(|hole| hole.damaged <= latest) {
            disk::remove_file(&dir.hole())?;
        }
        Ok(())
    }

    /// Reports the hole until the log begins at `first` again, or the operator deletes the file.
    pub fn check(dir: &NodeDir, first: Option<Height>, jobs: &Jobs) {
        match Self::read(dir) {
            Some(hole) if first.is_none_or(|first| first > hole.first) => {
                jobs.fails(Job::FillHole, hole);
            }
            Some(_) => jobs.report(Job::FillHole, disk::remove_file(&dir.hole())),
            None => jobs.works(Job::FillHole),
        }
    }
}

impl fmt::Display for Hole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, damaged } = self;
        write!(
            f,
            "the block log was damaged, so blocks {first} to {damaged} were moved to \
             `ledger.damaged-*`. The node resumes from a snapshot after them"
        )
    }
}

/// Reads the whole block log of a stopped node, and sets its damage aside.
pub fn repair_blocks(dir: &NodeDir) -> Result<(), StoreError> {
    versions::check_files(dir)?;
    let _lock = DirLock::acquire(dir.path())?;
    dir.claim_volumes()?;
    match dir.ledger().is_dir() {
        true => set_aside(dir),
        false => Ok(()),
    }
}

pub(super) fn set_aside(dir: &NodeDir) -> Result<(), StoreError> {
    let snapshot = newest_snapshot(dir);
    let is_enough = |end: &IntactEnd| end.lost().end.previous() <= snapshot;
    let Some(end) = IntactEnd::find(&dir.ledger())?.filter(is_enough) else {
        if let Some(aside) = Log::set_aside_damage(&dir.ledger())? {
            tracing::error!(
                ?aside,
                "everything from the damage on was set aside and will be fetched from peers"
            );
            note_lost_end(dir, &Log::open(&dir.ledger())?.0)?;
        }
        return Ok(());
    };
    let lost = end.lost();
    note_hole(dir, lost.start, lost.end.previous().unwrap_or_default())?;
    end.keep().map(drop)
}

/// Call this when the end of the log was just cut off.
///
/// A snapshot is taken only of a durable block. So if the log now ends before one, it was damaged,
/// and its blocks are a hole. They stay until that snapshot has loaded, which may be damaged, too.
pub(super) fn note_lost_end(dir: &NodeDir, log: &Log) -> Result<(), StoreError> {
    let snapshot = newest_snapshot(dir).filter(|height| Some(*height) > log.last());
    match log.first().zip(snapshot) {
        Some((first, snapshot)) => note_hole(dir, first, snapshot),
        None => Ok(()),
    }
}

fn newest_snapshot(dir: &NodeDir) -> Option<Height> {
    let stored = Inspector::new(&dir.snapshots()).manifests().ok()?;
    Some(stored.manifests.last()?.height_claimed())
}

/// Call this while the log still has these blocks.
fn note_hole(dir: &NodeDir, first: Height, damaged: Height) -> Result<(), StoreError> {
    keep_old_headers(dir);
    let first = Hole::read(dir).map_or(first, |earlier| earlier.first.min(first));
    let hole = serde_json::json!(Hole { first, damaged });
    disk::write_atomic(&dir.hole(), hole.to_string().as_bytes())
}
