//! Derives from the links how fast the replica may release transactions, and a source relay them.

use super::Uplink;
use crate::{
    link::{LinkPriority, PathCapacity, REPEAT_EVERY, Transmission, WINDOW_BYTES_MIN},
    packet::{Packet, RelayRoom},
    peers::{Peer, Peers},
};
use ledger::{
    hash::{Address, TxId},
    keys::PublicKey,
    units::Power,
};
use replica::{Pace, message::PROPOSAL_TRANSACTIONS_MAX};
use std::{cmp::Reverse, time::Duration};

/// The replica hears of a credit when it has changed by this much, so that an envelope has several
/// transactions. It must be less than the smallest window, or the last change may never be told.
pub(super) const CREDIT_STEP: u64 = WINDOW_BYTES_MIN * 3 / 4;
/// Whatever peers acknowledge, each block adds this to the credit for each millisecond since the
/// last one. It is less than any link carries.
const CREDIT_PER_MS: u64 = 4;
/// The most that a block adds, and what it adds while no peer sets a pace.
const CREDIT_PER_BLOCK: u64 = 64 << 10;
/// The ids of a proposal should reach a quorum in this time, well within the timeout of a round.
const PROPOSAL_MS: u64 = 200;
/// A proposal may always have this many ids. They take as long on the slowest supported link.
/// Through relays it is half as many.
pub(super) const PROPOSAL_TRANSACTIONS_MIN: usize = 512;
/// Between sentries a proposal crosses three links, each only when it is complete.
const RELAYED_HOPS: u64 = 3;
/// Followers get less than they ask for when the links to validators have had a backlog this long.
const SATURATED_AFTER: Duration = Duration::from_secs(1);
/// The operator is told of a link that has had a backlog this long.
const REPORTED_AFTER: Duration = Duration::from_secs(3);

/// What a relay has last told the source of a feed.
#[derive(Debug, Default)]
pub(super) struct RoomReport {
    pub source: Option<PublicKey>,
    offset: u64,
    at: Duration,
}

impl Uplink {
    /// Call this after each block.
    pub fn earn_credit(&mut self, peers: &Peers, now: Duration) {
        let since = now.saturating_sub(std::mem::replace(&mut self.committed_at, now));
        let since_ms = u64::try_from(since.as_millis()).unwrap_or(0);
        let earned = match self.credit_of_peers(peers, now) {
            Some(_) => CREDIT_PER_BLOCK.min(CREDIT_PER_MS * since_ms),
            None => CREDIT_PER_BLOCK,
        };
        self.credit_min = self.credit.max(self.credit_min).min(self.released()) + earned;
    }

    pub(super) fn update_credit(&mut self, peers: &Peers, now: Duration) {
        // Without peers, new transactions wait in the mempool.
        let unchanged = self.credit.min(self.released() + CREDIT_PER_BLOCK);
        let of_peers = self.credit_of_peers(peers, now).unwrap_or(unchanged);
        self.credit = of_peers.max(self.credit_min);
        if self.released() >= self.credit {
            self.exhausted_at = Some(now);
        }
    }

    /// Whether transactions wait on their way to the validators, here or at the upstream.
    pub fn is_held_back(&self, peers: &Peers, now: Duration) -> bool {
        self.exhausted_at
            .is_some_and(|at| now < at + SATURATED_AFTER)
            || !peers.votes()
                && self
                    .receivers(peers)
                    .any(|peer| peer.sender.peer_backlog.is_set())
    }

    /// The highest `measure` that the links to a quorum reach.
    fn of_quorum(&self, peers: &Peers, measure: impl Fn(&Peer) -> Option<u64>) -> Option<u64> {
        let validators = peers.validators()?;
        let others = self
            .receivers(peers)
            .filter(|peer| peer.is_validator && peer.address != peers.own);
        let mut measures =
            Vec::from_iter(others.filter_map(|peer| Some((peer.address, measure(peer)?))));
        measures.push((peers.own, u64::MAX));
        measures.sort_by_key(|(_, value)| Reverse(*value));
        let mut power = 0;
        let of_quorum = measures.into_iter().find(|(address, _)| {
            power += validators.get(address).map_or(0, |one| one.power.0);
            validators.is_quorum(Power(power))
        });
        of_quorum.map(|(_, value)| value)
    }

    /// Without links to a quorum, the fastest relay sets the pace, or else the fastest other peer.
    fn of_best_relay(&self, peers: &Peers, measure: impl Fn(&Peer) -> u64) -> Option<u64> {
        let rank = |peer: &Peer| {
            (
                peer.sender.priority == LinkPriority::Validator,
                measure(peer),
            )
        };
        let relays = self.receivers(peers).filter(|peer| peer.sets_pace());
        relays.map(rank).max().map(|(_, value)| value)
    }

    /// The peers that get this node's own feed.
    fn receivers<'p>(&self, peers: &'p Peers) -> impl Iterator<Item = &'p Peer> {
        peers
            .all()
            .filter(|peer| peer.sender.priority_of(&self.own_feed).is_some())
    }

    fn credit_of_peers(&self, peers: &Peers, now: Duration) -> Option<u64> {
        let direct = |peer: &Peer| peer.sets_pace().then(|| peer.sender.credit());
        let relayed = |peer: &Peer| {
            peer.sender
                .credit()
                .min(peer.sender.beyond(&self.own_feed, now).credit)
        };
        self.of_quorum(peers, direct)
            .or_else(|| self.of_best_relay(peers, relayed))
    }

    fn pace(&self, peers: &Peers, now: Duration, relayed_senders: Vec<Address>) -> Pace {
        let rate = |peer: &Peer| peer.sender.window.rate(now);
        let relayed = |peer: &Peer| {
            let beyond = peer.sender.beyond(&self.own_feed, now).bytes_per_second;
            rate(peer).min(beyond / RELAYED_HOPS)
        };
        let (rate, ids_min) = match self.of_quorum(peers, |peer| Some(rate(peer))) {
            Some(rate) => (rate, PROPOSAL_TRANSACTIONS_MIN),
            None => (
                self.of_best_relay(peers, relayed).unwrap_or(u64::MAX),
                PROPOSAL_TRANSACTIONS_MIN / 2,
            ),
        };
        let ids =
            usize::try_from(rate / 1000 * PROPOSAL_MS).unwrap_or(usize::MAX) / size_of::<TxId>();
        // In steps, so that the replica is not told of every change.
        let ids = ids.clamp(ids_min, PROPOSAL_TRANSACTIONS_MAX);
        let step = ids.next_power_of_two() / 8;
        let delayed = peers
            .all()
            .filter(|peer| peer.is_validator && peer.sender.peer_backlog.is_set());
        Pace {
            credit: self.credit,
            proposal_transactions_max: ids / step * step,
            delayed_senders: delayed
                .map(|peer| peer.address)
                .chain(relayed_senders)
                .collect(),
            streams_opened: peers.streams_opened,
        }
    }

    /// The pace for the replica, if it has changed enough since the last call. The envelopes of
    /// `relayed_senders` come through relays, and may be slower than their proposals.
    pub fn take_pace(
        &mut self,
        peers: &Peers,
        now: Duration,
        relayed_senders: Vec<Address>,
    ) -> Option<Pace> {
        let pace = self.pace(peers, now, relayed_senders);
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
    pub fn set_room(&self, peer: &mut Peer, room: &RelayRoom, now: Duration) {
        if let Some(log) = self.logs.get(&room.feed) {
            let offset = log.offset_of(log.index_after(room.after));
            let capacity = PathCapacity {
                credit: offset.saturating_add(room.bytes),
                bytes_per_second: room.bytes_per_second,
            };
            peer.sender.set_beyond(&room.feed, capacity, now);
        }
    }

    /// Tells the source of each feed how far two thirds of its links toward validators can take it.
    pub(super) fn report_rooms(&mut self, peers: &Peers, now: Duration) {
        for (feed, report) in &mut self.rooms {
            let Some((source, log)) = report.source.zip(self.logs.get(feed)) else {
                continue;
            };
            let receivers = peers.all().filter(|peer| {
                peer.sender.priority_of(feed) == Some(LinkPriority::Validator) && peer.sets_pace()
            });
            let paths =
                Vec::from_iter(receivers.map(|peer| peer.sender.relay_capacity(feed, log, now)));
            let of_most = |measure: fn(&PathCapacity) -> u64| {
                let mut values = Vec::from_iter(paths.iter().map(measure));
                values.sort_by_key(|value| Reverse(*value));
                values.get(values.len().saturating_sub(1) * 2 / 3).copied()
            };
            let Some((credit, after)) = of_most(|path| path.credit).zip(log.newest()) else {
                continue;
            };
            let offset = log.end().max(credit);
            let is_due =
                offset.abs_diff(report.offset) >= CREDIT_STEP || now >= report.at + REPEAT_EVERY;
            if is_due {
                (report.offset, report.at) = (offset, now);
                let room = Packet::Room(RelayRoom {
                    feed: *feed,
                    after,
                    bytes: offset - log.end(),
                    bytes_per_second: of_most(|path| path.bytes_per_second).unwrap_or(0),
                });
                let room = Transmission::Packet(room.into());
                self.outgoing.direct.push((source, room));
            }
        }
    }
}

/// How long most links toward validators have had a backlog. One slow peer does not count.
pub(super) fn validators_backlog(peers: &Peers) -> Option<Duration> {
    let links = peers
        .all()
        .filter(|peer| !peer.is_silent())
        .map(|peer| &peer.sender);
    let links = links.filter(|link| link.priority == LinkPriority::Validator);
    let count = links.clone().count();
    let mut lengths = Vec::from_iter(links.filter_map(|link| link.backlog_length()));
    lengths.sort_by_key(|length| Reverse(*length));
    lengths.get(count / 2).copied()
}

/// Whether this node's uplink has nothing left beside the traffic of validators.
pub fn is_saturated(peers: &Peers) -> bool {
    validators_backlog(peers) >= Some(SATURATED_AFTER)
}

/// The peers toward validators for which transactions have been waiting for seconds.
pub fn saturated_links(peers: &Peers, now: Duration) -> Vec<PublicKey> {
    let has_lasted = |since: Option<Duration>| since.is_some_and(|at| now >= at + REPORTED_AFTER);
    let is_saturated = |peer: &&Peer| {
        let link = &peer.sender;
        link.priority == LinkPriority::Validator
            && peer.sets_pace()
            && has_lasted(link.backlog_since())
            && !has_lasted(link.window.waits_since())
    };
    peers
        .all()
        .filter(is_saturated)
        .map(|peer| peer.link.key)
        .collect()
}
