//! Sends feeds to this node's peers, as fast as the links carry them: the transactions of its own
//! clients, and what it relays. It is a pure state machine beside the replica. A [`SendingPlan`],
//! items and acknowledgements go in, and [`Transmission`]s and a [`Pace`] come out.
//!
//! # Protocol
//! - Transactions travel in signed *envelopes*, on direct streams. Each link has a window of
//!   unacknowledged bytes, so a vote never finds a long queue before it.
//! - The replica releases transactions only up to a *credit*: two windows beyond what a quorum has
//!   acknowledged. The rest waits in its mempool. No validator gets a whole envelope beyond the
//!   credit. So whatever a proposer has, a quorum has a moment later, and a block needs no round
//!   trip to find that out.
//! - A relay to validators tells its source how much room its own links have. So the credit of a
//!   validator behind a sentry is that of the whole path.
//! - A peer that is slower than a quorum skips envelopes, and fetches blocks. While it catches up,
//!   it asks for a pause.
//! - Transactions that stay pending are announced by their ids, and a peer asks for those it lacks.
//! - A peer of an earlier release gets by gossipsub what its stream cannot carry.
//!
//! # Trust
//! Acknowledgements are not verified. A peer that acknowledges too early makes others fetch
//! transactions. One that is silent is left out of the quorum, and each block adds a little to the
//! credit in any case. So no peer can keep a transaction out of the chain.

mod flag;
mod link;
mod log;
mod own_feed;
mod pace;
mod plan;
#[cfg(test)]
mod tests;
mod window;

pub use plan::{FeedShare, GossipsubPeer, LinkPriority, PlannedLink, SendingPlan};

use crate::{
    feed::{FeedId, FeedPosition},
    packet::{DecidedBlock, Packet},
};
use ledger::{
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey, Signature},
    transaction::VerifiedTransaction,
    units::Height,
    validators::ValidatorSet,
};
use link::{PacedLink, SendContext};
use log::{FeedLog, LogItem, SealedEnvelope};
use pace::RoomReport;
use replica::{Pace, message::GossipNotice};
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

/// A peer that is further behind a quorum than this skips envelopes. Their transactions are in
/// blocks by then, which it fetches.
const OWN_KEPT_FOR: Duration = Duration::from_secs(2);
/// Long enough for a follower to notice that its source lags, and to resume here.
const RELAYED_KEPT_FOR: Duration = Duration::from_secs(4);
/// Several of the largest windows.
const LOG_BYTES_MAX: u64 = 8 << 20;
const ALL_LOGS_BYTES_MAX: u64 = 64 << 20;
/// There can be hundreds of relayed feeds, so they are not trimmed at each step.
const TRIM_EVERY: Duration = Duration::from_millis(100);

/// Something to send to one peer on its direct stream, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transmission {
    Piece {
        number: u64,
        envelope: Arc<[u8]>,
        range: Range<usize>,
    },
    /// The peer acknowledges this number when it arrives.
    Probe(u64),
    Packet(Arc<Packet>),
}

/// All that is to be sent.
#[derive(Debug, Default)]
pub struct Outgoing {
    pub direct: Vec<(PublicKey, Transmission)>,
    /// Encoded envelopes for gossipsub, each with its receivers.
    pub published: Vec<(Vec<PublicKey>, Arc<[u8]>)>,
    /// The signatures of the new envelopes.
    pub sealed: Vec<Signature>,
}

/// Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct EnvelopeSender {
    key: SecretKey,
    chain: ChainId,
    /// How many times this node has started, and how many envelopes it has sealed since.
    incarnation: u64,
    sequence: u64,
    /// The address by which peers know this node.
    own: Address,
    /// `None` until the replica runs.
    validators: Option<ValidatorSet>,
    links: BTreeMap<PublicKey, PacedLink>,
    gossipsub: Vec<GossipsubPeer>,
    /// The last link without a slot that has sent. They take turns.
    spare_turn: Option<PublicKey>,
    streams_opened: u64,
    probes: u64,
    items: u64,
    /// Transactions for the next envelope, and the epoch in which they were accepted.
    collected: Vec<VerifiedTransaction>,
    collected_bytes: u64,
    collected_epoch: Height,
    next_seal: Duration,
    logs: BTreeMap<FeedId, FeedLog>,
    next_trim: Duration,
    /// For the feeds that this node relays to validators.
    rooms: BTreeMap<FeedId, RoomReport>,
    credit: u64,
    /// The credit that blocks have earned, whatever peers acknowledge, and the time of the last block.
    credit_min: u64,
    committed_at: Duration,
    /// When the replica had last used up the credit.
    exhausted_at: Option<Duration>,
    /// When pending transactions were last taken for lost.
    doubted_at: Duration,
    /// What the replica has last been told.
    told: Option<Pace>,
    is_behind: bool,
    outgoing: Outgoing,
}

impl EnvelopeSender {
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        Self {
            own: key.address(),
            key,
            chain,
            incarnation: 0,
            sequence: 0,
            validators: None,
            links: BTreeMap::new(),
            gossipsub: Vec::new(),
            spare_turn: None,
            streams_opened: 0,
            probes: 0,
            items: 0,
            collected: Vec::new(),
            collected_bytes: 0,
            collected_epoch: Height::GENESIS,
            next_seal: Duration::ZERO,
            logs: BTreeMap::new(),
            next_trim: Duration::ZERO,
            rooms: BTreeMap::new(),
            credit: 0,
            credit_min: 0,
            committed_at: Duration::ZERO,
            exhausted_at: None,
            doubted_at: Duration::ZERO,
            told: None,
            is_behind: true,
            outgoing: Outgoing::default(),
        }
    }

    /// The replica runs. `incarnation` counts the node's starts.
    pub fn begin(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
        self.is_behind = false;
    }

    /// Sets the address by which peers know this node. A new plan must follow.
    pub fn set_own(&mut self, own: Address) {
        let log = self.logs.remove(&self.own_feed()).unwrap_or_default();
        let feeds = [self.own_feed(), FeedId::Envelopes(own)];
        self.links.values_mut().for_each(|link| link.forget(&feeds));
        self.own = own;
        self.logs.insert(self.own_feed(), log);
    }

    /// Call this at the start and after each block. If the validators change, a new plan must follow.
    pub fn follow_chain(&mut self, validators: &ValidatorSet, now: Duration) {
        let since = now.saturating_sub(std::mem::replace(&mut self.committed_at, now));
        if self.validators.as_ref() == Some(validators) {
            return self.earn_credit(since, now);
        }
        self.logs.retain(|feed, _| match feed {
            FeedId::Blocks => true,
            FeedId::Envelopes(origin) => *origin == self.own || validators.get(origin).is_some(),
        });
        self.validators = Some(validators.clone());
    }

    /// Whether this node is catching up. It then gets transactions in blocks, and asks for a pause.
    pub const fn set_behind(&mut self, is_behind: bool) {
        self.is_behind = is_behind || self.validators.is_none();
    }

    pub fn set_plan(&mut self, plan: SendingPlan, now: Duration) {
        let own_feed = self.own_feed();
        let mut before = std::mem::take(&mut self.links);
        let mut relayed = BTreeMap::new();
        for planned in &plan.links {
            let known = before.remove(&planned.key);
            let known = known.filter(|link| link.stream == planned.stream);
            self.streams_opened += u64::from(known.is_none());
            let mut link = known.unwrap_or_else(|| PacedLink::new(planned, now));
            link.is_validator = self.power_of(&planned.address).is_some();
            link.has_feeds = planned.has_feeds;
            link.is_downstream = planned.is_downstream;
            link.set_shares(&planned.shares, &mut self.logs, own_feed);
            self.links.insert(planned.key, link);
            for (feed, share) in &planned.shares {
                if share.priority == LinkPriority::Validator && *feed != own_feed {
                    let known = || self.rooms.remove(feed).unwrap_or_default();
                    relayed.entry(*feed).or_insert_with(known);
                }
            }
        }
        self.rooms = relayed;
        let is_new = |peer: &&GossipsubPeer| self.gossipsub.iter().all(|old| old.key != peer.key);
        self.streams_opened += plan.gossipsub.iter().filter(is_new).count() as u64;
        self.gossipsub = plan.gossipsub;
    }

    const fn own_feed(&self) -> FeedId {
        FeedId::Envelopes(self.own)
    }

    const fn next_number(&mut self) -> u64 {
        self.items += 1;
        self.items
    }

    /// Whether some peer may want this validator's envelopes from this node, now or in a moment.
    pub fn relays(&self, origin: &Address) -> bool {
        let is_follower = self.power_of(&self.own).is_none();
        *origin != self.own
            && (is_follower
                || self.logs.contains_key(&FeedId::Envelopes(*origin))
                || self.gossipsub.iter().any(|peer| peer.lacks(origin)))
    }

    /// Adds a verified envelope to a validator's feed. `from` is `None` if gossipsub has brought it.
    pub fn relay(
        &mut self,
        origin: Address,
        position: FeedPosition,
        bytes: Arc<[u8]>,
        from: Option<PublicKey>,
    ) {
        let feed = FeedId::Envelopes(origin);
        let number = self.next_number();
        let log = self.logs.entry(feed).or_default();
        if log.contains(position) {
            return;
        }
        let length = bytes.len() as u64;
        let envelope = SealedEnvelope {
            number,
            bytes: Arc::clone(&bytes),
        };
        log.push(LogItem::Envelope(envelope), position, length, None);
        if let Some(report) = self.rooms.get_mut(&feed) {
            report.source = from;
        }
        if from.is_some() {
            self.publish(bytes, |peer| peer.lacks(&origin));
        }
    }

    /// Whether gossipsub should forward a validator's envelope that it has brought.
    pub fn forwards_gossip(&self, from: &PublicKey, origin: &Address) -> bool {
        let receivers = self.gossipsub_receivers(|peer| peer.key != *from && peer.lacks(origin));
        !receivers.is_empty()
    }

    fn gossipsub_receivers(&self, is_for: impl Fn(&GossipsubPeer) -> bool) -> Vec<PublicKey> {
        let peers = self.gossipsub.iter().filter(|peer| is_for(peer));
        let served = peers.filter(|peer| peer.is_essential || !self.is_saturated());
        served.map(|peer| peer.key).collect()
    }

    fn publish(&mut self, envelope: Arc<[u8]>, is_for: impl Fn(&GossipsubPeer) -> bool) {
        let receivers = self.gossipsub_receivers(is_for);
        if !receivers.is_empty() {
            self.outgoing.published.push((receivers, envelope));
        }
    }

    /// Adds a block that this node has committed to the feed of blocks.
    pub fn add_block(&mut self, block: DecidedBlock) {
        let position = FeedPosition::of_block(block.height());
        let length = block.bytes();
        let item = LogItem::Block {
            number: self.next_number(),
            packet: Arc::new(Packet::Decided(block)),
        };
        let log = self.logs.entry(FeedId::Blocks).or_default();
        log.push(item, position, length, None);
    }

    pub fn acknowledge(&mut self, peer: &PublicKey, probe: u64, now: Duration) {
        let own_feed = self.own_feed();
        if let Some(link) = self.links.get_mut(peer) {
            let is_behind = link.priority != LinkPriority::Spare
                && link.is_behind(&self.logs, own_feed, self.credit);
            link.acknowledge(probe, is_behind, now);
        }
    }

    /// Does what is due, and returns what is to be sent. Call this after each other method.
    pub fn poll(&mut self, now: Duration) -> Outgoing {
        if now >= self.next_seal {
            self.flush(now);
        }
        self.update_credit(now);
        let had_backlog = self.validators_backlog().is_some();
        self.send_on_links(now);
        if had_backlog && self.validators_backlog().is_none() {
            // The links without a slot have waited for this.
            self.send_on_links(now);
        }
        self.report_rooms(now);
        self.trim_logs(now);
        std::mem::take(&mut self.outgoing)
    }

    fn send_on_links(&mut self, now: Duration) {
        let is_spare = |link: &&PacedLink| link.priority == LinkPriority::Spare;
        let sharing = self.links.values().filter(is_spare);
        let answering = sharing.filter(|link| !link.window.is_silent(now));
        let in_flight = answering.map(|link| link.window.probed_in_flight()).sum();
        let mut context = SendContext {
            logs: &self.logs,
            own_feed: self.own_feed(),
            is_validator: self.power_of(&self.own).is_some(),
            credit: self.credit,
            holds_adopted: self.is_held_back(now),
            spare_in_flight: self.validators_backlog().is_none().then_some(in_flight),
            probes: &mut self.probes,
            out: &mut self.outgoing.direct,
            now,
        };
        // The links after the one whose turn it was come first.
        let last_turn = self.spare_turn;
        for is_after_turn in [true, false] {
            let links = self.links.values_mut();
            for link in links.filter(|link| (Some(link.key) > last_turn) == is_after_turn) {
                if link.asked_to_pause.take_notice(self.is_behind, now) {
                    link.notify(GossipNotice::Pause(self.is_behind), context.out);
                }
                let before = context.spare_in_flight;
                link.send(&mut context);
                if context.spare_in_flight != before {
                    self.spare_turn = Some(link.key);
                }
            }
        }
    }

    fn trim_logs(&mut self, now: Duration) {
        let own_feed = self.own_feed();
        let own = self.logs.entry(own_feed).or_default();
        own.trim(self.credit, OWN_KEPT_FOR, LOG_BYTES_MAX, now);
        if now < self.next_trim {
            return;
        }
        self.next_trim = now + TRIM_EVERY;
        let bytes_max = LOG_BYTES_MAX.min(ALL_LOGS_BYTES_MAX / self.logs.len() as u64);
        for (_, log) in self.logs.iter_mut().filter(|(feed, _)| **feed != own_feed) {
            log.trim(u64::MAX, RELAYED_KEPT_FOR, bytes_max, now);
        }
    }

    /// When to call [`Self::poll`] at the latest. Call it each second in any case.
    pub fn next_tick(&self) -> Option<Duration> {
        let seal = (!self.collected.is_empty()).then_some(self.next_seal);
        let links = self.links.values().filter_map(PacedLink::next_tick);
        links.chain(seal).min()
    }

    fn power_of(&self, address: &Address) -> Option<u64> {
        Some(self.validators.as_ref()?.get(address)?.power.0)
    }
}
