//! Derives from the links how fast the replica may release transactions, and a source relay them.

use super::{
    EnvelopeSender, LinkPriority, Transmission,
    link::{PacedLink, PathCapacity},
    window,
};
use crate::packet::{Packet, RelayRoom};
use ledger::{
    hash::{Address, TxId},
    keys::PublicKey,
    units::Power,
};
use replica::{Pace, message::PROPOSAL_TRANSACTIONS_MAX};
use std::{cmp::Reverse, time::Duration};

/// The replica hears of a credit when it has changed by this much, so that an envelope has several
/// transactions. It must be less than the smallest window, or the last change may never be told.
pub(super) const CREDIT_STEP: u64 = window::BYTES_MIN * 3 / 4;
/// What each block adds to the credit while no peer acknowledges anything.
const CREDIT_PER_BLOCK: u64 = 64 << 10;
/// Otherwise each block adds this for each millisecond since the last: less than any link carries.
const CREDIT_PER_MS: u64 = 4;
/// The ids of a proposal should reach a quorum in this time, well within the timeout of a round.
const PROPOSAL_MS: u64 = 200;
/// A proposal may always have this many ids. They take as long on the slowest supported link.
pub(super) const PROPOSAL_TRANSACTIONS_MIN: usize = 512;
/// Between sentries a proposal crosses three links, each only when it is complete.
const RELAYED_HOPS: u64 = 3;
const RELAYED_PROPOSAL_TRANSACTIONS_MIN: usize = 256;
/// Followers get less than they ask for when the links to validators have had a backlog this long.
const SATURATED_AFTER: Duration = Duration::from_secs(1);
/// The operator is told of a link that has had a backlog this long.
const REPORTED_AFTER: Duration = Duration::from_secs(3);
const REPEAT_ROOM_EVERY: Duration = Duration::from_secs(1);

/// What a relay has last told the source of a feed.
#[derive(Debug, Default)]
pub(super) struct RoomReport {
    pub source: Option<PublicKey>,
    offset: u64,
    at: Duration,
}

impl EnvelopeSender {
    pub(super) fn earn_credit(&mut self, since_last_block: Duration, now: Duration) {
        let since_ms = u64::try_from(since_last_block.as_millis()).unwrap_or(0);
        let earned = match self.credit_of_peers(now) {
            Some(_) => CREDIT_PER_BLOCK.min(CREDIT_PER_MS * since_ms),
            None => CREDIT_PER_BLOCK,
        };
        self.credit_min = self.credit.max(self.credit_min).min(self.released()) + earned;
    }

    pub(super) fn update_credit(&mut self, now: Duration) {
        // Without peers, new transactions wait in the mempool.
        let unchanged = self.credit.min(self.released() + CREDIT_PER_BLOCK);
        let of_peers = self.credit_of_peers(now).unwrap_or(unchanged);
        self.credit = of_peers.max(self.credit_min);
        if self.released() >= self.credit {
            self.exhausted_at = Some(now);
        }
    }

    /// Whether transactions wait on their way to the validators, here or at the upstream.
    pub fn is_held_back(&self, now: Duration) -> bool {
        let is_follower = self.power_of(&self.own).is_none();
        self.exhausted_at
            .is_some_and(|at| now < at + SATURATED_AFTER)
            || is_follower && self.own_links().any(|link| link.peer_backlog.is_set())
    }

    /// Counts a proposal that was just sent to the validators, so that envelopes yield to it.
    pub fn record_proposal(&mut self, transactions: usize) {
        let links = self.links.values_mut();
        for link in links.filter(|link| link.priority == LinkPriority::Validator) {
            link.window
                .record_sent((transactions * size_of::<TxId>()) as u64);
        }
    }

    /// The highest `measure` that the links to a quorum reach. A peer that cannot acknowledge
    /// anything counts as having every envelope.
    fn of_quorum(&self, measure: impl Fn(&PacedLink) -> Option<u64>) -> Option<u64> {
        let validators = self.validators.as_ref()?;
        let links = self.own_links().filter(|link| link.is_validator);
        let links = links.filter_map(|link| Some((link.address, measure(link)?)));
        let unpaced = self.gossipsub.iter().filter(|peer| peer.is_unpaced);
        let unpaced = unpaced.map(|peer| (peer.address, u64::MAX));
        let mut measures: Vec<(Address, u64)> = links.chain(unpaced).collect();
        measures.retain(|(address, _)| *address != self.own);
        measures.push((self.own, u64::MAX));
        measures.sort_by_key(|(_, value)| Reverse(*value));
        let mut power = 0;
        let of_quorum = measures.into_iter().find(|(address, _)| {
            power += self.power_of(address).unwrap_or(0);
            validators.is_quorum(Power(power))
        });
        of_quorum.map(|(_, value)| value)
    }

    /// Without links to a quorum, the fastest relay sets the pace, or else the fastest other peer.
    fn of_best_relay(&self, measure: impl Fn(&PacedLink) -> Option<u64>) -> Option<u64> {
        self.validators.as_ref()?;
        let is_relay = |link: &PacedLink| link.priority == LinkPriority::Validator;
        let links = self.own_links();
        let links = links.filter_map(|link| Some((is_relay(link), measure(link)?)));
        let unpaced = self.gossipsub.iter().filter(|peer| peer.is_unpaced);
        let unpaced = unpaced.map(|peer| (peer.is_essential, u64::MAX));
        links.chain(unpaced).max().map(|(_, value)| value)
    }

    /// The links that carry this node's own feed.
    fn own_links(&self) -> impl Iterator<Item = &PacedLink> {
        let links = self.links.values();
        links.filter(|link| link.priority_of(&self.own_feed()).is_some())
    }

    fn credit_of_peers(&self, now: Duration) -> Option<u64> {
        let direct = |link: &PacedLink| link.sets_pace(now).then(|| link.credit());
        let relayed =
            |link: &PacedLink| Some(direct(link)?.min(link.beyond(&self.own_feed(), now).credit));
        self.of_quorum(direct)
            .or_else(|| self.of_best_relay(relayed))
    }

    fn pace(&self, now: Duration, relayed_senders: Vec<Address>) -> Pace {
        let rate = |link: &PacedLink| Some(link.window.rate(now));
        let relayed = |link: &PacedLink| {
            let beyond = link.beyond(&self.own_feed(), now).bytes_per_second;
            Some(rate(link)?.min(beyond / RELAYED_HOPS))
        };
        let (rate, ids_min) = match self.of_quorum(rate) {
            Some(rate) => (rate, PROPOSAL_TRANSACTIONS_MIN),
            None => (
                self.of_best_relay(relayed).unwrap_or(u64::MAX),
                RELAYED_PROPOSAL_TRANSACTIONS_MIN,
            ),
        };
        let ids =
            usize::try_from(rate / 1000 * PROPOSAL_MS).unwrap_or(usize::MAX) / size_of::<TxId>();
        // In steps, so that the replica is not told of every change.
        let ids = ids.clamp(ids_min, PROPOSAL_TRANSACTIONS_MAX);
        let step = ids.next_power_of_two() / 8;
        let links = self.links.values();
        let delayed = links.filter(|link| link.is_validator && link.peer_backlog.is_set());
        Pace {
            credit: self.credit,
            proposal_transactions_max: ids / step * step,
            delayed_senders: delayed
                .map(|link| link.address)
                .chain(relayed_senders)
                .collect(),
            streams_opened: self.streams_opened,
        }
    }

    /// The pace for the replica, if it has changed enough since the last call. The envelopes of
    /// `relayed_senders` come through relays, and may be slower than their proposals.
    pub fn take_pace(&mut self, now: Duration, relayed_senders: Vec<Address>) -> Option<Pace> {
        let pace = self.pace(now, relayed_senders);
        let is_known = self.told.as_ref().is_some_and(|told| {
            pace.credit.abs_diff(told.credit) < CREDIT_STEP
                && pace.proposal_transactions_max == told.proposal_transactions_max
                && pace.delayed_senders == told.delayed_senders
                && pace.streams_opened == told.streams_opened
        });
        (!is_known).then(|| self.told.insert(pace).clone())
    }

    /// Whether the replica waits for the credit that [`Self::take_pace`] would give it.
    pub fn has_awaited_credit(&self) -> bool {
        self.told.as_ref().is_some_and(|told| {
            self.released() >= told.credit && self.credit.saturating_sub(told.credit) >= CREDIT_STEP
        })
    }

    /// Handles [`Packet::Room`].
    pub fn set_room(&mut self, peer: &PublicKey, room: &RelayRoom, now: Duration) {
        if let Some((link, log)) = self.links.get_mut(peer).zip(self.logs.get(&room.feed)) {
            let offset = log.offset_of(log.index_after(room.after));
            let capacity = PathCapacity {
                credit: offset.saturating_add(room.bytes),
                bytes_per_second: room.bytes_per_second,
            };
            link.set_beyond(&room.feed, capacity, now);
        }
    }

    /// Tells the source of each feed how far two thirds of its links toward validators can take it.
    pub(super) fn report_rooms(&mut self, now: Duration) {
        for (feed, report) in &mut self.rooms {
            let source = report.source.and_then(|key| self.links.get(&key));
            let Some((source, log)) = source.zip(self.logs.get(feed)) else {
                continue;
            };
            let links = self.links.values().filter(|link| {
                link.priority_of(feed) == Some(LinkPriority::Validator) && link.sets_pace(now)
            });
            let paths = Vec::from_iter(links.map(|link| link.relay_capacity(feed, log, now)));
            let of_most = |measure: fn(&PathCapacity) -> u64| {
                let mut values = Vec::from_iter(paths.iter().map(measure));
                values.sort_by_key(|value| Reverse(*value));
                values.get(values.len().saturating_sub(1) * 2 / 3).copied()
            };
            let Some((credit, after)) = of_most(|path| path.credit).zip(log.newest()) else {
                continue;
            };
            let offset = log.end().max(credit);
            let is_due = offset.abs_diff(report.offset) >= CREDIT_STEP
                || now >= report.at + REPEAT_ROOM_EVERY;
            if is_due && source.has_feeds {
                (report.offset, report.at) = (offset, now);
                let room = Packet::Room(RelayRoom {
                    feed: *feed,
                    after,
                    bytes: offset - log.end(),
                    bytes_per_second: of_most(|path| path.bytes_per_second).unwrap_or(0),
                });
                let room = Transmission::Packet(room.into());
                self.outgoing.direct.push((source.key, room));
            }
        }
    }

    /// How long most links toward validators have had a backlog. One slow peer does not count.
    pub(super) fn validators_backlog(&self) -> Option<Duration> {
        let links = self.links.values();
        let links = links.filter(|link| link.priority == LinkPriority::Validator);
        let count = links.clone().count();
        let mut lengths = Vec::from_iter(links.filter_map(PacedLink::backlog_length));
        lengths.sort_by_key(|length| Reverse(*length));
        lengths.get(count / 2).copied()
    }

    /// Whether this node's uplink has nothing left beside the traffic of validators.
    pub fn is_saturated(&self) -> bool {
        self.validators_backlog() >= Some(SATURATED_AFTER)
    }

    pub fn has_free_slot(&self) -> bool {
        let mut links = self.links.values();
        !links.any(|link| {
            link.priority_of(&self.own_feed()) == Some(LinkPriority::Slot) && !link.paused.is_set()
        })
    }

    /// Whether a peer has said that transactions for this node wait there.
    pub fn expects_backlog(&self) -> bool {
        self.links.values().any(|link| link.peer_backlog.is_set())
    }

    /// The peers toward validators for which transactions have been waiting for seconds.
    pub fn saturated_links(&self, now: Duration) -> Vec<PublicKey> {
        let is_saturated = |link: &&PacedLink| {
            let since = link.backlog_since();
            link.priority == LinkPriority::Validator
                && link.sets_pace(now)
                && since.is_some_and(|since| now >= since + REPORTED_AFTER)
        };
        let saturated = self.links.values().filter(is_saturated);
        saturated.map(|link| link.key).collect()
    }
}
