//! Sends heartbeats, and chooses the peers whose full status is requested.
//!
//! A full status contains a certificate, so its cost grows with the number of validators. Each peer
//! is asked once when it connects. After that, a node that keeps up with the chain relies on the
//! small [`Heartbeat`]s, and asks only a peer that claims to be ahead or to have new evidence. A
//! node that is behind or stalled asks a few peers each second, in turn. Peers of earlier releases
//! send no heartbeats, and are polled.
//!
//! # Trust
//! A heartbeat proves nothing, and a false one causes at most one request. Validators have a share
//! of the requests that other peers cannot use up.

#[cfg(test)]
mod tests;

use crate::{
    packet::{Heartbeat, Packet},
    router::{PeerLink, Route},
};
use ledger::{keys::PublicKey, units::Height, validators::ValidatorSet};
use replica::PeerHead;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The length of a tick.
pub const STATUS_EVERY: Duration = Duration::from_secs(1);
/// The ticks between two heartbeats. A report of absences is valid for four seconds.
const HEARTBEAT_TICKS: u64 = 5;
const REPORT_TICKS: u64 = 2;
/// With many peers the pause grows, so that about this many validators and as many other peers get
/// a heartbeat in each tick.
const HEARTBEATS_PER_TICK: usize = 3;
/// A node is stalled after this many ticks without a block.
const STALLED_TICKS: u64 = 2;
/// A peer may be this many blocks ahead of a node that keeps up.
const LEAD_MAX: u64 = 2;
/// The most requests of one tick to validators, and as many to other peers.
const REQUESTS_MAX: usize = 8;
/// Each of the two groups is asked for certificates with about this many signatures in a tick.
const SIGNATURES_MAX: usize = 128;
/// The same while a node is stalled, and no peer claims to be ahead.
const STALLED_SIGNATURES: usize = 16;
/// A follower that can ask many other followers polls each validator at most this often.
const SPARED_TICKS: u64 = 10;
/// After this many ticks without a block, the chain may only be idle.
const IDLE_TICKS: u64 = 8;
/// Requests are then rarer by this factor.
const IDLE_SLOWDOWN: u64 = 5;

#[derive(Clone, Debug)]
pub struct OwnStatus {
    pub heartbeat: Heartbeat,
    pub validators: ValidatorSet,
    /// Whether this node is catching up.
    pub is_behind: bool,
    /// Whether it has no running replica, or must learn from which height it may vote.
    pub is_starting: bool,
}

#[derive(Debug, Default)]
struct StatusPeer {
    stream: Option<u64>,
    has_heartbeats: bool,
    /// `None` until the peer has answered on this connection.
    head: Option<PeerHead>,
    asked_at: u64,
    told_at: Option<u64>,
    wants_absence: bool,
    /// The height in its last heartbeat, until it is asked.
    claimed: Height,
    earliest_block: Height,
    /// The fingerprint of its evidence in its last heartbeat, and when it last answered.
    evidence: u64,
    answered_evidence: u64,
}

#[derive(Debug, Default)]
pub struct StatusesDue {
    pub heartbeats: Vec<Route>,
    pub requests: Vec<PublicKey>,
}

#[derive(Debug, Default)]
pub struct StatusExchange {
    peers: BTreeMap<PublicKey, StatusPeer>,
    tick: u64,
    own: Heartbeat,
    advanced_at: u64,
}

impl StatusExchange {
    /// Returns the peers that have just connected.
    pub fn set_peers(&mut self, links: &[PeerLink]) -> Vec<PublicKey> {
        let mut before = std::mem::take(&mut self.peers);
        let mut new = Vec::new();
        for link in links {
            let is_same =
                |known: &StatusPeer| known.stream.is_none() || known.stream == link.stream;
            let mut peer = before.remove(&link.key).filter(is_same).unwrap_or_else(|| {
                new.push(link.key);
                StatusPeer {
                    asked_at: self.tick,
                    ..StatusPeer::default()
                }
            });
            peer.stream = link.stream;
            peer.has_heartbeats = link.has_heartbeats();
            self.peers.insert(link.key, peer);
        }
        new
    }

    pub fn forget(&mut self, peer: &PublicKey) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.head = None;
        }
    }

    pub fn record_head(&mut self, head: PeerHead) {
        if let Some(peer) = self.peers.get_mut(&head.peer) {
            peer.head = Some(head);
            peer.answered_evidence = peer.evidence;
        }
    }

    pub fn heads(&self) -> impl Iterator<Item = PeerHead> {
        self.peers.values().filter_map(|peer| peer.head)
    }

    /// Whether the peer's last heartbeat says that its blocks begin after this one.
    pub fn has_pruned(&self, peer: &PublicKey, height: Height) -> bool {
        self.peers
            .get(peer)
            .is_some_and(|known| height < known.earliest_block)
    }

    pub fn receive(&mut self, from: &PublicKey, heartbeat: &Heartbeat) {
        if let Some(peer) = self.peers.get_mut(from) {
            if heartbeat.wants_absence && !peer.wants_absence {
                peer.told_at = None;
            }
            peer.wants_absence = heartbeat.wants_absence;
            peer.claimed = heartbeat.height;
            peer.earliest_block = heartbeat.earliest_block;
            peer.evidence = heartbeat.evidence;
        }
    }

    pub fn tick(&mut self, own: &OwnStatus, is_validator: bool) -> StatusesDue {
        let validators = BTreeSet::from_iter(own.validators.iter().map(|one| one.public_key));
        self.tick += 1;
        let before = std::mem::replace(&mut self.own, own.heartbeat.clone());
        if self.own.height != before.height {
            self.advanced_at = self.tick;
        }
        let followers = self.peers.keys().filter(|key| !validators.contains(key));
        let spares_validators =
            !is_validator && !own.is_starting && followers.count() >= REQUESTS_MAX;
        StatusesDue {
            heartbeats: self.heartbeats(&before, &validators),
            requests: self.requests(own, &validators, spares_validators),
        }
    }

    fn heartbeats(&mut self, before: &Heartbeat, validators: &BTreeSet<PublicKey>) -> Vec<Route> {
        let own = &self.own;
        let has_news =
            own.evidence != before.evidence || own.wants_absence && !before.wants_absence;
        let others = self
            .peers
            .keys()
            .filter(|key| !validators.contains(key))
            .count();
        let mut with_report = Vec::new();
        let mut without_report = Vec::new();
        for (key, peer) in self.peers.iter_mut().filter(|(_, one)| one.has_heartbeats) {
            let (ticks, receivers) = if peer.wants_absence && own.absence.is_some() {
                (REPORT_TICKS, &mut with_report)
            } else {
                let group = if validators.contains(key) {
                    validators.len()
                } else {
                    others
                };
                (
                    HEARTBEAT_TICKS.max((group / HEARTBEATS_PER_TICK) as u64),
                    &mut without_report,
                )
            };
            let has_news = has_news || peer.wants_absence && own.absence != before.absence;
            if has_news || peer.told_at.is_none_or(|at| self.tick >= at + ticks) {
                peer.told_at = Some(self.tick);
                receivers.push(*key);
            }
        }
        let short = Heartbeat {
            absence: None,
            ..own.clone()
        };
        [(with_report, own.clone()), (without_report, short)]
            .into_iter()
            .filter(|(receivers, _)| !receivers.is_empty())
            .map(|(to, heartbeat)| Route::Direct(to, vec![Arc::new(Packet::Heartbeat(heartbeat))]))
            .collect()
    }

    /// How many peers of each group are asked in this tick, although they have no news.
    fn polled_count(&self, own: &OwnStatus) -> usize {
        let validators = own.validators.len();
        let stalled_for = self.tick - self.advanced_at;
        let slowdown = if stalled_for > IDLE_TICKS {
            IDLE_SLOWDOWN
        } else {
            1
        };
        let period = validators.div_ceil(STALLED_SIGNATURES) as u64 * slowdown;
        if own.is_behind || own.is_starting {
            REQUESTS_MAX
        } else if stalled_for >= STALLED_TICKS && self.tick.is_multiple_of(period) {
            STALLED_SIGNATURES.div_ceil(validators)
        } else {
            0
        }
    }

    fn requests(
        &mut self,
        own: &OwnStatus,
        validators: &BTreeSet<PublicKey>,
        spares_validators: bool,
    ) -> Vec<PublicKey> {
        let requests_max = (SIGNATURES_MAX / validators.len()).clamp(1, REQUESTS_MAX);
        let polled_count = self.polled_count(own);
        let is_stalled = self.tick >= self.advanced_at + STALLED_TICKS;
        let expected_max = self.own.height.after(if is_stalled { 0 } else { LEAD_MAX });
        let mut peers = Vec::from_iter(&mut self.peers);
        peers.sort_by_key(|(_, peer)| peer.asked_at);
        let mut requests = Vec::new();
        let mut counts = [0; 2];
        for (key, peer) in peers {
            let is_validator = validators.contains(key);
            let count = &mut counts[usize::from(is_validator)];
            let has_news = peer.head.is_none()
                || peer.claimed > expected_max
                || peer.evidence != peer.answered_evidence && peer.evidence != self.own.evidence;
            let is_polled = !peer.has_heartbeats && self.tick >= peer.asked_at + HEARTBEAT_TICKS;
            let is_spared =
                spares_validators && is_validator && self.tick < peer.asked_at + SPARED_TICKS;
            let has_turn = *count < polled_count && !is_spared;
            let is_due = *count < requests_max && (has_news || is_polled || has_turn);
            let owes_report = !peer.has_heartbeats && self.own.wants_absence && is_validator;
            if is_due || owes_report {
                *count += 1;
                peer.asked_at = self.tick;
                peer.claimed = Height::GENESIS;
                requests.push(*key);
            }
        }
        requests
    }
}
