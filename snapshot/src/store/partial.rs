//! A partial snapshot: the manifest and some of its chunks. A node that follows only some spaces keeps one.
//!
//! The store keeps at most one. A newer one replaces it only when all its needed chunks are stored, so a crash leaves
//! one of the two intact. On disk its manifest is in the folder `parts`.

use super::{
    ManifestFile, Store, StoreError,
    disk::{self, Durable},
    error::Result,
    locations::hashes_in,
};
use crate::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId},
    scope::Scope,
};
use ledger::{
    state::tree::{Part, Subtree, Tree},
    store::disk::{fsync_dir, remove_file},
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

/// The index entry of the partial snapshot.
#[derive(Debug)]
pub(super) struct StoredPartial {
    manifest: Arc<Manifest>,
    /// The chunks that are kept.
    pub(super) ids: BTreeSet<ChunkId>,
}

/// A partial snapshot that was loaded from the store.
#[derive(Clone, Debug)]
pub struct PartialSnapshot {
    pub manifest: Arc<Manifest>,
    /// The state, as far as it is in scope; `None` if a chunk is missing or damaged.
    pub tree: Option<Tree>,
}

impl Store {
    /// Stores a partial snapshot. The chunks within `scope` must be stored already. It replaces the previous partial
    /// snapshot, and ends a sync in progress.
    ///
    /// # Errors
    /// [`StoreError::Incomplete`] if chunks are missing; [`StoreError::Io`]. In both cases the previous partial
    /// snapshot is kept.
    pub fn put_partial(&self, manifest: &Arc<Manifest>, scope: &Scope) -> Result<()> {
        self.sync_chunks()?;
        let chunks = chunks_in_scope(manifest, scope);
        {
            let mut index = self.index();
            let missing = chunks
                .iter()
                .filter(|c| !index.locations.contains(&ChunkId(c.hash)));
            let missing = missing.count() as u64;
            if missing > 0 {
                let id = manifest.id();
                return Err(StoreError::Incomplete { id, missing });
            }
            disk::write(
                &self.partial_path(&manifest.id()),
                &manifest.encode(),
                Durable::Yes,
            )?;
            fsync_dir(&self.partial_dir())?;
            self.drop_replaced(&mut index, manifest)?;
            index.partial = Some(StoredPartial {
                ids: chunks.iter().map(|chunk| ChunkId(chunk.hash)).collect(),
                manifest: Arc::clone(manifest),
            });
        }
        self.remove_partial_except(Some(manifest.id()))?;
        self.clear_sync_target()?;
        self.sweep()?;
        Ok(())
    }

    /// Loads the partial snapshot, if there is one, and verifies its chunks within `scope`. From now on only chunks
    /// within `scope` are kept.
    pub fn load_partial(&self, scope: &Scope) -> Result<Option<PartialSnapshot>> {
        let Some(manifest) = self
            .index()
            .partial
            .as_ref()
            .map(|p| Arc::clone(&p.manifest))
        else {
            return Ok(None);
        };
        let chunks = chunks_in_scope(&manifest, scope);
        if let Some(partial) = &mut self.index().partial {
            partial.ids = chunks.iter().map(|chunk| ChunkId(chunk.hash)).collect();
        }
        let read = |chunk: &&Part| {
            let chunk = self.load_chunk(&manifest, chunk)?;
            Ok(chunk.kept_in(manifest.totals()).into_subtree())
        };
        let subtrees: Result<Vec<Subtree>> = chunks.par_iter().map(read).collect();
        let tree = match subtrees {
            Ok(subtrees) => {
                let tree = Tree::join(&subtrees);
                let id = manifest.id();
                Some(tree.map_err(|source| StoreError::Join { id, source })?)
            }
            Err(error @ StoreError::Io { .. }) => return Err(error),
            Err(_) => None,
        };
        Ok(Some(PartialSnapshot { manifest, tree }))
    }

    pub fn clear_partial(&self) -> Result<()> {
        self.index().partial = None;
        self.remove_partial_except(None)
    }

    /// Reads the partial snapshot at startup. If a crash has left two, the newer one is used.
    pub(super) fn read_partial(&self, index: &mut super::Index) -> Result<()> {
        for (name, path) in hashes_in(&self.partial_dir())? {
            match self.read_manifest_file(&path, ManifestId(name))? {
                ManifestFile::Valid(manifest) => {
                    let newest = index
                        .partial
                        .as_ref()
                        .map(|partial| partial.manifest.height());
                    if newest.is_none_or(|newest| newest < manifest.height()) {
                        index.partial = Some(StoredPartial {
                            ids: manifest.chunk_ids().collect(),
                            manifest,
                        });
                    }
                }
                ManifestFile::Unusable(what) => {
                    self.set_aside(index, &path, &what)?;
                }
            }
        }
        Ok(())
    }

    fn remove_partial_except(&self, kept: Option<ManifestId>) -> Result<()> {
        for (name, path) in hashes_in(&self.partial_dir())? {
            if kept != Some(ManifestId(name)) {
                remove_file(&path)?;
            }
        }
        Ok(fsync_dir(&self.partial_dir())?)
    }

    fn partial_dir(&self) -> PathBuf {
        self.inner.dir.join("parts")
    }

    fn partial_path(&self, id: &ManifestId) -> PathBuf {
        self.partial_dir().join(id.to_string())
    }
}

fn chunks_in_scope<'a>(manifest: &'a Manifest, scope: &Scope) -> Vec<&'a Part> {
    let chunks = scope.chunks(manifest).into_iter();
    chunks.filter_map(|at| manifest.chunks().get(at)).collect()
}
