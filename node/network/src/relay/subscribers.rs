//! Decides which subscribers get a slot, and from that the offers and the plan of the sender.

use super::{
    Relay,
    peer::{RelayPeer, SlotGrant},
};
use crate::{
    envelope_sender::{FeedShare, GossipsubPeer, LinkPriority, PlannedLink, SendingPlan},
    feed::{FeedId, FeedOffer, FeedPurpose},
};
use ledger::{keys::PublicKey, validators::ValidatorSet};
use std::collections::{BTreeMap, BTreeSet};

/// A follower's slots for one feed. If one validator has all the load, such a follower sends as
/// much as that validator does in the smallest network.
const SLOTS_PER_FEED: usize = 3;
/// A follower has one slot for each feed, so that it sends as much as it gets, but at least these.
const SLOTS_MIN: usize = 5;
/// The peers that gossipsub serves although they are neither configured nor lead to a validator.
const GOSSIPSUB_STRANGERS_MAX: usize = 2;

#[derive(Debug, Default)]
pub(super) struct Slots {
    grants: BTreeMap<PublicKey, BTreeMap<FeedId, SlotGrant>>,
    /// For each feed with subscribers: their highest priority, and how many have a slot.
    feeds: BTreeMap<FeedId, (LinkPriority, usize)>,
    free: usize,
}

impl Slots {
    pub fn of(&self, peer: &PublicKey) -> Option<&BTreeMap<FeedId, SlotGrant>> {
        self.grants.get(peer)
    }

    fn is_full(&self, feed: &FeedId) -> bool {
        let taken = self.feeds.get(feed).map_or(0, |(_, taken)| *taken);
        self.free == 0 || taken >= SLOTS_PER_FEED
    }
}

impl Relay {
    pub(super) fn assign_slots(&self, validators: &ValidatorSet, reaches_quorum: bool) -> Slots {
        let is_validator = self.is_validator();
        let own_feed = FeedId::Envelopes(self.own);
        let known = self.peers.values().filter(|peer| peer.is_known_relay());
        let with_known_relay = BTreeSet::from_iter(known.flat_map(RelayPeer::feeds_for_validators));
        let mut requests = Vec::new();
        for peer in self.peers.values() {
            for (feed, since) in &peer.subscribed_since {
                let exists = match feed {
                    FeedId::Blocks => true,
                    FeedId::Envelopes(origin) => validators.get(origin).is_some(),
                };
                if let Some(subscription) = peer.subscription(feed).filter(|_| exists) {
                    let needs_relay = !reaches_quorum && !with_known_relay.contains(feed);
                    let is_urgent = subscription.purpose == FeedPurpose::Validators
                        && peer.counts_as_relay(needs_relay);
                    // Followers keep the order of age, so that their trees stay as they are.
                    let claims = is_validator.then_some((
                        !peer.link.is_configured,
                        subscription.purpose == FeedPurpose::Itself,
                    ));
                    // Without the first subscriber of a root, there would be no tree.
                    let is_root = self
                        .sources
                        .get(feed)
                        .is_some_and(|one| one.root == self.own_id());
                    requests.push((!is_urgent, claims, !is_root, *since, *feed, peer.link.key));
                }
            }
        }
        requests.sort();
        let mut slots = Slots {
            free: SLOTS_MIN.max(validators.len() + 1),
            ..Slots::default()
        };
        let mut has_slot = BTreeSet::new();
        for (is_for_follower, .., feed, peer) in requests {
            let is_full = is_for_follower && slots.is_full(&feed);
            let priority = if !is_for_follower {
                LinkPriority::Validator
            } else if is_validator && feed != own_feed && feed != FeedId::Blocks {
                LinkPriority::Spare
            } else if has_slot.insert(feed) || !is_validator && !is_full {
                LinkPriority::Slot
            } else {
                LinkPriority::Spare
            };
            let (_, taken) = slots.feeds.entry(feed).or_insert((priority, 0));
            if priority != LinkPriority::Spare {
                *taken += 1;
                slots.free = slots.free.saturating_sub(1);
            }
            let grants = slots.grants.entry(peer).or_default();
            grants.insert(feed, SlotGrant { priority, is_full });
        }
        slots
    }

    pub(super) fn purpose(&self, feed: &FeedId, slots: &Slots) -> FeedPurpose {
        let is_older_relay = |peer: &RelayPeer| {
            (peer.is_validator || peer.gets_votes)
                && !peer.link.has_heartbeats()
                && peer.lacks(feed)
        };
        match slots.feeds.get(feed) {
            _ if self.is_validator() || self.peers.values().any(is_older_relay) => {
                FeedPurpose::Validators
            }
            Some((LinkPriority::Validator, _)) => FeedPurpose::Validators,
            Some(_) => FeedPurpose::Followers,
            None => FeedPurpose::Itself,
        }
    }

    pub(super) fn own_offers(&self, slots: &Slots) -> BTreeMap<FeedId, FeedOffer> {
        if self.is_behind {
            return BTreeMap::new();
        }
        let own = self.own_id();
        let offer = |feed: FeedId, via: &[_], root| {
            let offer = FeedOffer {
                path: [via, &[own]].concat(),
                root,
                is_full: !self.is_validator() && (self.is_saturated || slots.is_full(&feed)),
            };
            (feed, offer)
        };
        let sources = self.sources.iter();
        let relayed = sources.map(|(feed, source)| offer(*feed, &source.path, source.root));
        let decides_blocks = !self.is_validator() && !self.needs_blocks();
        let blocks = decides_blocks.then(|| offer(FeedId::Blocks, &[], own));
        relayed.chain(blocks).collect()
    }

    pub(super) fn plan(&self, slots: &Slots, reaches_quorum: bool) -> SendingPlan {
        let mut plan = SendingPlan::default();
        let mut strangers = 0;
        let is_configured_relay = |peer: &RelayPeer| peer.is_known_relay() && !peer.is_validator;
        let needs_relay = !reaches_quorum && !self.peers.values().any(is_configured_relay);
        for peer in self
            .peers
            .values()
            .filter(|peer| peer.link.protocol.is_some())
        {
            if let Some(stream) = peer.paced_stream() {
                plan.links.push(PlannedLink {
                    key: peer.link.key,
                    address: peer.address,
                    stream,
                    has_feeds: peer.link.has_heartbeats(),
                    is_downstream: self.is_downstream(peer),
                    shares: self.shares_of(peer, slots, needs_relay),
                });
            }
            if peer.link.has_heartbeats() {
                continue;
            }
            let is_essential = peer.counts_as_relay(needs_relay)
                || self.upstream == Some(peer.link.key)
                || peer.link.is_configured && !reaches_quorum;
            let is_stranger = !is_essential && !peer.link.is_configured;
            strangers += usize::from(is_stranger);
            if !is_stranger || strangers <= GOSSIPSUB_STRANGERS_MAX {
                plan.gossipsub.push(GossipsubPeer {
                    key: peer.link.key,
                    address: peer.address,
                    is_essential,
                    is_unpaced: peer.paced_stream().is_none(),
                    needs: peer.link.needs.clone(),
                });
            }
        }
        plan
    }

    fn shares_of(
        &self,
        peer: &RelayPeer,
        slots: &Slots,
        needs_relay: bool,
    ) -> BTreeMap<FeedId, FeedShare> {
        let grants = slots.of(&peer.link.key).into_iter().flatten();
        let share = |(feed, grant): (&FeedId, &SlotGrant)| {
            let share = FeedShare {
                priority: grant.priority,
                after: peer.subscription(feed).and_then(|one| one.after),
            };
            (*feed, share)
        };
        let mut shares: BTreeMap<_, _> = grants.map(share).collect();
        let unasked = if !self.is_validator() {
            let is_target = match self.upstream {
                Some(upstream) => upstream == peer.link.key,
                None => peer.is_validator,
            };
            is_target.then_some(LinkPriority::Validator)
        } else if peer.is_validator {
            Some(LinkPriority::Validator)
        } else if peer.link.has_heartbeats() {
            None
        } else if peer.counts_as_relay(needs_relay) {
            Some(LinkPriority::Validator)
        } else {
            Some(LinkPriority::Spare)
        };
        if let Some(priority) = unasked {
            let share = FeedShare {
                priority,
                after: None,
            };
            shares.insert(FeedId::Envelopes(self.own), share);
        }
        shares
    }
}
