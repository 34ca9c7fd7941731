//! Tracks how far each feed has arrived, and notices a source that stays behind.

use super::{LAG_MAX, Relay, sources::SourceKind};
use crate::{
    feed::{FeedId, FeedPosition, FeedPositions},
    packet::Packet,
    peers::{Peer, Peers},
    router::Route,
};
use ledger::hash::Address;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The validators and relays that are told this node's positions in one second.
const TOLD_PER_SECOND: usize = 4;

/// A position that a feed should reach.
#[derive(Clone, Copy, Debug)]
struct Expectation {
    position: FeedPosition,
    claimed_at: Duration,
    deadline: Duration,
}

#[derive(Debug, Default)]
pub(super) struct FeedProgress {
    arrived: FeedPositions,
    advanced_at: BTreeMap<FeedId, Duration>,
    /// When an envelope has last come from another node than its origin.
    relayed_at: BTreeMap<Address, Duration>,
    /// The feeds that have advanced since the last block.
    advanced: BTreeSet<FeedId>,
    expected: BTreeMap<FeedId, Expectation>,
    /// When this node has last fetched transactions or blocks.
    pub lacked_at: Duration,
}

impl FeedProgress {
    pub fn retain(&mut self, peers: &Peers) {
        self.arrived.retain(|feed, _| peers.has_feed(feed));
        self.advanced_at.retain(|feed, _| peers.has_feed(feed));
        self.relayed_at
            .retain(|origin, _| peers.is_validator(origin));
    }

    pub fn has_reached(&self, feed: &FeedId, position: FeedPosition) -> bool {
        let mut arrived = self.arrived.get(feed).into_iter();
        arrived.any(|arrived| arrived.has_reached(position))
    }

    pub fn advanced_at(&self, feed: &FeedId) -> Duration {
        self.advanced_at.get(feed).copied().unwrap_or_default()
    }

    pub fn record(&mut self, feed: FeedId, position: FeedPosition, now: Duration) {
        if self.has_reached(&feed, position) {
            return;
        }
        self.arrived.insert(feed, position);
        self.advanced.insert(feed);
        self.advanced_at.insert(feed, now);
        let is_met = |expected: &Expectation| position.has_reached(expected.position);
        if self.expected.get(&feed).is_some_and(is_met) {
            self.expected.remove(&feed);
        }
    }

    pub fn forget(&mut self, feed: &FeedId) {
        self.arrived.remove(feed);
    }

    /// The positions of the validators' feeds that have advanced since the last call.
    pub fn take_advanced(&mut self) -> FeedPositions {
        let mut feeds = std::mem::take(&mut self.advanced);
        feeds.remove(&FeedId::Blocks);
        let with_position = |feed| Some((feed, *self.arrived.get(&feed)?));
        feeds.into_iter().filter_map(with_position).collect()
    }

    pub fn forget_expectation(&mut self, feed: &FeedId) {
        self.expected.remove(feed);
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        self.expected.values().map(|one| one.deadline).min()
    }
}

impl Relay {
    /// Records an envelope that a validator has signed.
    pub fn record_envelope(
        &mut self,
        peers: &Peers,
        origin: Address,
        position: FeedPosition,
        is_relayed: bool,
        now: Duration,
    ) {
        if peers.is_validator(&origin) {
            self.progress
                .record(FeedId::Envelopes(origin), position, now);
            if is_relayed {
                self.progress.relayed_at.insert(origin, now);
            }
        }
    }

    /// The validators whose envelopes are arriving through relays.
    pub fn relayed_senders(&self, now: Duration) -> Vec<Address> {
        let all = self.progress.relayed_at.iter();
        let active = all.filter(|(_, at)| now < **at + LAG_MAX / 2);
        active.map(|(origin, _)| *origin).collect()
    }

    /// Where a new source should begin.
    pub(super) fn resume_after(&self, feed: &FeedId) -> Option<FeedPosition> {
        match feed {
            FeedId::Blocks => Some(FeedPosition::of_block(self.blocks.last_in_row())),
            FeedId::Envelopes(_) => {
                // A failed source may have held back the very first envelopes.
                let follows = self
                    .blocks
                    .has_been_current()
                    .then_some(FeedPosition::BEFORE_ALL);
                self.progress.arrived.get(feed).copied().or(follows)
            }
        }
    }

    /// Handles [`Packet::Positions`].
    pub fn receive_positions(&mut self, peer: &Peer, positions: &FeedPositions, now: Duration) {
        let of_peer = FeedId::Envelopes(peer.address);
        let is_trusted = peer.leads_to_validator() || peer.link.is_configured;
        if peer.is_validator
            && let Some(position) = positions.get(&of_peer)
        {
            // The validator skips envelopes whose transactions this node has from a follower.
            self.progress.record(of_peer, *position, now);
        }
        if is_trusted {
            self.expect_positions(positions, now);
        }
    }

    /// Gives the sources a deadline for the positions that a peer claims to have.
    pub(super) fn expect_positions(&mut self, positions: &FeedPositions, now: Duration) {
        for (feed, position) in positions {
            let source = self.sources.get(feed);
            if let Some(source) = source.filter(|one| one.kind != SourceKind::Pushing)
                && !self.is_behind
                && !self.progress.has_reached(feed, *position)
            {
                // Nodes further down wait longer, so that the one next to the fault moves first.
                let hops = u32::try_from(source.path.len()).unwrap_or(0);
                let expectation = Expectation {
                    position: *position,
                    claimed_at: now,
                    deadline: now + LAG_MAX * (8 + hops) / 10,
                };
                self.progress.expected.entry(*feed).or_insert(expectation);
            }
        }
    }

    pub(super) fn suspect_late_sources(&mut self, peers: &mut Peers, now: Duration) {
        let expected = self.progress.expected.iter();
        let late = expected.filter(|(_, one)| one.deadline <= now);
        for (feed, claimed_at) in Vec::from_iter(late.map(|(feed, one)| (*feed, one.claimed_at))) {
            self.progress.expected.remove(&feed);
            if feed == FeedId::Blocks {
                self.suspect_block_source(peers, now);
            } else if self.progress.lacked_at > claimed_at || self.blocks.is_waiting(now) {
                // A claim may be false, so it counts only if this node has lacked transactions.
                self.suspect_source(peers, feed, now);
            }
        }
    }

    /// Validators and their relays get no feed of blocks, and learn from these packets whether
    /// their sources lag. Call this each second.
    pub fn tell_positions(&self, peers: &mut Peers, now: Duration) -> Vec<Route> {
        let arrived = &self.progress.arrived;
        let mut peers = Vec::from_iter(
            peers
                .listeners_mut()
                .filter(|peer| peer.leads_to_validator()),
        );
        peers.sort_by_key(|peer| peer.feeds.told_positions_at);
        let tell = |peer: &mut Peer| {
            let offered = peer
                .feeds
                .told
                .offers
                .keys()
                .filter(|feed| peer.lacks(feed));
            let positions: FeedPositions = offered
                .filter_map(|feed| Some((*feed, *arrived.get(feed)?)))
                .collect();
            if positions == peer.feeds.told_positions {
                return None;
            }
            peer.feeds.told_positions = positions.clone();
            peer.feeds.told_positions_at = now;
            let packet = Packet::Positions(positions).into();
            Some(Route::Direct(vec![peer.link.key], vec![packet]))
        };
        let routes = peers.into_iter().filter_map(tell);
        routes.take(TOLD_PER_SECOND).collect()
    }
}
