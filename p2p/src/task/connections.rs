//! Tracks the connected peers, and disconnects unwanted ones.

use super::Task;
use crate::{
    direct::Link,
    event::Event,
    faults::{Fault, Outcome},
    lock,
    metrics::{add, set},
    peer::{Peer, PeerInfo, can_know, is_dialable, split_identity},
    versions::{NAME_VERSION, PEER_PROTOCOL, Software, chain_name, offers},
};
use libp2p::{
    Multiaddr, PeerId,
    core::ConnectedPoint,
    identify, ping,
    swarm::{ConnectionError, ConnectionId},
};
use std::{
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

/// The maximum time for a peer to identify itself.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(10);
/// After this time an identified peer counts as connected, even if it has not subscribed to gossip.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(2);
/// A connection whose direct stream has failed is replaced from this age on.
const STREAM_TIMEOUT: Duration = Duration::from_secs(20);
/// With more peers, their links are published once per tick, because each greeting changes them.
/// Further configured peers are also not asked for addresses when they connect.
const FEW_PEERS: usize = 16;
/// A peer of another chain or version stays connected for this time, so that it can also detect the mismatch, and the
/// operators of both sides are informed.
const REFUSAL_DELAY: Duration = Duration::from_millis(500);
/// How long a peer that lacks this version is reported. It dials again long before.
const OUTDATED_REPORTED_FOR: Duration = Duration::from_secs(30);
/// A connection is closed as dead after this many consecutive lost pings.
const PINGS_LOST_MAX: u32 = 3;
/// The maximum length of the protocol version that is reported for a peer of another chain.
const THEIRS_CHARS_MAX: usize = 120;

struct Connection {
    id: ConnectionId,
    address: Multiaddr,
    outbound: bool,
    pings_lost: u32,
}

struct ConnectedPeer {
    peer: Peer,
    connections: Vec<Connection>,
    since: Instant,
    /// Set when the peer has identified itself.
    software: Option<Software>,
    subscribed: bool,
    announced: bool,
    /// Whether both sides have direct streams.
    expects_stream: bool,
    /// Set if the peer is refused: when it will be disconnected.
    disconnect_at: Option<Instant>,
    rtt: Option<Duration>,
    /// The addresses that the peer claims to listen on.
    listen_addresses: Vec<Multiaddr>,
}

/// All connected peers. The limit on connections bounds them.
#[derive(Default)]
pub(super) struct Connections(HashMap<PeerId, ConnectedPeer>);

impl Connections {
    pub(super) fn contains(&self, peer: &PeerId) -> bool {
        self.0.contains_key(peer)
    }

    pub(super) fn dialled(&self) -> usize {
        let is_dialled = |peer: &&ConnectedPeer| peer.connections.iter().any(|c| c.outbound);
        self.0.values().filter(is_dialled).count()
    }

    /// The peers that this node has dialled, and that are not announced yet.
    pub(super) fn opening(&self) -> usize {
        let new = self
            .0
            .values()
            .filter(|peer| !peer.announced && peer.since.elapsed() < IDENTIFY_TIMEOUT / 2);
        new.filter(|peer| peer.connections.iter().any(|c| c.outbound))
            .count()
    }

    /// The addresses that the announced peers listen on.
    pub(super) fn listening(&self) -> impl Iterator<Item = (PeerId, &[Multiaddr])> {
        let announced = self.0.iter().filter(|(_, connected)| connected.announced);
        announced.map(|(peer, connected)| (*peer, connected.listen_addresses.as_slice()))
    }

    /// The remote address of a peer's connection.
    pub(super) fn address(&self, peer: &PeerId) -> Option<&Multiaddr> {
        let connection = self.0.get(peer)?.connections.first()?;
        Some(&connection.address)
    }

    pub(super) fn peer_infos(&self) -> Vec<PeerInfo> {
        let announced = self.0.values().filter(|connected| connected.announced);
        let mut infos: Vec<_> = announced
            .filter_map(|connected| {
                let connection = connected.connections.first()?;
                Some(PeerInfo {
                    peer: connected.peer,
                    address: connection.address.clone(),

                    outbound: connection.outbound,
                    rtt: connected.rtt,
                    software: connected.software.clone(),
                })
            })
            .collect();
        infos.sort_by_key(|info| info.peer);
        infos
    }

    fn open_count(&self) -> usize {
        self.0.values().map(|peer| peer.connections.len()).sum()
    }
}

impl Task {
    pub(super) fn on_established(
        &mut self,
        id: PeerId,
        connection: ConnectionId,
        endpoint: &ConnectedPoint,
    ) {
        let address = split_identity(endpoint.get_remote_address().clone()).0;
        self.on_dial_succeeded(connection, id, address.clone());
        let Some(peer) = Peer::from_id(id) else {
            tracing::debug!(peer = %id, "a peer without an Ed25519 key is disconnected");
            self.disconnect(id);
            return;
        };
        self.reserve_handshakes(id, address.clone());
        let connected = self
            .connections
            .0
            .entry(id)
            .or_insert_with(|| ConnectedPeer {
                peer,
                connections: Vec::new(),
                since: Instant::now(),
                software: None,
                subscribed: false,
                announced: false,
                expects_stream: false,
                disconnect_at: None,
                rtt: None,
                listen_addresses: Vec::new(),
            });
        connected.connections.push(Connection {
            id: connection,
            address,
            outbound: endpoint.is_dialer(),
            pings_lost: 0,
        });
        add(&self.shared.counters.connections_opened, 1);
        self.update_metrics();
    }

    pub(super) fn on_closed(
        &mut self,
        id: PeerId,
        connection: ConnectionId,
        cause: Option<&ConnectionError>,
    ) {
        let Some(connected) = self.connections.0.get_mut(&id) else {
            return;
        };
        let Some(at) = connected
            .connections
            .iter()
            .position(|c| c.id == connection)
        else {
            return;
        };
        let Connection { address, .. } = connected.connections.swap_remove(at);
        if connected.connections.is_empty()
            && let Some(connected) = self.connections.0.remove(&id)
        {
            let cause = cause.map(ToString::to_string);
            tracing::debug!(peer = %id, cause, "disconnected");
            if connected.announced {
                self.connection_events.disconnected(connected.peer);
                for address_hint in connected.listen_addresses {
                    self.on_address_hint(id, &address, id, address_hint);
                }
            }
            self.on_disconnected(&id, Instant::now());
        }
        self.update_metrics();
    }

    fn update_metrics(&mut self) {
        set(
            &self.shared.counters.connections_open,
            self.connections.open_count(),
        );
        self.update_peers();
        self.update_links();
    }

    pub(super) fn update_links(&mut self) {
        self.has_new_links = true;
        if self.connections.0.len() <= FEW_PEERS {
            self.publish_links();
        }
    }

    pub(super) fn publish_links(&mut self) {
        if !std::mem::take(&mut self.has_new_links) {
            return;
        }
        let streams = self.swarm.behaviour().direct.inner.as_ref();
        let announced = self.connections.0.iter().filter(|(_, c)| c.announced);
        let configured: BTreeSet<PeerId> = self.dialing.configured.peers().collect();
        let links = announced.map(|(id, connected)| Link {
            peer: connected.peer,
            is_configured: configured.contains(id),
            direct: streams
                .filter(|_| connected.software.is_some())
                .and_then(|streams| streams.link(id)),
        });
        self.shared.links.send_replace(links.collect());
    }

    pub(super) fn on_identify(&mut self, event: identify::Event) {
        let identify::Event::Received { peer_id, info, .. } = event else {
            return;
        };
        let software = Software::from_agent(&info.agent_version);
        if !offers(&info.protocols, NAME_VERSION, &self.chain) {
            return self.on_wrong_chain(peer_id, &info.protocol_version);
        }
        if !offers(&info.protocols, PEER_PROTOCOL, &self.chain) {
            return self.on_outdated(peer_id, software);
        }
        let Some(connected) = self.connections.0.get_mut(&peer_id) else {
            return;
        };
        let streams = self.swarm.behaviour().direct.inner.as_ref();
        connected.expects_stream =
            streams.is_some_and(|own| info.protocols.contains(&own.protocol));
        connected.software = Some(software);
        let from = connected.connections.first().map(|c| c.address.clone());
        connected.listen_addresses = info
            .listen_addrs
            .into_iter()
            .map(|address| split_identity(address).0)
            .filter(is_dialable)
            .filter(|address| from.as_ref().is_some_and(|from| can_know(from, address)))
            .take(crate::address_book::ADDRESSES_MAX)
            .collect();
        self.update_peers();
        self.update_links();
        // An upgraded peer is no longer outdated.
        lock(&self.shared.outdated).take_if(|(peer, ..)| peer.id() == peer_id);
        self.announce_if_ready(peer_id);
    }

    /// Disconnects a peer soon. Returns it unless that is planned already.
    fn refuse_peer(&mut self, id: PeerId) -> Option<Peer> {
        let connected = self.connections.0.get_mut(&id)?;
        if connected.disconnect_at.is_some() {
            return None;
        }
        connected.disconnect_at = Some(Instant::now() + REFUSAL_DELAY);
        self.dialing.forget(&id);
        Some(connected.peer)
    }

    fn on_outdated(&mut self, id: PeerId, software: Software) {
        let Some(peer) = self.refuse_peer(id) else {
            return;
        };
        self.swarm.behaviour_mut().refusals.send_request(&id, ());
        // Anybody can claim an old release, which must not make this node look unhealthy.
        let has_peers = self.connections.0.values().any(|c| c.software.is_some());
        let (now, mut reported) = (Instant::now(), lock(&self.shared.outdated));
        let is_notable = self.dialing.is_preferred(&id) || !has_peers;
        let version = &software.version;
        let why = "refusing a peer whose release is too old: it must be upgraded";
        if is_notable && reported.as_ref().is_none_or(|(.., until)| *until <= now) {
            tracing::warn!(%peer, %version, needs = PEER_PROTOCOL, "{why}");
        } else {
            tracing::info!(%peer, %version, needs = PEER_PROTOCOL, "{why}");
        }
        if is_notable {
            *reported = Some((peer, software, now + OUTDATED_REPORTED_FOR));
        }
    }

    fn on_wrong_chain(&mut self, id: PeerId, theirs: &str) {
        let Some(peer) = self.refuse_peer(id) else {
            return;
        };
        let theirs: String = theirs.chars().take(THEIRS_CHARS_MAX).collect();
        let ours = chain_name(&self.chain);
        if self.dialing.is_configured(&id) {
            tracing::warn!(%peer, %theirs, %ours, "a configured peer belongs to another chain");
        } else {
            tracing::info!(%peer, %theirs, %ours, "a peer belongs to another chain");
        }
        // This event may be dropped. The peer will dial again and be reported again.
        let _ = self.events.try_send(Event::WrongChain { peer, theirs });
    }

    pub(super) fn on_subscribed(&mut self, id: PeerId) {
        if let Some(connected) = self.connections.0.get_mut(&id) {
            connected.subscribed = true;
            self.announce_if_ready(id);
        }
    }

    fn announce_if_ready(&mut self, id: PeerId) {
        let ready =
            |connected: &ConnectedPeer| connected.software.is_some() && connected.subscribed;
        if self.connections.0.get(&id).is_some_and(ready) {
            self.announce(id);
        }
    }

    /// Sends the event that a peer is connected, unless this was done before. Any message on a protocol of this chain
    /// identifies the peer as well as identify does, so it may arrive first.
    pub(super) fn announce(&mut self, id: PeerId) -> Option<Peer> {
        let connected = self.connections.0.get_mut(&id)?;
        if connected.disconnect_at.is_some() {
            return None;
        }
        let peer = connected.peer;
        if !connected.announced {
            connected.announced = true;
            tracing::debug!(peer = %id, "connected");
            // First, so that whoever receives the event finds the peer in the list.
            self.update_peers();
            self.update_links();
            self.connection_events.connected(peer);
            self.connection_events.flush(&self.events);
            self.dialing.on_connected(&id);
            // Many configured peers mostly know the same addresses.
            if self.connections.0.len() <= FEW_PEERS || !self.dialing.is_configured(&id) {
                self.ask_for_peers(id);
            }
        }
        Some(peer)
    }

    pub(super) fn on_ping(&mut self, event: &ping::Event) {
        let Some(connected) = self.connections.0.get_mut(&event.peer) else {
            return;
        };
        let Some(connection) = connected
            .connections
            .iter_mut()
            .find(|c| c.id == event.connection)
        else {
            return;
        };
        match &event.result {
            Ok(rtt) => {
                connection.pings_lost = 0;
                connected.rtt = Some(*rtt);
                self.shared.set_rtt(connected.peer, *rtt);
            }
            Err(ping::Failure::Unsupported) => {}
            Err(_) => {
                connection.pings_lost += 1;
                if connection.pings_lost >= PINGS_LOST_MAX {
                    tracing::debug!(peer = %event.peer, "closing a dead connection");
                    self.swarm.close_connection(event.connection);
                }
            }
        }
    }

    /// Disconnects peers that have not identified themselves in time, and refused ones. Announces identified
    /// peers that do not subscribe to gossip.
    pub(super) fn check_new_peers(&mut self, now: Instant) {
        let (mut unwanted, mut without_gossip) = (Vec::new(), Vec::new());
        for (id, connected) in &self.connections.0 {
            let age = now.saturating_duration_since(connected.since);
            let is_silent =
                connected.software.is_none() && !connected.announced && age >= IDENTIFY_TIMEOUT;
            let streams = self.swarm.behaviour().direct.inner.as_ref();
            let lacks_stream = connected.expects_stream
                && age >= STREAM_TIMEOUT
                && self.shared.admission.admits(id)
                && streams.is_some_and(|all| !all.has_stream(id));
            if is_silent || lacks_stream || connected.disconnect_at.is_some_and(|at| at <= now) {
                unwanted.push(*id);
            } else if connected.software.is_some()
                && !connected.announced
                && age >= SUBSCRIBE_TIMEOUT
            {
                without_gossip.push(*id);
            }
        }
        for id in unwanted {
            tracing::debug!(peer = %id, "disconnecting a peer that is refused or has not identified itself");
            self.disconnect(id);
        }
        for id in without_gossip {
            self.announce(id);
        }
    }

    pub(super) fn penalize(&mut self, id: PeerId, fault: Fault) {
        // Faults in messages that a peer sent before it was blocked do not count again.
        if id == self.local || self.faults.is_blocked(&id) {
            return;
        }
        // A newer program may rightly send what this one cannot decode. Lying about that gains
        // an attacker no more than a new key does.
        let software = self
            .connections
            .0
            .get(&id)
            .and_then(|c| c.software.as_ref());
        let is_newer = software.is_some_and(|theirs| theirs.chain_protocol > self.chain_protocol);
        if is_newer && matches!(fault, Fault::Malformed | Fault::Rejected) {
            tracing::debug!(peer = %id, ?fault, "not counted against a peer with a newer binary");
            return;
        }
        let Outcome::Block { forgotten } = self.faults.count(id, fault, Instant::now()) else {
            tracing::info!(peer = %id, ?fault, "fault of a peer");
            return;
        };
        tracing::warn!(peer = %id, ?fault, for_ = ?self.limits.block_for, "blocking a peer");
        add(&self.shared.counters.peers_blocked, 1);
        let blocked = &mut self.swarm.behaviour_mut().blocked;
        if let Some(forgotten) = forgotten {
            blocked.unblock_peer(forgotten);
        }
        blocked.block_peer(id);
    }

    pub(super) fn disconnect(&mut self, id: PeerId) {
        // An error means that the peer is already disconnected.
        let _ = self.swarm.disconnect_peer_id(id);
    }
}
