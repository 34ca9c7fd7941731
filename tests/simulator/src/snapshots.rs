//! Takes snapshots, prunes blocks, and serves manifests, chunks and headers to peers.

#![allow(clippy::expect_used, reason = "the simulation's own states are valid")]

use super::{Simulation, fetching::SyncObject};
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    codec,
    hash::ValidatorSetHash,
    light::LightBlock,
    state::{State, tree::Subtree},
    units::Height,
    validators::ValidatorSet,
};
use replica::Committed;
use snapshot::{
    chunk::{self, ChunkId, VerifiedChunk, patch},
    manifest::{LoadedSnapshot, Manifest},
    sync::Offer,
};
use std::{collections::BTreeMap, sync::Arc};

/// A node keeps its newest snapshots, and those that a peer has asked for within this time.
const SNAPSHOTS_KEPT: usize = 2;
const LEASE_US: u64 = 10_000_000;

/// What is equal on all nodes, and so is computed once.
#[derive(Default)]
pub(super) struct ChainArchive {
    manifests: BTreeMap<Height, Arc<Manifest>>,
    chunks: BTreeMap<ChunkId, Subtree>,
    /// The manifests that malicious validators have signed alone.
    pub forged: BTreeMap<Height, Manifest>,
    validators: BTreeMap<ValidatorSetHash, ValidatorSet>,
}

#[derive(Debug)]
pub(super) struct StoredSnapshot {
    pub state: State,
    pub manifest: Arc<Manifest>,
    leased_until_us: u64,
}

impl StoredSnapshot {
    pub fn loaded(&self) -> LoadedSnapshot {
        LoadedSnapshot {
            manifest: Arc::clone(&self.manifest),
            tree: self.state.tree().clone(),
        }
    }
}

/// The snapshots on one node's disk.
#[derive(Debug, Default)]
pub(super) struct SnapshotStore {
    /// Oldest first.
    complete: Vec<StoredSnapshot>,
    /// The snapshot that is being downloaded, and the chunks that have arrived.
    pub target: Option<Arc<Manifest>>,
    pub fetched: BTreeMap<ChunkId, VerifiedChunk>,
}

impl SnapshotStore {
    pub fn newest(&self) -> Option<&StoredSnapshot> {
        self.complete.last()
    }

    pub fn add(&mut self, state: State, manifest: Arc<Manifest>) {
        self.complete.push(StoredSnapshot {
            state,
            manifest,
            leased_until_us: 0,
        });
    }

    pub fn clear_target(&mut self) {
        self.target = None;
        self.fetched.clear();
    }

    pub fn offers(&self) -> Vec<Offer> {
        let offer = |stored: &StoredSnapshot| Offer {
            height: stored.manifest.height(),
            manifest: stored.manifest.id(),
        };
        self.complete.iter().rev().map(offer).collect()
    }

    fn lease(&mut self, now_us: u64, is_wanted: impl Fn(&Manifest) -> bool) -> Option<&Manifest> {
        let stored = self
            .complete
            .iter_mut()
            .rfind(|stored| is_wanted(&stored.manifest))?;
        stored.leased_until_us = now_us + LEASE_US;
        Some(&stored.manifest)
    }

    /// Returns the height of the oldest snapshot that stays.
    fn remove_old(&mut self, now_us: u64) -> Height {
        let newest = self
            .complete
            .split_off(self.complete.len().saturating_sub(SNAPSHOTS_KEPT));
        self.complete.retain(|old| old.leased_until_us > now_us);
        self.complete.extend(newest);
        self.complete[0].manifest.height()
    }
}

impl ChainArchive {
    pub fn record_validators(&mut self, state: &State) {
        let sets = state.validators();
        for set in [&sets.current, &sets.next, &sets.after_next] {
            self.validators
                .entry(set.hash())
                .or_insert_with(|| set.clone());
        }
    }

    fn light_block(&self, committed: &CommittedBlock) -> LightBlock {
        let header = committed.block.header.clone();
        LightBlock {
            validators: self.validators[&header.validators].clone(),
            certificate: committed.certificate.clone(),
            header,
        }
    }

    fn manifest(&mut self, committed: &Committed) -> Arc<Manifest> {
        let state = &committed.executed.state;
        let manifest = self.manifests.entry(state.height()).or_insert_with(|| {
            let certified = CertifiedHeader {
                header: committed.block.header.clone(),
                certificate: committed.certificate.clone(),
            };
            let validators = state.validators().current.clone();
            let chunk_bytes_max = state.parameters().chunk_bytes_max;
            let (manifest, chunks) =
                Manifest::of_tree(state.tree(), certified, validators, chunk_bytes_max)
                    .expect("a certified state");
            self.chunks.extend(manifest.chunk_ids().zip(chunks));
            Arc::new(manifest)
        });
        Arc::clone(manifest)
    }

    /// A patch if the base covers the same part of the state, and otherwise the whole chunk.
    fn encode_chunk(&self, id: ChunkId, base: Option<ChunkId>) -> Vec<u8> {
        let new = &self.chunks[&id];
        let base = base.filter(|base| self.chunks[base].part().prefix == new.part().prefix);
        let patch = base.and_then(|base| {
            patch::encode(base, &self.chunks[&base], new, new.totals().bytes / 2).expect("a patch")
        });
        patch.unwrap_or_else(|| chunk::encode(new).expect("a chunk"))
    }
}

impl Simulation {
    /// Stores the state of a snapshot height, and prunes the blocks that it makes needless.
    pub(super) fn take_snapshot(&mut self, node: usize, committed: &Committed) {
        let state = &committed.executed.state;
        if committed.block.header.validators != committed.block.header.next_validators {
            self.archive.record_validators(state);
        }
        if !state.is_at_snapshot_height() {
            return;
        }
        self.report.snapshot_heights += u64::from(node == 0);
        let snapshots = &mut self.nodes[node].disk.snapshots;
        snapshots.add(state.clone(), self.archive.manifest(committed));
        let oldest = snapshots.remove_old(self.now_us);
        if let Some(kept) = self.nodes[node].settings.blocks_kept {
            // As in a real log, the last block stays. A change that it announces needs the next header.
            let last = oldest.0.saturating_sub(kept).min(state.height().0 - 1);
            self.prune(node, Height(last));
        }
    }

    /// Removes the blocks up to `last`, but keeps the two headers around each change of validators.
    pub(super) fn prune(&mut self, node: usize, last: Height) {
        let disk = &mut self.nodes[node].disk;
        let blocks = disk.blocks_from(disk.earliest_block());
        let mut kept = Vec::new();
        for (position, committed) in blocks.iter().enumerate() {
            let header = &committed.block.header;
            if header.height <= last && header.validators != header.next_validators {
                let pair = blocks[position..].iter().take(2);
                kept.extend(pair.map(|block| self.archive.light_block(block)));
            }
        }
        disk.keep_headers(kept);
        disk.remove_blocks_up_to(last);
    }

    /// The encoded answer to a request. It is empty if the node does not have the object.
    pub(super) fn serve(&mut self, node: usize, wanted: &SyncObject) -> Vec<Vec<u8>> {
        let disk = &mut self.nodes[node].disk;
        let found = match wanted {
            SyncObject::Manifest(id) => disk
                .snapshots
                .lease(self.now_us, |manifest| manifest.id() == *id)
                .map(Manifest::encode),
            SyncObject::Chunk(request) => {
                let id = request.id();
                let leased = disk
                    .snapshots
                    .lease(self.now_us, |manifest| manifest.chunk(&id).is_some());
                leased.map(|_| self.archive.encode_chunk(id, request.base()))
            }
            SyncObject::Header(height) => self
                .header_or_later(node, *height)
                .map(|block| codec::encode(&block)),
            SyncObject::OldBlocks(from, count) => {
                let blocks = disk.blocks_from(*from).iter().zip(0..*count);
                return blocks.map(|(block, _)| codec::encode(&**block)).collect();
            }
        };
        found.into_iter().collect()
    }

    fn header_or_later(&self, node: usize, height: Height) -> Option<LightBlock> {
        let disk = &self.nodes[node].disk;
        let earliest = disk.earliest_block();
        if height < earliest {
            let mut manifests = disk
                .snapshots
                .complete
                .iter()
                .map(|stored| &stored.manifest);
            if height.next() == earliest
                && !disk.kept_headers.contains_key(&height)
                && let Some(manifest) = manifests.find(|one| one.height() == height)
            {
                return Some(manifest.light_block());
            }
            if let Some((_, kept)) = disk.kept_headers.range(height..earliest).next() {
                return Some(kept.clone());
            }
        }
        let block = disk.blocks_from(height.max(earliest)).first()?;
        Some(self.archive.light_block(block))
    }
}
