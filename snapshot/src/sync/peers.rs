//! Tracks each peer's offers, strikes and pending requests.

use super::{
    Config, EARNED_REQUESTS_MAX, MISSING_CHUNKS_MAX, OFFERS_MAX, ObjectId, Offer, PEERS_MAX,
    REMEMBERED_MAX, REQUESTS_PER_PEER_MAX, STRIKES_MAX,
};
use crate::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId},
};
use ledger::units::Height;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The maximum pause of a peer after failed requests.
const PAUSE_MS_MAX: u64 = 10_000;
/// The pause after the first failed request. It doubles with each further one.
const PAUSE_MS_FIRST: u64 = 250;

#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRequest {
    pub wanted: ObjectId,
    pub since_ms: u64,
    /// When a part of the answer last arrived.
    pub received_ms: Option<u64>,
    /// It has timed out. The answer is still accepted, and the request occupies a slot of its peer.
    pub has_timed_out: bool,
}

#[derive(Debug, Default)]
pub(super) struct Peer {
    pub offers: BTreeMap<ManifestId, Height>,
    pub requests: Vec<PendingRequest>,
    /// Manifests that the peer did not have, or that were unusable.
    pub rejected: BTreeSet<ManifestId>,
    /// Chunks of the target that the peer does not have.
    missing_chunks: BTreeSet<ChunkId>,
    /// A copy from [`Peers::strikes`].
    strikes: u32,
    failures: u32,
    paused_until_ms: u64,
    /// A copy from [`Peers::preferred`].
    is_preferred: bool,
    has_sent_chunks: bool,
    /// The request slots that its quick answers have earned.
    earned: usize,
}

impl Peer {
    fn offers(&self, id: &ManifestId) -> bool {
        self.strikes < STRIKES_MAX && self.offers.contains_key(id) && !self.rejected.contains(id)
    }

    fn is_free(&self, now_ms: u64, requests_max: usize) -> bool {
        self.requests.len() < requests_max && now_ms >= self.paused_until_ms
    }

    fn is_requested_from(&self, wanted: ObjectId) -> bool {
        self.requests.iter().any(|r| r.wanted == wanted)
    }
}

/// The rank of an offered snapshot. The fields are compared in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    /// The fewest strikes of any peer that offers it.
    strikes: Reverse<u32>,
    preferred: bool,
    /// Whether honest nodes probably have it: its height is a multiple of the snapshot interval, or several peers offer
    /// it.
    likely: bool,
    pub height: Height,
    /// Prefers the snapshot with the usual chunk size among several of one state.
    providers: usize,
}

#[derive(Clone, Copy)]
struct ProviderSummary {
    strikes: u32,
    preferred: bool,
    providers: usize,
}

impl ProviderSummary {
    const NONE: Self = Self {
        strikes: u32::MAX,
        preferred: false,
        providers: 0,
    };

    fn add(&mut self, peer: &Peer) {
        self.strikes = self.strikes.min(peer.strikes);
        self.preferred |= peer.is_preferred;
        self.providers += 1;
    }

    fn rank(self, height: Height, config: &Config) -> Rank {
        let on_interval = height.0.checked_rem(config.snapshot_interval) == Some(0);
        Rank {
            strikes: Reverse(self.strikes),
            preferred: self.preferred,
            likely: on_interval || self.providers > 1,
            height,
            providers: self.providers,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub rank: Rank,
    pub id: ManifestId,
}

/// All peers, including banned ones.
#[derive(Debug)]
pub(super) struct Peers<P> {
    peers: BTreeMap<P, Peer>,
    banned: BTreeSet<P>,
    /// Peers with a proven identity.
    preferred: BTreeSet<P>,
    /// The strikes of each peer, kept while it is disconnected.
    strikes: BTreeMap<P, u32>,
}

impl<P> Default for Peers<P> {
    fn default() -> Self {
        Self {
            peers: BTreeMap::new(),
            banned: BTreeSet::new(),
            preferred: BTreeSet::new(),
            strikes: BTreeMap::new(),
        }
    }
}

impl<P: Clone + Ord> Peers<P> {
    pub(super) fn set_offers(&mut self, peer: &P, mut offers: Vec<Offer>, height_min: Height) {
        let is_known = self.peers.contains_key(peer);
        if self.banned.contains(peer) || (!is_known && self.peers.len() >= PEERS_MAX) {
            return;
        }
        offers.retain(|o| o.height >= height_min);
        offers.sort_by_key(|o| Reverse((o.height, o.manifest)));
        offers.truncate(OFFERS_MAX);
        let strikes = self.strikes.get(peer).copied().unwrap_or(0);
        let is_preferred = self.preferred.contains(peer);
        let peer = self.peers.entry(peer.clone()).or_default();
        peer.strikes = strikes;
        peer.is_preferred = is_preferred;
        peer.offers = offers.iter().map(|o| (o.manifest, o.height)).collect();
        let Peer {
            offers, rejected, ..
        } = peer;
        rejected.retain(|id| offers.contains_key(id));
    }

    pub(super) fn prefer(&mut self, preferred: BTreeSet<P>) {
        self.preferred = preferred;
        for (name, peer) in &mut self.peers {
            peer.is_preferred = self.preferred.contains(name);
        }
    }

    /// Whether there are preferred peers, and each has made an offer. Those of other peers rank lower.
    pub(super) fn have_all_preferred_offered(&self) -> bool {
        let has_offered = |name| self.peers.get(name).is_some_and(|p| !p.offers.is_empty());
        !self.preferred.is_empty() && self.preferred.iter().all(has_offered)
    }

    /// Removes a peer, and returns its unanswered requests.
    pub(super) fn remove(&mut self, peer: &P) -> Vec<ObjectId> {
        let peer = self.peers.remove(peer).unwrap_or_default();
        peer.requests.iter().map(|r| r.wanted).collect()
    }

    /// Bans a peer, and returns its unanswered requests.
    pub(super) fn ban(&mut self, peer: &P) -> Vec<ObjectId> {
        if self.banned.len() >= REMEMBERED_MAX {
            self.banned.pop_first();
        }
        self.banned.insert(peer.clone());
        self.remove(peer)
    }

    pub(super) fn strike(&mut self, peer: &P) {
        if self.strikes.len() >= REMEMBERED_MAX && !self.strikes.contains_key(peer) {
            self.strikes.pop_first();
        }
        let strikes = self.strikes.entry(peer.clone()).or_default();
        *strikes = strikes.saturating_add(1);
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.strikes = *strikes;
        }
    }

    /// Whether there is a good alternative to the target: a provider of the target has no strikes yet, and another peer
    /// without strikes offers another snapshot. If a preferred peer offers the target, the other peer must be preferred
    /// as well.
    pub(super) fn has_alternative_to(&self, target: &ManifestId) -> bool {
        let without_strikes = self.peers.values().filter(|p| p.strikes == 0);
        let (of_target, others): (Vec<&Peer>, Vec<&Peer>) =
            without_strikes.partition(|p| p.offers(target));
        let is_preferred = of_target.iter().any(|p| p.is_preferred);
        let offers_some = |p: &Peer| p.offers.keys().any(|id| p.offers(id));
        let is_as_good = |p: &&Peer| (p.is_preferred || !is_preferred) && offers_some(p);
        !of_target.is_empty() && others.iter().any(is_as_good)
    }

    /// Records a request that was made.
    pub(super) fn add_request(&mut self, peer: &P, wanted: ObjectId, now_ms: u64) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.requests.push(PendingRequest {
                wanted,
                since_ms: now_ms,
                received_ms: None,
                has_timed_out: false,
            });
        }
    }

    /// Records that a part of an answer has arrived. Returns whether that counts as progress.
    pub(super) fn record_progress(
        &mut self,
        peer: &P,
        wanted: ObjectId,
        now_ms: u64,
        config: &Config,
    ) -> bool {
        let requests = self.peers.get_mut(peer).map(|peer| &mut peer.requests);
        let request = requests.and_then(|all| all.iter_mut().find(|r| r.wanted == wanted));
        let request = request.filter(|r| now_ms < r.since_ms + config.receiving_ms_max);
        request.map(|r| r.received_ms = Some(now_ms)).is_some()
    }

    pub(super) fn is_idle(&self, peer: &P) -> bool {
        self.peers.get(peer).is_some_and(|p| p.requests.is_empty())
    }

    /// Adjusts a peer's slots by how long its answer took. Call this before [`Self::finish_request`].
    pub(super) fn rate_answer(&mut self, peer: &P, wanted: ObjectId, now_ms: u64, quick_ms: u64) {
        if let Some(peer) = self.peers.get_mut(peer)
            && let Some(request) = peer.requests.iter().find(|r| r.wanted == wanted)
        {
            peer.earned = match now_ms.saturating_sub(request.since_ms) < quick_ms {
                true => (peer.earned + 2).min(EARNED_REQUESTS_MAX),
                false => peer.earned.saturating_sub(1),
            };
        }
    }

    /// The request slots that all peers have earned.
    pub(super) fn earned(&self) -> usize {
        self.peers.values().map(|peer| peer.earned).sum()
    }

    /// Removes a request that was answered. Returns false if there was no such request.
    pub(super) fn finish_request(&mut self, peer: &P, wanted: ObjectId) -> bool {
        let Some(peer) = self.peers.get_mut(peer) else {
            return false;
        };
        let before = peer.requests.len();
        peer.requests.retain(|r| r.wanted != wanted);
        peer.requests.len() < before
    }

    pub(super) fn record_success(&mut self, peer: &P) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.failures = 0;
        }
    }

    pub(super) fn record_chunk(&mut self, peer: &P) {
        self.record_success(peer);
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.has_sent_chunks = true;
        }
    }

    /// Pauses a peer after a failed request, longer each time.
    pub(super) fn record_failure(&mut self, peer: &P, now_ms: u64) {
        if let Some(peer) = self.peers.get_mut(peer) {
            let pause_ms = PAUSE_MS_FIRST << peer.failures.min(16);
            peer.paused_until_ms = now_ms.saturating_add(pause_ms.min(PAUSE_MS_MAX));
            peer.earned /= 2;
            peer.failures = peer.failures.saturating_add(1);
        }
    }

    pub(super) fn reject_manifest(&mut self, peer: &P, id: ManifestId) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.rejected.insert(id);
        }
    }

    /// Records that a peer lacks a chunk of the target. If it lacks too many, it counts as not having the target.
    pub(super) fn record_missing_chunk(&mut self, peer: &P, chunk: ChunkId, target: ManifestId) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.missing_chunks.insert(chunk);
            if peer.missing_chunks.len() > MISSING_CHUNKS_MAX {
                peer.rejected.insert(target);
            }
        }
    }

    /// Clears the records of missing chunks, for a new target.
    pub(super) fn clear_missing_chunks(&mut self) {
        for peer in self.peers.values_mut() {
            peer.missing_chunks.clear();
        }
    }

    /// Marks requests that have timed out, and drops very old ones. Returns those that have timed out since the last
    /// call.
    pub(super) fn expire_requests(&mut self, now_ms: u64, config: &Config) -> Vec<ObjectId> {
        let mut timed_out = Vec::new();
        for peer in self.peers.values_mut() {
            let age_ms =
                |r: &PendingRequest| now_ms.saturating_sub(r.received_ms.unwrap_or(r.since_ms));
            for request in &mut peer.requests {
                if !request.has_timed_out && age_ms(request) >= config.request_timeout_ms {
                    request.has_timed_out = true;
                    timed_out.push(request.wanted);
                }
            }
            peer.requests.retain(|r| age_ms(r) < config.forget_ms);
        }
        timed_out
    }

    /// All requests that have not timed out.
    pub(super) fn active_requests(&self) -> impl Iterator<Item = &PendingRequest> {
        self.peers
            .values()
            .flat_map(|p| &p.requests)
            .filter(|r| !r.has_timed_out)
    }

    /// The number of unanswered requests that were made within the last `age_ms_max`.
    pub(super) fn count_recent_requests(&self, now_ms: u64, age_ms_max: u64) -> usize {
        let is_recent =
            |request: &&PendingRequest| now_ms.saturating_sub(request.since_ms) < age_ms_max;
        self.active_requests().filter(is_recent).count()
    }

    pub(super) fn is_requested(&self, wanted: ObjectId) -> bool {
        self.active_requests().any(|r| r.wanted == wanted)
    }

    /// All usable offered snapshots, best first.
    pub(super) fn candidates(&self, config: &Config) -> Vec<Candidate> {
        let mut offered: BTreeMap<(Height, ManifestId), ProviderSummary> = BTreeMap::new();
        for peer in self.peers.values() {
            for (id, height) in peer.offers.iter().filter(|(id, _)| peer.offers(id)) {
                let summary = offered
                    .entry((*height, *id))
                    .or_insert(ProviderSummary::NONE);
                summary.add(peer);
            }
        }
        let mut candidates: Vec<Candidate> = offered
            .into_iter()
            .map(|((height, id), summary)| Candidate {
                rank: summary.rank(height, config),
                id,
            })
            .collect();
        candidates.sort_by_key(|c| Reverse((c.rank, c.id)));
        candidates
    }

    pub(super) fn rank(&self, manifest: &Manifest, config: &Config) -> Rank {
        let id = manifest.id();
        let mut summary = ProviderSummary::NONE;
        for peer in self.peers.values().filter(|p| p.offers(&id)) {
            summary.add(peer);
        }
        summary.rank(manifest.height(), config)
    }

    pub(super) fn offered_height(&self, peer: &P, id: &ManifestId) -> Option<Height> {
        self.peers.get(peer)?.offers.get(id).copied()
    }

    /// All peers that offer a snapshot, including those that are busy or pausing.
    pub(super) fn providers(&self, id: &ManifestId) -> impl Iterator<Item = &P> {
        self.peers
            .iter()
            .filter(|(_, p)| p.offers(id))
            .map(|(name, _)| name)
    }

    /// Chooses a peer to ask for a manifest: one without pending requests, preferred peers first.
    pub(super) fn peer_for_manifest(
        &self,
        id: ManifestId,
        height: Height,
        now_ms: u64,
    ) -> Option<P> {
        let may_be_asked = |(_, p): &(&P, &Peer)| {
            p.offers(&id) && p.offers.get(&id) == Some(&height) && p.is_free(now_ms, 1)
        };
        let free = self.peers.iter().filter(may_be_asked);
        let best = free.min_by_key(|(_, p)| !p.is_preferred);
        best.map(|(name, _)| name.clone())
    }

    /// The providers of the target with a free request slot: first those that have sent chunks, then preferred ones,
    /// then those with the fewest pending requests.
    pub(super) fn free_providers(&self, target: &ManifestId, now_ms: u64) -> Vec<P> {
        let mut free: Vec<((bool, bool, usize), &P)> = self
            .peers
            .iter()
            .filter(|(_, p)| {
                p.offers(target) && p.is_free(now_ms, REQUESTS_PER_PEER_MAX + p.earned)
            })
            .map(|(name, p)| {
                (
                    (!p.has_sent_chunks, !p.is_preferred, p.requests.len()),
                    name,
                )
            })
            .collect();
        free.sort();
        free.into_iter().map(|(_, name)| name.clone()).collect()
    }

    /// Like [`Self::free_providers`], but without the preferred peers while as many others answer quickly. Preferred peers are
    /// validators, whose uplinks the chain needs.
    pub(super) fn first_providers(
        &self,
        target: &ManifestId,
        now_ms: u64,
        quick_ms: u64,
    ) -> Vec<P> {
        let providers = || self.peers.values().filter(|p| p.offers(target));
        let is_quick = |p: &&Peer| {
            let is_late = |r: &PendingRequest| now_ms >= r.since_ms + quick_ms;
            p.earned > 0
                && p.missing_chunks.is_empty()
                && p.failures == 0
                && !p.requests.iter().any(is_late)
        };
        let quick_others = providers().filter(|p| !p.is_preferred).filter(is_quick);
        let mut free = self.free_providers(target, now_ms);
        if quick_others.count() >= providers().filter(|p| p.is_preferred).count() {
            free.retain(|name| !self.preferred.contains(name));
        }
        free
    }

    /// Whether a peer can be asked for a chunk: it has not reported it as missing, and has no pending request for it.
    pub(super) fn may_have_chunk(&self, peer: &P, chunk: ChunkId) -> bool {
        self.peers.get(peer).is_some_and(|p| {
            !p.missing_chunks.contains(&chunk) && !p.is_requested_from(ObjectId::Chunk(chunk))
        })
    }
}
