//! Decides which subscribers get a slot, and from that the offers and each peer's shares.

use super::Relay;
use crate::{
    feed::{FeedId, FeedOffer, FeedPosition, FeedPurpose, ShortId},
    link::{FeedShare, LinkPriority},
    peers::Peers,
};
use std::collections::{BTreeMap, BTreeSet};

/// A follower's slots for one feed. If one validator has all the load, such a follower sends as
/// much as that validator does in the smallest network.
const SLOTS_PER_FEED: usize = 3;
/// A follower has one slot for each feed, so that it sends as much as it gets, but at least these.
const SLOTS_MIN: usize = 5;

#[derive(Debug)]
pub(super) struct Slots {
    /// For each feed with subscribers: their highest priority, and how many have a slot.
    feeds: BTreeMap<FeedId, (LinkPriority, usize)>,
    free: usize,
}

impl Slots {
    fn is_full(&self, feed: &FeedId) -> bool {
        let taken = self.feeds.get(feed).map_or(0, |(_, taken)| *taken);
        self.free == 0 || taken >= SLOTS_PER_FEED
    }

    /// For whom this node wants a feed. `votes`: it is a validator itself.
    pub fn purpose(&self, feed: &FeedId, votes: bool) -> FeedPurpose {
        match self.feeds.get(feed) {
            _ if votes => FeedPurpose::Validators,
            Some((LinkPriority::Validator, _)) => FeedPurpose::Validators,
            Some(_) => FeedPurpose::Followers,
            None => FeedPurpose::Itself,
        }
    }
}

impl Relay {
    fn number_new_subscriptions(&mut self, peers: &mut Peers) {
        for peer in peers.listeners_mut() {
            let before = std::mem::take(&mut peer.feeds.subscribed_since);
            let mut number = |feed: &FeedId| {
                self.subscriptions += 1;
                (
                    *feed,
                    before.get(feed).copied().unwrap_or(self.subscriptions),
                )
            };
            peer.feeds.subscribed_since =
                peer.subscriptions().map(|(feed, _)| number(feed)).collect();
        }
    }

    pub(super) fn assign_slots(&mut self, peers: &mut Peers) -> Slots {
        self.number_new_subscriptions(peers);
        let (votes, reaches_quorum) = (peers.votes(), peers.reaches_quorum());
        let known = peers
            .listeners()
            .filter(|peer| peer.is_known_relay() && !peer.is_silent());
        let relayed = known.flat_map(|peer| peer.subscriptions());
        let relayed = relayed.filter(|(_, one)| one.purpose == FeedPurpose::Validators);
        let with_known_relay = BTreeSet::from_iter(relayed.map(|(feed, _)| *feed));
        let own_id = ShortId::of(&peers.own);
        let mut requests = Vec::new();
        for peer in peers.listeners() {
            for (feed, subscription) in peer
                .subscriptions()
                .filter(|(feed, _)| peers.has_feed(feed))
            {
                // A relay sets the pace, and any peer could claim to be one. So an unknown one
                // counts only where no other path is known.
                let needs_relay = !reaches_quorum && !with_known_relay.contains(feed);
                let is_relay = peer.is_known_relay() || peer.leads_to_validator() && needs_relay;
                let is_for_follower = subscription.purpose != FeedPurpose::Validators || !is_relay;
                // Followers keep the order of age, so that their trees stay as they are.
                let claims = votes.then_some((
                    !peer.link.is_configured,
                    subscription.purpose == FeedPurpose::Itself,
                ));
                // Without the first subscriber of a root, there would be no tree.
                let is_root = self.sources.get(feed).is_some_and(|one| one.root == own_id);
                let since = peer.feeds.subscribed_since[feed];
                let order = (!peer.sets_pace(), claims, !is_root, since);
                requests.push((
                    is_for_follower,
                    order,
                    *feed,
                    peer.address,
                    subscription.after,
                ));
            }
        }
        requests.sort_by_key(|(is_for_follower, order, ..)| (*is_for_follower, *order));
        let validators = peers.validators().map_or(0, |set| set.len());
        let mut slots = Slots {
            feeds: BTreeMap::new(),
            free: SLOTS_MIN.max(validators + 1),
        };
        let own_feed = FeedId::Envelopes(peers.own);
        let mut has_slot = BTreeSet::new();
        peers.all_mut().for_each(|peer| peer.feeds.shares.clear());
        for (is_for_follower, _, feed, address, after) in requests {
            let is_full = is_for_follower && slots.is_full(&feed);
            let Some(peer) = peers.listener_mut(&address) else {
                continue;
            };
            let priority = if !is_for_follower {
                LinkPriority::Validator
            } else if votes && feed != own_feed && feed != FeedId::Blocks {
                LinkPriority::Spare
            } else if has_slot.insert(feed) || !votes && !is_full {
                LinkPriority::Slot
            } else {
                LinkPriority::Spare
            };
            let share = FeedShare {
                priority,
                is_full,
                after,
            };
            peer.feeds.shares.insert(feed, share);
            if !peer.is_silent() {
                let (_, taken) = slots.feeds.entry(feed).or_insert((priority, 0));
                if priority != LinkPriority::Spare {
                    *taken += 1;
                    slots.free = slots.free.saturating_sub(1);
                }
            }
        }
        slots
    }

    /// This node's own envelopes go to its upstream, or else to all validators, without a subscription.
    pub(super) fn share_own_feed(&self, peers: &mut Peers) {
        let own_feed = FeedId::Envelopes(peers.own);
        let share = FeedShare {
            priority: LinkPriority::Validator,
            is_full: false,
            // The previous upstream may have frozen with the last envelopes.
            after: self.upstream.map(|_| FeedPosition::BEFORE_ALL),
        };
        for peer in peers.listeners_mut() {
            if self
                .upstream
                .map_or(peer.is_validator, |upstream| upstream == peer.link.key)
            {
                peer.feeds.shares.insert(own_feed, share);
            }
        }
    }

    pub(super) fn own_offers(&self, peers: &Peers, slots: &Slots) -> BTreeMap<FeedId, FeedOffer> {
        if self.is_behind {
            return BTreeMap::new();
        }
        let (own, votes) = (ShortId::of(&peers.own), peers.votes());
        let offer = |feed: FeedId, via: &[_], root| {
            let offer = FeedOffer {
                path: [via, &[own]].concat(),
                root,
                is_full: !votes && (self.is_full || slots.is_full(&feed)),
            };
            (feed, offer)
        };
        // Subscribers may not be connected to a silent relay, and would keep waiting for it.
        let is_silent_relay = |key| {
            peers
                .get(key)
                .is_some_and(|peer| !peer.is_validator && peer.is_silent())
        };
        let sources = self
            .sources
            .iter()
            .filter(|(_, source)| !is_silent_relay(&source.peer));
        let relayed = sources.map(|(feed, source)| offer(*feed, &source.path, source.root));
        let decides_blocks = !votes && self.decides_blocks();
        let blocks = decides_blocks.then(|| offer(FeedId::Blocks, &[], own));
        relayed.chain(blocks).collect()
    }
}
