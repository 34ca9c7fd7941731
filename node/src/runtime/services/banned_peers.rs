//! Peers that provably sent wrong parts of a snapshot. The list lives as long as the process, so that later syncs do not ask these peers
//! again.

use crate::runtime::lock;
use ::snapshot::sync::REMEMBERED_MAX;
use p2p::Peer;
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

/// The list of banned peers. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct BannedPeers(Arc<Mutex<BTreeSet<Peer>>>);

impl BannedPeers {
    /// Bans a peer. If the list is full, another peer is removed from it.
    pub fn add(&self, peer: Peer) {
        let mut banned_peers = lock(&self.0);
        if banned_peers.len() >= REMEMBERED_MAX && !banned_peers.contains(&peer) {
            banned_peers.pop_first();
        }
        banned_peers.insert(peer);
    }

    pub fn all(&self) -> BTreeSet<Peer> {
        lock(&self.0).clone()
    }
}
