//! Stores what each peer last said it has.

use crate::runtime::{chain_view::ChainView, lock};
use ledger::{
    block::CertifiedHeader,
    hash::ChainId,
    keys::PublicKey,
    units::{Height, Power},
    validators::ValidatorSet,
};
use p2p::Peer;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

/// How far a peer that follows the chain can seem behind. Its status is up to five seconds old.
const FOLLOWING_BLOCKS_MAX: u64 = 5_000;

/// The last status of each connected peer.
#[derive(Default)]
pub struct PeerHeads(Mutex<BTreeMap<Peer, Arc<p2p::Status>>>);

#[derive(Clone, Copy, Debug)]
pub struct PeerHistory {
    pub earliest_block: Option<Height>,
    pub snapshot: Option<Height>,
}

impl PeerHeads {
    pub fn record(&self, peer: Peer, status: p2p::Status) {
        lock(&self.0).insert(peer, Arc::new(status));
    }

    pub fn remove(&self, peer: &Peer) {
        lock(&self.0).remove(peer);
    }

    /// Removes peers that are not connected. An answer may arrive after its peer has disconnected.
    pub fn retain(&self, connected: &BTreeSet<Peer>) {
        lock(&self.0).retain(|peer, _| connected.contains(peer));
    }

    pub fn contains(&self, peer: &Peer) -> bool {
        lock(&self.0).contains_key(peer)
    }

    pub fn count(&self) -> usize {
        lock(&self.0).len()
    }

    pub fn count_offering(&self) -> usize {
        let statuses = lock(&self.0);
        let offering = statuses.values().filter(|s| !s.snapshots.is_empty());
        offering.count()
    }

    pub fn all(&self) -> Vec<(Peer, Arc<p2p::Status>)> {
        let statuses = lock(&self.0);
        let all = statuses.iter();
        all.map(|(peer, status)| (*peer, Arc::clone(status)))
            .collect()
    }

    /// The peers that have blocks near `height`. A node that follows only some spaces has none.
    pub fn following(&self, height: Height) -> Vec<Peer> {
        let statuses = lock(&self.0);
        let near = statuses.iter().filter(|(_, status)| {
            status.earliest_block <= status.height
                && status.height.after(FOLLOWING_BLOCKS_MAX) >= height
        });
        near.map(|(peer, _)| *peer).collect()
    }

    /// Whether a quorum of these validators is below `height`, by their own word. This node counts as
    /// one of them.
    pub fn is_quorum_below(
        &self,
        height: Height,
        set: &ValidatorSet,
        own: Peer,
        key_of: impl Fn(Peer) -> PublicKey,
    ) -> bool {
        let statuses = lock(&self.0);
        let below = statuses.iter().filter(|(_, status)| status.height < height);
        let peers = below.map(|(peer, _)| peer).chain([&own]);
        let validators = peers.map(|peer| key_of(*peer).address());
        let validators = BTreeSet::from_iter(validators);
        let validators = validators.iter().filter_map(|address| set.get(address));
        set.is_quorum(Power(validators.map(|validator| validator.power.0).sum()))
    }

    pub fn histories(&self) -> Vec<PeerHistory> {
        self.histories_reaching(Height::GENESIS)
    }

    /// Leaves out the peers below this height. They lack its block, however early they begin.
    pub fn histories_reaching(&self, height: Height) -> Vec<PeerHistory> {
        let history = |status: &Arc<p2p::Status>| PeerHistory {
            earliest_block: Some(status.earliest_block).filter(|first| *first <= status.height),
            snapshot: status.snapshots.iter().map(|s| s.height).max(),
        };
        let statuses = lock(&self.0);
        let reaching = statuses.values().filter(|status| status.height >= height);
        reaching.map(history).collect()
    }
}

/// Whether a certified header proves that the chain has reached its height, judged by the validators that this node knows.
pub fn check_head(chain: &ChainView, id: &ChainId, head: &CertifiedHeader) -> bool {
    match chain.newest_state() {
        Some(state) => {
            let sets = state.validators();
            is_proven(head, id, &[&sets.current, &sets.next, &sets.after_next])
        }
        None => is_proven(head, id, &[chain.genesis_validators()]),
    }
}

/// Whether a certified header is proven by the known validator sets, which are ordered from the oldest to the newest.
///
/// If the set that the header names is known, a quorum of it must have signed. Otherwise the header is too far ahead, and more than a
/// third of the newest known set must have signed: then at least one honest validator has.
fn is_proven(head: &CertifiedHeader, chain: &ChainId, known: &[&ValidatorSet]) -> bool {
    let CertifiedHeader {
        header,
        certificate,
    } = head;
    if (certificate.height, certificate.block) != (header.height, header.hash()) {
        return false;
    }
    if let Some(set) = known.iter().find(|set| set.hash() == header.validators) {
        let signed = certificate.verified_power(chain, set, false);
        return signed.is_ok_and(|power| set.is_quorum(power));
    }
    known.last().is_some_and(|newest| {
        let signed = certificate.verified_power(chain, newest, true);
        signed.is_ok_and(|power| newest.has_correct_validator(power))
    })
}

#[cfg(test)]
mod tests;
