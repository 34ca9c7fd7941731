//! Writes a snapshot of a state in memory to the store.
//!
//! This runs on the caller's thread. The tree is a cheap clone, so blocks can be executed meanwhile. Chunks that the
//! store has are not written again. If the previous snapshot has an older version of a chunk, only a patch is written:
//! the changes are found by walking both trees and skipping what they share. So the cost follows the changes. Memory:
//! the list of chunks, and one encoded chunk.

use super::{Store, error::Result};
use crate::{
    chunk::{self, ChunkId, patch},
    manifest::{LoadedSnapshot, Manifest, ManifestId},
};
use ledger::{
    block::CertifiedHeader,
    hash::StateRoot,
    state::tree::{Subtree, Totals, Tree},
    units::Height,
    validators::ValidatorSet,
};

/// What [`write_snapshot`] has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotReport {
    pub height: Height,
    pub root: StateRoot,
    pub manifest: ManifestId,
    pub entries: u64,
    pub chunks: u64,
    /// The uncompressed size of the state in bytes.
    pub bytes: u64,
    /// The number of chunks that were not in the store before.
    pub new_chunks: u64,
    /// The size of the new chunks on disk in bytes.
    pub new_bytes: u64,
}

/// Writes the snapshot of a state to the store. When it returns, the snapshot is complete and durable, and is offered
/// to peers.
///
/// `certified` is the header of the state's height, and `validators` the set that voted on it. `previous` is an older
/// snapshot in the store; the newest one gives the smallest patches.
///
/// # Errors
/// [`StoreError::Manifest`](super::StoreError::Manifest) if the arguments do not fit together.
/// [`StoreError::Io`](super::StoreError::Io) if the disk fails. In both cases nothing of the snapshot remains.
pub fn write_snapshot(
    store: &Store,
    tree: &Tree,
    certified: CertifiedHeader,
    validators: ValidatorSet,
    chunk_bytes_max: u64,
    previous: Option<&LoadedSnapshot>,
) -> Result<SnapshotReport> {
    let (manifest, subtrees) = Manifest::of_tree(tree, certified, validators, chunk_bytes_max)?;
    let pins = (
        store.pin_written(&manifest),
        previous.map(|previous| store.pin(previous.manifest.chunk_ids())),
    );
    let written = write(store, &manifest, &subtrees, previous);
    drop(pins);
    if written.is_err() {
        // Frees the space. If this fails too, the next retention does it. Return the first error.
        let _ = store.sweep();
    }
    written
}

fn write(
    store: &Store,
    manifest: &Manifest,
    subtrees: &[Subtree],
    previous: Option<&LoadedSnapshot>,
) -> Result<SnapshotReport> {
    let Totals { entries, bytes } = manifest.totals();
    let mut report = SnapshotReport {
        height: manifest.height(),
        root: manifest.root(),
        manifest: manifest.id(),
        entries,
        chunks: subtrees.len() as u64,
        bytes,
        new_chunks: 0,
        new_bytes: 0,
    };
    for subtree in subtrees {
        if store.has_chunk(&ChunkId(subtree.hash())) {
            continue;
        }
        let encoded = match previous.map(|previous| encode_patch(previous, subtree)) {
            Some(Ok(Some(patch))) => patch,
            Some(Err(error)) => return Err(error.into()),
            Some(Ok(None)) | None => chunk::encode(subtree)?,
        };
        report.new_bytes += store.put_chunk(manifest.id(), subtree, &encoded)?;
        report.new_chunks += 1;
    }
    store.put_manifest(manifest)?;
    Ok(report)
}

/// Encodes a chunk as a patch on the previous snapshot. Returns `None` if that snapshot has no older version of the
/// chunk, or if the chunk changed so much that it is better written whole.
fn encode_patch(
    previous: &LoadedSnapshot,
    subtree: &Subtree,
) -> Result<Option<Vec<u8>>, chunk::ChunkError> {
    let prefix = subtree.prefix();
    let Some((base, old)) = previous.base_of(&prefix) else {
        return Ok(None);
    };
    let Some(old) = Tree::from(old).subtree(&prefix) else {
        return Ok(None);
    };
    patch::encode(base, &old, subtree, subtree.totals().bytes / 2)
}
