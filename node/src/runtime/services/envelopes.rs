//! Connects the [`EnvelopeSender`] with the network: tells it the peers, and sends what it has for them.
//!
//! The replica's thread and the network's thread both call it. So a link stays busy while the replica
//! executes a block.

use super::replica_handle::{ReplicaHandle, ReplicaRequest};
use crate::{
    replica::{
        envelope_sender::{EnvelopePeer, EnvelopeRoute, EnvelopeSender, Outgoing, Transmission},
        message::GossipNotice,
        router::Packet,
    },
    runtime::lock,
};
use ledger::{
    codec,
    hash::ChainId,
    keys::{PublicKey, SecretKey, Signature},
};
use p2p::{Bulk, Channel, DirectLink, Link, Network, Peer};
use std::{
    collections::{HashMap, HashSet},
    convert::Infallible,
    sync::Mutex,
    time::{Duration, Instant},
};

/// The least time between two updates of the peers.
const LINKS_PAUSE: Duration = Duration::from_millis(20);
/// Envelopes of direct streams that are remembered. When there are more, all are forgotten.
const DIRECT_REMEMBERED_MAX: usize = 1 << 14;

pub struct Envelopes {
    network: Network,
    replica: ReplicaHandle,
    started: Instant,
    sending: Mutex<Sending>,
    /// The signatures of envelopes that were sent or received on a direct stream. Gossipsub does not
    /// know these, so it does not recognise a relayed copy as a duplicate.
    direct: Mutex<HashSet<Signature>>,
}

struct Sending {
    sender: EnvelopeSender,
    streams: HashMap<PublicKey, DirectLink>,
}

impl Envelopes {
    pub fn new(network: Network, replica: ReplicaHandle, key: SecretKey, chain: ChainId) -> Self {
        let sending = Sending {
            sender: EnvelopeSender::new(key, chain),
            streams: HashMap::new(),
        };
        Self {
            network,
            replica,
            started: Instant::now(),
            sending: Mutex::new(sending),
            direct: Mutex::default(),
        }
    }

    /// Calls the sender with the time, and sends all that is due.
    pub fn update<T>(&self, act: impl FnOnce(&mut EnvelopeSender, Duration) -> T) -> T {
        let mut sending = lock(&self.sending);
        let now = self.started.elapsed();
        let result = act(&mut sending.sender, now);
        let outgoing = sending.sender.poll(now);
        self.send(&sending.streams, outgoing);
        result
    }

    /// Calls the sender with the time, and sends nothing.
    pub fn read<T>(&self, read: impl FnOnce(&mut EnvelopeSender, Duration) -> T) -> T {
        read(&mut lock(&self.sending).sender, self.started.elapsed())
    }

    /// When to call [`Self::update`] at the latest.
    pub fn next_tick(&self) -> Option<Instant> {
        self.read(|sender, _| Some(self.started + sender.next_tick()?))
    }

    pub fn set_behind(&self, is_behind: bool) {
        self.update(|sender, _| sender.set_behind(is_behind));
        self.wake_replica();
    }

    pub fn saturated_links(&self) -> Vec<PublicKey> {
        self.read(|sender, now| sender.saturated_links(now))
    }

    pub fn acknowledge(&self, peer: Peer, probe: u64) {
        let peer = self.network.key_of(peer);
        self.update(|sender, now| sender.acknowledge(&peer, probe, now));
        self.wake_replica();
    }

    pub fn receive(&self, peer: Peer, notice: GossipNotice) {
        let peer = self.network.key_of(peer);
        match self.update(|sender, now| sender.receive(peer, notice, now)) {
            Some(input) => self.replica.input(input),
            None => self.wake_replica(),
        }
    }

    fn wake_replica(&self) {
        if self.read(|sender, _| sender.has_awaited_credit()) {
            self.replica.send(ReplicaRequest::Wake);
        }
    }

    /// Keeps the sender's list of peers up to date.
    pub async fn follow_links(&self) -> Infallible {
        let mut links = self.network.links();
        loop {
            let current = links.borrow_and_update().clone();
            self.set_links(current);
            tokio::time::sleep(LINKS_PAUSE).await;
            if links.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    fn set_links(&self, links: Vec<Link>) {
        let peers = links.iter().filter_map(|l| self.describe(l)).collect();
        let stream = |link: Link| Some((self.network.key_of(link.peer), link.direct?));
        let streams = links.into_iter().filter_map(stream).collect();
        {
            let mut sending = lock(&self.sending);
            sending.streams = streams;
            sending.sender.set_peers(peers, self.started.elapsed());
        }
        self.update(|_, _| ());
        self.wake_replica();
    }

    fn describe(&self, link: &Link) -> Option<EnvelopePeer> {
        let route = match &link.direct {
            _ if link.protocol? < p2p::PACING_VERSION => EnvelopeRoute::Older,
            Some(direct) if !link.is_flooding => EnvelopeRoute::Direct(direct.serial),
            _ => EnvelopeRoute::Gossipsub,
        };
        Some(EnvelopePeer {
            key: self.network.key_of(link.peer),
            is_configured: link.is_configured,
            route,
        })
    }

    fn send(&self, streams: &HashMap<PublicKey, DirectLink>, outgoing: Outgoing) {
        for signature in outgoing.sealed {
            self.remember_direct(signature);
        }
        for envelope in outgoing.published {
            self.publish(envelope.to_vec());
        }
        for to_one_peer in outgoing.direct.chunk_by(|a, b| a.0 == b.0) {
            let Some(stream) = streams.get(&to_one_peer[0].0) else {
                continue;
            };
            let mut bulk = Vec::new();
            for (_, transmission) in to_one_peer {
                match transmission.clone() {
                    Transmission::Piece {
                        number,
                        envelope,
                        range,
                    } => bulk.push(Bulk::Piece {
                        number,
                        envelope,
                        range,
                    }),
                    Transmission::Probe(number) => bulk.push(Bulk::Probe(number)),
                    Transmission::Notice(notice) => {
                        let packet = codec::encode(&Packet::Notice(notice));
                        self.network.send(stream, &[packet.into()]);
                    }
                }
            }
            self.network.send_bulk(stream, &bulk);
        }
    }

    /// Gives an encoded envelope to gossipsub.
    pub fn publish(&self, envelope: Vec<u8>) {
        if let Err(error) = self.network.publish(Channel::Transactions, envelope) {
            tracing::warn!(%error, "cannot gossip transactions");
        }
    }

    pub fn remember_direct(&self, signature: Signature) {
        let mut direct = lock(&self.direct);
        if direct.len() >= DIRECT_REMEMBERED_MAX {
            direct.clear();
        }
        direct.insert(signature);
    }

    /// Whether an envelope from gossipsub is its first copy of one that went on a direct stream.
    pub fn is_copy_of_direct(&self, signature: &Signature) -> bool {
        lock(&self.direct).remove(signature)
    }
}
