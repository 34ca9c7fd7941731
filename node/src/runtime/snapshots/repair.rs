//! Looks for damage in the stored snapshots, and repairs the newest one from its state in memory.
//!
//! All snapshots share most chunks, so one damaged file can cost all of them. Until the repair has
//! succeeded, memory may hold the only copy of the state: no block or snapshot is removed, and no
//! remedy stops the node.

use super::SnapshotService;
use crate::runtime::{lock, monitoring::jobs::Job};
use ::snapshot::{chunk::ChunkId, store::StoreError};
use std::{
    collections::BTreeSet,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

#[derive(Default)]
pub(super) struct RepairState {
    /// Whether a read has failed since the last repair.
    is_due: AtomicBool,
    /// Whether a read has failed in this round of checks.
    has_round_failed: AtomicBool,
    /// Whether the next start will not find the state in the scratch file.
    pub is_scratch_discarded: AtomicBool,
    running: Mutex<()>,
}

impl SnapshotService {
    /// Whether the next start may be unable to load the newest snapshot.
    pub fn needs_repair(&self) -> bool {
        // With this lock, a newer snapshot cannot replace it between the two reads.
        let loaded = lock(&self.loaded);
        let is_lost = loaded.as_ref().is_some_and(|loaded| {
            let stored = self.store.manifests();
            stored.iter().all(|one| one.id() != loaded.manifest.id())
        });
        is_lost || self.repairs.is_due.load(Relaxed)
    }

    /// Reads all files of the newest snapshot, and replaces the damaged ones.
    pub(super) fn repair(&self) -> Result<(), StoreError> {
        let _running = lock(&self.repairs.running);
        let loaded = self.loaded();
        let repaired = loaded.as_ref().map_or(Ok(()), |one| self.store.repair(one));
        self.report_damage();
        let was_due = self.repairs.is_due.swap(repaired.is_err(), Relaxed);
        if let Some(loaded) = loaded.filter(|_| was_due && repaired.is_ok()) {
            let height = loaded.manifest.height();
            tracing::info!(%height, "the newest snapshot is whole again");
        }
        self.jobs.record(Job::RepairSnapshot, repaired)
    }

    /// Makes sure that the next start can load the state of the newest snapshot. Call this while
    /// memory still has that state.
    pub fn check_for_next_start(&self) -> Result<(), StoreError> {
        let saved = || self.scratch?.tree(self.loaded()?.manifest.root());
        // A state in the scratch file is too large to read now. The next start uses that file, and
        // repairs the snapshot from it.
        if !self.repairs.is_scratch_discarded.load(Relaxed) && saved().is_some() {
            self.record_read(self.store.check_layout());
            if !self.needs_repair() {
                return Ok(());
            }
        }
        self.repair()
    }

    /// Verifies the next chunk of a round through all snapshots, newest first.
    pub(super) fn verify_a_chunk(&self, round: &mut Vec<ChunkId>) {
        if round.is_empty() {
            if !self.repairs.has_round_failed.swap(false, Relaxed) && !self.needs_repair() {
                self.jobs.works(Job::VerifySnapshots);
            }
            self.record_read(self.store.check_layout());
            let (mut seen, manifests) = (BTreeSet::new(), self.store.manifests());
            let all = manifests.iter().flat_map(|manifest| manifest.chunk_ids());
            round.extend(all.filter(|id| seen.insert(*id)));
            round.reverse();
        }
        let manifests = self.store.manifests();
        while let Some(id) = round.pop() {
            // Its snapshots may have been removed since the round began.
            let found = manifests
                .iter()
                .find_map(|manifest| Some((manifest, manifest.chunk(&id)?)));
            if let Some((manifest, chunk)) = found {
                return self.record_read(self.store.load_chunk(manifest, chunk));
            }
        }
    }

    fn record_read<T>(&self, read: Result<T, StoreError>) {
        // The store has reported all other errors.
        if let Err(error @ StoreError::Io { .. }) = read {
            self.request_repair(&error.to_string());
        }
        self.report_damage();
    }

    pub(super) fn report_damage(&self) {
        for what in self.store.take_damage_reports() {
            self.request_repair(&what);
        }
    }

    fn request_repair(&self, cause: &str) {
        self.repairs.is_due.store(true, Relaxed);
        self.repairs.has_round_failed.store(true, Relaxed);
        self.jobs.fails(Job::VerifySnapshots, cause);
        self.orders.wake();
    }
}
