//! Reads the version of an index before anything is rebuilt or removed.
//!
//! The version is an entry of the database, and sled has no read-only mode: it may rewrite its own
//! files, but changes no entry. Opening a large database is slow, so it stays open for the index.

use super::sled_guard::{guarded, open_sled};
use super::{FORMAT_VERSION, KEY_VERSION, META};
use crate::newer::NewerData;
use crate::store::{Result, StoreError, disk};
use std::path::{Path, PathBuf};

/// The folder of an index, as the argument of [`Index::open`](super::Index::open).
#[derive(Debug)]
pub struct IndexFolder {
    pub(super) path: PathBuf,
    /// The result of opening the database, if that was tried.
    opened: Option<Result<sled::Db>>,
}

impl IndexFolder {
    /// Fails only with [`StoreError::NewerIndex`]. Other errors wait until the index is opened.
    pub fn check(dir: &Path) -> Result<Self> {
        match dir.is_dir().then(|| open_unless_newer(dir)) {
            Some(Err(error @ StoreError::NewerIndex { .. })) => Err(error),
            opened => Ok(Self {
                path: dir.to_owned(),
                opened,
            }),
        }
    }

    pub(super) fn into_database(self) -> Result<sled::Db> {
        self.opened.unwrap_or_else(|| open_unless_newer(&self.path))
    }
}

impl<P: AsRef<Path> + ?Sized> From<&P> for IndexFolder {
    fn from(dir: &P) -> Self {
        Self {
            path: dir.as_ref().to_owned(),
            opened: None,
        }
    }
}

fn open_unless_newer(dir: &Path) -> Result<sled::Db> {
    disk::create_dir(dir)?;
    let db = guarded(dir, || open_sled(dir))?;
    let version = guarded(dir, || db.open_tree(META)?.get(KEY_VERSION))?;
    let version = version.and_then(|bytes| <[u8; 4]>::try_from(&*bytes).ok());
    let version = version.map_or(0, u32::from_be_bytes);
    match NewerData::version("format version", version, FORMAT_VERSION) {
        Some(found) => Err(StoreError::NewerIndex {
            path: dir.to_owned(),
            found,
        }),
        None => Ok(db),
    }
}
