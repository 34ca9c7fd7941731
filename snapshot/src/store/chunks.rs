//! Writes chunks to the store and reads them back, whole or as patches.

use super::{
    Index, Store, StoreError,
    disk::{self, Durable},
    error::Result,
    locations::{ChunkLocation, PatchChain, ReadError, UnreadableChunk},
    patches::PatchFile,
};
use crate::{
    chunk::{self, ChunkId, VerifiedChunk, pair, patch},
    manifest::{Manifest, ManifestId},
};
use ledger::{
    state::tree::{Part, Subtree, Tree},
    store::disk::rename,
};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

impl Store {
    /// Stores a chunk of the snapshot `target`. `bytes` is its encoding in any form, which the caller has made or
    /// verified. If a chain of patches would become too long, the chunk is written whole
    /// instead. Returns the number of bytes that this takes on disk, or 0 if the chunk is already stored.
    ///
    /// The chunk must be pinned ([`Self::pin`]), or [`Self::retain`] may remove it as unneeded. It becomes durable when
    /// the manifest is stored.
    ///
    /// # Errors
    /// [`StoreError::Io`]; then the chunk is not stored.
    pub fn put_chunk(&self, target: ManifestId, chunk: &Subtree, bytes: &[u8]) -> Result<u64> {
        if let Some((whole, patch)) = pair::split(bytes)
            && let Some(base) = patch::base_of(patch)
        {
            let _pin = self.pin([base]);
            return Ok(self.put_whole(base, whole)? + self.put_chunk(target, chunk, patch)?);
        }
        let id = ChunkId(chunk.hash());
        let Some(base) = patch::base_of(bytes) else {
            return self.put_whole(id, bytes);
        };
        if let Some(written) = self.put_patch(target, id, base, bytes)? {
            return Ok(written);
        }
        self.put_whole(id, &chunk::encode(chunk)?)
    }

    /// Syncs a stored whole chunk to disk. Storing the manifest syncs all chunks, but after a long sync this would take
    /// long, so callers can spread the work. Of a patch it syncs the base, since patches share a file.
    ///
    /// # Errors
    /// [`StoreError::Io`]; then the chunk may not be durable.
    pub fn sync_chunk(&self, id: &ChunkId) -> Result<()> {
        let whole = self.index().locations.chain(id).map(|chain| chain.whole);
        let id = whole.as_ref().unwrap_or(id);
        if !self.index().unsynced.contains(id) {
            return Ok(());
        }
        disk::sync(&self.chunk_path(id))?;
        self.index().unsynced.remove(id);
        Ok(())
    }

    fn put_whole(&self, id: ChunkId, bytes: &[u8]) -> Result<u64> {
        let path = self.chunk_path(&id);
        {
            let mut index = self.index();
            if index.locations.contains(&id) {
                return Ok(0);
            }
            // A pending removal of its old file must not delete the new one.
            index.removing.remove(&id);
        }
        disk::write(&path, bytes, Durable::Later)?;
        let bytes = (bytes.len() + disk::CHECKSUM_BYTES) as u64;
        let mut index = self.index();
        index.locations.put(id, ChunkLocation::Whole { bytes });
        index.unsynced.insert(id);
        Ok(bytes)
    }

    /// Returns `None` if the chunk should be written whole instead.
    fn put_patch(
        &self,
        target: ManifestId,
        id: ChunkId,
        base: ChunkId,
        bytes: &[u8],
    ) -> Result<Option<u64>> {
        let mut index = self.index();
        if index.locations.contains(&id) {
            return Ok(Some(0));
        }
        if !index.locations.accepts_patch(&base, bytes.len()) {
            return Ok(None);
        }
        let file = index.patch_file(target)?;
        let record = file.append(id, base, bytes)?;
        index
            .locations
            .put(id, ChunkLocation::Patch { file, record });
        Ok(Some(record.stored_bytes()))
    }

    /// Loads and verifies a chunk of a snapshot.
    ///
    /// # Errors
    /// [`StoreError::NoChunk`] if it is not stored; [`StoreError::Damaged`] if its file is damaged. A damaged file is
    /// set aside, and the snapshots that need it become incomplete.
    pub fn load_chunk(&self, manifest: &Manifest, chunk: &Part) -> Result<VerifiedChunk> {
        let id = ChunkId(chunk.hash);
        let loaded = self.chain(&id)?.load(manifest, chunk);
        loaded.map_err(|error| self.on_read_error(error, id))
    }

    /// Like [`Self::load_chunk`], but faster: it ignores damage that leaves the entries intact.
    pub(super) fn load_entries(&self, manifest: &Manifest, chunk: &Part) -> Result<VerifiedChunk> {
        let loaded = self
            .chain(&ChunkId(chunk.hash))?
            .load_entries(manifest, chunk);
        loaded.map_or_else(|| self.load_chunk(manifest, chunk), Ok)
    }

    /// Checks that the files of some chunks are intact, which takes a tenth of the time of loading them.
    pub(super) fn check_chunks(&self, chunks: &[&Part]) -> Result<()> {
        let chains = chunks.iter().map(|chunk| self.chain(&ChunkId(chunk.hash)));
        if PatchChain::are_intact(&chains.collect::<Result<Vec<_>>>()?) {
            return Ok(());
        }
        chunks.iter().try_for_each(|chunk| self.check_chunk(chunk))
    }

    fn check_chunk(&self, chunk: &Part) -> Result<()> {
        let id = ChunkId(chunk.hash);
        let checked = self.chain(&id)?.check();
        checked.map_err(|error| self.on_read_error(error, id))
    }

    /// Like [`Self::check_chunk`], for a caller that can replace the chunk. So damage is no error,
    /// and includes a file that the disk cannot read.
    pub(super) fn drop_if_damaged(&self, chunk: &Part) -> Result<()> {
        let id = ChunkId(chunk.hash);
        let error = match self.check_chunk(chunk) {
            Err(error) if self.has_chunk(&id) => error,
            _ => return Ok(()),
        };
        let (StoreError::Io { path, source, .. }, true) = (&error, error.is_bad_medium()) else {
            return Err(error);
        };
        let whole = self.chain(&id)?.whole;
        let unreadable = if *path == self.chunk_path(&whole) {
            whole
        } else {
            id
        };
        self.on_damaged_file(unreadable, path.clone(), source.to_string())?;
        Ok(())
    }

    /// Encodes a chunk of a snapshot for a peer. If the peer has the chunk `base`, this returns a patch on it if one is
    /// stored or can be made; otherwise the whole chunk.
    pub fn chunk_for_peer(
        &self,
        manifest: &Manifest,
        chunk: &Part,
        base: Option<ChunkId>,
    ) -> Result<Vec<u8>> {
        self.encode_for_peer(manifest, chunk, base, false)
    }

    /// Like [`Self::chunk_for_peer`], but a patch may come with its base in place of the whole chunk.
    pub fn stored_chunk_for_peer(
        &self,
        manifest: &Manifest,
        chunk: &Part,
        base: Option<ChunkId>,
    ) -> Result<Vec<u8>> {
        self.encode_for_peer(manifest, chunk, base, true)
    }

    fn encode_for_peer(
        &self,
        manifest: &Manifest,
        chunk: &Part,
        base: Option<ChunkId>,
        takes_pairs: bool,
    ) -> Result<Vec<u8>> {
        let id = ChunkId(chunk.hash);
        let chain = self.chain(&id)?;
        if let Some(base) = base {
            let patch = chain.patch_from(&base, chunk.totals.bytes);
            if let Some(patch) = patch.map_err(|error| self.on_read_error(error, id))? {
                return Ok(patch);
            }
            if let Some(patch) = self.make_patch(manifest, chunk, base)? {
                return Ok(patch);
            }
        }
        let encoded = chain.encode(chunk, takes_pairs);
        encoded.map_err(|error| self.on_read_error(error, id))
    }

    /// Makes a new patch between two stored chunks that are not in one chain. Returns `None` if it would be too large
    /// to be useful.
    fn make_patch(
        &self,
        manifest: &Manifest,
        chunk: &Part,
        base: ChunkId,
    ) -> Result<Option<Vec<u8>>> {
        let kept = self.manifests();
        let Some((old, base)) = kept.iter().find_map(|m| Some((m, m.chunk(&base)?))) else {
            return Ok(None);
        };
        let base_tree = Tree::from(self.load_chunk(old, base)?.into_subtree());
        let new = self.load_chunk(manifest, chunk)?;
        let Some(below) = base_tree.subtree(&chunk.prefix) else {
            return Ok(None);
        };
        let uncompressed_bytes_max = chunk.totals.bytes / 2;
        Ok(patch::encode(
            ChunkId(base.hash),
            &below,
            new.subtree(),
            uncompressed_bytes_max,
        )?)
    }

    fn chain(&self, id: &ChunkId) -> Result<PatchChain> {
        let chain = self.index().locations.chain(id);
        chain.ok_or(StoreError::NoChunk(*id))
    }

    /// Updates the index after a chunk could not be read. Returns the error for the caller, who wanted to read chunk
    /// `wanted`.
    fn on_read_error(&self, error: ReadError, wanted: ChunkId) -> StoreError {
        let UnreadableChunk { id, path, what } = match error {
            ReadError::Unreadable(unreadable) => unreadable,
            ReadError::Store(error) => {
                if error.is_bad_medium() {
                    self.index().report(error.to_string());
                }
                return error;
            }
        };
        let corrected = match what {
            None => self.on_missing_file(id, &path),
            Some(what) => {
                return self
                    .on_damaged_file(id, path, what)
                    .unwrap_or_else(|error| error);
            }
        };
        corrected.err().unwrap_or(StoreError::NoChunk(wanted))
    }

    /// Sets a damaged chunk aside, and withdraws the snapshots that need it. Returns the error for the caller.
    fn on_damaged_file(&self, id: ChunkId, path: PathBuf, what: String) -> Result<StoreError> {
        let mut index = self.index();
        let is_whole = matches!(index.locations.get(&id), Some(ChunkLocation::Whole { .. }));
        if !index.locations.remove(&[id]) {
            return Ok(StoreError::NoChunk(id));
        }
        self.withdraw_incomplete(&mut index)?;
        if !is_whole {
            // The other patches in the file are intact, so the file stays.
            index.report(format!(
                "{}: {what}; the patch is no longer used",
                path.display()
            ));
            return Ok(StoreError::DamagedPatch { path, what });
        }
        let aside = self.set_aside(&mut index, &path, &what)?;
        Ok(StoreError::Damaged { path, aside, what })
    }

    /// Removes a chunk from the index whose file is missing.
    fn on_missing_file(&self, id: ChunkId, path: &Path) -> Result<()> {
        let mut index = self.index();
        // If retention has removed the chunk since the caller's lookup, the index knows already.
        if index.locations.remove(&[id]) {
            index.report(format!("{}: the file is missing", path.display()));
            self.withdraw_incomplete(&mut index)?;
        }
        Ok(())
    }

    pub(super) fn set_aside(&self, index: &mut Index, path: &Path, what: &str) -> Result<PathBuf> {
        let name = path.file_name().unwrap_or_default();
        let aside = self.inner.dir.join("damaged").join(name);
        if !path.exists() {
            index.report(format!("{}: {what}", path.display()));
            return Ok(aside);
        }
        rename(path, &aside)?;
        let report = format!(
            "{}: {what}; set aside as {}",
            path.display(),
            aside.display()
        );
        index.report(report);
        Ok(aside)
    }
}

impl Index {
    fn patch_file(&mut self, target: ManifestId) -> Result<Arc<PatchFile>> {
        if let Some(file) = self.locations.files.get(&target) {
            return Ok(Arc::clone(file));
        }
        let path = self.locations.patch_path(&target);
        let file = Arc::new(PatchFile::create(&path, target)?);
        self.locations.files.insert(target, Arc::clone(&file));
        Ok(file)
    }
}
