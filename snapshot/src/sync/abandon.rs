//! Abandons the target, because its manifest is false or the transfer is too slow.

use super::{
    ABANDONED_TARGETS_MAX, Output, ProvenFault, REMEMBERED_MAX, SyncFailure,
    state::{Fetch, Joiner, Phase, Search},
};
use crate::{
    chunk::ChunkError,
    manifest::{LoadedSnapshot, ManifestId, WrongChunkSize},
};
use ledger::state::tree::Tree;
use std::sync::Arc;

impl<P> Fetch<P> {
    /// Compares the manifest's chunk size with the chain's, once the first chunk has arrived.
    pub(super) fn check_chunk_size(&mut self) -> Result<(), WrongChunkSize> {
        match self.subtrees.first() {
            Some(Some(first)) if !self.is_chunk_size_checked => {
                self.is_chunk_size_checked = true;
                self.manifest.check_chunk_size(first)
            }
            _ => Ok(()),
        }
    }
}

impl<P: Clone + Ord> Joiner<P> {
    /// Called when a chunk proves that the target's manifest is false.
    pub(super) fn refute(&mut self, error: &ChunkError, now_ms: u64, out: &mut Vec<Output<P>>) {
        let fault = |id| ProvenFault::RefutedManifest {
            id,
            error: error.clone(),
        };
        self.reject_target(fault, now_ms, out);
    }

    /// Bans all peers that offer the target, because its manifest is false. Every honest node checks a manifest before
    /// it offers it.
    pub(super) fn reject_target(
        &mut self,
        fault: impl Fn(ManifestId) -> ProvenFault,
        now_ms: u64,
        out: &mut Vec<Output<P>>,
    ) {
        let Phase::Fetch(fetch) = &self.phase else {
            return;
        };
        let id = fetch.manifest.id();
        if self.false_manifests.len() >= REMEMBERED_MAX {
            self.false_manifests.pop_first();
        }
        self.false_manifests.insert(id);
        let providers: Vec<P> = self.peers.providers(&id).cloned().collect();
        for peer in providers {
            self.ban(&peer, fault(id), out);
        }
        self.phase = Phase::Search(Search::new(now_ms, None));
    }

    /// Whether the transfer has stalled, or is so slow that the rest would take too long.
    pub(super) fn is_too_slow(&mut self, now_ms: u64) -> bool {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return false;
        };
        let config = &self.config;
        let (stall_ms, remaining_ms_max) = match self.peers.has_alternative_to(&fetch.manifest.id())
        {
            true => (
                config.stall_ms_with_alternative,
                config.remaining_ms_max_with_alternative,
            ),
            false => (config.stall_ms, config.remaining_ms_max),
        };
        if now_ms.saturating_sub(fetch.last_chunk_ms) >= stall_ms {
            return true;
        }
        let (since_ms, bytes_before) = fetch.measured;
        let elapsed_ms = now_ms.saturating_sub(since_ms);
        if elapsed_ms < stall_ms {
            return false;
        }
        fetch.measured = (now_ms, fetch.fetched_bytes);
        let rate = bytes_per_second(fetch.fetched_bytes.saturating_sub(bytes_before), elapsed_ms);
        let left = fetch.total.bytes.saturating_sub(fetch.done.bytes);
        let remaining_ms = left.saturating_mul(1_000) / rate.max(1);
        rate < self.config.bytes_per_second_min && remaining_ms > remaining_ms_max
    }

    /// Abandons the target. The peers that offered it get a strike, unless the average transfer rate was sufficient.
    pub(super) fn abandon_target(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        let search = Phase::Search(Search::new(now_ms, None));
        let Phase::Fetch(fetch) = std::mem::replace(&mut self.phase, search) else {
            return;
        };
        self.keep_chunks(&fetch);
        let elapsed_ms = now_ms.saturating_sub(fetch.since_ms);
        if bytes_per_second(fetch.fetched_bytes, elapsed_ms) >= self.config.bytes_per_second_min {
            return;
        }
        for peer in &fetch.offered_by {
            self.peers.strike(peer);
        }
        self.abandoned_targets += 1;
        if self.abandoned_targets >= ABANDONED_TARGETS_MAX {
            let attempts = self.abandoned_targets;
            self.phase = Phase::Finished;
            out.push(Output::Failed(SyncFailure::Stalled { attempts }));
        }
    }

    /// Makes the chunks of an abandoned target the older snapshot, unless that has more of the state.
    fn keep_chunks(&mut self, fetch: &Fetch<P>) {
        let known = self.previous.as_ref().map(|old| old.tree.totals().bytes);
        if fetch.done.bytes > known.unwrap_or(0)
            && let Ok(tree) = Tree::join(&Vec::from_iter(fetch.subtrees.iter().flatten().cloned()))
        {
            let manifest = Arc::clone(&fetch.manifest);
            self.previous = Some(LoadedSnapshot { manifest, tree });
        }
    }

    /// Whether there was enough time for a disconnected peer to come back.
    pub(super) fn has_waited_for_providers(&self, now_ms: u64) -> bool {
        let Phase::Fetch(fetch) = &self.phase else {
            return false;
        };
        now_ms.saturating_sub(fetch.last_chunk_ms) >= self.config.no_snapshot_ms
    }
}

fn bytes_per_second(bytes: u64, elapsed_ms: u64) -> u64 {
    bytes.saturating_mul(1_000) / elapsed_ms.max(1)
}
