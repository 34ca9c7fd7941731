//! Schedules the bulk data on this node's uplink: the transactions of its own clients, what it
//! relays, and its answers to requests. Items and acknowledgements go in, and [`Transmission`]s,
//! turns for answers and a [`Pace`] come out.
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
//! - An answer to a follower waits for its turn in the same window as that follower's feeds. It is
//!   short unless nothing else needs the uplink.
//!
//! # Trust
//! Acknowledgements are not verified. A peer that acknowledges too early makes others fetch
//! transactions. One that is silent is left out of the quorum, and each block adds a little to the
//! credit in any case. So no peer can keep a transaction out of the chain.

mod own_feed;
mod pace;
#[cfg(test)]
mod tests;

pub use pace::{is_saturated, saturated_links};

use crate::{
    feed::{FeedId, FeedPosition},
    link::{FeedLog, LinkPriority, LogItem, Receiver, SealedEnvelope, SendContext, Transmission},
    packet::{DecidedBlock, Packet},
    peers::{Peer, Peers},
};
use ledger::{
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey},
    transaction::VerifiedTransaction,
    units::Height,
};
use pace::{RoomReport, validators_backlog};
use replica::{Pace, message::LinkNotice};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A peer that is further behind skips items, and fetches blocks. It is long enough for a follower
/// to notice that its source lags, and to resume here.
const KEPT_FOR: Duration = Duration::from_secs(4);
/// Several of the largest windows.
const LOG_BYTES_MAX: u64 = 8 << 20;
const ALL_LOGS_BYTES_MAX: u64 = 64 << 20;
/// There can be hundreds of relayed feeds, so they are not trimmed at each step.
const TRIM_EVERY: Duration = Duration::from_millis(100);

/// All that is to be sent.
#[derive(Debug, Default)]
pub struct Outgoing {
    pub direct: Vec<(PublicKey, Transmission)>,
    /// The tickets of the answers whose turn has come, and how many bytes each should have.
    pub turns: Vec<(u64, u64)>,
}

/// Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct Uplink {
    key: SecretKey,
    chain: ChainId,
    /// How many times this node has started, and how many envelopes it has sealed since.
    incarnation: u64,
    sequence: u64,
    own_feed: FeedId,
    /// The last link without a slot that has sent. They take turns.
    spare_turn: Option<Address>,
    /// When a link that waits for the shared window gets room at the latest.
    spare_due: Option<Duration>,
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

impl Uplink {
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        Self {
            own_feed: FeedId::Envelopes(key.address()),
            key,
            chain,
            incarnation: 0,
            sequence: 0,
            spare_turn: None,
            spare_due: None,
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

    /// Sets the address by which peers know this node. New shares must follow.
    pub fn set_own(&mut self, peers: &mut Peers) {
        let log = self.logs.remove(&self.own_feed).unwrap_or_default();
        let feeds = [self.own_feed, FeedId::Envelopes(peers.own)];
        peers.all_mut().for_each(|peer| peer.sender.forget(&feeds));
        self.own_feed = FeedId::Envelopes(peers.own);
        self.logs.insert(self.own_feed, log);
    }

    pub fn forget_former_validators(&mut self, peers: &Peers) {
        self.logs
            .retain(|feed, _| *feed == self.own_feed || peers.has_feed(feed));
    }

    /// Whether this node is catching up. It then gets transactions in blocks, and asks for a pause.
    pub const fn set_behind(&mut self, is_behind: bool) {
        self.is_behind = is_behind;
    }

    /// Applies the shares that the relay has written into the peers' records.
    pub fn follow_shares(&mut self, peers: &mut Peers) {
        let mut rooms = BTreeMap::new();
        for peer in peers.all_mut() {
            let shares = &peer.feeds.shares;
            peer.sender
                .set_shares(shares, &mut self.logs, self.own_feed);
            for (feed, share) in shares {
                if share.priority == LinkPriority::Validator && *feed != self.own_feed {
                    let known = || self.rooms.remove(feed).unwrap_or_default();
                    rooms.entry(*feed).or_insert_with(known);
                }
            }
        }
        self.rooms = rooms;
    }

    const fn next_number(&mut self) -> u64 {
        self.items += 1;
        self.items
    }

    /// Whether some peer may want this validator's envelopes from this node, now or in a moment.
    pub fn relays(&self, peers: &Peers, origin: &Address) -> bool {
        *origin != peers.own
            && (!peers.votes() || self.logs.contains_key(&FeedId::Envelopes(*origin)))
    }

    /// Adds a verified envelope to a validator's feed. A copy is ignored.
    pub fn relay(
        &mut self,
        feed: FeedId,
        position: FeedPosition,
        bytes: Arc<[u8]>,
        from: PublicKey,
    ) {
        let number = self.next_number();
        let log = self.logs.entry(feed).or_default();
        if log.contains(position) {
            return;
        }
        let length = bytes.len() as u64;
        log.push(
            LogItem::Envelope(SealedEnvelope { number, bytes }),
            position,
            length,
            None,
        );
        if let Some(report) = self.rooms.get_mut(&feed) {
            report.source = Some(from);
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

    /// Returns when the probe was sent, if it was awaited.
    pub fn acknowledge(&self, peer: &mut Peer, probe: u64, now: Duration) -> Option<Duration> {
        let link = &mut peer.sender;
        let is_behind = link.priority != LinkPriority::Spare
            && link.is_behind(&self.logs, self.own_feed, self.credit);
        link.acknowledge(probe, is_behind, now)
    }

    /// Does what is due, and returns what is to be sent. Call this after each other method.
    pub fn poll(&mut self, peers: &mut Peers, now: Duration) -> Outgoing {
        if now >= self.next_seal {
            self.flush(now);
        }
        self.update_credit(peers, now);
        let had_backlog = validators_backlog(peers).is_some();
        self.send_on_links(peers, now);
        if had_backlog && validators_backlog(peers).is_none() {
            // The links without a slot have waited for this.
            self.send_on_links(peers, now);
        }
        self.report_rooms(peers, now);
        self.trim_logs(now);
        std::mem::take(&mut self.outgoing)
    }

    fn send_on_links(&mut self, peers: &mut Peers, now: Duration) {
        let has_backlog = validators_backlog(peers).is_some();
        let sharing = peers.all().filter(|peer| !peer.is_silent());
        let in_flight = sharing.map(|peer| peer.sender.shared_bytes(now)).sum();
        let answered = peers
            .all()
            .filter(|peer| peer.sender.has_open_answer())
            .count();
        let holds_adopted = self.is_held_back(peers, now);
        let mut context = SendContext {
            logs: &self.logs,
            own_feed: self.own_feed,
            credit: self.credit,
            spare_in_flight: (!has_backlog).then_some(in_flight),
            has_waiting_link: false,
            is_idle: !has_backlog && answered <= 1,
            probes: &mut self.probes,
            out: &mut self.outgoing.direct,
            turns: &mut self.outgoing.turns,
            now,
        };
        let votes = peers.votes();
        // The links after the one whose turn it was come first.
        let last_turn = self.spare_turn;
        for is_after_turn in [true, false] {
            for peer in peers
                .all_mut()
                .filter(|peer| (Some(peer.address) > last_turn) == is_after_turn)
            {
                // An upstream must not get its own notice back.
                let is_upstream = !votes && peer.sender.priority_of(&self.own_feed).is_some();
                let receiver = Receiver {
                    key: peer.link.key,
                    address: peer.address,
                    is_validator: peer.is_validator,
                    has_waiting_transactions: holds_adopted
                        && peer.feeds.is_downstream
                        && !is_upstream,
                };
                let link = &mut peer.sender;
                if link.asked_to_pause.take_notice(self.is_behind, now) {
                    let notice = link.notice(LinkNotice::Pause(self.is_behind));
                    context.out.push((receiver.key, notice));
                }
                let before = context.spare_in_flight;
                link.send(&receiver, &mut context);
                if context.spare_in_flight != before {
                    self.spare_turn = Some(receiver.address);
                }
            }
        }
        let occupied_until = peers.all().map(|peer| peer.sender.shares_until);
        self.spare_due = occupied_until
            .filter(|at| context.has_waiting_link && *at > now)
            .min();
    }

    fn trim_logs(&mut self, now: Duration) {
        let own = self.logs.entry(self.own_feed).or_default();
        // The transactions of this node's own envelopes are in blocks sooner.
        own.trim(self.credit, KEPT_FOR / 2, LOG_BYTES_MAX, now);
        if now < self.next_trim {
            return;
        }
        self.next_trim = now + TRIM_EVERY;
        let bytes_max = LOG_BYTES_MAX.min(ALL_LOGS_BYTES_MAX / self.logs.len() as u64);
        for (_, log) in self
            .logs
            .iter_mut()
            .filter(|(feed, _)| **feed != self.own_feed)
        {
            log.trim(u64::MAX, KEPT_FOR, bytes_max, now);
        }
    }

    /// When to call [`Self::poll`] at the latest. Call it each second in any case.
    pub fn next_tick(&self, peers: &Peers) -> Option<Duration> {
        let seal = (!self.collected.is_empty()).then_some(self.next_seal);
        let links = peers.all().filter_map(|peer| peer.sender.next_tick());
        links.chain(seal).chain(self.spare_due).min()
    }
}
