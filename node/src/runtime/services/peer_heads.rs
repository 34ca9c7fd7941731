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

/// How far a peer that follows the chain can seem behind. Its status can be seconds old.
const FOLLOWING_BLOCKS_MAX: u64 = 5_000;

/// The last status of each connected peer.
#[derive(Default)]
pub struct PeerHeads(Mutex<BTreeMap<Peer, Arc<p2p::Status>>>);

impl PeerHeads {
    pub fn record(&self, peer: Peer, status: p2p::Status) {
        lock(&self.0).insert(peer, Arc::new(status));
    }

    /// Updates the status of a peer that has sent one.
    pub fn record_heartbeat(&self, peer: &Peer, heartbeat: &node_network::Heartbeat) {
        if let Some(status) = lock(&self.0)
            .get_mut(peer)
            .filter(|known| known.height <= heartbeat.height)
        {
            let status = Arc::make_mut(status);
            status.height = heartbeat.height;
            status.earliest_block = heartbeat.earliest_block;
        }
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
        lock(&self.0)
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
