//! The search phase: decides which of the offered snapshots to fetch.

use super::{
    MANIFEST_REQUESTS_MAX, ObjectId, Output, ProvenFault, SyncFailure,
    peers::Candidate,
    state::{Joiner, Phase, Search},
};
use crate::manifest::{Manifest, ManifestError, ManifestId, UntrustedManifest};
use std::sync::Arc;

impl Search {
    pub(super) const fn new(now_ms: u64, resume: Option<Arc<Manifest>>) -> Self {
        Self {
            since_ms: now_ms,
            first_offer_ms: None,
            best: None,
            resume,
            last_error: None,
        }
    }

    /// Why no manifest could be verified yet.
    fn problem(&self) -> &str {
        self.last_error.as_deref().unwrap_or("no peer answered")
    }
}

impl<P: Clone + Ord> Joiner<P> {
    /// If the search has lasted for `patience_ms`, returns why no manifest could be verified yet.
    pub fn search_problem(&self, now_ms: u64, patience_ms: u64) -> Option<&str> {
        let Phase::Search(search) = &self.phase else {
            return None;
        };
        (now_ms.saturating_sub(search.since_ms) >= patience_ms).then(|| search.problem())
    }

    /// Processes a peer's answer to a manifest request.
    pub(super) fn on_manifest(
        &mut self,
        peer: &P,
        id: ManifestId,
        bytes: &[u8],
        out: &mut Vec<Output<P>>,
    ) {
        // Manifests that arrive after the choice of a target are ignored.
        let Phase::Search(search) = &mut self.phase else {
            return;
        };
        let claimed = UntrustedManifest::decode(bytes).and_then(|m| {
            let found = m.id();
            if found == id {
                return Ok(m);
            }
            Err(ManifestError::WrongId {
                found: found.0,
                expected: id.0,
            })
        });
        let offered = self.peers.offered_height(peer, &id);
        if let (Ok(m), Some(offered)) = (&claimed, offered)
            && m.height_claimed() != offered
        {
            let found = m.height_claimed();
            let fault = ProvenFault::Height { id, found, offered };
            search.last_error = Some(fault.to_string());
            return self.ban(peer, fault, out);
        }
        match claimed.and_then(|m| m.verify(&self.config.chain, &self.config.trusted)) {
            Ok(manifest) if manifest.height() < self.config.height_min => {
                self.peers.reject_manifest(peer, id);
            }
            Ok(manifest) => {
                self.peers.record_success(peer);
                let rank = self.peers.rank(&manifest, &self.config);
                let best = search.best.as_ref();
                if best.is_none_or(|best| self.peers.rank(best, &self.config) < rank) {
                    search.best = Some(Arc::new(manifest));
                }
            }
            Err(error) => {
                search.last_error = Some(error.to_string());
                self.peers.reject_manifest(peer, id);
                if error.proves_fault() {
                    let error = Arc::new(error);
                    self.ban(peer, ProvenFault::Manifest { id, error }, out);
                }
            }
        }
    }

    /// Requests manifests, and finishes the search when possible.
    pub(super) fn advance_search(&mut self, now_ms: u64, out: &mut Vec<Output<P>>) {
        let Phase::Search(search) = &mut self.phase else {
            return;
        };
        if let Some(resume) = &search.resume
            && self.peers.providers(&resume.id()).next().is_some()
        {
            let resume = Arc::clone(resume);
            return self.begin_fetch(now_ms, resume, out);
        }
        let has_provider = |m: &Arc<Manifest>| self.peers.providers(&m.id()).next().is_some();
        search.best = search.best.take().filter(has_provider);
        let mut candidates = self.peers.candidates(&self.config);
        candidates.retain(|c| !self.false_manifests.contains(&c.id));
        if !candidates.is_empty() && search.first_offer_ms.is_none() {
            search.first_offer_ms = Some(now_ms);
        }
        let waited_ms = now_ms.saturating_sub(search.since_ms);
        let since_offer_ms = search.first_offer_ms.map(|at| now_ms.saturating_sub(at));
        let window_over = since_offer_ms.is_some_and(|ms| ms >= self.config.offer_window_ms)
            || self.peers.have_all_preferred_offered();
        let choice_over = since_offer_ms
            .is_some_and(|ms| ms >= self.config.offer_window_ms + self.config.newer_wait_ms);
        let best = search.best.clone();
        let expects_newer =
            window_over && self.request_manifests(&candidates, best.as_deref(), now_ms, out);
        if let Some(best) = best {
            if !expects_newer || choice_over {
                self.begin_fetch(now_ms, best, out);
            }
            return;
        }
        let no_offers = candidates.is_empty() && waited_ms >= self.config.no_snapshot_ms;
        if no_offers || waited_ms >= self.config.search_ms_max {
            self.give_up(!candidates.is_empty(), waited_ms, out);
        }
    }

    /// Requests the manifests of the candidates that are better than `best`. Returns whether any answer is expected.
    fn request_manifests(
        &mut self,
        candidates: &[Candidate],
        best: Option<&Manifest>,
        now_ms: u64,
        out: &mut Vec<Output<P>>,
    ) -> bool {
        let best = best.map(|m| self.peers.rank(m, &self.config));
        // Older requests do not count: unresponsive peers must not use up the limit.
        let mut recent = self
            .peers
            .count_recent_requests(now_ms, self.config.hedge_ms);
        let mut expects_answer = false;
        for Candidate { rank, id } in candidates.iter().copied() {
            if best.is_some_and(|best| best >= rank) {
                break;
            }
            let wanted = ObjectId::Manifest(id);
            expects_answer |= self.peers.is_requested(wanted);
            // One peer at a time, but the next one is asked soon if there is no answer.
            let all_slow = self
                .peers
                .active_requests()
                .filter(|r| r.wanted == wanted)
                .all(|r| now_ms.saturating_sub(r.since_ms) >= self.config.hedge_ms);
            if all_slow
                && recent < MANIFEST_REQUESTS_MAX
                && let Some(peer) = self.peers.peer_for_manifest(id, rank.height, now_ms)
            {
                self.peers.add_request(&peer, wanted, now_ms);
                out.push(Output::AskManifest { peer, id });
                recent += 1;
                expects_answer = true;
            }
        }
        expects_answer
    }

    /// Ends the search without a snapshot, and reports why.
    fn give_up(&mut self, has_candidates: bool, waited_ms: u64, out: &mut Vec<Output<P>>) {
        let Phase::Search(search) = &self.phase else {
            return;
        };
        let attempts = self.abandoned_targets;
        let failure = match &search.last_error {
            _ if attempts > 0 => SyncFailure::Stalled { attempts },
            None if !has_candidates => SyncFailure::NoSnapshot { waited_ms },
            _ => SyncFailure::NoneVerified {
                waited_ms,
                last_error: search.problem().to_owned(),
            },
        };
        self.phase = Phase::Finished;
        out.push(Output::Failed(failure));
    }
}
