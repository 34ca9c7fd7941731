//! The index of all stored chunks: each is in its own file, or a patch in a patch file.
//!
//! Invariant: a patch is in the index only while the chunk that it applies to is. So every chunk in the index can be
//! read through its [`PatchChain`], unless the disk is damaged.

use super::{
    disk::{self, Content},
    error::{Result, StoreError},
    patches::{PatchFile, Record},
};
use crate::{
    chunk::{self, ChunkError, ChunkId, VerifiedChunk, pair, patch},
    manifest::{Manifest, ManifestId},
};
use ledger::{
    hash::Hash,
    state::tree::Part,
    store::disk::{TEMPORARY_END, names},
};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    path::{Path, PathBuf},
    sync::Arc,
};

/// The maximum number of patches in a chain. Reading a chunk takes one read for each.
pub(super) const CHAIN_MAX: usize = 64;

#[derive(Clone, Debug)]
pub(super) enum ChunkLocation {
    /// In its own file, which has `bytes` bytes.
    Whole { bytes: u64 },
    Patch {
        file: Arc<PatchFile>,
        record: Record,
    },
}

#[derive(Debug, Default)]
pub(super) struct ChunkLocations {
    dir: PathBuf,
    chunks: HashMap<ChunkId, ChunkLocation>,
    /// The patch files, by the id of the manifest that each was written for.
    pub files: BTreeMap<ManifestId, Arc<PatchFile>>,
}

/// The files that a chunk is read from: any number of patches, newest first, and the whole chunk that the oldest patch
/// applies to.
#[derive(Debug)]
pub(super) struct PatchChain {
    pub patches: Vec<(Arc<PatchFile>, Record)>,
    pub whole: ChunkId,
    whole_path: PathBuf,
    /// The size of the whole chunk on disk.
    pub whole_bytes: u64,
}

/// Returned when a chunk cannot be read because one of its files is missing or damaged.
#[derive(Debug)]
pub(super) struct UnreadableChunk {
    /// The chunk whose file or patch is affected. This can be an older one of the chain.
    pub id: ChunkId,
    pub path: PathBuf,
    /// What is damaged; `None` if the file is missing.
    pub what: Option<String>,
}

/// Returned when a chunk cannot be read.
#[derive(Debug)]
pub(super) enum ReadError {
    Unreadable(UnreadableChunk),
    /// The disk has failed, or the chunk's manifest is not that of any state.
    Store(StoreError),
}

impl From<StoreError> for ReadError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl From<UnreadableChunk> for ReadError {
    fn from(unreadable: UnreadableChunk) -> Self {
        Self::Unreadable(unreadable)
    }
}

impl ChunkLocations {
    /// Indexes a store's folder, which need not exist. With `repair`, unfinished records at the end of patch files are
    /// cut off.
    pub(super) fn scan(dir: &Path, repair: bool) -> Result<Self> {
        let mut locations = Self {
            dir: dir.to_owned(),
            ..Self::default()
        };
        let mut by_base: HashMap<ChunkId, Vec<_>> = HashMap::new();
        for (name, path) in hashes_in(&dir.join("patches"))? {
            let (file, records) = PatchFile::open(&path, ManifestId(name), repair)?;
            let file = Arc::new(file);
            for record in records {
                let patches = by_base.entry(record.base).or_default();
                patches.push((Arc::clone(&file), record));
            }
            locations.files.insert(ManifestId(name), file);
        }
        let mut bases = VecDeque::new();
        for (name, path) in hashes_in(&dir.join("chunks"))? {
            let bytes = disk::len(&path)?;
            locations.put(ChunkId(name), ChunkLocation::Whole { bytes });
            bases.push_back(ChunkId(name));
        }
        // A chunk that has returned to an earlier content can also have a leftover patch, whose base is
        // gone or depends on the chunk. So each one gets its shortest chain from a whole chunk.
        while let Some(base) = bases.pop_front() {
            // Of two equal patches in a file, the later one has replaced a damaged one.
            for (file, record) in by_base.remove(&base).into_iter().flatten().rev() {
                if !locations.contains(&record.id) {
                    locations.put(record.id, ChunkLocation::Patch { file, record });
                    bases.push_back(record.id);
                }
            }
        }
        Ok(locations)
    }

    pub(super) fn contains(&self, id: &ChunkId) -> bool {
        self.chunks.contains_key(id)
    }

    pub(super) fn get(&self, id: &ChunkId) -> Option<&ChunkLocation> {
        self.chunks.get(id)
    }

    pub(super) fn ids(&self) -> BTreeSet<ChunkId> {
        self.chunks.keys().copied().collect()
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (&ChunkId, &ChunkLocation)> {
        self.chunks.iter()
    }

    pub(super) fn put(&mut self, id: ChunkId, location: ChunkLocation) {
        self.chunks.insert(id, location);
    }

    /// Removes chunks from the index, with all patches that depend on them. Returns whether any was there.
    pub(super) fn remove(&mut self, ids: &[ChunkId]) -> bool {
        let mut existed = false;
        for id in ids {
            existed |= self.chunks.remove(id).is_some();
        }
        if existed {
            self.remove_orphaned_patches();
        }
        existed
    }

    /// Keeps only the `needed` chunks, and returns the others. `needed` must include the chunks that needed patches
    /// depend on.
    pub(super) fn retain(&mut self, needed: &HashSet<ChunkId>) -> Vec<(ChunkId, ChunkLocation)> {
        self.chunks
            .extract_if(|id, _| !needed.contains(id))
            .collect()
    }

    /// Rewrites the patch file of a snapshot with only those patches that are still in the index.
    pub(super) fn rewrite(&mut self, id: ManifestId) -> Result<()> {
        let Some(old) = self.files.get(&id).cloned() else {
            return Ok(());
        };
        let in_file = self.chunks.values().filter_map(|location| match location {
            ChunkLocation::Patch { file, record } if Arc::ptr_eq(file, &old) => Some(*record),
            _ => None,
        });
        let records: Vec<Record> = in_file.collect();
        let Some((file, records)) = old.rewrite(&records)? else {
            return Ok(());
        };
        let file = Arc::new(file);
        for record in records {
            let file = Arc::clone(&file);
            self.put(record.id, ChunkLocation::Patch { file, record });
        }
        self.files.insert(id, file);
        Ok(())
    }

    /// The size on disk of a chunk's own file or patch, without the rest of its chain.
    pub(super) fn own_bytes(&self, id: &ChunkId) -> u64 {
        match self.chunks.get(id) {
            Some(ChunkLocation::Whole { bytes }) => *bytes,
            Some(ChunkLocation::Patch { record, .. }) => record.stored_bytes(),
            None => 0,
        }
    }

    /// For each patch file, the size of the patches in it that are still in the index.
    pub(super) fn live_bytes(&self) -> BTreeMap<ManifestId, u64> {
        let mut live: BTreeMap<ManifestId, u64> = BTreeMap::new();
        for location in self.chunks.values() {
            if let ChunkLocation::Patch { file, record } = location {
                *live.entry(file.name).or_default() += record.stored_bytes();
            }
        }
        live
    }

    /// Removes patches whose base is not in the index.
    fn remove_orphaned_patches(&mut self) {
        loop {
            let orphaned: Vec<ChunkId> = self
                .chunks
                .iter()
                .filter(|(_, location)| match location {
                    ChunkLocation::Whole { .. } => false,
                    ChunkLocation::Patch { record, .. } => !self.contains(&record.base),
                })
                .map(|(id, _)| *id)
                .collect();
            if orphaned.is_empty() {
                return;
            }
            for id in orphaned {
                self.chunks.remove(&id);
            }
        }
    }

    /// Returns these chunks and all chunks that they depend on.
    pub(super) fn with_bases(&self, ids: impl IntoIterator<Item = ChunkId>) -> HashSet<ChunkId> {
        let mut all = HashSet::with_capacity(self.chunks.len());
        for id in ids {
            let mut next = Some(id);
            while let Some(id) = next.take_if(|id| all.insert(*id)) {
                next = match self.chunks.get(&id) {
                    Some(ChunkLocation::Patch { record, .. }) => Some(record.base),
                    _ => None,
                };
            }
        }
        all
    }

    /// Returns the chain of files that a chunk is read from, or `None` if the chunk is not in the index.
    pub(super) fn chain(&self, id: &ChunkId) -> Option<PatchChain> {
        let (mut patches, mut id) = (Vec::new(), *id);
        loop {
            match self.chunks.get(&id)? {
                ChunkLocation::Whole { bytes } => {
                    return Some(PatchChain {
                        patches,
                        whole: id,
                        whole_path: self.chunk_path(&id),
                        whole_bytes: *bytes,
                    });
                }
                ChunkLocation::Patch { file, record } => {
                    // Only damage can make patches that depend on each other in a circle.
                    if patches.len() >= CHAIN_MAX {
                        return None;
                    }
                    patches.push((Arc::clone(file), *record));
                    id = record.base;
                }
            }
        }
    }

    /// Whether a patch of `bytes` bytes may be added on top of `base`. When the patches on a whole chunk exceed half
    /// its size, the next version is written whole. So the cost of writing, storing and reading stays within a small
    /// factor of the changes and of the state.
    pub(super) fn accepts_patch(&self, base: &ChunkId, bytes: usize) -> bool {
        self.chain(base).is_some_and(|chain| {
            let own = chain
                .patches
                .iter()
                .map(|(_, record)| u64::from(record.len));
            let all = own.sum::<u64>() + bytes as u64;
            chain.patches.len() < CHAIN_MAX && all <= chain.whole_bytes / 2
        })
    }

    pub(super) fn chunk_path(&self, id: &ChunkId) -> PathBuf {
        self.dir.join("chunks").join(id.to_string())
    }

    pub(super) fn patch_path(&self, id: &ManifestId) -> PathBuf {
        self.dir.join("patches").join(id.to_string())
    }
}

impl PatchChain {
    /// Reads and verifies the chunk.
    pub(super) fn load(
        &self,
        manifest: &Manifest,
        chunk: &Part,
    ) -> Result<VerifiedChunk, ReadError> {
        let patches = read_patches(&self.patches)?;
        let whole = self.read_whole()?;
        let verified = manifest.verify_chain(chunk, &whole, &patches);
        verified.map_err(|error| match error {
            // The chunk is correct, but the manifest is not that of any state.
            ChunkError::NotAsListed { .. } => StoreError::from(error).into(),
            _ => self.invalid_content(&error).into(),
        })
    }

    /// Like [`Self::load`], without the checksum of the whole chunk: the subtree's hash proves the
    /// entries. It does not say what is wrong.
    pub(super) fn load_entries(&self, manifest: &Manifest, chunk: &Part) -> Option<VerifiedChunk> {
        let patches = read_patches(&self.patches).ok()?;
        match disk::read_unchecked(&self.whole_path, chunk::ENCODED_BYTES_MAX).ok()? {
            Content::Intact(whole) => manifest.verify_chain(chunk, &whole.content, &patches).ok(),
            Content::Missing | Content::Damaged(_) => None,
        }
    }

    /// Whether all of these would pass [`Self::check`].
    pub(super) fn are_intact(chains: &[Self]) -> bool {
        let paths = chains.iter().map(|chain| chain.whole_path.as_path());
        disk::are_intact(paths, chunk::ENCODED_BYTES_MAX)
            && chains
                .iter()
                .all(|chain| read_patches(&chain.patches).is_ok())
    }

    /// Encodes the chunk for a peer, whole or as a pair. Only the checksums are checked: the content was
    /// verified before it was stored, and the peer verifies it again.
    pub(super) fn encode(&self, chunk: &Part, takes_pairs: bool) -> Result<Vec<u8>, ReadError> {
        let (patches, whole) = (read_patches(&self.patches)?, self.read_whole()?);
        if patches.is_empty() {
            return Ok(whole);
        }
        let pair = takes_pairs.then(|| pair::encode(&whole, &patches, chunk).transpose());
        let encoded = pair
            .flatten()
            .unwrap_or_else(|| patch::flatten(&whole, &patches));
        encoded.map_err(|error| self.invalid_content(&error).into())
    }

    /// Checks the checksums of the files.
    pub(super) fn check(&self) -> Result<(), ReadError> {
        read_patches(&self.patches)?;
        self.read_whole()?;
        Ok(())
    }

    /// Reads the whole chunk at the end of the chain.
    pub(super) fn read_whole(&self) -> Result<Vec<u8>, ReadError> {
        let what = match disk::read(&self.whole_path, chunk::ENCODED_BYTES_MAX)? {
            Content::Intact(bytes) => return Ok(bytes),
            Content::Missing => None,
            Content::Damaged(what) => Some(what),
        };
        Err(ReadError::Unreadable(UnreadableChunk {
            id: self.whole,
            path: self.whole_path.clone(),
            what,
        }))
    }

    /// Reports files with correct checksums that do not give the chunk.
    fn invalid_content(&self, error: &ChunkError) -> UnreadableChunk {
        let (id, path) = match self.patches.first() {
            Some((file, record)) => (record.id, file.path()),
            None => (self.whole, self.whole_path.as_path()),
        };
        UnreadableChunk {
            id,
            path: path.to_owned(),
            what: Some(error.to_string()),
        }
    }

    /// Returns a single patch from `base` to the chunk, if `base` is in the chain and the patch takes at most
    /// `uncompressed_bytes_max` bytes before compression.
    pub(super) fn patch_from(
        &self,
        base: &ChunkId,
        uncompressed_bytes_max: u64,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let Some(last) = self.patches.iter().position(|(_, r)| r.base == *base) else {
            return Ok(None);
        };
        let patches = read_patches(self.patches.get(..=last).unwrap_or_default())?;
        let composed = patch::compose(&patches, uncompressed_bytes_max);
        composed.map_err(|error| self.invalid_content(&error).into())
    }
}

fn read_patches(records: &[(Arc<PatchFile>, Record)]) -> Result<Vec<Vec<u8>>, ReadError> {
    let mut patches = Vec::with_capacity(records.len());
    for (file, record) in records {
        match file.read(record)? {
            Content::Intact(bytes) => patches.push(bytes),
            Content::Damaged(what) => {
                let (id, path) = (record.id, file.path().to_owned());
                let what = Some(format!("the patch for chunk {id:.8}: {what}"));
                return Err(UnreadableChunk { id, path, what }.into());
            }
            Content::Missing => {}
        }
    }
    Ok(patches)
}

/// Lists the files of a folder whose names are hashes. Others are unfinished, or do not belong to the store.
pub(super) fn hashes_in(folder: &Path) -> Result<Vec<(Hash, PathBuf)>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let mut hashes = Vec::new();
    for name in names(folder)? {
        if !name.ends_with(TEMPORARY_END)
            && let Ok(hash) = name.parse::<Hash>()
            && hash.to_string() == name
        {
            hashes.push((hash, folder.join(name)));
        }
    }
    Ok(hashes)
}
