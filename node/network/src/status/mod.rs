//! Sends heartbeats, and chooses the peers whose full status is requested.
//!
//! A full status contains a certificate, so its cost grows with the number of validators. Each peer
//! is asked once when it connects. After that, a node that keeps up with the chain relies on the
//! small [`Heartbeat`]s, and asks only a peer that claims to be ahead or to have new evidence. A
//! node that is behind or stalled asks a few peers each second, in turn. A peer without a direct
//! stream sends no heartbeats, and is asked in their place.
//!
//! # Trust
//! A heartbeat proves nothing, and a false one causes at most one request. Validators have a share
//! of the requests that other peers cannot use up.

#[cfg(test)]
mod tests;

use crate::{
    packet::{Heartbeat, Packet},
    peers::{Peer, Peers},
    router::Route,
};
use ledger::{keys::PublicKey, units::Height, validators::ValidatorSet};
use replica::PeerHead;
use std::{sync::Arc, time::Duration};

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
pub struct StatusesDue {
    pub heartbeats: Vec<Route>,
    pub requests: Vec<PublicKey>,
}

#[derive(Debug, Default)]
pub struct StatusExchange {
    tick: u64,
    own: Heartbeat,
    advanced_at: u64,
}

pub fn record_head(peer: &mut Peer, head: PeerHead) {
    peer.status.head = Some(head);
    peer.status.answered_evidence = peer.status.evidence;
}

pub fn record_heartbeat(peer: &mut Peer, heartbeat: &Heartbeat) {
    let status = &mut peer.status;
    if heartbeat.wants_absence && !status.wants_absence {
        status.told_at = None;
    }
    status.wants_absence = heartbeat.wants_absence;
    status.claimed = heartbeat.height;
    status.earliest_block = heartbeat.earliest_block;
    status.evidence = heartbeat.evidence;
}

impl OwnStatus {
    /// The table of peers knows the validators only once the replica runs.
    fn is_validator(&self, peer: &Peer) -> bool {
        self.validators.get(&peer.address).is_some()
    }
}

impl StatusExchange {
    /// The peers that have just connected.
    pub fn first_requests(&self, peers: &mut Peers) -> Vec<PublicKey> {
        let mut requests = Vec::new();
        for peer in peers
            .all_mut()
            .filter(|peer| peer.status.asked_at.is_none())
        {
            peer.status.asked_at = Some(self.tick);
            requests.push(peer.link.key);
        }
        requests
    }

    pub const fn is_stalled(&self) -> bool {
        self.tick >= self.advanced_at + STALLED_TICKS
    }

    pub fn tick(&mut self, peers: &mut Peers, own: &OwnStatus) -> StatusesDue {
        let urgent = self.replace_heartbeats(peers, own);
        self.tick += 1;
        let before = std::mem::replace(&mut self.own, own.heartbeat.clone());
        if self.own.height != before.height {
            self.advanced_at = self.tick;
        }
        StatusesDue {
            heartbeats: self.heartbeats(peers, own, &before),
            requests: [self.requests(peers, own), urgent].concat(),
        }
    }

    /// Gives the peers without a stream a turn whenever a heartbeat would be due. Returns those that
    /// must be asked at once, because only their answers say who is absent.
    fn replace_heartbeats(&self, peers: &mut Peers, own: &OwnStatus) -> Vec<PublicKey> {
        let mut urgent = Vec::new();
        for peer in peers.all_mut().filter(|peer| !peer.is_listener()) {
            let asked_at = peer.status.asked_at;
            if own.heartbeat.wants_absence && own.is_validator(peer) {
                urgent.push(peer.link.key);
            } else if asked_at.is_some_and(|at| self.tick >= at + HEARTBEAT_TICKS) {
                peer.status.claimed = Height(u64::MAX);
            }
        }
        urgent
    }

    fn heartbeats(&self, peers: &mut Peers, status: &OwnStatus, before: &Heartbeat) -> Vec<Route> {
        let own = &self.own;
        let has_news =
            own.evidence != before.evidence || own.wants_absence && !before.wants_absence;
        let followers = peers
            .all()
            .filter(|peer| !status.is_validator(peer))
            .count();
        let mut with_report = Vec::new();
        let mut without_report = Vec::new();
        for peer in peers.listeners_mut() {
            let group = if status.is_validator(peer) {
                status.validators.len()
            } else {
                followers
            };
            let (key, peer) = (peer.link.key, &mut peer.status);
            let (ticks, receivers) = if peer.wants_absence && own.absence.is_some() {
                (REPORT_TICKS, &mut with_report)
            } else {
                let ticks = HEARTBEAT_TICKS.max((group / HEARTBEATS_PER_TICK) as u64);
                (ticks, &mut without_report)
            };
            let has_news = has_news || peer.wants_absence && own.absence != before.absence;
            if has_news || peer.told_at.is_none_or(|at| self.tick >= at + ticks) {
                peer.told_at = Some(self.tick);
                receivers.push(key);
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

    fn requests(&self, peers: &mut Peers, own: &OwnStatus) -> Vec<PublicKey> {
        let requests_max = (SIGNATURES_MAX / own.validators.len()).clamp(1, REQUESTS_MAX);
        let polled_count = self.polled_count(own);
        let expected_max = self
            .own
            .height
            .after(if self.is_stalled() { 0 } else { LEAD_MAX });
        let followers = peers.all().filter(|peer| !own.is_validator(peer)).count();
        let spares_validators = own.validators.get(&peers.own).is_none()
            && !own.is_starting
            && followers >= REQUESTS_MAX;
        let mut peers = Vec::from_iter(peers.all_mut());
        peers.sort_by_key(|peer| (peer.is_silent(), peer.status.asked_at));
        let mut requests = Vec::new();
        let mut counts = [0; 2];
        for peer in peers {
            let is_validator = own.is_validator(peer);
            let count = &mut counts[usize::from(is_validator)];
            let (key, peer) = (peer.link.key, &mut peer.status);
            let has_news = peer.head.is_none()
                || peer.claimed > expected_max
                || peer.evidence != peer.answered_evidence && peer.evidence != self.own.evidence;
            let was_just_asked = peer
                .asked_at
                .is_some_and(|at| self.tick < at + SPARED_TICKS);
            let is_spared = spares_validators && is_validator && was_just_asked;
            let has_turn = *count < polled_count && !is_spared;
            if *count < requests_max && (has_news || has_turn) {
                *count += 1;
                peer.asked_at = Some(self.tick);
                peer.claimed = Height::GENESIS;
                requests.push(key);
            }
        }
        requests
    }
}
