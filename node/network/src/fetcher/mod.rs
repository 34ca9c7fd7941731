//! Chooses which peer to ask for missing data, and when to ask another one.
//!
//! A caller gives it a key, a [policy](FetchPolicy) and the peers that are likely to hold the data,
//! and later a verdict on each answer. What one fetch learns about a peer helps all others.
//!
//! - Holders are asked first. Among them, the peer that has helped last comes first, then
//!   validators, and last the peers that are silent, have failed recently or have lied. A follower tries one
//!   other follower before the validators, to spare their uplinks.
//! - One peer is asked at a time, because a slow link has no room for two copies. Unknown peers are
//!   asked several at once, because keys cost nothing and most of them may be silent.
//! - An answer that arrives at a minimum rate postpones the next request. A slower answer is still
//!   accepted.
//! - A peer that could not help is asked again only after a pause, which doubles each time.

mod policy;
#[cfg(test)]
mod tests;

pub use policy::FetchPolicy;

use crate::peers::{FetchVerdict, Peers, Standing, doubled};
use ledger::keys::PublicKey;
use policy::SILENCE_MAX;
use std::{collections::BTreeMap, time::Duration};

/// The time that each byte of an answer earns: 25 kB/s. An answer can save up only a little.
const TIME_PER_BYTE: Duration = Duration::from_micros(40);
const SAVED_TIME_MAX: Duration = Duration::from_secs(2);
/// A request that is overdue counts against its peer from this age on.
const FAILS_AFTER: Duration = Duration::from_millis(700);
/// The longest that an answer may wait for its verdict.
const VERIFYING_MAX: Duration = Duration::from_secs(30);
const RETRY_FIRST: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(2);
const UNKNOWN_PEERS_AT_ONCE: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchAction<K> {
    Request(RequestId, PublicKey, K),
    Cancel(RequestId),
    GiveUp(K),
}

#[derive(Clone, Copy, Debug)]
pub struct OpenRequest<K> {
    pub key: K,
    pub peer: PublicKey,
    pub sent_at: Duration,
    /// When a part of the answer last arrived.
    pub progress_at: Option<Duration>,
    arrived_at: Option<Duration>,
    expires_at: Duration,
    has_failed: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Attempts {
    count: u32,
    retry_at: Duration,
}

#[derive(Debug)]
struct Fetch {
    policy: FetchPolicy,
    holders: Vec<PublicKey>,
    attempts: BTreeMap<PublicKey, Attempts>,
    /// How often another peer was asked, when that was, and when the next one is.
    turns: u32,
    turn_began: Duration,
    due: Duration,
    was_hurried: bool,
}

#[derive(Debug)]
pub struct Fetcher<K> {
    /// Breaks ties, so that not all nodes ask the same peer.
    salt: u8,
    /// The peer that has sent the last useful answer.
    best: Option<PublicKey>,
    fetches: BTreeMap<K, Fetch>,
    requests: BTreeMap<RequestId, OpenRequest<K>>,
    last_request: u64,
    actions: Vec<FetchAction<K>>,
}

impl<K: Copy + Ord> Fetcher<K> {
    pub fn new(own: &PublicKey) -> Self {
        Self {
            salt: own.0[0],
            best: None,
            fetches: BTreeMap::new(),
            requests: BTreeMap::new(),
            last_request: 0,
            actions: Vec::new(),
        }
    }

    pub fn forget_disconnected(&mut self, peers: &Peers) {
        for fetch in self.fetches.values_mut() {
            fetch.attempts.retain(|peer, _| peers.get(peer).is_some());
        }
    }

    pub fn is_best(&self, peer: &PublicKey) -> bool {
        self.best == Some(*peer)
    }

    pub const fn requests(&self) -> &BTreeMap<RequestId, OpenRequest<K>> {
        &self.requests
    }

    /// Begins a fetch, or replaces its holders.
    pub fn want(&mut self, key: K, policy: FetchPolicy, holders: Vec<PublicKey>, now: Duration) {
        let fetch = self.fetches.entry(key).or_insert(Fetch {
            policy,
            holders: Vec::new(),
            attempts: BTreeMap::new(),
            turns: 0,
            turn_began: now,
            due: now,
            was_hurried: false,
        });
        if policy.persists {
            // A peer that lacked the data may have it now.
            let is_new_holder = |peer: &_| holders.contains(peer) && !fetch.holders.contains(peer);
            fetch.attempts.retain(|peer, _| !is_new_holder(peer));
        }
        fetch.policy = policy;
        fetch.holders = holders;
    }

    /// Sets the time of the first request, unless it was sent already.
    pub fn start_at(&mut self, key: K, at: Duration) {
        if let Some(fetch) = self.fetches.get_mut(&key).filter(|one| one.turns == 0) {
            fetch.due = at;
        }
    }

    /// Stops waiting for repeated requests that have been silent for as long as a first one may be.
    /// It does so once for each fetch, so that a very slow peer still gets its time.
    pub fn hurry(&mut self, key: K, now: Duration) {
        let Some(fetch) = self.fetches.get_mut(&key).filter(|one| !one.was_hurried) else {
            return;
        };
        fetch.was_hurried = true;
        for request in self.requests.values_mut().filter(|one| one.key == key) {
            let is_silent = request.progress_at.is_none() && request.arrived_at.is_none();
            if is_silent && now >= request.sent_at + fetch.policy.silence {
                request.expires_at = now;
            }
        }
    }

    /// Whether a fetch waits for its start, or an answer is arriving at the minimum rate.
    pub fn is_under_way(&self, key: K, now: Duration) -> bool {
        self.fetches.get(&key).is_some_and(|fetch| {
            let has_earned_time = fetch.due > fetch.turn_began + fetch.policy.patience_max;
            fetch.due > now && (fetch.turns == 0 || has_earned_time)
        })
    }

    pub fn cancel(&mut self, key: K) {
        self.fetches.remove(&key);
        for id in self.requests_for(key) {
            self.requests.remove(&id);
            self.actions.push(FetchAction::Cancel(id));
        }
    }

    pub fn record_progress(&mut self, peers: &Peers, id: RequestId, bytes: u64, now: Duration) {
        let Some(request) = self.requests.get_mut(&id) else {
            return;
        };
        request.progress_at = Some(now);
        request.expires_at = now + SILENCE_MAX;
        let OpenRequest { key, peer, .. } = *request;
        let Some(fetch) = self.fetches.get_mut(&key) else {
            return;
        };
        // An unknown peer that sends slowly must not keep this node from asking a validator.
        let is_validator = |key| peers.get(key).is_some_and(|one| one.is_validator);
        let is_untried = |holder| is_validator(holder) && !fetch.attempts.contains_key(holder);
        let yields = !is_validator(&peer) && fetch.holders.iter().any(is_untried);
        if yields && !fetch.policy.spreads_load {
            return;
        }
        let earned = TIME_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
        let saved_max = SAVED_TIME_MAX.max(fetch.policy.patience);
        let turn_ends = fetch.turn_began + fetch.policy.turn_max;
        fetch.due = (fetch.due + earned).min(now + saved_max).min(turn_ends);
    }

    /// The time that this node takes to verify an answer is not the peer's fault.
    pub fn record_arrival(&mut self, id: RequestId, now: Duration) {
        if let Some(request) = self.requests.get_mut(&id) {
            request.arrived_at = Some(now);
            request.expires_at = now + VERIFYING_MAX;
        }
    }

    pub fn judge(
        &mut self,
        peers: &mut Peers,
        peer: PublicKey,
        verdict: FetchVerdict,
        now: Duration,
    ) {
        match verdict {
            FetchVerdict::Complete => self.best = Some(peer),
            FetchVerdict::Failed | FetchVerdict::Invalid if self.is_best(&peer) => self.best = None,
            _ => {}
        }
        if let Some(peer) = peers.get_mut(&peer) {
            peer.reputation.record(verdict, now);
        }
    }

    /// Closes a request. The verdict decides whether its fetch ends, or which peer is asked next.
    pub fn finish(
        &mut self,
        peers: &mut Peers,
        id: RequestId,
        verdict: FetchVerdict,
        now: Duration,
    ) {
        let Some(OpenRequest {
            key,
            peer,
            has_failed,
            arrived_at,
            ..
        }) = self.requests.remove(&id)
        else {
            return;
        };
        if !(has_failed && verdict == FetchVerdict::Failed) {
            self.judge(peers, peer, verdict, now);
        }
        let is_last = self.requests_for(key).is_empty();
        let Some(fetch) = self.fetches.get_mut(&key) else {
            return;
        };
        match verdict {
            FetchVerdict::Complete => self.cancel(key),
            FetchVerdict::Partial => {
                fetch.due += now - arrived_at.unwrap_or(now);
                self.request(peers, key, peer, now);
            }
            _ => {
                let attempts = fetch.attempts.entry(peer).or_default();
                attempts.retry_at = now + doubled(RETRY_FIRST, attempts.count, RETRY_MAX);
                attempts.count = attempts.count.saturating_add(1);
                let is_guess = fetch.policy.persists && !fetch.holders.contains(&peer);
                if is_last && !is_guess && verdict != FetchVerdict::Unchecked {
                    fetch.due = now;
                }
                if !fetch.policy.persists {
                    fetch.holders.retain(|holder| *holder != peer);
                }
            }
        }
    }

    /// Does what is due. Call this after each other method.
    pub fn poll(&mut self, peers: &mut Peers, now: Duration) -> Vec<FetchAction<K>> {
        let expired = self
            .requests
            .iter()
            .filter(|(_, one)| one.expires_at <= now);
        for id in Vec::from_iter(expired.map(|(id, _)| *id)) {
            self.abort(peers, id, now);
        }
        let due = self.turns().filter(|(_, due)| *due <= now);
        for (key, _) in Vec::from_iter(due) {
            self.begin_turn(peers, key, now);
        }
        std::mem::take(&mut self.actions)
    }

    pub fn next_tick(&self) -> Option<Duration> {
        let expiries = self.requests.values().map(|request| request.expires_at);
        self.turns().map(|(_, due)| due).chain(expiries).min()
    }

    /// When each fetch asks another peer. It waits while an answer that came in time is verified.
    fn turns(&self) -> impl Iterator<Item = (K, Duration)> {
        let turns = self.fetches.iter().map(|(key, fetch)| (*key, fetch.due));
        turns.filter(|(key, due)| {
            let mut requests = self.requests.values().filter(|one| one.key == *key);
            !requests.any(|one| one.arrived_at.is_some_and(|at| at <= *due))
        })
    }

    fn abort(&mut self, peers: &mut Peers, id: RequestId, now: Duration) {
        self.actions.push(FetchAction::Cancel(id));
        self.finish(peers, id, FetchVerdict::Failed, now);
    }

    fn begin_turn(&mut self, peers: &mut Peers, key: K, now: Duration) {
        let policy = self.fetches[&key].policy;
        let mut overdue = Vec::new();
        for request in self.requests.values_mut().filter(|one| one.key == key) {
            if !request.has_failed && now >= request.sent_at + FAILS_AFTER {
                request.has_failed = true;
                overdue.push(request.peer);
            }
        }
        for peer in overdue {
            self.judge(peers, peer, FetchVerdict::Failed, now);
        }
        let open = self.requests_for(key);
        if open.len() >= policy.requests_max {
            // The older requests are closer to their end, however slow the links are.
            self.abort(peers, open[open.len() - 1], now);
        }
        let candidates = self.candidates(peers, key, now);
        let is_known = |peer: &PublicKey| peers.is_validator(&peer.address()) || self.is_best(peer);
        let count = if candidates.first().is_some_and(is_known) || self.tries_follower(peers, key) {
            1
        } else {
            UNKNOWN_PEERS_AT_ONCE
        };
        let room = policy.requests_max - self.requests_for(key).len();
        for peer in candidates.into_iter().take(count.min(room)) {
            self.request(peers, key, peer, now);
        }
        if !policy.persists && self.requests_for(key).is_empty() {
            self.fetches.remove(&key);
            self.actions.push(FetchAction::GiveUp(key));
        } else if let Some(fetch) = self.fetches.get_mut(&key) {
            fetch.turn_began = now;
            fetch.due = now + doubled(policy.patience, fetch.turns, policy.patience_max);
            fetch.turns = fetch.turns.saturating_add(1);
        }
    }

    fn tries_follower(&self, peers: &Peers, key: K) -> bool {
        peers.validators().is_some() && !peers.votes() && self.fetches[&key].turns == 0
    }

    /// The peers that may be asked now, the most promising first.
    fn candidates(&self, peers: &Peers, key: K, now: Duration) -> Vec<PublicKey> {
        let fetch = &self.fetches[&key];
        let tries_follower = self.tries_follower(peers, key);
        let mut ranked = Vec::new();
        for record in peers.all() {
            let peer = &record.link.key;
            let position = fetch.holders.iter().position(|holder| holder == peer);
            let attempts = fetch.attempts.get(peer).copied().unwrap_or_default();
            let known = record.reputation;
            let is_resting = known.rests_until > now;
            if position.is_none() && !fetch.policy.persists
                || fetch.policy.spreads_load && (is_resting || known.has_lied)
                || attempts.retry_at > now
                || self
                    .requests
                    .values()
                    .any(|one| one.key == key && one.peer == *peer)
            {
                continue;
            }
            let doubts = (
                known.has_lied,
                record.is_silent(),
                position.is_none(),
                // Otherwise new keys would always come before a validator that lacked a block once.
                fetch.policy.persists.then_some(attempts.count),
                is_resting || record.standing() != Standing::Responsive,
            );
            let turn = fetch.policy.spreads_load.then_some(known.last_request);
            let standing = (
                // One that has failed before is unlikely to be as fast as a validator.
                !(tries_follower && !record.is_validator && known.failures == 0),
                !self.is_best(peer),
                !record.is_validator,
                known.failures,
            );
            ranked.push((
                doubts,
                turn,
                standing,
                position,
                peer.0[0] ^ self.salt,
                *peer,
            ));
        }
        ranked.sort();
        ranked.into_iter().map(|(.., peer)| peer).collect()
    }

    fn request(&mut self, peers: &mut Peers, key: K, peer: PublicKey, now: Duration) {
        let Some(fetch) = self.fetches.get_mut(&key) else {
            return;
        };
        let attempts = fetch.attempts.entry(peer).or_default();
        self.last_request += 1;
        if let Some(peer) = peers.get_mut(&peer) {
            peer.reputation.last_request = self.last_request;
        }
        let id = RequestId(self.last_request);
        let request = OpenRequest {
            key,
            peer,
            sent_at: now,
            progress_at: None,
            arrived_at: None,
            expires_at: now + doubled(fetch.policy.silence, attempts.count, SILENCE_MAX),
            has_failed: false,
        };
        self.requests.insert(id, request);
        self.actions.push(FetchAction::Request(id, peer, key));
    }

    /// From the oldest to the newest.
    fn requests_for(&self, key: K) -> Vec<RequestId> {
        let requests = self.requests.iter().filter(|(_, one)| one.key == key);
        requests.map(|(id, _)| *id).collect()
    }
}
