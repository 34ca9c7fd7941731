//! Chooses the peer from which this node gets each feed.

use super::{Relay, peer::RelayPeer, subscribers::Slots};
use crate::feed::{FeedId, FeedPosition, FeedPurpose, PATH_NODES_MAX, ShortId};
use ledger::{keys::PublicKey, validators::ValidatorSet};
use std::{collections::BTreeMap, time::Duration};

const SUSPECTED_FOR: Duration = Duration::from_secs(30);
const SILENT_SUSPECTED_FOR: Duration = Duration::from_secs(120);
/// When a node has lost a feed, the offers of its subscribers are outdated for about this long.
const OUTDATED_FOR: Duration = Duration::from_millis(1500);
/// A node keeps a source that works at least this long, so that it learns whether it has a slot.
const KEPT_FOR_MIN: Duration = Duration::from_millis(500);

/// The better kinds come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SourceKind {
    /// A validator that sends its envelopes without being asked.
    Pushing,
    Follower,
    FullFollower,
    Origin,
    OtherValidator,
    /// A peer of an earlier release, which relays by gossipsub.
    Gossipsub,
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

/// What speaks against paths through a node. Each source of this node adds at most one entry a second.
#[derive(Debug, Default)]
pub(super) struct Suspicions {
    /// When the node has delivered a feed too late.
    late: BTreeMap<(ShortId, FeedId), Duration>,
    /// When it has delivered nothing of some feed. That makes it a poor choice for the others, too.
    silent: BTreeMap<ShortId, Duration>,
    /// When the node has lost a feed, or this node has lost the node.
    lost: BTreeMap<(FeedId, ShortId), Duration>,
}

impl Suspicions {
    pub fn expire(&mut self, now: Duration) {
        self.late.retain(|_, at| now < *at + SUSPECTED_FOR);
        self.silent.retain(|_, at| now < *at + SILENT_SUSPECTED_FOR);
        self.lost.retain(|_, at| now < *at + OUTDATED_FOR);
    }

    pub fn add(&mut self, feed: FeedId, node: ShortId, now: Duration) {
        self.late.insert((node, feed), now);
    }

    /// When a node of this path was last suspected.
    pub fn of_path(&self, feed: FeedId, path: &[ShortId]) -> Option<Duration> {
        let times = path.iter().filter_map(|node| self.late.get(&(*node, feed)));
        times.max().copied()
    }

    fn silent_at(&self, path: &[ShortId]) -> Option<Duration> {
        path.iter()
            .filter_map(|node| self.silent.get(node))
            .max()
            .copied()
    }

    fn is_outdated(&self, feed: FeedId, path: &[ShortId]) -> bool {
        path.iter()
            .any(|node| self.lost.contains_key(&(feed, *node)))
    }
}

/// A peer from which this node could get a feed.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    peer: &'a RelayPeer,
    kind: SourceKind,
    /// The nodes before the peer.
    via: &'a [ShortId],
    root: ShortId,
    suspected_at: Option<Duration>,
    silent_at: Option<Duration>,
}

impl Relay {
    pub(super) fn choose_sources(
        &mut self,
        validators: &ValidatorSet,
        slots: &Slots,
        is_review: bool,
        now: Duration,
    ) {
        let others = validators.iter().filter(|one| one.address != self.own);
        let mut feeds = Vec::new();
        let mut sources = BTreeMap::new();
        for validator in others {
            let feed = FeedId::Envelopes(validator.address);
            let origin = self.peers.get(&validator.public_key);
            match origin.filter(|peer| self.is_validator() || !peer.link.has_heartbeats()) {
                Some(origin) => drop(sources.insert(feed, self.pushing(origin, now))),
                None => feeds.push(feed),
            }
        }
        if self.needs_blocks() {
            feeds.push(FeedId::Blocks);
        }
        for feed in feeds {
            let is_for_validator = self.purpose(&feed, slots) == FeedPurpose::Validators;
            let source = self.choose_source(feed, is_for_validator, is_review, now);
            sources.extend(source.map(|source| (feed, source)));
        }
        let before = std::mem::replace(&mut self.sources, sources);
        for (feed, old) in before {
            if self.source_of(&feed) != Some(old.peer) {
                self.progress.forget_expectation(&feed);
            }
        }
        if let Some(lost_at) = self.suspicions.lost.values().min() {
            self.wake_at(*lost_at + OUTDATED_FOR);
        }
    }

    fn pushing(&self, origin: &RelayPeer, now: Duration) -> FeedSource {
        FeedSource {
            peer: origin.link.key,
            kind: SourceKind::Pushing,
            path: vec![origin.id()],
            root: self.own_id(),
            after: None,
            since: now,
        }
    }

    fn choose_source(
        &mut self,
        feed: FeedId,
        is_for_validator: bool,
        is_review: bool,
        now: Duration,
    ) -> Option<FeedSource> {
        let old = self.sources.get(&feed).cloned();
        if let Some(old) = &old {
            self.record_if_lost(feed, old, now);
        }
        let peer = old.as_ref().and_then(|old| self.peers.get(&old.peer));
        let current = peer.and_then(|peer| self.candidate(feed, peer));
        let better = self.best_candidate(feed, current.as_ref(), is_for_validator);
        let may_move = |old: &FeedSource| is_review && now >= old.since + KEPT_FOR_MIN;
        let (chosen, after, since) = match (old.as_ref().zip(current), better) {
            (Some((old, current)), None) => (current, old.after, old.since),
            (Some((old, current)), Some(_))
                if !may_move(old) && !is_for_validator && current.suspected_at.is_none() =>
            {
                (current, old.after, old.since)
            }
            (_, better) => (better?, self.resume_after(&feed), now),
        };
        let is_postponed = better.is_some_and(|better| better.peer.address != chosen.peer.address);
        let source = FeedSource {
            peer: chosen.peer.link.key,
            kind: chosen.kind,
            path: [chosen.via, &[chosen.peer.id()]].concat(),
            root: chosen.root,
            after,
            since,
        };
        if is_postponed {
            self.wake_at(self.next_review);
        }
        Some(source)
    }

    /// Other peers may still offer the path that has ended.
    fn record_if_lost(&mut self, feed: FeedId, old: &FeedSource, now: Duration) {
        let peer = self.peers.get(&old.peer);
        if peer.and_then(|peer| self.candidate(feed, peer)).is_none()
            && let Some(last) = old.path.last()
        {
            let has_lost_root = peer.is_some() && old.kind.is_follower();
            let node = if has_lost_root { old.root } else { *last };
            self.suspicions.lost.insert((feed, node), now);
        }
    }

    fn candidate<'a>(&self, feed: FeedId, peer: &'a RelayPeer) -> Option<Candidate<'a>> {
        let own = self.own_id();
        let is_origin = match feed {
            FeedId::Blocks => peer.is_validator,
            FeedId::Envelopes(origin) => origin == peer.address,
        };
        let (kind, via, root) = if !peer.link.has_heartbeats() {
            let may_relay = feed != FeedId::Blocks && !peer.lacks(&feed);
            may_relay.then_some((SourceKind::Gossipsub, &[][..], own))?
        } else if is_origin {
            (SourceKind::Origin, &[][..], own)
        } else {
            let offer = peer.offer(&feed)?;
            let (_, via) = offer.path.split_last()?;
            match (peer.is_validator, offer.is_full) {
                (true, _) => (SourceKind::OtherValidator, via, own),
                (false, true) => (SourceKind::FullFollower, via, offer.root),
                (false, false) => (SourceKind::Follower, via, offer.root),
            }
        };
        let suspected = |path| self.suspicions.of_path(feed, path);
        // The origin is on every path. If it is slow to this node, it may be fast to another.
        let suspected_at = suspected(via.get(1..).unwrap_or(&[])).max(suspected(&[peer.id()]));
        let silent = |path| self.suspicions.silent_at(path);
        let silent_at = silent(via.get(1..).unwrap_or(&[])).max(silent(&[peer.id()]));
        (!via.contains(&own) && via.len() + 2 <= PATH_NODES_MAX).then_some(Candidate {
            peer,
            kind,
            via,
            root,
            suspected_at,
            silent_at,
        })
    }

    /// The best peer, if it is so much better than `current` that a change is worth it.
    fn best_candidate(
        &self,
        feed: FeedId,
        current: Option<&Candidate<'_>>,
        is_for_validator: bool,
    ) -> Option<Candidate<'_>> {
        let own = self.own_id();
        let is_better = |new: &Candidate<'_>, old: &Candidate<'_>| {
            // A source that works for this feed stays, whatever it has done in others.
            let of_old = (old.suspected_at.and(old.silent_at), old.suspected_at);
            if (new.silent_at, new.suspected_at) != of_old {
                (new.silent_at, new.suspected_at) < of_old
            } else if is_for_validator {
                let cost = |one: &Candidate<'_>| (one.kind == SourceKind::Gossipsub, one.via.len());
                cost(new) < cost(old)
            } else if new.kind.is_follower() && !old.kind.is_follower() {
                // Two roots must not join each other at once.
                new.root.rank(feed, None) < own.rank(feed, None)
            } else {
                let is_shortcut = new.kind == old.kind && new.via.len() + 1 < old.via.len();
                new.kind < old.kind || is_shortcut && new.kind == SourceKind::Follower
            }
        };
        // Trying one follower after the other could take long. The validator is sure to have the
        // feed, and as a root this node soon joins a tree again.
        let is_escaping = current.is_some_and(|one| one.suspected_at.is_some());
        let order = |one: &Candidate<'_>| {
            let kind = match one.kind {
                SourceKind::Origin if is_escaping => SourceKind::Pushing,
                SourceKind::Gossipsub => SourceKind::Gossipsub,
                _ if is_for_validator => SourceKind::Origin,
                kind => kind,
            };
            // The full nodes nearest to the root would get all who find no slot.
            let length = if kind == SourceKind::FullFollower {
                0
            } else {
                one.via.len()
            };
            (
                one.silent_at,
                one.suspected_at,
                kind,
                length,
                one.peer.id().rank(feed, Some(own)),
            )
        };
        self.peers
            .values()
            .filter_map(|peer| self.candidate(feed, peer))
            .filter(|one| !self.suspicions.is_outdated(feed, one.via))
            .filter(|one| current.is_none_or(|current| is_better(one, current)))
            .min_by_key(order)
    }

    /// Looks for another source of a feed.
    pub(super) fn suspect_source(&mut self, feed: FeedId, is_silent: bool, now: Duration) {
        let source = self.sources.get(&feed);
        if let Some(peer) = source.and_then(|source| source.path.last()) {
            self.suspicions.add(feed, *peer, now);
            if is_silent {
                self.suspicions.silent.insert(*peer, now);
            }
            self.wake();
        }
    }
}
