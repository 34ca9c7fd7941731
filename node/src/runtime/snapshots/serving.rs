//! Answers peers and clients that fetch snapshots.

use super::{Holder, SnapshotService};
use crate::handle::ReadError;
use ::snapshot::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId},
};
use ledger::{block::CertifiedHeader, units::Height};
use p2p::{Peer, SnapshotOffer};
use std::{sync::Arc, time::Instant};

impl SnapshotService {
    /// The newest snapshots, as this node offers them to peers.
    pub fn offers(&self) -> Vec<SnapshotOffer> {
        let manifests = self.store.manifests();
        let manifests = manifests.iter().take(p2p::SNAPSHOTS_OFFERED_MAX);
        let offer = |manifest: &Arc<Manifest>| SnapshotOffer {
            height: manifest.height(),
            manifest: manifest.id().0,
            root: manifest.root(),
            bytes: manifest.totals().bytes,
            chunks: u32::try_from(manifest.chunks().len()).unwrap_or(u32::MAX),
        };
        manifests.map(offer).collect()
    }

    /// The height of the oldest snapshot, or 0.
    pub fn oldest_height(&self) -> Height {
        self.store
            .manifests()
            .last()
            .map(|m| m.height())
            .unwrap_or_default()
    }

    /// Like [`Self::oldest_height`], without the snapshots that stay only while they are fetched.
    pub fn oldest_kept_height(&self) -> Height {
        let kept = self.store.manifests().into_iter().take(self.kept_count());
        kept.map(|m| m.height()).min().unwrap_or_default()
    }

    pub fn header(&self, height: Height) -> Option<CertifiedHeader> {
        let manifests = self.store.manifests();
        let found = manifests.iter().find(|m| m.height() == height);
        found.map(|manifest| manifest.certified())
    }

    pub fn manifest_at(&self, height: Height) -> Result<Vec<u8>, ReadError> {
        Ok(self.manifest_for_client(height)?.encode())
    }

    /// A whole chunk of the snapshot at a height, for a client.
    pub fn chunk_at(&self, height: Height, id: ChunkId) -> Result<Vec<u8>, ReadError> {
        let manifest = self.manifest_for_client(height)?;
        let none = || ReadError::Unknown(format!("chunk {id} in the snapshot at height {height}"));
        let chunk = manifest.chunk(&id).ok_or_else(none)?;
        let read = self.store.chunk_for_peer(&manifest, chunk, None);
        read.map_err(|error| {
            self.report_damage();
            ReadError::Failed(error.to_string())
        })
    }

    fn manifest_for_client(&self, height: Height) -> Result<Arc<Manifest>, ReadError> {
        let manifests = self.store.manifests();
        let found = manifests.into_iter().find(|m| m.height() == height);
        let none = || ReadError::Unknown(format!("a snapshot at height {height}"));
        let manifest = found.ok_or_else(none)?;
        let now = Instant::now();
        self.leases().renew(Holder::Client, manifest.id(), now);
        Ok(manifest)
    }

    pub fn manifest_for_peer(&self, peer: Peer, id: ManifestId) -> Option<Vec<u8>> {
        let manifest = self.store.read_manifest(&id).ok()?;
        self.leases().renew(Holder::Peer(peer), id, Instant::now());
        Some(manifest.encode())
    }

    /// A chunk for a peer. If the peer has the chunk `base`, this may be a patch on it.
    /// Otherwise it may be a patch with its base.
    pub fn chunk_for_peer(
        &self,
        peer: Peer,
        id: ChunkId,
        base: Option<ChunkId>,
    ) -> Option<Vec<u8>> {
        let manifest = self.find_fetched(&peer, &id)?;
        let holder = Holder::Peer(peer);
        self.leases().renew(holder, manifest.id(), Instant::now());
        let chunk = manifest.chunk(&id)?;
        match self.store.stored_chunk_for_peer(&manifest, chunk, base) {
            Ok(bytes) => Some(bytes),
            Err(error) => {
                tracing::error!(%error, "cannot read a chunk for a peer");
                self.report_damage();
                None
            }
        }
    }

    /// Finds the snapshot that a peer is fetching when it asks for a chunk: the one that it asked for last if that has the chunk, or the
    /// newest that has it.
    fn find_fetched(&self, peer: &Peer, id: &ChunkId) -> Option<Arc<Manifest>> {
        let manifests = self.store.manifests();
        let last = self.leases().snapshot_of(&Holder::Peer(*peer));
        let mut candidates = manifests.iter().filter(|m| m.chunk(id).is_some());
        let fetched = candidates.clone().find(|m| Some(m.id()) == last);
        fetched.or_else(|| candidates.next()).cloned()
    }
}
