//! Decides from which peer this node gets each [feed](crate::feed), and which peers get it from
//! here. It is a pure state machine: greetings and positions go in, and greetings and a
//! [`SendingPlan`] come out.
//!
//! # Protocol
//! - A validator sends its envelopes to the validators that it is connected to. Everybody else
//!   subscribes to them at one peer, which has *offered* them. So each envelope arrives once.
//! - A follower that gets a feed from a validator is a *root*. A root joins a tree whose root has
//!   a lower rank, so connected followers end up in one tree, and cost the validator one copy.
//!   Ranks differ for each feed, which spreads the work over all uplinks (as in SplitStream;
//!   Castro and others, 2003).
//! - A node has a few *slots*. It also serves the subscribers beyond them, with what bandwidth is
//!   left, but tells them to move.
//! - A node that needs a feed for a validator takes the shortest path. A sentry is such a node.
//! - A follower that is connected to a quorum sends its own envelopes to those validators, and one
//!   of them adds the transactions to its feed. Any other follower sends them to one peer, its
//!   *upstream*, which adopts them as if its own clients had sent them.
//!
//! # Trust
//! Offers are not verified, so a source is judged by what arrives. Blocks and other peers say how
//! far each feed is. A source that stays behind is *suspected*, and paths through it come last.
//! Feeds only save traffic: a node fetches whatever they do not bring.

mod blocks;
mod peer;
mod progress;
mod sources;
mod subscribers;
#[cfg(test)]
mod tests;
mod upstream;

use crate::{
    envelope_sender::SendingPlan,
    feed::{FeedGreeting, FeedId, FeedOffer, FeedSubscription, ShortId},
    router::{PeerLink, VoteRelaying},
};
use blocks::BlockQueue;
use ledger::{
    hash::Address,
    keys::PublicKey,
    units::{Height, Power},
    validators::ValidatorSet,
};
use peer::RelayPeer;
use progress::FeedProgress;
use sources::{FeedSource, SourceKind, Suspicions};
use std::{collections::BTreeMap, time::Duration};
use subscribers::Slots;

/// While something is in motion, sources are reviewed and offers are sent this often.
const REVIEW_EVERY: Duration = Duration::from_millis(250);
/// The offers that go to peers without a subscription in one review, counted by feed.
const OFFERS_PER_REVIEW: usize = 40;

/// What has changed for the other parts of the core.
#[derive(Debug, Default)]
pub struct RelayUpdate {
    pub plan: SendingPlan,
    /// The peers for which [`Relay::greeting`] has a new result.
    pub greetings: Vec<PublicKey>,
}

#[derive(Debug)]
pub struct Relay {
    own: Address,
    /// `None` until the replica runs.
    validators: Option<ValidatorSet>,
    is_behind: bool,
    is_saturated: bool,
    peers: BTreeMap<PublicKey, RelayPeer>,
    votes: VoteRelaying,
    /// Numbers the subscriptions of peers by their age.
    subscriptions: u64,
    sources: BTreeMap<FeedId, FeedSource>,
    suspicions: Suspicions,
    upstream: Option<PublicKey>,
    progress: FeedProgress,
    blocks: BlockQueue,
    /// What this node offers to a peer without a subscription.
    offers: BTreeMap<FeedId, FeedOffer>,
    next_review: Duration,
    /// When [`Self::update`] has work, even if nothing else happens.
    due: Option<Duration>,
}

impl Relay {
    pub fn new(own: Address) -> Self {
        Self {
            own,
            validators: None,
            is_behind: false,
            is_saturated: false,
            peers: BTreeMap::new(),
            votes: VoteRelaying::default(),
            subscriptions: 0,
            sources: BTreeMap::new(),
            suspicions: Suspicions::default(),
            upstream: None,
            progress: FeedProgress::default(),
            blocks: BlockQueue::default(),
            offers: BTreeMap::new(),
            next_review: Duration::ZERO,
            due: None,
        }
    }

    /// The replica runs, with the state after `height`.
    pub fn begin(&mut self, height: Height, now: Duration) {
        self.blocks = BlockQueue::new(height, now);
    }

    pub fn set_own(&mut self, own: Address) {
        self.own = own;
        self.wake();
    }

    pub fn set_validators(&mut self, validators: &ValidatorSet) {
        if self.validators.as_ref() != Some(validators) {
            self.validators = Some(validators.clone());
            self.progress.retain(validators);
            self.wake();
        }
    }

    /// A node that is behind offers nothing, and a saturated one has no free slot.
    pub fn set_condition(&mut self, is_behind: bool, is_saturated: bool) {
        if (is_behind, is_saturated) != (self.is_behind, self.is_saturated) {
            (self.is_behind, self.is_saturated) = (is_behind, is_saturated);
            self.wake();
        }
    }

    pub fn set_votes(&mut self, votes: VoteRelaying) {
        if votes != self.votes {
            self.votes = votes;
            self.wake();
        }
    }

    /// Replaces the list of connected peers.
    pub fn set_links(&mut self, links: &[PeerLink]) {
        let mut before = std::mem::take(&mut self.peers);
        for link in links {
            let known = before.remove(&link.key);
            let known = known.filter(|known| known.link.stream == link.stream);
            let mut peer = known.unwrap_or_else(|| RelayPeer::new(link));
            peer.set_link(link, &mut self.subscriptions);
            self.peers.insert(link.key, peer);
        }
        self.wake();
    }

    const fn wake(&mut self) {
        self.due = Some(Duration::ZERO);
    }

    fn wake_at(&mut self, at: Duration) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    pub fn next_tick(&self) -> Option<Duration> {
        let all = [self.due, self.progress.next_deadline(), self.blocks.due()];
        all.into_iter().flatten().min()
    }

    /// Chooses sources and slots anew, if anything has changed. Call this after each other method.
    pub fn update(&mut self, now: Duration) -> Option<RelayUpdate> {
        self.suspect_late_sources(now);
        self.due.take_if(|due| *due <= now)?;
        let validators = self.validators.clone()?;
        for peer in self.peers.values_mut() {
            peer.is_validator = validators.get(&peer.address).is_some();
            peer.gets_votes = self.votes.served.contains(&peer.address);
        }
        let is_review = now >= self.next_review;
        if is_review {
            self.next_review = now + REVIEW_EVERY;
        }
        self.suspicions.expire(now);
        let reaches_quorum = self.reaches_quorum(&validators);
        let slots = self.assign_slots(&validators, reaches_quorum);
        self.choose_sources(&validators, &slots, is_review, now);
        self.choose_upstream(reaches_quorum);
        let offers = self.own_offers(&slots);
        if offers != self.offers {
            self.offers = offers;
            let peers = self.peers.values_mut();
            peers.for_each(|peer| peer.has_stale_offers = true);
        }
        Some(RelayUpdate {
            greetings: self.greet(&slots, is_review),
            plan: self.plan(&slots, reaches_quorum),
        })
    }

    /// What this node has last told a peer about feeds.
    pub fn greeting(&self, peer: &PublicKey) -> FeedGreeting {
        let told = self.peers.get(peer).map(|peer| peer.told.clone());
        told.unwrap_or_default()
    }

    /// Sources and subscribers are told at once, and other peers in turn.
    fn greet(&mut self, slots: &Slots, is_review: bool) -> Vec<PublicKey> {
        let mut subscriptions = BTreeMap::<PublicKey, BTreeMap<_, _>>::new();
        for (feed, source) in self
            .sources
            .iter()
            .filter(|(_, one)| one.kind != SourceKind::Pushing)
        {
            let subscription = FeedSubscription {
                purpose: self.purpose(feed, slots),
                after: source.after,
            };
            let at_peer = subscriptions.entry(source.peer).or_default();
            at_peer.insert(*feed, subscription);
        }
        let is_validator = self.is_validator();
        let mut peers = Vec::from_iter(self.peers.values_mut());
        peers.retain(|peer| peer.link.has_heartbeats());
        peers.sort_by_key(|peer| peer.greeted_at);
        let mut offers_left = if is_review { OFFERS_PER_REVIEW } else { 0 };
        let mut greeted = Vec::new();
        let mut has_more = false;
        for peer in peers {
            let subscriptions = subscriptions.remove(&peer.link.key).unwrap_or_default();
            let is_urgent = subscriptions != peer.told.subscriptions
                || !peer.subscribed_since.is_empty()
                || peer.told.is_empty() && peer.greeted_at.is_none();
            if !(is_urgent || peer.has_stale_offers && offers_left > 0) {
                has_more |= peer.has_stale_offers;
                continue;
            }
            let greeting = FeedGreeting {
                offers: peer.offers_from(&self.offers, slots.of(&peer.link.key), is_validator),
                subscriptions,
            };
            peer.has_stale_offers = false;
            if greeting != peer.told {
                if !is_urgent {
                    offers_left = offers_left.saturating_sub(greeting.offers.len().max(1));
                }
                peer.told = greeting;
                peer.greeted_at = Some(self.next_review);
                greeted.push(peer.link.key);
            }
        }
        if has_more {
            self.wake_at(self.next_review);
        }
        greeted
    }

    fn own_id(&self) -> ShortId {
        ShortId::of(&self.own)
    }

    fn is_validator(&self) -> bool {
        let mut validators = self.validators.iter();
        validators.any(|set| set.get(&self.own).is_some())
    }

    fn reaches_quorum(&self, validators: &ValidatorSet) -> bool {
        let peers = self.peers.values().map(|peer| &peer.address);
        let reached = peers
            .filter(|address| **address != self.own)
            .chain([&self.own]);
        let powers = reached.filter_map(|address| Some(validators.get(address)?.power.0));
        validators.is_quorum(Power(powers.sum()))
    }

    pub fn follower_count(&self) -> usize {
        self.peers
            .values()
            .filter(|peer| !peer.is_validator)
            .count()
    }

    /// Whether a peer is a validator, or passes votes on to one.
    pub fn leads_to_validator(&self, peer: &PublicKey) -> bool {
        let mut peer = self.peers.get(peer).into_iter();
        peer.any(|peer| peer.is_validator || peer.gets_votes)
    }

    /// Whether this node has subscribed to a validator's envelopes at this peer.
    pub fn is_source(&self, peer: &PublicKey, origin: &Address) -> bool {
        self.source_of(&FeedId::Envelopes(*origin)) == Some(*peer)
    }

    pub fn source_of(&self, feed: &FeedId) -> Option<PublicKey> {
        Some(self.sources.get(feed)?.peer)
    }
}
