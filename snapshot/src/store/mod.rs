//! The chunk store: snapshots on disk, with every chunk stored once.
//!
//! ```text
//! DIR/manifests/ID    the manifest of a snapshot     DIR/sync/target    the manifest of the sync in progress
//! DIR/chunks/ID       a whole chunk                  DIR/damaged/       damaged files, kept for inspection
//! DIR/patches/ID      the patches of a snapshot      DIR/parts/ID       the manifest of a partial snapshot
//! DIR/incomplete/ID   the manifest of a snapshot that has lost a file
//! ```
//! File names are hashes in hex that this node computed. No name ever comes from a peer. Each file, and each patch, has
//! a checksum.
//!
//! A chunk is stored whole, or as a patch on another stored chunk ([`crate::chunk::patch`]), so that the bytes written
//! follow the changes. When the patches on a whole chunk exceed half its size, the next version is written whole. So a
//! chain of patches adds at most half of the chunk's size, on disk and when reading.
//!
//! # Scope
//! The store keeps snapshots that can be loaded and offered to peers, and the chunks of a sync in progress. It does not
//! keep recent states (the block log and the tree in memory do). Only one process may use it at a time: the lock of the
//! ledger's store protects the node's folder.
//!
//! # Invariants
//! - A manifest's file exists only while all its chunks, and the chunks that they are patches on, exist. These are
//!   durable before the manifest is written, and the manifest is durably removed before any of them is. So after a
//!   crash every snapshot is either complete, or unneeded and removed at the next start.
//! - Retention depends only on the stored manifests, the target of a sync, and the [`Pin`]s of running work.
//! - Damaged and misplaced files are never served: each read checks the checksum, and each load the subtree's hash.
//!   Damaged files are set aside, and [`Store::take_damage_reports`] reports them. The snapshots that need them wait
//!   for [`Store::repair`].
//!
//! # Cost
//! Each whole chunk takes a file. All files of a snapshot are synced together, before its manifest is written. In
//! memory the store needs some 100 bytes per chunk and patch, and the manifests.

mod chunk_writer;
mod chunks;
mod deferred;
mod disk;
mod error;
mod inspect;
mod load;
mod locations;
mod partial;
mod patches;
mod repair;
mod retention;
mod versions;
mod writer;

#[cfg(test)]
mod tests;

pub use chunk_writer::{ChunkToWrite, ChunkWriter};
pub use deferred::{DeferredChunks, OnLostChunk, StateOnDisk};
pub use error::{Result, StoreError};
pub use inspect::{Inspector, LoadError, StoredManifests};
pub use partial::PartialSnapshot;
use partial::StoredPartial;
use repair::INCOMPLETE;
use retention::Pinned;
pub use retention::{Pin, RemovalReport};
pub use versions::SupportedFolder;
pub use writer::{SnapshotReport, write_snapshot};

use crate::{
    chunk::ChunkId,
    manifest::{MANIFEST_BYTES_MAX, Manifest, ManifestId, UntrustedManifest},
};
use disk::{Content, Durable};
use ledger::{
    store::disk::{TEMPORARY_END, create_dir, fsync_dir, names, remove_file},
    units::Height,
};
use locations::{ChunkLocation, ChunkLocations, hashes_in};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

const TARGET: &str = "target";
/// An empty folder that releases up to 0.1.7 made in `sync/`. Its name ends like an unfinished file.
const DOWNGRADE_MARKER: &str = "this-data-needs-a-newer-program.new";
const FOLDERS: [&str; 7] = [
    "manifests",
    INCOMPLETE,
    "chunks",
    "patches",
    "parts",
    "sync",
    "damaged",
];

/// The chunk store of one folder. Clones share it, and all methods may be called from any thread.
#[derive(Clone, Debug)]
pub struct Store {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    dir: PathBuf,
    index: Mutex<Index>,
    listed: Listed,
}

/// The manifests of the index, newest first. A node's status has the first, and must not wait for
/// the disk as the index does.
type Listed = Arc<Mutex<Vec<Arc<Manifest>>>>;

/// The index of the files on disk. It stays locked while files are removed or replaced, so that no chunk disappears
/// after a caller has found it here.
#[derive(Debug, Default)]
struct Index {
    locations: ChunkLocations,
    /// Whole chunks that are not synced to disk yet.
    unsynced: BTreeSet<ChunkId>,
    /// Chunks that were removed from the index and whose files are still to be deleted.
    removing: BTreeSet<ChunkId>,
    manifests: BTreeMap<(Height, ManifestId), Arc<Manifest>>,
    listed: Listed,
    /// The snapshots that have lost a file. Their other chunks stay.
    incomplete: BTreeMap<(Height, ManifestId), Arc<Manifest>>,
    target: Option<UntrustedManifest>,
    partial: Option<StoredPartial>,
    pins: BTreeMap<u64, Pinned>,
    last_pin: u64,
    damage: Vec<String>,
}

/// The result of reading a manifest's file.
enum ManifestFile {
    Valid(Arc<Manifest>),
    /// Says why.
    Unusable(String),
}

/// The maximum number of reports kept for [`Store::take_damage_reports`]. Further ones are dropped, but the files are still set
/// aside.
const DAMAGE_MAX: usize = 1_000;

impl Store {
    /// Opens the store in a folder, and creates the folder if necessary. Removes the leftovers of interrupted writes,
    /// and sets aside damaged manifests.
    /// Fails before it changes anything if a newer program wrote one of the files.
    pub fn open(dir: &Path) -> Result<Self> {
        Self::open_supported(&SupportedFolder::check(dir)?)
    }

    /// Like [`Self::open`], for a caller that has checked the versions already.
    pub fn open_supported(folder: &SupportedFolder) -> Result<Self> {
        let dir = folder.0.as_path();
        let index = Index::default();
        let listed = Arc::clone(&index.listed);
        let inner = Arc::new(Inner {
            dir: dir.to_owned(),
            index: Mutex::new(index),
            listed,
        });
        let store = Self { inner };
        for folder in FOLDERS {
            create_dir(&dir.join(folder))?;
        }
        fsync_dir(dir)?;
        store.remove_unfinished()?;
        let mut index = store.index();
        index.locations = ChunkLocations::scan(dir, true)?;
        for (name, path) in hashes_in(&dir.join("manifests"))? {
            let id = ManifestId(name);
            match store.read_manifest_file(&path, id)? {
                ManifestFile::Valid(manifest) => {
                    let missing = index.count_missing(&manifest);
                    if missing > 0 {
                        let path = path.display();
                        index.report(format!("{path}: {missing} of its chunks are missing"));
                    }
                    index.insert(manifest);
                }
                ManifestFile::Unusable(what) => {
                    store.set_aside(&mut index, &path, &what)?;
                }
            }
        }
        store.withdraw_incomplete(&mut index)?;
        store.read_incomplete(&mut index)?;
        store.read_partial(&mut index)?;
        drop(index);
        // The complete snapshots are usable either way.
        if let Err(error) = store.recheck_incomplete() {
            store.index().report(error.to_string());
        }
        if let Some(target) = store.read_sync_target()? {
            store.index().target = Some(target);
        }
        // Chunks without a manifest may not have been synced before a power failure. Remove them.
        store.sweep()?;
        Ok(store)
    }

    /// Removes unfinished files. Unknown files are left alone.
    fn remove_unfinished(&self) -> Result<()> {
        for folder in FOLDERS {
            let folder = self.inner.dir.join(folder);
            for name in names(&folder)? {
                if name.ends_with(TEMPORARY_END) && name != DOWNGRADE_MARKER {
                    remove_file(&folder.join(&name))?;
                }
            }
        }
        Ok(())
    }

    pub fn has_chunk(&self, id: &ChunkId) -> bool {
        self.index().locations.contains(id)
    }

    /// The ids of all stored chunks. A sync need not fetch these, and can use them as bases for patches.
    pub fn chunk_ids(&self) -> BTreeSet<ChunkId> {
        self.index().locations.ids()
    }

    /// The size on disk of a snapshot's chunks that no older stored snapshot has, in bytes.
    pub fn new_bytes(&self, manifest: &Manifest) -> u64 {
        let index = self.index();
        let older = index.manifests.range(..(manifest.height(), manifest.id()));
        let old: BTreeSet<ChunkId> = older.flat_map(|(_, m)| m.chunk_ids()).collect();
        let new = manifest.chunk_ids().filter(|id| !old.contains(id));
        new.map(|id| index.locations.own_bytes(&id)).sum()
    }

    /// The size on disk of all chunks and patches, in bytes.
    pub fn stored_bytes(&self) -> u64 {
        let index = self.index();
        let whole = index.locations.iter().map(|(_, location)| match location {
            ChunkLocation::Whole { bytes } => *bytes,
            ChunkLocation::Patch { .. } => 0,
        });
        let patches = index.locations.files.values().map(|file| file.len());
        whole.sum::<u64>() + patches.sum::<u64>()
    }

    /// Stores the manifest of a snapshot. All its chunks must be stored already. From now on the snapshot is offered to
    /// peers.
    ///
    /// # Errors
    /// [`StoreError::Incomplete`] if chunks are missing; [`StoreError::Io`]. In both cases the manifest is not stored.
    pub fn put_manifest(&self, manifest: &Manifest) -> Result<()> {
        self.sync_chunks()?;
        let mut index = self.index();
        let missing = index.count_missing(manifest);
        if missing > 0 {
            let id = manifest.id();
            return Err(StoreError::Incomplete { id, missing });
        }
        let path = self.manifest_path(&manifest.id());
        disk::write(&path, &manifest.encode(), Durable::Yes)?;
        fsync_dir(&self.inner.dir.join("manifests"))?;
        index.insert(Arc::new(manifest.clone()));
        // If this fails, their chunks only stay until the next snapshot.
        let _ = self.drop_replaced(&mut index, manifest);
        Ok(())
    }

    /// Syncs all chunks and patches to disk.
    fn sync_chunks(&self) -> Result<()> {
        let (unsynced, files) = {
            let index = self.index();
            let files: Vec<_> = index.locations.files.values().cloned().collect();
            (index.unsynced.clone(), files)
        };
        for id in &unsynced {
            disk::sync(&self.chunk_path(id))?;
        }
        for file in files {
            file.sync()?;
        }
        fsync_dir(&self.inner.dir.join("chunks"))?;
        fsync_dir(&self.inner.dir.join("patches"))?;
        self.index().unsynced.retain(|id| !unsynced.contains(id));
        Ok(())
    }

    /// The manifests of all complete snapshots, newest first. These may be offered to peers.
    pub fn manifests(&self) -> Vec<Arc<Manifest>> {
        let listed = self.inner.listed.lock();
        listed.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns a manifest by its id.
    ///
    /// # Errors
    /// [`StoreError::NoManifest`].
    pub fn read_manifest(&self, id: &ManifestId) -> Result<Arc<Manifest>> {
        self.index()
            .manifests
            .values()
            .find(|m| m.id() == *id)
            .cloned()
            .ok_or(StoreError::NoManifest(*id))
    }

    /// Stores the manifest of the snapshot that is being fetched. [`Self::retain`] then keeps its chunks, and the sync
    /// can continue after a restart.
    pub fn set_sync_target(&self, manifest: &Manifest) -> Result<()> {
        let folder = self.inner.dir.join("sync");
        let mut index = self.index();
        index.target = Some(manifest.as_untrusted());
        disk::write(&folder.join(TARGET), &manifest.encode(), Durable::Yes)?;
        Ok(fsync_dir(&folder)?)
    }

    /// Returns the manifest of the sync that was in progress. The caller must verify it again. A damaged one is set
    /// aside.
    pub fn read_sync_target(&self) -> Result<Option<UntrustedManifest>> {
        let path = self.inner.dir.join("sync").join(TARGET);
        let what = match disk::read(&path, MANIFEST_BYTES_MAX)? {
            Content::Missing => return Ok(None),
            Content::Damaged(what) => what,
            Content::Intact(bytes) => match UntrustedManifest::decode(&bytes) {
                Ok(manifest) => return Ok(Some(manifest)),
                Err(error) => error.to_string(),
            },
        };
        self.set_aside(&mut self.index(), &path, &what)?;
        Ok(None)
    }

    /// The height of the snapshot that is being fetched, which is not verified.
    pub fn sync_target_height(&self) -> Option<Height> {
        Some(self.index().target.as_ref()?.height_claimed())
    }

    /// Removes the sync target, after the sync has finished or was given up.
    pub fn clear_sync_target(&self) -> Result<()> {
        let folder = self.inner.dir.join("sync");
        let mut index = self.index();
        remove_file(&folder.join(TARGET))?;
        fsync_dir(&folder)?;
        index.target = None;
        Ok(())
    }

    /// Returns the reports of damage since the last call, for the operator.
    pub fn take_damage_reports(&self) -> Vec<String> {
        std::mem::take(&mut self.index().damage)
    }

    fn read_manifest_file(&self, path: &Path, id: ManifestId) -> Result<ManifestFile> {
        let what = match disk::read(path, MANIFEST_BYTES_MAX)? {
            Content::Intact(bytes) => {
                let manifest = UntrustedManifest::decode(&bytes).and_then(|m| m.verify_own(id));
                match manifest {
                    Ok(manifest) => return Ok(ManifestFile::Valid(Arc::new(manifest))),
                    Err(error) => error.to_string(),
                }
            }
            Content::Missing => "the file is missing".to_owned(),
            Content::Damaged(what) => what,
        };
        Ok(ManifestFile::Unusable(what))
    }

    fn chunk_path(&self, id: &ChunkId) -> PathBuf {
        self.inner.dir.join("chunks").join(id.to_string())
    }

    fn manifest_path(&self, id: &ManifestId) -> PathBuf {
        self.inner.dir.join("manifests").join(id.to_string())
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        // A panic cannot leave the index inconsistent, so a poisoned lock is usable.
        self.inner
            .index
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Index {
    fn count_missing(&self, manifest: &Manifest) -> u64 {
        let missing = |id: &ChunkId| !self.locations.contains(id);
        manifest.chunk_ids().filter(missing).count() as u64
    }

    fn insert(&mut self, manifest: Arc<Manifest>) {
        let key = (manifest.height(), manifest.id());
        self.manifests.insert(key, manifest);
        self.publish();
    }

    fn remove(&mut self, key: &(Height, ManifestId)) {
        self.manifests.remove(key);
        self.publish();
    }

    fn publish(&self) {
        let newest_first = self.manifests.values().rev().cloned().collect();
        *self.listed.lock().unwrap_or_else(PoisonError::into_inner) = newest_first;
    }

    fn report(&mut self, what: String) {
        if self.damage.len() < DAMAGE_MAX {
            self.damage.push(what);
        }
    }
}
