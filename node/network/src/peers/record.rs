//! All that the core knows about one connected peer.

use super::{PeerLink, reputation::Reputation, standing::Liveness};
use crate::{
    feed::{FeedGreeting, FeedId, FeedOffer, FeedPositions, FeedSubscription, ShortId},
    greeting::Needs,
    link::{FeedShare, PacedLink},
};
use ledger::{hash::Address, units::Height, validators::ValidatorSet};
use replica::PeerHead;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Debug)]
pub struct Peer {
    pub link: PeerLink,
    pub address: Address,
    pub is_validator: bool,
    pub(super) liveness: Liveness,
    pub votes: VoteRecord,
    pub feeds: FeedRecord,
    pub sender: PacedLink,
    pub status: StatusRecord,
    pub reputation: Reputation,
}

/// The router's section.
#[derive(Debug, Default)]
pub struct VoteRecord {
    /// What it gets: the signers that it needs, or none if too many strangers came before it.
    pub served: BTreeSet<Address>,
    /// The signers whose earlier messages it has got.
    pub repeated: BTreeSet<Address>,
    /// The last height at which it was the first to bring a message of another node.
    pub relayed_at: Option<Height>,
    /// What this node has last asked of it.
    pub requested: Option<Needs>,
    /// When it may next get messages again.
    pub repeat_from: Duration,
}

/// The relay's section.
#[derive(Debug, Default)]
pub struct FeedRecord {
    /// Whether this node gets a feed from it, or has it as its upstream.
    pub is_relied_on: bool,
    /// When it seemed to have lost this node's transactions. Any peer can make it seem so, so this
    /// affects only the choice of the upstream.
    pub failed_as_upstream_at: Option<Duration>,
    /// Whether it is a follower that may rely on this node to adopt its transactions.
    pub is_downstream: bool,
    /// The number of each of its subscriptions. An older one has a lower number.
    pub subscribed_since: BTreeMap<FeedId, u64>,
    pub shares: BTreeMap<FeedId, FeedShare>,
    pub told: FeedGreeting,
    pub greeted_at: Option<Duration>,
    pub has_current_offers: bool,
    pub told_positions: FeedPositions,
    pub told_positions_at: Duration,
}

/// The section of the status exchange. Times are in its ticks.
#[derive(Debug, Default)]
pub struct StatusRecord {
    /// `None` until the peer has answered on this connection.
    pub head: Option<PeerHead>,
    pub asked_at: Option<u64>,
    pub told_at: Option<u64>,
    pub wants_absence: bool,
    /// The height in its last heartbeat, until it is asked.
    pub claimed: Height,
    pub earliest_block: Height,
    /// The fingerprint of its evidence in its last heartbeat, and when it last answered.
    pub evidence: u64,
    pub answered_evidence: u64,
}

impl Peer {
    /// `earlier` is the record of its previous stream, or from before its first one.
    pub(super) fn new(link: PeerLink, is_validator: bool, earlier: Option<Self>) -> Self {
        let mut peer = Self {
            address: link.key.address(),
            link,
            is_validator,
            liveness: Liveness::default(),
            votes: VoteRecord::default(),
            feeds: FeedRecord::default(),
            sender: PacedLink::default(),
            status: StatusRecord::default(),
            reputation: Reputation::default(),
        };
        // The first probe measures the round trip.
        peer.sender.wants_probe = true;
        if let Some(earlier) = earlier {
            peer.reputation = earlier.reputation;
            peer.liveness.suspected_at = earlier.liveness.suspected_at;
            peer.sender.take_over_answers(earlier.sender);
            if earlier.link.stream.is_none() {
                peer.status = StatusRecord {
                    told_at: None,
                    ..earlier.status
                };
            }
        }
        peer
    }

    pub fn id(&self) -> ShortId {
        ShortId::of(&self.address)
    }

    /// Whether it has a direct stream.
    pub const fn is_listener(&self) -> bool {
        self.link.stream.is_some()
    }

    pub fn subscriptions(&self) -> impl Iterator<Item = (&FeedId, &FeedSubscription)> {
        self.link
            .needs
            .iter()
            .flat_map(|needs| &needs.feeds.subscriptions)
    }

    pub fn offer(&self, feed: &FeedId) -> Option<&FeedOffer> {
        self.link.needs.as_ref()?.feeds.offers.get(feed)
    }

    /// Whether it has said that it is not connected to the validator of a feed.
    pub fn lacks(&self, feed: &FeedId) -> bool {
        match (feed, &self.link.needs) {
            (FeedId::Envelopes(origin), Some(needs)) => needs.unreached.contains(origin),
            _ => false,
        }
    }

    /// Whether it has said that it is connected to a quorum.
    pub fn reaches_quorum(&self, validators: &ValidatorSet) -> bool {
        self.link
            .needs
            .iter()
            .any(|needs| needs.reaches_quorum(validators))
    }

    /// Whether it is a validator, or gets votes, which only validators and their relays ask for.
    pub fn leads_to_validator(&self) -> bool {
        self.is_validator || !self.votes.served.is_empty()
    }

    /// Whether it is a validator, or a configured peer that leads to one.
    pub fn is_known_relay(&self) -> bool {
        self.is_validator || self.leads_to_validator() && self.link.is_configured
    }

    pub fn sets_pace(&self) -> bool {
        !self.sender.paused.is_set() && !self.is_silent()
    }
}
