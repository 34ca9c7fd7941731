//! What the relay knows about one peer.

use crate::{
    envelope_sender::LinkPriority,
    feed::{
        FeedGreeting, FeedId, FeedOffer, FeedPositions, FeedPurpose, FeedSubscription, ShortId,
    },
    greeting::Needs,
    packet::PACING_VERSION,
    router::PeerLink,
};
use ledger::hash::Address;
use std::{collections::BTreeMap, time::Duration};

/// What a subscriber gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SlotGrant {
    pub priority: LinkPriority,
    /// Whether it should look for another source.
    pub is_full: bool,
}

#[derive(Debug)]
pub(super) struct RelayPeer {
    pub link: PeerLink,
    pub address: Address,
    pub is_validator: bool,
    /// Whether the router sends it votes, which only validators and their relays ask for.
    pub gets_votes: bool,
    /// The number of each of its subscriptions. An older one has a lower number.
    pub subscribed_since: BTreeMap<FeedId, u64>,
    pub told: FeedGreeting,
    pub greeted_at: Option<Duration>,
    pub has_stale_offers: bool,
    pub told_positions: FeedPositions,
    pub told_positions_at: Duration,
}

impl RelayPeer {
    pub fn new(link: &PeerLink) -> Self {
        Self {
            link: link.clone(),
            address: link.key.address(),
            is_validator: false,
            gets_votes: false,
            subscribed_since: BTreeMap::new(),
            told: FeedGreeting::default(),
            greeted_at: None,
            has_stale_offers: true,
            told_positions: FeedPositions::new(),
            told_positions_at: Duration::ZERO,
        }
    }

    /// `subscriptions` counts those of all peers.
    pub fn set_link(&mut self, link: &PeerLink, subscriptions: &mut u64) {
        let unreached = link.needs.as_ref().map(|needs| &needs.unreached);
        self.has_stale_offers |= unreached != self.needs().map(|needs| &needs.unreached);
        self.link = link.clone();
        let mut before = std::mem::take(&mut self.subscribed_since);
        let needs = link.needs.iter().filter(|_| link.has_heartbeats());
        for feed in needs.flat_map(|needs| needs.feeds.subscriptions.keys()) {
            let since = before.remove(feed).unwrap_or_else(|| {
                *subscriptions += 1;
                *subscriptions
            });
            self.subscribed_since.insert(*feed, since);
        }
        self.has_stale_offers |= !before.is_empty();
    }

    pub fn id(&self) -> ShortId {
        ShortId::of(&self.address)
    }

    pub fn needs(&self) -> Option<&Needs> {
        self.link.needs.as_deref()
    }

    pub fn subscription(&self, feed: &FeedId) -> Option<FeedSubscription> {
        self.needs()?.feeds.subscriptions.get(feed).copied()
    }

    pub fn offer(&self, feed: &FeedId) -> Option<&FeedOffer> {
        self.needs()?.feeds.offers.get(feed)
    }

    /// Whether it is a validator, or a configured peer that leads to one.
    pub const fn is_known_relay(&self) -> bool {
        self.is_validator || self.gets_votes && self.link.is_configured
    }

    /// Whether its claim to lead to a validator is accepted. Such a peer sets the pace, and any
    /// peer could make the claim. So an unknown one counts only where no other path is known.
    pub const fn counts_as_relay(&self, needs_relay: bool) -> bool {
        self.is_known_relay() || self.gets_votes && needs_relay
    }

    /// The feeds that it subscribes to on behalf of a validator.
    pub fn feeds_for_validators(&self) -> impl Iterator<Item = &FeedId> {
        let needs = self.needs().into_iter();
        needs
            .flat_map(|needs| &needs.feeds.subscriptions)
            .filter(|(_, subscription)| subscription.purpose == FeedPurpose::Validators)
            .map(|(feed, _)| feed)
    }

    /// Its direct stream, if that carries envelopes.
    pub fn paced_stream(&self) -> Option<u64> {
        self.link
            .stream
            .filter(|_| self.link.protocol >= Some(PACING_VERSION))
    }

    /// Whether it has said that it is not connected to the validator of a feed.
    pub fn lacks(&self, feed: &FeedId) -> bool {
        match (feed, self.needs()) {
            (FeedId::Envelopes(origin), Some(needs)) => needs.unreached.contains(origin),
            _ => false,
        }
    }

    /// The offers of this node that may interest the peer.
    pub fn offers_from(
        &self,
        all: &BTreeMap<FeedId, FeedOffer>,
        grants: Option<&BTreeMap<FeedId, SlotGrant>>,
        is_of_validator: bool,
    ) -> BTreeMap<FeedId, FeedOffer> {
        let is_of_interest = |(feed, offer): &(&FeedId, &FeedOffer)| {
            // To or from a validator, an offer only makes up for a missing link.
            let fills_gap_only = self.is_validator || is_of_validator;
            !offer.path.contains(&self.id()) && (!fills_gap_only || self.lacks(feed))
        };
        let for_peer = |(feed, offer): (&FeedId, &FeedOffer)| {
            let grant = grants.and_then(|grants| grants.get(feed));
            let is_full = grant.map_or(offer.is_full, |grant| grant.is_full);
            (
                *feed,
                FeedOffer {
                    is_full,
                    ..offer.clone()
                },
            )
        };
        all.iter().filter(is_of_interest).map(for_peer).collect()
    }
}
