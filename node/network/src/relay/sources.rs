//! Chooses the peer from which this node gets each feed.

use super::{LAG_MAX, REVIEW_EVERY, Relay, subscribers::Slots};
use crate::{
    feed::{FeedId, FeedPosition, FeedPurpose, PATH_NODES_MAX, ShortId},
    peers::{Peer, Peers, Standing},
};
use ledger::keys::PublicKey;
use std::{collections::BTreeMap, time::Duration};

/// The better kinds come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SourceKind {
    /// A validator that sends its envelopes without being asked.
    Pushing,
    Follower,
    FullFollower,
    Origin,
    OtherValidator,
}

impl SourceKind {
    const fn is_follower(self) -> bool {
        matches!(self, Self::Follower | Self::FullFollower)
    }
}

#[derive(Clone, Debug)]
pub(super) struct FeedSource {
    pub peer: PublicKey,
    pub kind: SourceKind,
    /// It ends with the peer.
    pub path: Vec<ShortId>,
    pub root: ShortId,
    pub after: Option<FeedPosition>,
    pub since: Duration,
}

/// A peer from which this node could get a feed.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    peer: &'a Peer,
    kind: SourceKind,
    /// The nodes before the peer.
    via: &'a [ShortId],
    root: ShortId,
    /// The worst of the nodes on the path.
    standing: Standing,
}

/// What decides the source of one feed.
struct SourceChoice<'a> {
    peers: &'a Peers,
    /// The peers that are not simply responsive.
    doubts: &'a BTreeMap<ShortId, Standing>,
    own: ShortId,
    feed: FeedId,
    is_for_validator: bool,
}

impl Relay {
    pub(super) fn choose_sources(
        &mut self,
        peers: &Peers,
        slots: &Slots,
        is_review: bool,
        now: Duration,
    ) {
        self.lost.retain(|_, at| now < *at + LAG_MAX);
        let (own, votes) = (ShortId::of(&peers.own), peers.votes());
        let standings = peers.listeners().map(|peer| (peer.id(), peer.standing()));
        let doubts = standings
            .filter(|(_, one)| *one != Standing::Responsive)
            .collect();
        let mut feeds = Vec::new();
        let mut sources = BTreeMap::new();
        let validators = peers.validators().into_iter().flat_map(|set| set.iter());
        for validator in validators.filter(|one| one.address != peers.own) {
            let feed = FeedId::Envelopes(validator.address);
            let origin = peers.listener(&validator.address);
            let Some(origin) = origin.filter(|_| votes) else {
                feeds.push(feed);
                continue;
            };
            let source = FeedSource {
                peer: origin.link.key,
                kind: SourceKind::Pushing,
                path: vec![origin.id()],
                root: own,
                after: None,
                since: now,
            };
            sources.insert(feed, source);
        }
        if !votes && !self.decides_blocks() {
            feeds.push(FeedId::Blocks);
        }
        for feed in feeds {
            let choice = SourceChoice {
                peers,
                doubts: &doubts,
                own,
                feed,
                is_for_validator: slots.purpose(&feed, votes) == FeedPurpose::Validators,
            };
            let source = self.choose_source(&choice, is_review, now);
            sources.extend(source.map(|source| (feed, source)));
        }
        let before = std::mem::replace(&mut self.sources, sources);
        for (feed, old) in before {
            if self.source_of(&feed) != Some(old.peer) {
                self.progress.forget_expectation(&feed);
            }
        }
        if let Some(lost_at) = self.lost.values().min() {
            self.wake_at(*lost_at + LAG_MAX);
        }
    }

    fn choose_source(
        &mut self,
        choice: &SourceChoice<'_>,
        is_review: bool,
        now: Duration,
    ) -> Option<FeedSource> {
        let feed = choice.feed;
        let old = self.sources.get(&feed).cloned();
        let peer = old.as_ref().and_then(|old| choice.peers.get(&old.peer));
        // Only the node next to a fault moves. If its whole subtree did, it would overrun the few
        // other sources.
        let current = peer
            .and_then(|peer| choice.candidate(peer))
            .map(|one| Candidate {
                standing: one.peer.standing().as_incumbent(),
                ..one
            });
        if let Some(old) = old.as_ref().filter(|_| current.is_none()) {
            // Other peers may still offer the path that has ended.
            let has_lost_root = peer.is_some() && old.kind.is_follower();
            let node = if has_lost_root {
                old.root
            } else {
                *old.path.last()?
            };
            self.lost.insert((feed, node), now);
        }
        let is_outdated = |one: &Candidate<'_>| {
            one.via
                .iter()
                .any(|node| self.lost.contains_key(&(feed, *node)))
        };
        let better = choice
            .peers
            .listeners()
            .filter_map(|peer| choice.candidate(peer))
            .filter(|one| !is_outdated(one))
            .filter(|one| current.is_none_or(|current| choice.is_worth_a_change(one, &current)))
            .min_by_key(|one| choice.order(one));
        // A source that works stays until this node has learnt whether it has a slot there, and
        // until the better one has shown that it responds.
        let is_confirmed = better.is_some_and(|one| now < one.peer.heard_at() + 2 * REVIEW_EVERY);
        let stays = |old: &FeedSource, current: &Candidate<'_>| {
            let may_move = is_review && now >= old.since + 2 * REVIEW_EVERY;
            let works = current.standing == Standing::Responsive;
            better.is_none() || works && !(is_confirmed && may_move || choice.is_for_validator)
        };
        let (chosen, after, since) = match old.as_ref().zip(current) {
            Some((old, current)) if stays(old, &current) => (current, old.after, old.since),
            _ => (better?, self.resume_after(&feed), now),
        };
        if let Some(better) = better.filter(|better| better.peer.address != chosen.peer.address) {
            self.unconfirmed
                .extend((is_review && !is_confirmed).then_some(better.peer.link.key));
            self.wake_at(self.next_review);
        }
        Some(FeedSource {
            peer: chosen.peer.link.key,
            kind: chosen.kind,
            path: [chosen.via, &[chosen.peer.id()]].concat(),
            root: chosen.root,
            after,
            since,
        })
    }

    /// Looks for another source of a feed, unless this node may itself have caused the delay.
    pub(super) fn suspect_source(&mut self, peers: &mut Peers, feed: FeedId, now: Duration) {
        let since = now.saturating_sub(2 * LAG_MAX);
        let is_own_fault =
            peers.was_overloaded_since(since) && self.progress.advanced_at(&feed) >= since;
        let source = self.source_of(&feed).filter(|_| !is_own_fault);
        if let Some(peer) = source.and_then(|source| peers.get_mut(&source)) {
            peer.suspect(now);
            self.wake();
        }
    }
}

impl<'a> SourceChoice<'a> {
    fn candidate(&self, peer: &'a Peer) -> Option<Candidate<'a>> {
        let is_origin = match self.feed {
            FeedId::Blocks => peer.is_validator,
            FeedId::Envelopes(origin) => origin == peer.address,
        };
        let (kind, via, root) = if is_origin {
            (SourceKind::Origin, &[][..], self.own)
        } else {
            let offer = peer.offer(&self.feed)?;
            let (_, via) = offer.path.split_last()?;
            match (peer.is_validator, offer.is_full) {
                (true, _) => (SourceKind::OtherValidator, via, self.own),
                (false, true) => (SourceKind::FullFollower, via, offer.root),
                (false, false) => (SourceKind::Follower, via, offer.root),
            }
        };
        // The origin of envelopes is on every path. If it is slow to this node, it may be fast to another.
        let relays = via.iter().skip(usize::from(self.feed != FeedId::Blocks));
        let doubts = relays.filter_map(|node| self.doubts.get(node).copied());
        let standing = doubts.fold(peer.standing(), Standing::max);
        let is_usable = !via.contains(&self.own) && via.len() + 2 <= PATH_NODES_MAX;
        is_usable.then_some(Candidate {
            peer,
            kind,
            via,
            root,
            standing,
        })
    }

    fn is_worth_a_change(&self, new: &Candidate<'_>, old: &Candidate<'_>) -> bool {
        if new.standing != old.standing {
            new.standing < old.standing
        } else if self.is_for_validator {
            new.via.len() < old.via.len()
        } else if new.kind.is_follower() && !old.kind.is_follower() {
            // Two roots must not join each other at once.
            new.root.rank(self.feed, None) < self.own.rank(self.feed, None)
        } else {
            let is_shortcut = new.kind == old.kind && new.via.len() + 1 < old.via.len();
            new.kind < old.kind || is_shortcut && new.kind == SourceKind::Follower
        }
    }

    fn order(&self, one: &Candidate<'_>) -> impl Ord + use<> {
        let kind = if self.is_for_validator {
            SourceKind::Origin
        } else {
            one.kind
        };
        // Ignore the path's length here. Otherwise every node without a slot would pick the same
        // peer near the root.
        let length = if kind == SourceKind::FullFollower {
            0
        } else {
            one.via.len()
        };
        (
            one.standing,
            kind,
            length,
            one.peer.id().rank(self.feed, Some(self.own)),
        )
    }
}
