//! Opens a snapshot without waiting for its entries: each chunk is read when the state needs it.
//!
//! Building the tree of ten million entries takes all cores for seconds. Checking the files takes a tenth of that, and then the manifest
//! has all that the upper nodes of the tree need. A node starts so ([`Store::load_deferred`]). To read a few entries of an old state, not even
//! the files are checked first ([`Store::open_state`]).

use super::{Pin, Store, StoreError, error::Result, repair::CHECKED_TOGETHER};
use crate::manifest::Manifest;
use ledger::state::tree::{Part, PartSource, StateMemory, Subtree, Tree};
use rayon::{
    iter::{IntoParallelIterator, ParallelIterator},
    slice::ParallelSlice,
};
use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

/// Called when a chunk cannot be read. It must end whatever uses the state, because that cannot go on without the entries.
/// [`Store::take_damage_reports`] has the details.
pub type OnLostChunk = fn(&Store, &StoreError) -> !;

/// How often a chunk is read again if the disk or the system refuses it, and after which time.
const READS_MAX: u32 = 10;
const READ_INTERVAL: Duration = Duration::from_millis(200);
/// The most bytes that are checked before a start, which takes a few seconds. Damage in the rest of
/// a larger snapshot shows when its chunk is read.
const CHECKED_BYTES_MAX: u64 = 1 << 30;

/// The chunks of a snapshot of which some may not be loaded yet. Their files are kept while this exists.
#[must_use = "the chunks' files are kept only while this exists"]
pub struct DeferredChunks {
    chunks: Vec<Subtree>,
    _pin: Pin,
}

/// A state whose entries are on disk. Those that are read stay in memory as long as the tree.
pub struct StateOnDisk {
    pub tree: Tree,
    chunks: Arc<StoredChunks>,
}

impl StateOnDisk {
    /// The encoded bytes of all chunks that were read.
    pub fn loaded_bytes(&self) -> u64 {
        self.chunks.loaded_bytes.load(Ordering::Relaxed)
    }
}

struct StoredChunks {
    store: Store,
    manifest: Manifest,
    on_lost_chunk: OnLostChunk,
    loaded_bytes: AtomicU64,
    /// Keeps the files for as long as a tree can need them. `None` if [`DeferredChunks`] does that.
    _pin: Option<Pin>,
}

impl PartSource for StoredChunks {
    fn load(&self, chunk: &Part, is_missing: &dyn Fn() -> bool) -> Option<Subtree> {
        let mut reads = 0;
        loop {
            reads += 1;
            match self.store.load_entries(&self.manifest, chunk) {
                Ok(loaded) => {
                    let bytes = chunk.totals.bytes;
                    self.loaded_bytes.fetch_add(bytes, Ordering::Relaxed);
                    return Some(loaded.into_subtree());
                }
                // When all chunks are loaded, the files may be removed.
                Err(_) if !is_missing() => return None,
                Err(StoreError::Io { .. }) if reads < READS_MAX => thread::sleep(READ_INTERVAL),
                Err(error) => (self.on_lost_chunk)(&self.store, &error),
            }
        }
    }
}

impl Store {
    /// Checks the files of a snapshot's first GiB.
    pub fn check_first_chunks(&self, manifest: &Manifest) -> Result<()> {
        let mut bytes = 0;
        let first = manifest.chunks().iter().take_while(|chunk| {
            bytes += chunk.totals.bytes;
            bytes <= CHECKED_BYTES_MAX
        });
        let first: Vec<&Part> = first.collect();
        first
            .par_chunks(CHECKED_TOGETHER)
            .try_for_each(|group| self.check_chunks(group))
    }

    /// [Checks](Self::check_first_chunks) a snapshot, and returns its state before the entries are
    /// loaded. Reading an entry loads its chunk.
    pub fn load_deferred(
        &self,
        manifest: &Manifest,
        on_lost_chunk: OnLostChunk,
    ) -> Result<(Tree, DeferredChunks)> {
        let pin = self.pin(manifest.chunk_ids());
        self.check_first_chunks(manifest)?;
        let source = self.chunk_source(manifest, on_lost_chunk, None);
        let memory = StateMemory::needed_for(manifest.totals());
        let (tree, chunks) = self.join_deferred(&source, memory)?;
        Ok((tree, DeferredChunks { chunks, _pin: pin }))
    }

    /// Returns the state of a snapshot before any file is read. Reading an entry loads its chunk. All files are kept as long as the tree.
    ///
    /// # Errors
    /// If a chunk that is too small to be deferred cannot be read.
    pub fn open_state(
        &self,
        manifest: &Manifest,
        on_lost_chunk: OnLostChunk,
    ) -> Result<StateOnDisk> {
        let pin = self.pin(manifest.chunk_ids());
        let chunks = self.chunk_source(manifest, on_lost_chunk, Some(pin));
        let memory = StateMemory::needed_for_old(manifest.totals());
        let (tree, _) = self.join_deferred(&chunks, memory)?;
        Ok(StateOnDisk { tree, chunks })
    }

    fn chunk_source(
        &self,
        manifest: &Manifest,
        on_lost_chunk: OnLostChunk,
        pin: Option<Pin>,
    ) -> Arc<StoredChunks> {
        Arc::new(StoredChunks {
            store: self.clone(),
            manifest: manifest.clone(),
            on_lost_chunk,
            loaded_bytes: AtomicU64::new(0),
            _pin: pin,
        })
    }

    /// The tree of a snapshot, and its chunks.
    fn join_deferred(
        &self,
        source: &Arc<StoredChunks>,
        memory: Option<&StateMemory>,
    ) -> Result<(Tree, Vec<Subtree>)> {
        let (manifest, totals) = (&source.manifest, source.manifest.totals());
        let load = |chunk: &Part| {
            let source: Arc<dyn PartSource> = Arc::<StoredChunks>::clone(source);
            match Subtree::deferred_within(*chunk, source, memory) {
                Some(deferred) => Ok(deferred),
                None => Ok(self
                    .load_chunk(manifest, chunk)?
                    .kept_in(totals)
                    .into_subtree()),
            }
        };
        let chunks: Vec<Subtree> = manifest.chunks().iter().map(load).collect::<Result<_>>()?;
        let id = manifest.id();
        let tree = Tree::join(&chunks).map_err(|source| StoreError::Join { id, source })?;
        Ok((tree, chunks))
    }
}

impl DeferredChunks {
    /// Loads all chunks that nobody has read yet, in the thread pool of the caller. Skips those that no state needs any more.
    pub fn load_all(self) {
        let missing = self.chunks.into_par_iter().filter(Subtree::must_be_loaded);
        missing.for_each(|chunk| chunk.load());
    }
}

impl fmt::Debug for StateOnDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StateOnDisk({})", self.tree.root())
    }
}

impl fmt::Debug for DeferredChunks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeferredChunks({})", self.chunks.len())
    }
}
