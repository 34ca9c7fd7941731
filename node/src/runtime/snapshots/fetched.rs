//! What a sync reads and writes in the store: its target, its chunks, and the fetched snapshot.

use super::SnapshotService;
use ::snapshot::{
    chunk::{ChunkId, VerifiedChunk},
    manifest::{LoadedSnapshot, Manifest, UntrustedManifest},
    scope::Scope,
    store::{ChunkWriter, PartialSnapshot, Pin, StoreError},
};
use ledger::{
    state::tree::{Part, Tree},
    units::Height,
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::{collections::BTreeSet, sync::Arc};

impl SnapshotService {
    /// The ids of all stored chunks. A sync need not fetch these.
    pub fn chunk_ids(&self) -> BTreeSet<ChunkId> {
        self.store.chunk_ids()
    }

    /// The snapshot that a sync was fetching when the node stopped.
    pub fn read_sync_target(&self) -> Result<Option<UntrustedManifest>, StoreError> {
        self.store.read_sync_target()
    }

    /// Records which snapshot a sync is fetching, so that a restart can resume.
    pub fn set_sync_target(&self, manifest: &Manifest) -> Result<(), StoreError> {
        self.store.set_sync_target(manifest)
    }

    /// Protects the chunks of these snapshots from removal during a sync.
    pub fn pin<'a>(&self, manifests: impl IntoIterator<Item = &'a Arc<Manifest>>) -> Pin {
        self.store.pin(
            manifests
                .into_iter()
                .flat_map(|manifest| manifest.chunk_ids()),
        )
    }

    /// Loads the intact chunks of an interrupted sync on all cores, until `is_stopping`.
    pub fn load_fetched(
        &self,
        manifest: Arc<Manifest>,
        is_stopping: &(dyn Fn() -> bool + Sync),
    ) -> Option<LoadedSnapshot> {
        let chunks = manifest.chunks().par_iter().filter(|_| !is_stopping());
        let loaded = chunks.filter_map(|chunk| self.load_chunk(&manifest, chunk).ok());
        let subtrees: Vec<_> = loaded.map(VerifiedChunk::into_subtree).collect();
        let tree = Tree::join(&subtrees).ok()?;
        Some(LoadedSnapshot { manifest, tree })
    }

    /// Whether a sync has begun to fetch a snapshot, and has not finished.
    pub fn has_sync_target(&self) -> bool {
        self.store.sync_target_height().is_some()
    }

    /// Ends an interrupted sync that blocks have overtaken, so that its chunks are removed.
    pub(super) fn clear_target_up_to(&self, height: Height) -> Result<(), StoreError> {
        match self.store.sync_target_height() {
            Some(target) if target <= height => self.clear_sync_target(),
            _ => Ok(()),
        }
    }

    pub fn clear_sync_target(&self) -> Result<(), StoreError> {
        self.store.clear_sync_target()
    }

    /// Reads and verifies a chunk of the snapshot that is being fetched. Logs damage.
    pub fn load_chunk(&self, target: &Manifest, chunk: &Part) -> Result<VerifiedChunk, StoreError> {
        let loaded = self.store.load_chunk(target, chunk);
        self.report_damage();
        Ok(loaded?.kept_in(target.totals()))
    }

    pub fn start_chunk_writer(&self) -> Result<ChunkWriter, StoreError> {
        ChunkWriter::start(&self.store)
    }

    /// Adds a fetched snapshot whose chunks are on disk already. The next snapshot reuses its unchanged chunks.
    pub fn add_fetched(&self, snapshot: LoadedSnapshot, bytes: u64) -> Result<(), StoreError> {
        self.store.put_manifest(&snapshot.manifest)?;
        self.record_size(&snapshot.manifest, bytes);
        // Only now, because the writer's thread frees what the newest snapshot does not need.
        self.save_pieces(&snapshot.tree)?;
        self.set_loaded(snapshot);
        Ok(())
    }

    /// Loads the last snapshot of a node that follows only some spaces.
    pub fn load_partial(&self, scope: &Scope) -> Result<Option<PartialSnapshot>, StoreError> {
        self.store.load_partial(scope)
    }

    /// Replaces the snapshot of a node that follows only some spaces.
    pub fn put_partial(&self, manifest: &Arc<Manifest>, scope: &Scope) -> Result<(), StoreError> {
        self.store.put_partial(manifest, scope)
    }

    pub fn clear_partial(&self) -> Result<(), StoreError> {
        self.store.clear_partial()
    }

    /// Removes the chunks that no snapshot and no sync needs.
    pub fn remove_unneeded_chunks(&self) -> Result<(), StoreError> {
        self.store.sweep().map(|_| ())
    }
}
