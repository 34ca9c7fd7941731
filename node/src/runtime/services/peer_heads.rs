//! Stores what each peer last said it has.

use crate::runtime::{chain_view::ChainView, lock};
use ledger::{block::CertifiedHeader, hash::ChainId, units::Height};
use node_sync::heads::{self, PeerStatus};
use p2p::Peer;
use snapshot::{manifest::ManifestId, sync::Offer};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};
use tokio::sync::Notify;

/// How far a peer that follows the chain can seem behind. Its status can be seconds old.
const FOLLOWING_BLOCKS_MAX: u64 = 5_000;

/// The last status of each connected peer.
#[derive(Default)]
pub struct PeerHeads {
    statuses: Mutex<BTreeMap<Peer, Arc<p2p::Status>>>,
    has_new_status: Notify,
}

impl PeerHeads {
    pub fn record(&self, peer: Peer, status: p2p::Status) {
        lock(&self.statuses).insert(peer, Arc::new(status));
        self.has_new_status.notify_one();
    }

    /// Waits for a new status after which at least `count` peers have one. Only one task may wait.
    pub async fn answered_by(&self, count: usize) {
        loop {
            self.has_new_status.notified().await;
            if self.count() >= count {
                return;
            }
        }
    }

    /// Updates the status of a peer that has sent one.
    pub fn record_heartbeat(&self, peer: &Peer, heartbeat: &node_network::Heartbeat) {
        if let Some(status) = lock(&self.statuses)
            .get_mut(peer)
            .filter(|known| known.height <= heartbeat.height)
        {
            let status = Arc::make_mut(status);
            status.height = heartbeat.height;
            status.earliest_block = heartbeat.earliest_block;
        }
    }

    pub fn remove(&self, peer: &Peer) {
        lock(&self.statuses).remove(peer);
    }

    /// Removes peers that are not connected. An answer may arrive after its peer has disconnected.
    pub fn retain(&self, connected: &BTreeSet<Peer>) {
        lock(&self.statuses).retain(|peer, _| connected.contains(peer));
    }

    pub fn contains(&self, peer: &Peer) -> bool {
        lock(&self.statuses).contains_key(peer)
    }

    pub fn count(&self) -> usize {
        lock(&self.statuses).len()
    }

    pub fn all(&self) -> Vec<(Peer, Arc<p2p::Status>)> {
        let statuses = lock(&self.statuses);
        let all = statuses.iter();
        all.map(|(peer, status)| (*peer, Arc::clone(status)))
            .collect()
    }

    /// The peers that have blocks near `height`. A node that follows only some spaces has none.
    pub fn following(&self, height: Height) -> Vec<Peer> {
        let statuses = lock(&self.statuses);
        let near = statuses.iter().filter(|(_, status)| {
            status.earliest_block <= status.height
                && status.height.after(FOLLOWING_BLOCKS_MAX) >= height
        });
        near.map(|(peer, _)| *peer).collect()
    }

    pub fn statuses(&self) -> BTreeMap<Peer, PeerStatus> {
        let offer = |offer: &p2p::SnapshotOffer| Offer {
            height: offer.height,
            manifest: ManifestId(offer.manifest),
        };
        let convert = |status: &p2p::Status| PeerStatus {
            height: status.height,
            earliest_block: status.earliest_block,
            snapshots: status.snapshots.iter().map(offer).collect(),
        };
        lock(&self.statuses)
            .iter()
            .map(|(peer, status)| (*peer, convert(status)))
            .collect()
    }

    /// Whether a peer claims to have this block.
    pub fn has_block(&self, height: Height) -> bool {
        self.statuses()
            .values()
            .any(|status| status.has_block(height))
    }
}

/// Whether a certified header proves that the chain has reached its height, judged by the validators that this node knows.
pub fn check_head(chain: &ChainView, id: &ChainId, head: &CertifiedHeader) -> bool {
    let state = chain.newest_state();
    heads::check_head(head, id, state.as_ref(), chain.genesis_validators())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use ledger::test_chain::key;

    #[test]
    fn only_a_new_status_that_completes_the_count_ends_the_wait() {
        let heads = PeerHeads::default();
        let answer = |number| {
            let status = p2p::Status {
                chain: ChainId::default(),
                version: p2p::NAME_VERSION,
                height: Height::GENESIS,
                earliest_block: Height(1),
                head: None,
                snapshots: Vec::new(),
                evidence: None,
            };
            let peer = Peer::from_public_key(&key(number).public_key()).unwrap();
            heads.record(peer, status);
        };
        let has_ended = || heads.answered_by(2).now_or_never().is_some();
        answer(1);
        assert!(!has_ended());
        answer(2);
        assert!(has_ended());
        assert!(!has_ended(), "a planner that keeps waiting would spin");
    }
}
