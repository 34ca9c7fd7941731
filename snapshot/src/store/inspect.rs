//! Read-only access to a store: nothing is created, removed, repaired or set aside.
//!
//! An audit uses this, possibly while the node that owns the folder writes and removes snapshots. So a chunk or a
//! manifest that was just listed may be missing a moment later. That is not damage.
//!
//! # Trust
//! Nothing on disk is trusted: manifests are returned as [`UntrustedManifest`], and each chunk is verified against its
//! verified manifest.

use super::{
    MANIFEST_BYTES_MAX, StoreError, TARGET,
    disk::{self, Content},
    error::Result,
    load::join,
    locations::{ChunkLocations, ReadError, UnreadableChunk, hashes_in},
};
use crate::{
    chunk::ChunkId,
    manifest::{Manifest, UntrustedManifest},
};
use ledger::state::tree::{JoinError, Part, Tree};
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("chunk {0} is not in the store")]
    NoChunk(ChunkId),
    /// A chunk's file is damaged.
    #[error("{}: {what}", path.display())]
    Damaged { path: PathBuf, what: String },
    #[error(transparent)]
    Disk(#[from] StoreError),
    /// Verified chunks do not form a tree. This is a bug in tintype.
    #[error("its chunks do not form a tree ({0}); this is a bug, please report it")]
    Join(JoinError),
}

#[derive(Debug, Default)]
pub struct StoredManifests {
    /// The readable manifests, lowest height first.
    pub manifests: Vec<UntrustedManifest>,
    /// For each unreadable manifest, its path and what is wrong with it.
    pub unreadable: Vec<String>,
}

/// A read-only view of the store in one folder.
#[derive(Clone, Debug)]
pub struct Inspector {
    dir: PathBuf,
}

impl Inspector {
    /// Opens the store in `dir`. The folder need not exist.
    pub fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
        }
    }

    pub fn manifests(&self) -> Result<StoredManifests> {
        self.manifests_in("manifests")
    }

    /// Lists the snapshots of which the store has only the chunks of some spaces.
    pub fn partial_manifests(&self) -> Result<StoredManifests> {
        self.manifests_in("parts")
    }

    fn manifests_in(&self, folder: &str) -> Result<StoredManifests> {
        let folder = self.dir.join(folder);
        let mut found = StoredManifests::default();
        for (_, path) in hashes_in(&folder)? {
            // One unreadable file must not hide the other snapshots.
            let content = disk::read(&path, MANIFEST_BYTES_MAX)
                .unwrap_or_else(|error| Content::Damaged(error.to_string()));
            let what = match content {
                Content::Missing => continue,
                Content::Damaged(what) => what,
                Content::Intact(bytes) => match UntrustedManifest::decode(&bytes) {
                    Ok(manifest) => {
                        found.manifests.push(manifest);
                        continue;
                    }
                    Err(error) => error.to_string(),
                },
            };
            found.unreadable.push(format!("{}: {what}", path.display()));
        }
        found
            .manifests
            .sort_by_key(UntrustedManifest::height_claimed);
        Ok(found)
    }

    /// Whether a sync is in progress, or was when the node stopped.
    pub fn is_syncing(&self) -> bool {
        self.dir.join("sync").join(TARGET).exists()
    }

    pub fn load(&self, manifest: &Manifest) -> Result<Tree, LoadError> {
        let locations = ChunkLocations::scan(&self.dir, false)?;
        let read = |chunk: &Part| {
            let id = ChunkId(chunk.hash);
            let chain = locations.chain(&id).ok_or(LoadError::NoChunk(id))?;
            match chain.load(manifest, chunk) {
                Ok(verified) => Ok(verified),
                Err(ReadError::Store(error)) => Err(error.into()),
                Err(ReadError::Unreadable(UnreadableChunk { path, what, .. })) => Err(what.map_or(
                    LoadError::NoChunk(id),
                    |what| LoadError::Damaged { path, what },
                )),
            }
        };
        join(manifest, read, LoadError::Join)
    }
}
