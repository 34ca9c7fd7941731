//! Retention: removes snapshots and chunks that are no longer needed. What is needed follows only from the stored
//! manifests and the running work, so no reference counts can go wrong.

use super::{Index, Store, error::Result, locations::ChunkLocation};
use crate::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId},
};
use ledger::{
    store::disk::{fsync_dir, remove_file},
    units::Height,
};
use std::collections::{BTreeSet, HashSet};

/// The number of items that [`Store::retain`] removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemovalReport {
    pub manifests: u64,
    pub chunks: u64,
}

/// Protects chunks from removal until it is dropped: those of a snapshot that is being written, fetched or read.
#[derive(Debug)]
pub struct Pin {
    store: Store,
    number: u64,
}

/// What a [`Pin`] protects.
#[derive(Debug)]
pub(super) struct Pinned {
    ids: Vec<ChunkId>,
    /// The snapshot that is being written, whose patch file must stay.
    written: Option<ManifestId>,
}

impl Drop for Pin {
    fn drop(&mut self) {
        self.store.index().pins.remove(&self.number);
    }
}

impl Store {
    /// Protects these chunks from removal until the pin is dropped. They need not be stored yet.
    #[must_use = "the chunks are kept while the pin lives"]
    pub fn pin(&self, ids: impl IntoIterator<Item = ChunkId>) -> Pin {
        self.pin_all(ids.into_iter().collect(), None)
    }

    /// Protects the chunks and the patch file of a snapshot that is being written.
    pub(super) fn pin_written(&self, manifest: &Manifest) -> Pin {
        self.pin_all(manifest.chunk_ids().collect(), Some(manifest.id()))
    }

    fn pin_all(&self, ids: Vec<ChunkId>, written: Option<ManifestId>) -> Pin {
        let mut index = self.index();
        index.last_pin += 1;
        let number = index.last_pin;
        index.pins.insert(number, Pinned { ids, written });
        let store = self.clone();
        Pin { store, number }
    }

    /// Keeps the `keep_last` newest snapshots (at least one) and those `in_use`, so that peers can finish fetching
    /// them. Removes the other snapshots, and all chunks that nothing needs.
    ///
    /// # Errors
    /// [`StoreError::Io`](super::StoreError::Io). The remaining snapshots are complete, and the next call removes the
    /// rest.
    pub fn retain(&self, keep_last: usize, in_use: &BTreeSet<ManifestId>) -> Result<RemovalReport> {
        let manifests = self.remove_old(keep_last, in_use)?;
        let chunks = self.remove_unneeded()?;
        self.compact()?;
        Ok(RemovalReport { manifests, chunks })
    }

    /// Like [`Self::retain`], but leaves the chunks for a later call of that.
    pub fn retain_manifests(
        &self,
        keep_last: usize,
        in_use: &BTreeSet<ManifestId>,
    ) -> Result<RemovalReport> {
        let manifests = self.remove_old(keep_last, in_use)?;
        Ok(RemovalReport {
            manifests,
            chunks: 0,
        })
    }

    /// The number of stored chunks and patches, to which the cost of [`Self::retain`] is proportional.
    pub fn chunk_count(&self) -> usize {
        self.index().locations.iter().len()
    }

    fn remove_old(&self, keep_last: usize, in_use: &BTreeSet<ManifestId>) -> Result<u64> {
        let mut index = self.index();
        let old: Vec<(Height, ManifestId)> = index
            .manifests
            .keys()
            .rev()
            .skip(keep_last.max(1))
            .filter(|(_, id)| !in_use.contains(id))
            .copied()
            .collect();
        for key in &old {
            // Stop offering it even if the file cannot be removed.
            index.remove(key);
            remove_file(&self.manifest_path(&key.1))?;
        }
        // Necessary even if this call has removed no manifest, because an earlier one may have failed before its fsync.
        fsync_dir(&self.inner.dir.join("manifests"))?;
        Ok(old.len() as u64)
    }

    /// Removes the chunks that nothing needs. First they are removed from the index, then their files one by one, so
    /// that other threads can store chunks in between, even the same ones.
    fn remove_unneeded(&self) -> Result<u64> {
        let (count, removing) = {
            let mut index = self.index();
            let needed = index.needed();
            let unneeded = index.locations.retain(&needed);
            for (id, location) in &unneeded {
                if matches!(location, ChunkLocation::Whole { .. }) {
                    index.removing.insert(*id);
                    index.unsynced.remove(id);
                }
            }
            (unneeded.len() as u64, index.removing.clone())
        };
        for id in removing {
            let mut index = self.index();
            if index.removing.contains(&id) {
                remove_file(&self.chunk_path(&id))?;
                index.removing.remove(&id);
            }
        }
        Ok(count)
    }

    /// Removes patch files without any needed patch, and rewrites those of which more than half is unneeded.
    fn compact(&self) -> Result<()> {
        let mut index = self.index();
        // The index omits the patches on a lost chunk, but they are needed if its file comes back.
        if !index.incomplete.is_empty() {
            return Ok(());
        }
        let live = index.locations.live_bytes();
        let files: Vec<(ManifestId, u64)> = index
            .locations
            .files
            .iter()
            .filter(|(id, _)| !index.is_being_written(id))
            .map(|(id, file)| (*id, file.len()))
            .collect();
        for (id, len) in files {
            match live.get(&id) {
                None => {
                    remove_file(&index.locations.patch_path(&id))?;
                    index.locations.files.remove(&id);
                }
                Some(live) if *live < len / 2 => index.locations.rewrite(id)?,
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Removes chunks that nothing needs. Keeps all snapshots.
    pub fn sweep(&self) -> Result<RemovalReport> {
        self.retain(usize::MAX, &BTreeSet::new())
    }
}

impl Index {
    /// All chunks that manifests, the partial snapshot, a sync or pins need, including the chunks that their patches
    /// depend on.
    fn needed(&self) -> HashSet<ChunkId> {
        let kept = self.manifests.values().chain(self.incomplete.values());
        let kept = kept.flat_map(|m| m.chunk_ids());
        let pinned = self.pins.values().flat_map(|pin| pin.ids.iter().copied());
        let target = self.target.iter().flat_map(|target| target.chunk_ids());
        let partial = self
            .partial
            .iter()
            .flat_map(|partial| partial.ids.iter().copied());
        self.locations
            .with_bases(kept.chain(pinned).chain(target).chain(partial))
    }

    /// Whether more patches may be appended to the patch file of this snapshot.
    fn is_being_written(&self, id: &ManifestId) -> bool {
        let pinned = self.pins.values().any(|pin| pin.written == Some(*id));
        pinned || self.target.as_ref().is_some_and(|t| t.id() == *id)
    }
}
