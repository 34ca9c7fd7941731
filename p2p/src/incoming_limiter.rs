//! Limits the number of connections from peers that have dialled this node.
//!
//! When the limit is reached, a new connection replaces one from an address that has many more of them: there, the peer
//! that has delivered the fewest messages, and among equals the newest one. Configured and preferred peers are always
//! admitted, are never replaced, and do not count towards the limit.

use crate::{
    handshake_limiter::HandshakeLimiter,
    origin::{Origin, OriginCounts},
    stale_connections::StaleConnections,
};
use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    swarm::{
        CloseConnection, ConnectionClosed, ConnectionDenied, ConnectionId, FromSwarm,
        NetworkBehaviour, THandler, THandlerInEvent, THandlerOutEvent, ToSwarm,
        behaviour::ConnectionEstablished, dummy,
    },
};
use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet, VecDeque},
    convert::Infallible,
    task::{Context, Poll},
    time::{Duration, Instant},
};

/// A peer that has delivered nothing for this time can be replaced even if its address is not crowded. Otherwise an
/// attacker with as many addresses as there are connections could keep every new node out.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// Returned when no existing connection may be replaced.
#[derive(Debug, thiserror::Error)]
#[error("the limit for incoming connections is reached")]
struct Full;

struct Incoming {
    peer: PeerId,
    origin: Origin,
    since: Instant,
}

/// Decides which of the peers that dial this node are admitted.
pub(crate) struct IncomingLimiter {
    max: usize,
    stale: StaleConnections,
    /// Limits the connections that are still in their handshake.
    pub(crate) handshakes: HandshakeLimiter,
    open: HashMap<ConnectionId, Incoming>,
    /// The number of messages that each connected peer was the first to deliver.
    delivered: HashMap<PeerId, u64>,
    /// Includes the configured peers.
    preferred: HashSet<PeerId>,
    to_close: VecDeque<PeerId>,
}

impl IncomingLimiter {
    pub(crate) fn new(max: usize, handshakes: HandshakeLimiter) -> Self {
        Self {
            max,
            stale: StaleConnections::default(),
            handshakes,
            open: HashMap::new(),
            delivered: HashMap::new(),
            preferred: HashSet::new(),
            to_close: VecDeque::new(),
        }
    }

    /// Replaces the list of peers that are always admitted, and returns their number.
    pub(crate) fn set_preferred(&mut self, peers: impl Iterator<Item = PeerId>) -> usize {
        self.preferred = peers.collect();
        self.preferred.len()
    }

    /// Counts an accepted message in favour of the peer that delivered it.
    pub(crate) fn count_delivery(&mut self, peer: &PeerId) {
        if let Some(delivered) = self.delivered.get_mut(peer) {
            *delivered += 1;
        }
    }

    /// Admits a peer that has dialled this node, and closes the connection of another peer if necessary.
    fn admit(&mut self, peer: PeerId, origin: Origin, now: Instant) -> Result<(), Full> {
        let others = self
            .open
            .values()
            .filter(|incoming| !self.preferred.contains(&incoming.peer));
        if self.preferred.contains(&peer) || others.clone().count() < self.max {
            return Ok(());
        }
        let counts: OriginCounts = others.clone().map(|incoming| incoming.origin).collect();
        let delivered = |peer: &PeerId| self.delivered.get(peer).copied().unwrap_or(0);
        let is_idle = |incoming: &Incoming| {
            delivered(&incoming.peer) == 0
                && now.saturating_duration_since(incoming.since) >= IDLE_MAX
        };
        let replaced = others
            .filter(|incoming| counts.must_yield(incoming.origin, origin) || is_idle(incoming))
            .max_by_key(|incoming| {
                let delivered = Reverse(delivered(&incoming.peer));
                (counts.count(incoming.origin), delivered, incoming.since)
            });
        let replaced = replaced.ok_or(Full)?.peer;
        // The connection no longer counts from now on, although closing it takes a moment.
        self.open.retain(|_, incoming| incoming.peer != replaced);
        self.to_close.push_back(replaced);
        Ok(())
    }

    fn on_opened(&mut self, id: ConnectionId, incoming: Incoming) {
        self.delivered.entry(incoming.peer).or_default();
        self.open.insert(id, incoming);
    }
}

impl NetworkBehaviour for IncomingLimiter {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.stale
            .check_inbound(peer, Instant::now())
            .map_err(ConnectionDenied::new)?;
        self.admit(peer, Origin::of(remote), Instant::now())
            .map_err(ConnectionDenied::new)?;
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                ..
            }) => {
                let (inbound, since) = (endpoint.is_listener(), Instant::now());
                self.stale.on_opened(peer_id, connection_id, inbound, since);
                if inbound {
                    let (peer, origin) = (peer_id, Origin::of(endpoint.get_remote_address()));
                    self.on_opened(
                        connection_id,
                        Incoming {
                            peer,
                            origin,
                            since,
                        },
                    );
                }
            }
            FromSwarm::ConnectionClosed(ConnectionClosed {
                peer_id,
                connection_id,
                remaining_established,
                ..
            }) => {
                self.stale.on_closed(peer_id, connection_id);
                self.open.remove(&connection_id);
                if remaining_established == 0 {
                    self.delivered.remove(&peer_id);
                }
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(
        &mut self,
        _: PeerId,
        _: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        // The swarm polls again after each event that it passes to this behaviour, so no waker is needed.
        let stale = self.stale.to_close.pop_front();
        match stale.or_else(|| self.to_close.pop_front()) {
            None => Poll::Pending,
            Some(peer_id) => Poll::Ready(ToSwarm::CloseConnection {
                peer_id,
                connection: CloseConnection::All,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::IpAddr;

    fn origin(ip: [u8; 4]) -> Origin {
        Origin::of(&Multiaddr::from(IpAddr::from(ip)))
    }

    /// A limiter with four connections from the given addresses, opened one after another.
    fn full(addresses: [[u8; 4]; 4], now: Instant) -> (IncomingLimiter, [PeerId; 4]) {
        let mut limiter = IncomingLimiter::new(4, HandshakeLimiter::default());
        let peers = addresses.map(|_| PeerId::random());
        for (i, (peer, ip)) in peers.iter().zip(addresses).enumerate() {
            let incoming = Incoming {
                peer: *peer,
                origin: origin(ip),
                since: now + Duration::from_millis(i as u64),
            };
            assert!(limiter.admit(*peer, incoming.origin, now).is_ok());
            limiter.on_opened(ConnectionId::new_unchecked(i), incoming);
        }
        (limiter, peers)
    }

    const CROWD: [u8; 4] = [127, 0, 0, 2];
    const OTHER: [u8; 4] = [127, 0, 0, 1];

    #[test]
    fn the_least_useful_peer_of_a_crowded_address_is_replaced() {
        let now = Instant::now();
        let (mut limiter, peers) = full([CROWD, CROWD, OTHER, CROWD], now);
        limiter.count_delivery(&peers[3]);
        let newcomer = PeerId::random();
        assert!(limiter.admit(newcomer, origin([127, 0, 0, 3]), now).is_ok());
        assert_eq!(
            limiter.to_close,
            [peers[1]],
            "the newest of those that have delivered nothing"
        );
        assert_eq!(limiter.open.len(), 3);
    }

    #[test]
    fn an_equally_crowded_address_displaces_nobody() {
        let now = Instant::now();
        let (mut limiter, peers) = full([CROWD, CROWD, OTHER, OTHER], now);
        let newcomer = PeerId::random();
        for ip in [CROWD, OTHER] {
            assert!(limiter.admit(newcomer, origin(ip), now).is_err());
        }
        limiter.set_preferred([peers[3]].into_iter());
        assert!(limiter.admit(newcomer, origin(OTHER), now).is_ok());
        assert_eq!(limiter.to_close, []);
    }

    #[test]
    fn idle_peers_from_many_addresses_make_room_after_a_while() {
        let now = Instant::now();
        let addresses = [1, 2, 3, 4].map(|n| [10, n, 0, 1]);
        let (mut limiter, peers) = full(addresses, now);
        for useful in &peers[1..] {
            limiter.count_delivery(useful);
        }
        let (newcomer, from) = (PeerId::random(), origin([10, 9, 0, 1]));
        assert!(limiter.admit(newcomer, from, now).is_err());
        assert!(limiter.admit(newcomer, from, now + IDLE_MAX).is_ok());
        assert_eq!(limiter.to_close, [peers[0]]);
    }
}
