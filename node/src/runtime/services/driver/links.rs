//! Translates between the core's peers and the network's streams, and encodes what is sent.

use crate::replica::message::Message;
use ledger::{codec, keys::PublicKey};
use node_network::{Needs, Packet, PeerLink, Route, Transmission};
use p2p::{Bulk, DirectLink, Fault, Link, Network, Peer};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// Proposals and decided blocks whose encodings are kept. Each may have 2 MiB.
const ENCODED_MAX: usize = 4;

/// The messages and the bytes of each kind that the core has sent.
#[derive(Clone, Debug, Default)]
pub struct SentCounts(pub BTreeMap<&'static str, (u64, u64)>);

impl SentCounts {
    fn add(&mut self, kind: &'static str, copies: usize, bytes: usize) {
        let (messages, total) = self.0.entry(kind).or_default();
        *messages += copies as u64;
        *total += (copies * bytes) as u64;
    }
}

struct ConnectedPeer {
    peer: Peer,
    direct: Option<DirectLink>,
    link: PeerLink,
}

#[derive(Default)]
struct PendingWrite {
    messages: Vec<Arc<[u8]>>,
    bulk: Vec<Bulk>,
}

pub struct PeerStreams {
    network: Network,
    peers: BTreeMap<PublicKey, ConnectedPeer>,
    writes: BTreeMap<PublicKey, PendingWrite>,
    /// The encodings of the newest proposals and decided blocks, so that all peers share one copy.
    proposals: VecDeque<(Arc<Packet>, Arc<[u8]>)>,
    pub sent: SentCounts,
}

impl PeerStreams {
    pub fn new(network: Network) -> Self {
        Self {
            network,
            peers: BTreeMap::new(),
            writes: BTreeMap::new(),
            proposals: VecDeque::new(),
            sent: SentCounts::default(),
        }
    }

    pub fn peer(&self, key: &PublicKey) -> Option<Peer> {
        Some(self.peers.get(key)?.peer)
    }

    pub fn links(&self) -> Vec<PeerLink> {
        self.peers.values().map(|peer| peer.link.clone()).collect()
    }

    /// Replaces the peers, and describes them for the core.
    pub fn replace(&mut self, links: Vec<Link>) -> Vec<PeerLink> {
        let describe = |link: Link| {
            let key = self.network.key_of(link.peer);
            let described = PeerLink {
                key,
                is_configured: link.is_configured,
                stream: link.direct.as_ref().map(|direct| direct.serial),
                needs: self.needs_of(&key, &link),
            };
            (
                key,
                ConnectedPeer {
                    peer: link.peer,
                    direct: link.direct,
                    link: described,
                },
            )
        };
        self.peers = links.into_iter().map(describe).collect();
        self.links()
    }

    /// Decodes a greeting only if it is new.
    fn needs_of(&self, key: &PublicKey, link: &Link) -> Option<Arc<Needs>> {
        let greeting = &link.direct.as_ref()?.greeting;
        if let Some(known) = self.peers.get(key)
            && known
                .direct
                .as_ref()
                .is_some_and(|old| Arc::ptr_eq(&old.greeting, greeting))
        {
            return known.link.needs.clone();
        }
        if greeting.is_empty() {
            return None;
        }
        let malformed = |_| self.network.penalize(link.peer, Fault::Malformed);
        Needs::decode(greeting)
            .map(Arc::new)
            .map_err(malformed)
            .ok()
    }

    fn stream(&self, key: &PublicKey) -> Option<&DirectLink> {
        self.peers.get(key)?.direct.as_ref()
    }

    pub fn route(&mut self, route: Route) {
        match route {
            Route::Direct(peers, packets) => {
                packets.iter().for_each(|packet| self.queue(&peers, packet))
            }
            Route::Greeting(peer, needs) => {
                let bytes = needs.encode();
                self.sent.add("greeting", 1, bytes.len());
                if let Some(stream) = self.stream(&peer)
                    && let Err(error) = self.network.set_greeting(stream, &bytes)
                {
                    tracing::warn!(%error, "cannot greet a peer");
                }
            }
        }
    }

    pub fn transmit(&mut self, peer: PublicKey, transmission: Transmission) {
        let bulk = match transmission {
            Transmission::Packet(packet) => return self.queue(&[peer], &packet),
            Transmission::Probe(number) => Bulk::Probe(number),
            Transmission::Piece {
                number,
                envelope,
                range,
            } => {
                self.sent.add("envelope", 1, range.len());
                Bulk::Piece {
                    number,
                    envelope,
                    range,
                }
            }
        };
        self.writes.entry(peer).or_default().bulk.push(bulk);
    }

    fn queue(&mut self, peers: &[PublicKey], packet: &Arc<Packet>) {
        let bytes = self.encode(packet);
        self.sent.add(packet.kind(), peers.len(), bytes.len());
        for peer in peers {
            self.writes
                .entry(*peer)
                .or_default()
                .messages
                .push(Arc::clone(&bytes));
        }
    }

    pub fn flush(&mut self) {
        for (peer, write) in std::mem::take(&mut self.writes) {
            let Some(stream) = self.stream(&peer) else {
                continue;
            };
            if !write.bulk.is_empty() {
                self.network.send_bulk(stream, &write.bulk);
            }
            if !write.messages.is_empty() {
                self.network.send(stream, &write.messages);
            }
        }
    }

    fn encode(&mut self, packet: &Arc<Packet>) -> Arc<[u8]> {
        let mut known = self.proposals.iter();
        if let Some((_, bytes)) = known.find(|(known, _)| Arc::ptr_eq(known, packet)) {
            return Arc::clone(bytes);
        }
        let bytes: Arc<[u8]> = codec::encode(&**packet).into();
        if matches!(
            **packet,
            Packet::Message(Message::Proposal(..)) | Packet::Decided(_)
        ) {
            self.proposals.truncate(ENCODED_MAX - 1);
            self.proposals
                .push_front((Arc::clone(packet), Arc::clone(&bytes)));
        }
        bytes
    }
}
