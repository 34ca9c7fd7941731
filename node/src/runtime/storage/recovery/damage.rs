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

/// The blocks that a node had, and has set aside because the last of them is damaged.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Hole {
    pub first: Height,
    pub damaged: Height,
}

impl Hole {
    pub fn read(dir: &NodeDir) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.hole()).ok()?).ok()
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
            "block {damaged} is damaged, so blocks {first} to {damaged} were moved to \
             `ledger.damaged-*`. The state and all later blocks are intact"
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
    let stored = Inspector::new(&dir.snapshots()).manifests().ok();
    let snapshot = stored.and_then(|stored| Some(stored.manifests.last()?.height_claimed()));
    let is_enough = |end: &IntactEnd| end.lost().end.previous() <= snapshot;
    let Some(end) = IntactEnd::find(&dir.ledger())?.filter(is_enough) else {
        if let Some(aside) = Log::set_aside_damage(&dir.ledger())? {
            tracing::error!(
                ?aside,
                "everything from the damage on was set aside and will be fetched from peers"
            );
        }
        return Ok(());
    };
    keep_old_headers(dir);
    let lost = end.lost();
    let hole = Hole {
        first: Hole::read(dir).map_or(lost.start, |earlier| earlier.first.min(lost.start)),
        damaged: lost.end.previous().unwrap_or_default(),
    };
    disk::write_atomic(&dir.hole(), serde_json::json!(hole).to_string().as_bytes())?;
    end.keep().map(drop)
}
