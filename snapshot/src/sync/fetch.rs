//! The fetch phase: decides which chunk to request from which peer.

use super::{
    ChunkRequest, ChunkSource, EARNED_BYTES_MAX, ObjectId, Output, Progress, ProvenFault,
    READS_MAX, REMEMBERED_MAX, REQUESTS_MAX, SOURCES_MAX, StoredChunk,
    state::{Fetch, Joiner, Phase, Search},
};
use crate::{
    chunk::{ChunkError, ChunkId, VerifiedChunk},
    manifest::{LoadedSnapshot, Manifest},
    scope::totals,
};
use ledger::state::tree::{Part, Subtree, Totals, Tree};
use std::{
    collections::{BTreeSet, HashMap, VecDeque},
    sync::Arc,
};

impl<P> Fetch<P> {
    fn chunk(&self, id: &ChunkId) -> Option<(usize, Part)> {
        let index = *self.indices.get(id)?;
        Some((index, *self.manifest.chunks().get(index)?))
    }

    fn is_done(&self, index: usize) -> bool {
        self.subtrees.get(index).is_none_or(Option::is_some)
    }

    fn put(&mut self, index: usize, subtree: Subtree, now_ms: u64) {
        if let Some(slot @ None) = self.subtrees.get_mut(index) {
            self.done.entries += subtree.totals().entries;
            self.done.bytes += subtree.totals().bytes;
            self.chunks_done += 1;
            self.last_chunk_ms = now_ms;
            *slot = Some(subtree);
        }
    }

    /// Finds a chunk in scope that has not arrived yet.
    fn missing_chunk(&self, id: &ChunkId) -> Option<(usize, Part)> {
        self.chunk(id).filter(|(index, _)| !self.is_done(*index))
    }

    fn progress(&self, peers: u64) -> Progress {
        Progress {
            height: self.manifest.height(),
            chunks_done: self.chunks_done,
            chunks_total: self.chunks_total,
            done: self.done,
            total: self.total,
            peers,
        }
    }
}

impl<P: Clone> Fetch<P> {
    /// Where the wanted chunks came from, as in [`Output::Progress`].
    fn sources(&self, wanted: &[usize]) -> Vec<Option<ChunkSource<P>>> {
        let count = wanted.len().min(SOURCES_MAX);
        let sampled = (0..count).filter_map(|n| wanted.get(n * wanted.len() / count));
        let source = |index: &usize| {
            let sender = self.senders.get(index).cloned();
            let source = sender.map_or(ChunkSource::Store, ChunkSource::Peer);
            self.is_done(*index).then_some(source)
        };
        sampled.map(source).collect()
    }
}

impl<P: Clone + Ord> Joiner<P> {
    pub(super) fn begin_fetch(
        &mut self,
        now_ms: u64,
        manifest: Arc<Manifest>,
        out: &mut Vec<Output<P>>,
    ) {
        let (mut shared, mut stored, mut missing) = (vec![], VecDeque::new(), VecDeque::new());
        let wanted = self.config.scope.chunks(&manifest);
        let mut indices = HashMap::new();
        for &index in &wanted {
            let Some(chunk) = manifest.chunks().get(index) else {
                continue;
            };
            indices.insert(ChunkId(chunk.hash), index);
            if !self.stored.contains(&ChunkId(chunk.hash)) {
                missing.push_back(index);
            } else if let Some(unchanged) = self.unchanged(chunk) {
                shared.push((index, unchanged));
            } else {
                stored.push_back(index);
            }
        }
        let mut fetch = Fetch {
            offered_by: BTreeSet::new(),
            measured: (now_ms, 0),
            since_ms: now_ms,
            last_chunk_ms: now_ms,
            indices,
            wanted: wanted.iter().copied().collect(),
            subtrees: vec![None; manifest.chunks().len()],
            senders: HashMap::new(),
            chunks_total: wanted.len() as u64,
            total: totals(&manifest, &wanted),
            chunks_done: 0,
            done: Totals::default(),
            fetched_bytes: 0,
            stored,
            reads: 0,
            missing,
            is_chunk_size_checked: false,
            reported: None,
            manifest: Arc::clone(&manifest),
        };
        for (index, unchanged) in shared {
            fetch.put(index, unchanged, now_ms);
        }
        self.peers.clear_missing_chunks();
        self.phase = Phase::Fetch(Box::new(fetch));
        out.push(Output::Target(manifest));
    }

    /// Returns a chunk of the target that is unchanged since the previous snapshot.
    fn unchanged(&self, chunk: &Part) -> Option<Subtree> {
        let subtree = self.previous.as_ref()?.tree.subtree(&chunk.prefix)?;
        (subtree.part() == *chunk).then_some(subtree)
    }

    /// Processes a peer's answer to a chunk request.
    pub(super) fn on_chunk(
        &mut self,
        peer: &P,
        id: ChunkId,
        bytes: Vec<u8>,
        verified: Result<VerifiedChunk, ChunkError>,
        now_ms: u64,
        out: &mut Vec<Output<P>>,
    ) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        let Some((index, listed)) = fetch.missing_chunk(&id) else {
            return;
        };
        match verified {
            Ok(chunk) if chunk.subtree().part() == listed => {
                let subtree = chunk.subtree();
                fetch.fetched_bytes += subtree.totals().bytes;
                fetch.put(index, subtree.clone(), now_ms);
                fetch.senders.insert(index, peer.clone());
                self.stored.insert(id);
                self.peers.record_chunk(peer);
                out.push(Output::Store { chunk, bytes });
            }
            Err(error) if refutes(&error, &listed) => self.refute(&error, now_ms, out),
            // It was requested for an earlier target with another entry for this chunk.
            Ok(_) | Err(ChunkError::NotAsListed { .. }) => fetch.missing.push_front(index),
            Err(ChunkError::Form(_)) => {
                // The peer may run a newer version. The answer cannot be used, but is not a fault.
                self.on_chunk_not_found(peer, id);
            }
            Err(error) => {
                fetch.missing.push_front(index);
                self.ban(peer, ProvenFault::Chunk { id, error }, out);
            }
        }
    }

    /// Processes a chunk that was read from the store.
    pub(super) fn on_chunk_read(
        &mut self,
        id: ChunkId,
        stored: StoredChunk,
        now_ms: u64,
        out: &mut Vec<Output<P>>,
    ) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        if fetch.chunk(&id).is_some() {
            fetch.reads = fetch.reads.saturating_sub(1);
        }
        let Some((index, chunk)) = fetch.missing_chunk(&id) else {
            return;
        };
        match stored {
            // A late result may belong to an earlier target.
            StoredChunk::Verified(verified) if verified.subtree().part() == chunk => {
                fetch.put(index, verified.into_subtree(), now_ms);
            }
            StoredChunk::Invalid(error) if refutes(&error, &chunk) => {
                self.refute(&error, now_ms, out)
            }
            StoredChunk::Verified(_) | StoredChunk::Invalid(_) | StoredChunk::Missing => {
                self.stored.remove(&id);
                fetch.missing.push_back(index);
            }
        }
    }

    pub(super) fn on_chunk_not_found(&mut self, peer: &P, id: ChunkId) {
        if let Phase::Fetch(fetch) = &mut self.phase
            && let Some((index, _)) = fetch.chunk(&id)
        {
            self.peers
                .record_missing_chunk(peer, id, fetch.manifest.id());
            fetch.missing.push_back(index);
        }
    }

    /// Queues chunks again whose requests have failed or timed out.
    pub(super) fn requeue(&mut self, wanted: impl IntoIterator<Item = ObjectId>) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        for wanted in wanted {
            if let ObjectId::Chunk(id) = wanted
                && let Some((index, _)) = fetch.chunk(&id)
            {
                fetch.missing.push_front(index);
            }
        }
    }

    /// Requests missing chunks, and finishes or abandons the fetch when necessary.
    pub(super) fn advance_fetch(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        if let Err(error) = fetch.check_chunk_size() {
            return self.reject_target(|id| ProvenFault::ChunkSize { id, error }, now_ms, out);
        }
        if fetch.chunks_done == fetch.chunks_total {
            return self.finish(now_ms, out);
        }
        while fetch.reads < READS_MAX
            && let Some(index) = fetch.stored.pop_front()
        {
            if let Some(chunk) = fetch.manifest.chunks().get(index) {
                fetch.reads += 1;
                out.push(Output::Read { chunk: *chunk });
            }
        }
        let target = fetch.manifest.id();
        for peer in self.peers.providers(&target) {
            if fetch.offered_by.len() < REMEMBERED_MAX {
                fetch.offered_by.insert(peer.clone());
            }
        }
        if fetch.reads > 0 || !fetch.stored.is_empty() {
            // Time that is spent on reading from the disk must not count against peers.
            fetch.measured = (now_ms, fetch.fetched_bytes);
        } else {
            let has_no_provider = self.peers.providers(&target).next().is_none();
            if (has_no_provider && self.has_waited_for_providers(now_ms))
                || self.is_too_slow(now_ms)
            {
                return self.abandon_target(now_ms, out);
            }
        }
        self.request_missing(now_ms, out);
        self.hedge(now_ms, out);
    }

    fn request_missing(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        let target = fetch.manifest.id();
        let mut pending = self.peers.active_requests().count();
        let earned_max = EARNED_BYTES_MAX / fetch.manifest.chunk_bytes_max();
        let earned_max = usize::try_from(earned_max).unwrap_or(0).min(REQUESTS_MAX);
        let pending_max = REQUESTS_MAX + self.peers.earned().min(earned_max);
        loop {
            // One request per peer and round, so that every peer gets its share.
            let mut asked = false;
            for peer in self
                .peers
                .first_providers(&target, now_ms, self.config.hedge_ms)
            {
                if pending >= pending_max {
                    return;
                }
                let Some(chunk) = next_chunk_for(fetch, &self.peers, &peer) else {
                    continue;
                };
                let chunk = chunk_request(fetch, self.previous.as_ref(), chunk);
                self.peers
                    .add_request(&peer, ObjectId::Chunk(chunk.id()), now_ms);
                out.push(Output::AskChunk { peer, chunk });
                pending += 1;
                asked = true;
            }
            if !asked {
                return;
            }
        }
    }

    /// When all chunks are requested, asks a second peer for chunks that take long.
    fn hedge(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        if !fetch.missing.is_empty() {
            return;
        }
        let target = fetch.manifest.id();
        let mut slow: Vec<(u64, ObjectId, bool)> = self
            .peers
            .active_requests()
            .filter(|r| now_ms.saturating_sub(r.since_ms) >= self.config.hedge_ms)
            .map(|r| (r.since_ms, r.wanted, r.received_ms.is_some()))
            .collect();
        slow.sort();
        for (_, asked, is_arriving) in slow {
            let ObjectId::Chunk(id) = asked else { continue };
            // A slow request stays open after another peer has sent its chunk.
            let Some((_, chunk)) = fetch.missing_chunk(&id) else {
                continue;
            };
            let asked_once = self
                .peers
                .active_requests()
                .filter(|r| r.wanted == asked)
                .count()
                == 1;
            // Older requests do not count: unresponsive peers must not use up the limit.
            let recent = self
                .peers
                .count_recent_requests(now_ms, self.config.hedge_ms);
            if !asked_once || recent >= REQUESTS_MAX {
                continue;
            }
            let free = self.peers.free_providers(&target, now_ms);
            let has_room = |peer: &P| !is_arriving || self.peers.is_idle(peer);
            let Some(peer) = free
                .into_iter()
                .find(|p| self.peers.may_have_chunk(p, id) && has_room(p))
            else {
                continue;
            };
            let chunk = chunk_request(fetch, self.previous.as_ref(), chunk);
            self.peers.add_request(&peer, asked, now_ms);
            out.push(Output::AskChunk { peer, chunk });
        }
    }

    pub(super) fn report_progress(&mut self, out: &mut Vec<Output<P>>) {
        let Phase::Fetch(fetch) = &mut self.phase else {
            return;
        };
        let peers = self.peers.providers(&fetch.manifest.id()).count() as u64;
        let progress = fetch.progress(peers);
        if fetch.reported != Some(progress) {
            fetch.reported = Some(progress);
            let sources = fetch.sources(&fetch.wanted);
            out.push(Output::Progress { progress, sources });
        }
    }

    fn finish(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        self.report_progress(out);
        let Phase::Fetch(fetch) = std::mem::replace(&mut self.phase, Phase::Finished) else {
            return;
        };
        let Fetch {
            manifest,
            subtrees,
            chunks_total,
            ..
        } = *fetch;
        let subtrees: Vec<Subtree> = subtrees.into_iter().flatten().collect();
        debug_assert_eq!(subtrees.len() as u64, chunks_total);
        let whole = subtrees.len() == manifest.chunks().len();
        match Tree::join(&subtrees) {
            Ok(tree) if !whole || tree.root() == manifest.root() => {
                out.push(Output::Done { tree, manifest });
            }
            // Verified chunks of a verified manifest always have its root. If there is a bug, do not adopt the state.
            _ => {
                debug_assert!(false, "verified chunks do not give the verified root");
                self.false_manifests.insert(manifest.id());
                self.phase = Phase::Search(Search::new(now_ms, None));
            }
        }
    }
}

/// Whether the error proves that the manifest is false. This needs the entry to be the current target's, not an earlier
/// one's.
fn refutes(error: &ChunkError, chunk: &Part) -> bool {
    matches!(error, ChunkError::NotAsListed { listed, .. } if **listed == *chunk)
}

/// Makes a request for a chunk of the target.
fn chunk_request<P>(
    fetch: &Fetch<P>,
    previous: Option<&LoadedSnapshot>,
    chunk: Part,
) -> ChunkRequest {
    ChunkRequest {
        manifest: Arc::clone(&fetch.manifest),
        base: previous.and_then(|previous| previous.base_of(&chunk.prefix)),
        chunk,
    }
}

/// Takes the next chunk from the queue that a peer may have.
fn next_chunk_for<P: Clone + Ord>(
    fetch: &mut Fetch<P>,
    peers: &super::peers::Peers<P>,
    peer: &P,
) -> Option<Part> {
    let mut at = 0;
    while let Some(&index) = fetch.missing.get(at) {
        let chunk = *fetch.manifest.chunks().get(index)?;
        let id = ChunkId(chunk.hash);
        if fetch.is_done(index) || peers.is_requested(ObjectId::Chunk(id)) {
            // It has arrived, or another request for it has not timed out yet.
            fetch.missing.remove(at);
        } else if peers.may_have_chunk(peer, id) {
            fetch.missing.remove(at);
            return Some(chunk);
        } else {
            // This skips at most MISSING_CHUNKS_MAX chunks and the peer's own requests.
            at += 1;
        }
    }
    None
}
