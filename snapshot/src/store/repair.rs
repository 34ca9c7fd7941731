//! Finds the damage in a snapshot, and writes the lost parts again from its state in memory.
//!
//! A snapshot that loses a file becomes *incomplete*: it is no longer offered, but its manifest and
//! its other chunks stay until a snapshot of at least its height is stored. So a repair needs room
//! only for the lost chunks, and a crash during a repair loses nothing more.

use super::{
    FOLDERS, Index, ManifestFile, Store, StoreError,
    error::Result,
    locations::{ChunkLocation, hashes_in},
    patches::{PatchFile, Record},
};
use crate::{
    chunk::{self, ChunkId},
    manifest::{LoadedSnapshot, Manifest, ManifestId},
};
use ledger::{
    state::tree::Part,
    store::disk::{create_dir, remove_file, rename},
    units::Height,
};
use rayon::{iter::ParallelIterator, slice::ParallelSlice};
use std::{
    collections::{BTreeMap, HashSet},
    io::ErrorKind,
    path::PathBuf,
    sync::Arc,
};

pub(super) const INCOMPLETE: &str = "incomplete";
/// One file for each lane of the widest vectors.
pub(super) const CHECKED_TOGETHER: usize = 16;

impl Store {
    /// The snapshots that have lost a file, newest first.
    pub fn incomplete(&self) -> Vec<Arc<Manifest>> {
        self.index().incomplete.values().rev().cloned().collect()
    }

    /// Reads all files of a snapshot, and replaces each damaged or missing one by a whole chunk
    /// from `snapshot.tree`, which it reads back. An intact snapshot causes no write.
    ///
    /// # Errors
    /// [`StoreError::Io`]. The chunks that were written stay for the next attempt.
    pub fn repair(&self, snapshot: &LoadedSnapshot) -> Result<()> {
        let manifest = &snapshot.manifest;
        let _pin = self.pin(manifest.chunk_ids());
        // Without the parent, somebody is deleting or has moved the whole node.
        if self.inner.dir.parent().is_some_and(|node| node.exists()) {
            for folder in FOLDERS {
                create_dir(&self.inner.dir.join(folder))?;
            }
        }
        // The known losses come first, because reading a large snapshot takes minutes.
        self.write_lost_chunks(snapshot)?;
        self.check_layout()?;
        self.find_damage(manifest)?;
        self.write_lost_chunks(snapshot)?;
        let older = self.incomplete().into_iter().rev();
        for older in older.filter(|older| older.height() < manifest.height()) {
            if self.index().count_missing(&older) == 0 {
                self.put_manifest(&older)?;
            }
        }
        if self.read_manifest(&manifest.id()).is_err() {
            self.put_manifest(manifest)?;
        }
        Ok(())
    }

    fn write_lost_chunks(&self, snapshot: &LoadedSnapshot) -> Result<()> {
        let LoadedSnapshot { manifest, tree } = snapshot;
        for part in manifest.chunks() {
            let id = ChunkId(part.hash);
            if self.has_chunk(&id) {
                continue;
            }
            let subtree = tree.subtree(&part.prefix);
            let subtree = subtree.filter(|subtree| subtree.hash() == part.hash);
            let subtree = subtree.ok_or(StoreError::NoChunk(id))?;
            self.put_chunk(manifest.id(), &subtree, &chunk::encode(&subtree)?)?;
            self.sync_chunk(&id)?;
            self.load_chunk(manifest, part)?;
        }
        Ok(())
    }

    /// Reads all chunks of a snapshot, and removes the damaged ones from the index.
    fn find_damage(&self, manifest: &Manifest) -> Result<()> {
        let groups = manifest.chunks().par_chunks(CHECKED_TOGETHER);
        groups.try_for_each(|group| {
            let group: Vec<&Part> = group.iter().collect();
            if self.check_chunks(&group).is_ok() {
                return Ok(());
            }
            group.iter().try_for_each(|part| self.drop_if_damaged(part))
        })
    }

    /// Checks what the next start reads to find the chunks, and no read of a chunk covers: the
    /// manifests, the names of the files, and the framing of the patch files.
    ///
    /// # Errors
    /// [`StoreError::Io`]. Damage is no error: [`Self::take_damage_reports`] has it.
    pub fn check_layout(&self) -> Result<()> {
        let (mut whole, mut patches) = (Vec::new(), BTreeMap::new());
        for (id, location) in self.index().locations.iter() {
            match location {
                ChunkLocation::Whole { .. } => whole.push(*id),
                ChunkLocation::Patch { file, record } => {
                    let empty = || (Arc::clone(file), Vec::new());
                    let (_, records) = patches.entry(file.name).or_insert_with(empty);
                    records.push(*record);
                }
            }
        }
        self.check_names(whole)?;
        for (file, records) in patches.into_values() {
            self.check_framing(&file, &records)?;
        }
        let manifests = self.manifests();
        manifests.iter().try_for_each(|m| self.check_manifest(m))
    }

    fn check_names(&self, mut whole: Vec<ChunkId>) -> Result<()> {
        let folder = self.inner.dir.join("chunks");
        let files = hashes_in(&folder)?.into_iter();
        let found: HashSet<ChunkId> = files.map(|(name, _)| ChunkId(name)).collect();
        let mut index = self.index();
        // Another thread may have removed a chunk, or stored it again, since the folder was listed.
        whole.retain(|id| {
            !found.contains(id)
                && matches!(index.locations.get(id), Some(ChunkLocation::Whole { .. }))
                && !self.chunk_path(id).exists()
        });
        let what = || format!("{}: files are missing", folder.display());
        self.drop_chunks(&mut index, &whole, what)
    }

    /// The open file stays readable after it was deleted, so this opens it again.
    fn check_framing(&self, file: &Arc<PatchFile>, records: &[Record]) -> Result<()> {
        let found: HashSet<Record> = match PatchFile::open(file.path(), file.name, false) {
            Ok((_, found)) => found.into_iter().collect(),
            Err(StoreError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => {
                HashSet::new()
            }
            Err(error) if error.is_bad_medium() => HashSet::new(),
            Err(error) => return Err(error),
        };
        let mut index = self.index();
        // Retention may have rewritten or removed the file meanwhile.
        let is_there = |id: &ChunkId| match index.locations.get(id) {
            Some(ChunkLocation::Patch { file: now, .. }) => Arc::ptr_eq(now, file),
            _ => false,
        };
        let lost = records.iter().filter(|record| !found.contains(record));
        let lost: Vec<ChunkId> = lost.map(|record| record.id).filter(is_there).collect();
        let what = || format!("{}: patches are damaged or missing", file.path().display());
        self.drop_chunks(&mut index, &lost, what)
    }

    fn drop_chunks(
        &self,
        index: &mut Index,
        lost: &[ChunkId],
        what: impl Fn() -> String,
    ) -> Result<()> {
        if !index.locations.remove(lost) {
            return Ok(());
        }
        index.report(what());
        self.withdraw_incomplete(index)
    }

    fn check_manifest(&self, manifest: &Arc<Manifest>) -> Result<()> {
        let path = self.manifest_path(&manifest.id());
        let what = match self.read_manifest_file(&path, manifest.id()) {
            Ok(ManifestFile::Valid(_)) => return Ok(()),
            Ok(ManifestFile::Unusable(what)) => what,
            Err(error) if error.is_bad_medium() => error.to_string(),
            Err(error) => return Err(error),
        };
        let (mut index, key) = (self.index(), (manifest.height(), manifest.id()));
        // Otherwise retention has removed it meanwhile.
        if index.manifests.contains_key(&key) {
            index.remove(&key);
            index.incomplete.insert(key, Arc::clone(manifest));
            self.set_aside(&mut index, &path, &what)?;
        }
        Ok(())
    }

    /// Stops offering the snapshots that miss a chunk.
    pub(super) fn withdraw_incomplete(&self, index: &mut Index) -> Result<()> {
        let manifests = index.manifests.iter();
        let incomplete = manifests.filter(|(_, manifest)| index.count_missing(manifest) > 0);
        let incomplete: Vec<_> = incomplete.map(|(key, m)| (*key, Arc::clone(m))).collect();
        for (key, manifest) in &incomplete {
            index.remove(key);
            index.incomplete.insert(*key, Arc::clone(manifest));
        }
        for ((_, id), _) in incomplete {
            let path = self.manifest_path(&id);
            if path.exists() {
                rename(&path, &self.incomplete_path(&id))?;
            }
        }
        Ok(())
    }

    /// Gives up the incomplete snapshots that `stored` replaces.
    pub(super) fn drop_replaced(&self, index: &mut Index, stored: &Manifest) -> Result<()> {
        let is_replaced = |(height, _): &&(Height, ManifestId)| *height <= stored.height();
        let replaced = index.incomplete.keys().filter(is_replaced);
        for key in replaced.copied().collect::<Vec<_>>() {
            remove_file(&self.incomplete_path(&key.1))?;
            index.incomplete.remove(&key);
        }
        Ok(())
    }

    pub(super) fn read_incomplete(&self, index: &mut Index) -> Result<()> {
        for (name, path) in hashes_in(&self.inner.dir.join(INCOMPLETE))? {
            match self.read_manifest_file(&path, ManifestId(name))? {
                ManifestFile::Valid(manifest) => {
                    // A repair that was killed has not synced its last chunk.
                    let chunks = index.locations.with_bases(manifest.chunk_ids());
                    index.unsynced.extend(chunks);
                    let key = (manifest.height(), manifest.id());
                    index.incomplete.insert(key, manifest);
                }
                ManifestFile::Unusable(what) => {
                    self.set_aside(index, &path, &what)?;
                }
            }
        }
        Ok(())
    }

    /// Offers the incomplete snapshots again whose files are all back. A damaged patch stays in its
    /// file, so this also keeps later snapshots from using it.
    pub(super) fn recheck_incomplete(&self) -> Result<()> {
        for manifest in self.incomplete().into_iter().rev() {
            self.find_damage(&manifest)?;
            if self.index().count_missing(&manifest) == 0 {
                self.put_manifest(&manifest)?;
            }
        }
        Ok(())
    }

    fn incomplete_path(&self, id: &ManifestId) -> PathBuf {
        self.inner.dir.join(INCOMPLETE).join(id.to_string())
    }
}
