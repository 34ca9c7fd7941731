//! Decides how the transactions of followers reach the validators.

use super::Relay;
use crate::{
    feed::{FeedId, ShortId},
    peers::{Peer, Peers, SUSPECTED_FOR},
};
use ledger::{envelope::EnvelopeId, keys::PublicKey};
use replica::Forwarding;
use std::time::Duration;

impl Relay {
    /// The upstream is a validator, or else a source: sources are nearer to a validator than this
    /// node, so no circle forms.
    pub(super) fn choose_upstream(&mut self, peers: &Peers, now: Duration) {
        if peers.reaches_quorum() || peers.votes() {
            self.upstream = None;
            return;
        }
        let order = |peer: &&Peer| {
            let offers = peer
                .link
                .needs
                .iter()
                .flat_map(|one| one.feeds.offers.values());
            let sources = self
                .sources
                .values()
                .filter(|one| one.peer == peer.link.key);
            let source_distance = sources.map(|source| source.path.len()).min();
            let distance = if peer.is_validator {
                Some(0)
            } else {
                let offered = offers.map(|offer| offer.path.len() + 1).min();
                source_distance.or(offered)
            };
            (
                distance.is_none(),
                peer.standing().as_incumbent(),
                peer.feeds
                    .failed_as_upstream_at
                    .filter(|at| now < *at + SUSPECTED_FOR),
                distance,
                self.upstream != Some(peer.link.key),
                peer.standing(),
                peer.id()
                    .rank(FeedId::Envelopes(peers.own), Some(ShortId::of(&peers.own))),
            )
        };
        let best = peers.listeners().min_by_key(order);
        self.upstream = best.map(|peer| peer.link.key);
    }

    /// A peer has asked for transactions that the upstream should have spread seconds ago. A
    /// backlog excuses only a validator or a configured peer, because any other could invent one.
    pub fn suspect_upstream(
        &mut self,
        peers: &mut Peers,
        asking: &PublicKey,
        has_backlog: bool,
        now: Duration,
    ) {
        let upstream = self.upstream.filter(|upstream| upstream != asking);
        if let Some(peer) = upstream.and_then(|key| peers.get_mut(&key))
            && !(has_backlog && (peer.is_validator || peer.link.is_configured))
        {
            peer.feeds.failed_as_upstream_at = Some(now);
            self.wake();
        }
    }
}

/// What to do with the envelope of a follower that `from` has sent.
pub fn forwarding(peers: &Peers, from: &PublicKey, id: &EnvelopeId) -> Forwarding {
    let Some(validators) = peers.validators() else {
        return Forwarding::Keep;
    };
    let needs = peers.get(from).and_then(|peer| peer.link.needs.as_ref());
    let Some(needs) = needs.filter(|needs| needs.reaches_quorum(validators)) else {
        return Forwarding::Adopt;
    };
    let reached = validators.iter().map(|one| one.address);
    let reached = Vec::from_iter(reached.filter(|one| !needs.unreached.contains(one)));
    // The validators take turns, so that all feeds carry the same load.
    let turn = id.sequence.wrapping_add(id.origin.0[0].into()) % reached.len().max(1) as u64;
    if (0..).zip(reached).any(|pair| pair == (turn, peers.own)) {
        Forwarding::PassOn(*from)
    } else {
        Forwarding::Keep
    }
}
