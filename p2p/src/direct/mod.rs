//! Direct streams: consensus messages go to one peer, in order, and are not forwarded.
//!
//! Each side of a connection opens one stream, and keeps it. Besides messages it carries
//! *greetings*, of which only the last one counts and is never dropped. A peer without these streams
//! only sends and answers requests. `docs/internals/formats.md` has the frames.
//!
//! A stream also carries [`Bulk`] data. This module joins the pieces of an envelope, and answers
//! probes. The node decides how much to send.
//!
//! Two nodes that dial each other have two connections, and use one. Two processes with one key
//! both get everything, so that their double signing comes to light, and both are told of each other.

mod frame;
mod handler;
mod outbox;
#[cfg(test)]
mod tests;

pub use frame::GREETING_BYTES_MAX;
pub use outbox::Bulk;

use crate::peer::Peer;
use frame::{DirectFrame, Instance, PartialEnvelope};
use handler::{DirectHandler, StreamEvent};
use ledger::hash::ChainId;
use libp2p::{
    Multiaddr, PeerId, StreamProtocol,
    core::{Endpoint, transport::PortUse},
    swarm::{ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, ToSwarm},
};
use outbox::Outbox;
use std::{
    collections::{HashMap, VecDeque, hash_map::RandomState},
    convert::Infallible,
    hash::BuildHasher,
    sync::Arc,
    task::{Context, Poll},
};

/// A connected peer, and its direct stream.
#[derive(Clone, Debug)]
pub struct Link {
    pub peer: Peer,
    pub is_configured: bool,
    /// `None` if the peer gets no messages, or has not identified itself yet.
    pub direct: Option<DirectLink>,
}

#[derive(Clone, Debug)]
pub struct DirectLink {
    /// Higher for a newer stream. When it changes, the peer may lack all that was sent before.
    pub serial: u64,
    /// The peer's last greeting. It is not verified, and empty at first.
    pub greeting: Arc<[u8]>,
    pub(crate) outboxes: Vec<Arc<Outbox>>,
}

#[derive(Debug)]
pub(crate) enum DirectEvent {
    Message(PeerId, Vec<u8>),
    Envelope(PeerId, Vec<u8>),
    Acknowledged(PeerId, u64),
    /// A probe, or a piece that completes no envelope. It only counts against the peer's rate.
    Handled(PeerId),
    Malformed(PeerId),
    /// The peer is also connected to another process with this node's key.
    SharedKey(PeerId),
    /// [`Direct::link`] gives another result.
    Changed(PeerId),
}

struct DirectConnection {
    id: ConnectionId,
    outbox: Arc<Outbox>,
    /// The process at the other end and the serial number, once it has greeted.
    greeted: Option<(Instance, u64)>,
    partial: PartialEnvelope,
}

#[derive(Default)]
struct DirectPeer {
    connections: Vec<DirectConnection>,
    greeting: Arc<[u8]>,
}

/// The direct streams of all connections. The limit on connections bounds them.
pub(crate) struct Direct {
    pub(crate) protocol: StreamProtocol,
    instance: Instance,
    serial: u64,
    /// Connections that another behaviour may still refuse. libp2p decides on one at a time.
    opening: Option<DirectConnection>,
    peers: HashMap<PeerId, DirectPeer>,
    events: VecDeque<DirectEvent>,
}

impl Direct {
    pub(crate) fn new(chain: &ChainId) -> Result<Self, String> {
        let protocol = StreamProtocol::try_from_owned(format!("/tintype/direct/1/{chain}"));
        Ok(Self {
            protocol: protocol.map_err(|error| error.to_string())?,
            instance: RandomState::new().hash_one(chain).to_be_bytes(),
            serial: 0,
            opening: None,
            peers: HashMap::new(),
            events: VecDeque::new(),
        })
    }

    pub(crate) fn has_stream(&self, peer: &PeerId) -> bool {
        let peer = self.peers.get(peer);
        peer.is_some_and(|peer| peer.connections.iter().any(|c| c.greeted.is_some()))
    }

    pub(crate) fn link(&self, peer: &PeerId) -> Option<DirectLink> {
        let peer = self.peers.get(peer)?;
        let greeted = peer.connections.iter();
        let mut used: Vec<_> = greeted
            .filter_map(|c| Some((c.greeted?, &c.outbox)))
            .collect();
        used.sort_by_key(|(greeted, _)| *greeted);
        used.dedup_by_key(|((instance, _), _)| *instance);
        Some(DirectLink {
            serial: used.iter().map(|((_, serial), _)| *serial).max()?,
            greeting: Arc::clone(&peer.greeting),
            outboxes: used.iter().map(|(_, outbox)| Arc::clone(outbox)).collect(),
        })
    }

    fn open(&mut self, id: ConnectionId) -> DirectHandler {
        let outbox = Arc::new(Outbox::new(self.instance));
        let handler = DirectHandler::new(self.protocol.clone(), Arc::clone(&outbox));
        self.opening = Some(DirectConnection {
            id,
            outbox,
            greeted: None,
            partial: PartialEnvelope::default(),
        });
        handler
    }

    fn close(&mut self, peer: PeerId, id: ConnectionId) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.connections.retain(|connection| connection.id != id);
            if known.connections.is_empty() {
                self.peers.remove(&peer);
            }
            self.events.push_back(DirectEvent::Changed(peer));
        }
    }

    fn connection(&mut self, peer: &PeerId, id: ConnectionId) -> Option<&mut DirectConnection> {
        let mut connections = self.peers.get_mut(peer)?.connections.iter_mut();
        connections.find(|connection| connection.id == id)
    }

    fn on_greeting(&mut self, from: (PeerId, ConnectionId), instance: Instance, greeting: &[u8]) {
        let Some(peer) = self.peers.get_mut(&from.0) else {
            return;
        };
        for connection in peer.connections.iter_mut().filter(|c| c.id == from.1) {
            self.serial += 1;
            connection.greeted.get_or_insert((instance, self.serial));
        }
        // A second connection begins with an empty one, too.
        if !greeting.is_empty() {
            peer.greeting = greeting.into();
        }
    }
}

impl NetworkBehaviour for Direct {
    type ConnectionHandler = DirectHandler;
    type ToSwarm = DirectEvent;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<DirectHandler, ConnectionDenied> {
        Ok(self.open(id))
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<DirectHandler, ConnectionDenied> {
        Ok(self.open(id))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(opened) => {
                if let Some(connection) = self.opening.take_if(|c| c.id == opened.connection_id) {
                    let peer = self.peers.entry(opened.peer_id).or_default();
                    peer.connections.push(connection);
                }
            }
            FromSwarm::ConnectionClosed(closed) => self.close(closed.peer_id, closed.connection_id),
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: StreamEvent) {
        match event {
            StreamEvent::Frames(frames) => {
                let mut is_changed = false;
                for frame in frames {
                    match frame {
                        DirectFrame::Message(data) => {
                            self.events.push_back(DirectEvent::Message(peer, data));
                        }
                        DirectFrame::Greeting(instance, greeting) => {
                            self.on_greeting((peer, id), instance, &greeting);
                            is_changed = true;
                        }
                        DirectFrame::Piece(header, bytes) => {
                            let connection = self.connection(&peer, id);
                            let whole = connection.and_then(|c| c.partial.add(header, bytes));
                            self.events.push_back(match whole {
                                Some(envelope) => DirectEvent::Envelope(peer, envelope),
                                None => DirectEvent::Handled(peer),
                            });
                        }
                        DirectFrame::SharedKey => {
                            self.events.push_back(DirectEvent::SharedKey(peer))
                        }
                        DirectFrame::Probe(number) => {
                            if let Some(connection) = self.connection(&peer, id) {
                                connection.outbox.acknowledge(number);
                            }
                            self.events.push_back(DirectEvent::Handled(peer));
                        }
                        DirectFrame::Acknowledgement(number) => {
                            self.events
                                .push_back(DirectEvent::Acknowledged(peer, number));
                        }
                    }
                }
                self.events
                    .extend(is_changed.then_some(DirectEvent::Changed(peer)));
            }
            StreamEvent::Ended { is_malformed } => {
                self.events
                    .extend(is_malformed.then_some(DirectEvent::Malformed(peer)));
                self.close(peer, id);
            }
        }
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<DirectEvent, Infallible>> {
        // The swarm polls again after each event that it passes to this behaviour.
        let event = self.events.pop_front().map(ToSwarm::GenerateEvent);
        event.map_or(Poll::Pending, Poll::Ready)
    }
}
