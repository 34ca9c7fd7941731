//! The [`Joiner`]: dispatches inputs, and advances the current phase.

use super::{
    Config, Input, ObjectId, Output, ProvenFault,
    peers::Peers,
    state::{Joiner, Phase, Search},
};
use crate::{
    chunk::ChunkId,
    manifest::{LoadedSnapshot, Manifest},
};
use std::{collections::BTreeSet, sync::Arc};

impl<P: Clone + Ord> Joiner<P> {
    /// Starts a sync. The chunks in `stored` are in the store, and are read from there instead of being fetched.
    /// `resume` is the verified target of an interrupted sync. It is continued if a peer still offers it. `previous` is
    /// an older snapshot, or some of its chunks. The store must have them.
    pub fn new(
        config: Config,
        now_ms: u64,
        stored: BTreeSet<ChunkId>,
        resume: Option<Arc<Manifest>>,
        previous: Option<LoadedSnapshot>,
    ) -> Self {
        let resume = resume.filter(|m| m.height() >= config.height_min);
        Self {
            config,
            peers: Peers::default(),
            previous,
            stored,
            false_manifests: BTreeSet::new(),
            abandoned_targets: 0,
            phase: Phase::Search(Search::new(now_ms, resume)),
        }
    }

    /// Excludes peers that were banned earlier.
    #[must_use]
    pub fn with_banned_peers(mut self, banned: impl IntoIterator<Item = P>) -> Self {
        for peer in banned {
            self.peers.ban(&peer);
        }
        self
    }

    /// Sets the peers that are asked before others: those with a proven identity, such as trusted validators.
    pub fn prefer(&mut self, preferred: BTreeSet<P>) {
        self.peers.prefer(preferred);
    }

    pub const fn is_finished(&self) -> bool {
        matches!(self.phase, Phase::Finished)
    }

    /// The snapshot that is being fetched, if there is one.
    pub fn target(&self) -> Option<&Arc<Manifest>> {
        match &self.phase {
            Phase::Fetch(fetch) => Some(&fetch.manifest),
            _ => None,
        }
    }

    /// The older snapshot that chunks are taken from. The caller must keep its stored chunks.
    pub fn previous(&self) -> Option<&Arc<Manifest>> {
        self.previous.as_ref().map(|previous| &previous.manifest)
    }

    /// Processes an input, and returns the actions that the caller must carry out. `now_ms` must never decrease.
    pub fn handle(&mut self, now_ms: u64, input: Input<P>) -> Vec<Output<P>> {
        let mut out = Vec::new();
        if self.is_finished() {
            return out;
        }
        let is_tick = matches!(input, Input::Tick);
        self.apply_input(now_ms, input, &mut out);
        self.advance_search(now_ms, &mut out);
        self.advance_fetch(now_ms, &mut out);
        if is_tick {
            self.report_progress(&mut out);
        }
        out
    }

    fn apply_input(&mut self, now_ms: u64, input: Input<P>, out: &mut Vec<Output<P>>) {
        match input {
            Input::Offers { peer, offers } => {
                self.peers.set_offers(&peer, offers, self.config.height_min);
            }
            Input::Manifest { peer, id, bytes } => {
                if self.peers.finish_request(&peer, ObjectId::Manifest(id)) {
                    self.on_manifest(&peer, id, &bytes, out);
                }
            }
            Input::Chunk {
                peer,
                id,
                bytes,
                verified,
            } => {
                let wanted = ObjectId::Chunk(id);
                self.peers
                    .rate_answer(&peer, wanted, now_ms, self.config.hedge_ms);
                if self.peers.finish_request(&peer, wanted) {
                    self.on_chunk(&peer, id, bytes, verified, now_ms, out);
                }
            }
            Input::NotFound { peer, wanted } => {
                if !self.peers.finish_request(&peer, wanted) {
                    return;
                }
                match wanted {
                    // The peer does not have a manifest that it offered. The offer may just be outdated, so the peer
                    // only pauses.
                    ObjectId::Manifest(id) => {
                        self.peers.reject_manifest(&peer, id);
                        self.peers.record_failure(&peer, now_ms);
                    }
                    ObjectId::Chunk(id) => self.on_chunk_not_found(&peer, id),
                }
            }
            Input::Receiving { peer, wanted } => {
                if self
                    .peers
                    .record_progress(&peer, wanted, now_ms, &self.config)
                    && let Phase::Fetch(fetch) = &mut self.phase
                {
                    fetch.last_chunk_ms = now_ms;
                }
            }
            Input::Failed { peer, wanted } => {
                if self.peers.finish_request(&peer, wanted) {
                    self.peers.record_failure(&peer, now_ms);
                    self.requeue([wanted]);
                }
            }
            Input::Disconnected { peer } => {
                let pending = self.peers.remove(&peer);
                self.requeue(pending);
            }
            Input::ChunkRead { id, chunk } => self.on_chunk_read(id, chunk, now_ms, out),
            Input::Tick => {
                let timed_out = self.peers.expire_requests(now_ms, &self.config);
                self.requeue(timed_out);
            }
        }
    }

    pub(super) fn ban(&mut self, peer: &P, fault: ProvenFault, out: &mut Vec<Output<P>>) {
        let pending = self.peers.ban(peer);
        self.requeue(pending);
        out.push(Output::Ban {
            peer: peer.clone(),
            fault,
        });
    }
}
