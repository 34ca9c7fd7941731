//! Loads a snapshot: reads, verifies and joins its chunks on all cores.
//!
//! Besides the tree, this takes the memory of one chunk per thread.

use super::{Store, StoreError, error::Result};
use crate::{chunk::VerifiedChunk, manifest::Manifest};
use ledger::state::tree::{JoinError, Part, Subtree, Tree};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};

impl Store {
    /// Loads the state of a snapshot.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if a chunk's file is damaged. It is set aside, and the snapshot becomes incomplete. The
    /// caller can load an older snapshot, or fetch the chunk again.
    pub fn load(&self, manifest: &Manifest) -> Result<Tree> {
        let _pin = self.pin(manifest.chunk_ids());
        let id = manifest.id();
        let read = |chunk: &Part| self.load_chunk(manifest, chunk);
        join(manifest, read, |source| StoreError::Join { id, source })
    }
}

/// Reads all chunks with `read`, in parallel, and joins them to a tree.
pub(super) fn join<E: Send>(
    manifest: &Manifest,
    read: impl Fn(&Part) -> Result<VerifiedChunk, E> + Send + Sync,
    failed: impl FnOnce(JoinError) -> E,
) -> Result<Tree, E> {
    let chunks = manifest.chunks().par_iter();
    let keep = |chunk| Ok(read(chunk)?.kept_in(manifest.totals()).into_subtree());
    let subtrees = chunks.map(keep).collect::<Result<Vec<Subtree>, E>>()?;
    let tree = Tree::join(&subtrees).map_err(failed)?;
    // Verified chunks of a verified manifest always have its root.
    debug_assert_eq!(tree.root(), manifest.root());
    Ok(tree)
}
