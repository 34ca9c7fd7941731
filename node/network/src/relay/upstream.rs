//! Decides how the transactions of followers reach the validators.

use super::{Relay, peer::RelayPeer};
use crate::{feed::FeedId, greeting::Needs};
use ledger::{envelope::EnvelopeId, keys::PublicKey};
use replica::Forwarding;
use std::{sync::Arc, time::Duration};

impl Relay {
    /// The upstream is a validator, or else a source: sources are nearer to a validator than this
    /// node, so no circle forms.
    pub(super) fn choose_upstream(&mut self, reaches_quorum: bool) {
        if reaches_quorum || self.is_validator() {
            self.upstream = None;
            return;
        }
        let own = self.own_id();
        let own_feed = FeedId::Envelopes(self.own);
        let order = |peer: &&RelayPeer| {
            let offers = peer
                .needs()
                .into_iter()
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
                self.suspicions.of_path(own_feed, &[peer.id()]),
                distance,
                self.upstream != Some(peer.link.key),
                peer.id().rank(own_feed, Some(own)),
            )
        };
        let best = self.peers.values().min_by_key(order);
        self.upstream = best.map(|peer| peer.link.key);
    }

    /// A peer has asked for transactions that the upstream should have spread seconds ago. A
    /// backlog excuses only a validator or a configured peer, because any other could invent one.
    pub fn suspect_upstream(&mut self, asking: &PublicKey, has_backlog: bool, now: Duration) {
        let upstream = self.upstream.filter(|upstream| upstream != asking);
        if let Some(peer) = upstream.and_then(|key| self.peers.get(&key))
            && !(has_backlog && (peer.is_validator || peer.link.is_configured))
        {
            self.suspicions
                .add(FeedId::Envelopes(self.own), peer.id(), now);
            self.wake();
        }
    }

    /// What to do with the envelope of a follower that `from` has sent.
    pub fn forwarding(&self, from: &PublicKey, id: &EnvelopeId) -> Forwarding {
        let Some(validators) = &self.validators else {
            return Forwarding::Keep;
        };
        let needs = self.peers.get(from).and_then(RelayPeer::needs);
        let Some(needs) = needs.filter(|needs| needs.reaches_quorum(validators)) else {
            return Forwarding::Adopt;
        };
        let reached = validators.iter().map(|one| one.address);
        let reached = Vec::from_iter(reached.filter(|one| !needs.unreached.contains(one)));
        // The validators take turns, so that all feeds carry the same load.
        let turn = id.sequence.wrapping_add(id.origin.0[0].into()) % reached.len().max(1) as u64;
        if (0..).zip(reached).any(|pair| pair == (turn, self.own)) {
            Forwarding::PassOn(*from)
        } else {
            Forwarding::Keep
        }
    }

    /// Whether this node should announce in turn what a peer announces. A peer without links to a
    /// quorum cannot repair a loss beyond this node, and no block with the transaction would pass.
    pub fn repeats_announcements_of(&self, peer: &PublicKey) -> bool {
        let Some((peer, validators)) = self.peers.get(peer).zip(self.validators.as_ref()) else {
            return false;
        };
        let mut needs = peer.needs().into_iter();
        self.is_downstream(peer) || needs.any(|needs| !needs.reaches_quorum(validators))
    }

    /// Whether a peer is a follower that has an upstream.
    pub(super) fn is_downstream(&self, peer: &RelayPeer) -> bool {
        let mut both = peer.needs().zip(self.validators.as_ref()).into_iter();
        !peer.is_validator && both.all(|(needs, validators)| !needs.reaches_quorum(validators))
    }

    pub fn needs_of(&self, peer: &PublicKey) -> Option<Arc<Needs>> {
        self.peers.get(peer)?.link.needs.clone()
    }
}
