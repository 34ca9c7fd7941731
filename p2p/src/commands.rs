//! What the handle and the network task exchange: commands, and the state that both see.

use crate::{
    admission::Admission,
    delivery::{DeliveryId, PublishOutcome, Verdict},
    direct::Link,
    error::RequestError,
    faults::Fault,
    frames::EncodedRequest,
    lock,
    metrics::Counters,
    origin::Origin,
    peer::{Peer, PeerInfo},
    shaping::ShapingRules,
    versions::Software,
};
use ledger::keys::PublicKey;
use libp2p::Multiaddr;
use std::{
    collections::HashMap,
    net::{IpAddr, Ipv4Addr},
    sync::Mutex,
    time::Instant,
};
use tokio::sync::{oneshot, watch};

/// A command to the network task.
pub(crate) enum Command {
    Publish {
        data: Vec<u8>,
        done: oneshot::Sender<PublishOutcome>,
    },
    Verdict {
        id: DeliveryId,
        from: Peer,
        verdict: Verdict,
        /// The peers that the node names for an accepted message.
        to: Vec<Peer>,
    },
    Penalize {
        peer: Peer,
        fault: Fault,
    },
    Request {
        peer: Peer,
        request: EncodedRequest,
        done: oneshot::Sender<Result<Vec<u8>, RequestError>>,
    },
    Shape {
        rules: ShapingRules,
        done: oneshot::Sender<()>,
    },
    Stop {
        done: oneshot::Sender<()>,
    },
}

/// The state that the handle and the network task share.
#[derive(Default)]
pub(crate) struct SharedState {
    pub(crate) counters: Counters,
    pub(crate) links: watch::Sender<Vec<Link>>,
    peers: Mutex<Vec<PeerInfo>>,
    listening: Mutex<Vec<Multiaddr>>,
    pub(crate) admission: Admission,
    pub(crate) withholds_addresses: std::sync::atomic::AtomicBool,
    /// The last argument of [`crate::Network::prefer`], and whether the task must take it.
    preferred: Mutex<(Vec<Peer>, bool)>,
    /// The last argument of [`crate::Network::introduce`], until the task takes it.
    pub(crate) introduced: Mutex<Vec<(Peer, Vec<Multiaddr>)>>,
    /// The peer that last reported another process with this node's key, and when that expires.
    pub(crate) shared_key: Mutex<Option<(Peer, Instant)>>,
    /// The last notable peer that was refused for its version, and when that expires.
    pub(crate) outdated: Mutex<Option<(Peer, Software, Instant)>>,
    stand_ins: Mutex<StandIns>,
}

/// Nodes that stand for a validator with another key, in both directions.
#[derive(Default)]
struct StandIns {
    nodes: HashMap<PublicKey, Peer>,
    validators: HashMap<PublicKey, PublicKey>,
}

impl SharedState {
    pub(crate) fn peers(&self) -> Vec<PeerInfo> {
        lock(&self.peers).clone()
    }

    pub(crate) fn address_of(&self, peer: Peer) -> IpAddr {
        let peers = lock(&self.peers);
        let info = peers.iter().find(|info| info.peer == peer);
        info.map_or(Ipv4Addr::UNSPECIFIED.into(), |info| {
            Origin::of(&info.address).address()
        })
    }

    pub(crate) fn set_peers(&self, peers: Vec<PeerInfo>) {
        *lock(&self.peers) = peers;
    }

    pub(crate) fn set_rtt(&self, peer: Peer, rtt: std::time::Duration) {
        if let Some(info) = lock(&self.peers).iter_mut().find(|info| info.peer == peer) {
            info.rtt = Some(rtt);
        }
    }

    pub(crate) fn listening(&self) -> Vec<Multiaddr> {
        lock(&self.listening).clone()
    }

    pub(crate) fn set_listening(&self, addresses: Vec<Multiaddr>) {
        *lock(&self.listening) = addresses;
    }

    pub(crate) fn prefer(&self, peers: Vec<Peer>) {
        *lock(&self.preferred) = (peers, true);
    }

    pub(crate) fn take_preferred(&self) -> Option<Vec<Peer>> {
        let (peers, is_new) = &mut *lock(&self.preferred);
        let with_stand_in = |peer: &Peer| [Some(*peer), self.stand_in(&peer.public_key())];
        std::mem::take(is_new).then(|| peers.iter().flat_map(with_stand_in).flatten().collect())
    }

    pub(crate) fn set_stand_ins(&self, nodes: HashMap<PublicKey, Peer>) {
        let validators = nodes
            .iter()
            .map(|(key, peer)| (peer.public_key(), *key))
            .collect();
        *lock(&self.stand_ins) = StandIns { nodes, validators };
        lock(&self.preferred).1 = true;
        self.links.send_modify(|_| ());
    }

    pub(crate) fn stand_in(&self, validator: &PublicKey) -> Option<Peer> {
        lock(&self.stand_ins).nodes.get(validator).copied()
    }

    pub(crate) fn stands_for(&self, node: &PublicKey) -> Option<PublicKey> {
        lock(&self.stand_ins).validators.get(node).copied()
    }
}
