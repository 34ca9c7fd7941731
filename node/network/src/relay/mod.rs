//! Decides from which peer this node gets each [feed](crate::feed), and which peers get it from
//! here. Greetings and positions go in, and greetings and each peer's shares of the uplink come out.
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
//! far each feed is. A source that stays behind is *suspected*, unless this node is overloaded.
//! Paths through silent and suspected peers come last. Feeds only save traffic: a node fetches
//! whatever they do not bring.

mod blocks;
mod progress;
mod sources;
mod subscribers;
#[cfg(test)]
mod tests;
mod upstream;

pub use upstream::forwarding;

use crate::{
    feed::{FeedGreeting, FeedId, FeedOffer, FeedSubscription, ShortId},
    peers::{Peer, Peers},
};
use blocks::BlockQueue;
use ledger::{keys::PublicKey, units::Height};
use progress::FeedProgress;
use sources::{FeedSource, SourceKind};
use std::{collections::BTreeMap, time::Duration};
use subscribers::Slots;

/// A feed that is this far behind has failed. All other waits of the relay derive from it.
const LAG_MAX: Duration = Duration::from_secs(2);
/// While something is in motion, sources are reviewed and offers are sent this often.
const REVIEW_EVERY: Duration = Duration::from_millis(250);
/// The offers that go to peers without a subscription in one review, counted by feed.
const OFFERS_PER_REVIEW: usize = 40;

#[derive(Debug, Default)]
pub struct Relay {
    is_behind: bool,
    is_full: bool,
    gets_all_votes: bool,
    /// Numbers the subscriptions of peers by their age.
    subscriptions: u64,
    sources: BTreeMap<FeedId, FeedSource>,
    /// When a node has lost a feed, or this node has lost that node.
    lost: BTreeMap<(FeedId, ShortId), Duration>,
    /// The peers that would be better sources, if they respond.
    unconfirmed: Vec<PublicKey>,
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
    /// The replica runs, with the state after `height`.
    pub fn begin(&mut self, height: Height, now: Duration) {
        self.blocks = BlockQueue::new(height, now);
    }

    pub fn forget_former_validators(&mut self, peers: &Peers) {
        self.progress.retain(peers);
        self.wake();
    }

    /// A node that is behind offers nothing. One that is saturated or overloaded has no free slot.
    pub fn set_condition(&mut self, is_behind: bool, is_full: bool) {
        if (is_behind, is_full) != (self.is_behind, self.is_full) {
            (self.is_behind, self.is_full) = (is_behind, is_full);
            self.wake();
        }
    }

    /// The router has chosen anew whom it serves. `gets_all`: it asks for the votes of all validators.
    pub const fn follow_router(&mut self, gets_all: bool) {
        self.gets_all_votes = gets_all;
        self.wake();
    }

    /// Makes the next [`Self::update`] choose anew.
    pub const fn wake(&mut self) {
        self.due = Some(Duration::ZERO);
    }

    fn wake_at(&mut self, at: Duration) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    pub fn next_tick(&self) -> Option<Duration> {
        let all = [self.due, self.progress.next_deadline(), self.blocks.due()];
        all.into_iter().flatten().min()
    }

    /// Chooses sources and slots anew, if anything has changed, and then returns the peers that need
    /// a new greeting. Call this after each other method.
    pub fn update(&mut self, peers: &mut Peers, now: Duration) -> Option<Vec<PublicKey>> {
        self.suspect_late_sources(peers, now);
        self.due.take_if(|due| *due <= now)?;
        let validators = peers.validators()?.clone();
        let is_review = now >= self.next_review;
        if is_review {
            self.next_review = now + REVIEW_EVERY;
        }
        let slots = self.assign_slots(peers);
        self.choose_sources(peers, &slots, is_review, now);
        self.choose_upstream(peers, now);
        self.share_own_feed(peers);
        let offers = self.own_offers(peers, &slots);
        let has_new_offers = offers != self.offers;
        self.offers = offers;
        let subscribed = self
            .sources
            .values()
            .filter(|one| one.kind != SourceKind::Pushing);
        let relied_on = Vec::from_iter(subscribed.map(|one| one.peer).chain(self.upstream));
        let unconfirmed = std::mem::take(&mut self.unconfirmed);
        for peer in peers.listeners_mut() {
            peer.sender.wants_probe |=
                unconfirmed.contains(&peer.link.key) && peer.sender.window.waits_since().is_none();
            peer.feeds.has_current_offers &= !has_new_offers;
            peer.feeds.is_relied_on = relied_on.contains(&peer.link.key);
            peer.feeds.is_downstream = !peer.is_validator && !peer.reaches_quorum(&validators);
        }
        Some(self.greet(peers, &slots, is_review))
    }

    /// Sources and subscribers are told at once, and other peers in turn.
    fn greet(&mut self, peers: &mut Peers, slots: &Slots, is_review: bool) -> Vec<PublicKey> {
        let votes = peers.votes();
        let mut subscriptions = BTreeMap::<PublicKey, BTreeMap<_, _>>::new();
        for (feed, source) in self
            .sources
            .iter()
            .filter(|(_, one)| one.kind != SourceKind::Pushing)
        {
            let subscription = FeedSubscription {
                purpose: slots.purpose(feed, votes),
                after: source.after,
            };
            let at_peer = subscriptions.entry(source.peer).or_default();
            at_peer.insert(*feed, subscription);
        }
        let mut peers = Vec::from_iter(peers.listeners_mut());
        peers.sort_by_key(|peer| peer.feeds.greeted_at);
        let mut offers_left = if is_review { OFFERS_PER_REVIEW } else { 0 };
        let mut greeted = Vec::new();
        let mut has_more = false;
        for peer in peers {
            let subscriptions = subscriptions.remove(&peer.link.key).unwrap_or_default();
            let known = &peer.feeds;
            let is_urgent = subscriptions != known.told.subscriptions
                || !known.subscribed_since.is_empty()
                || known.greeted_at.is_none();
            if !is_urgent && (known.has_current_offers || offers_left == 0) {
                has_more |= !known.has_current_offers;
                continue;
            }
            let greeting = FeedGreeting {
                offers: self.offers_for(peer, votes),
                subscriptions,
            };
            peer.feeds.has_current_offers = true;
            if greeting != peer.feeds.told {
                if !is_urgent {
                    offers_left = offers_left.saturating_sub(greeting.offers.len().max(1));
                }
                peer.feeds.told = greeting;
                peer.feeds.greeted_at = Some(self.next_review);
                greeted.push(peer.link.key);
            }
        }
        if has_more {
            self.wake_at(self.next_review);
        }
        greeted
    }

    /// The offers of this node that may interest a peer. To or from a validator, an offer only makes
    /// up for a missing link.
    fn offers_for(&self, peer: &Peer, votes: bool) -> BTreeMap<FeedId, FeedOffer> {
        let fills_gaps_only = peer.is_validator || votes;
        let mut offers = BTreeMap::new();
        for (feed, offer) in &self.offers {
            if !offer.path.contains(&peer.id()) && (!fills_gaps_only || peer.lacks(feed)) {
                let share = peer.feeds.shares.get(feed);
                let is_full = share.map_or(offer.is_full, |share| share.is_full);
                offers.insert(
                    *feed,
                    FeedOffer {
                        is_full,
                        ..offer.clone()
                    },
                );
            }
        }
        offers
    }

    pub fn source_of(&self, feed: &FeedId) -> Option<PublicKey> {
        Some(self.sources.get(feed)?.peer)
    }
}
