//! What the handle and the network task exchange: commands, and the state that both see.

use crate::{
    direct::Link,
    error::RequestError,
    faults::Fault,
    frames::EncodedRequest,
    gossip::{Channel, GossipId, PublishOutcome, Verdict},
    lock,
    metrics::Counters,
    origin::Origin,
    peer::{Peer, PeerInfo},
};
use libp2p::Multiaddr;
use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Mutex,
};
use tokio::sync::{mpsc, oneshot, watch};

/// A command to the network task.
pub(crate) enum Command {
    Publish {
        channel: Channel,
        data: Vec<u8>,
        done: oneshot::Sender<PublishOutcome>,
    },
    Verdict {
        id: GossipId,
        from: Peer,
        verdict: Verdict,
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
    Stop {
        done: oneshot::Sender<()>,
    },
}

/// The task's ends of the two command queues.
pub(crate) struct CommandQueues {
    pub(crate) commands: mpsc::Receiver<Command>,
    pub(crate) bulk: mpsc::Receiver<Command>,
}

/// The state that the handle and the network task share.
#[derive(Default)]
pub(crate) struct SharedState {
    pub(crate) counters: Counters,
    pub(crate) links: watch::Sender<Vec<Link>>,
    peers: Mutex<Vec<PeerInfo>>,
    listening: Mutex<Vec<Multiaddr>>,
    /// The last argument of [`crate::Network::prefer`], until the task takes it.
    preferred: Mutex<Option<Vec<Peer>>>,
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

    pub(crate) fn listening(&self) -> Vec<Multiaddr> {
        lock(&self.listening).clone()
    }

    pub(crate) fn set_listening(&self, addresses: Vec<Multiaddr>) {
        *lock(&self.listening) = addresses;
    }

    pub(crate) fn prefer(&self, peers: Vec<Peer>) {
        *lock(&self.preferred) = Some(peers);
    }

    pub(crate) fn take_preferred(&self) -> Option<Vec<Peer>> {
        lock(&self.preferred).take()
    }
}
