//! Dials peers: discovered ones up to the target number, and configured ones as `configured` says.

use super::{
    Task,
    attempts::{Purpose, Resolved, random},
    configured::Configured,
};
use crate::{
    address_book::{AddressBook, Backoff},
    config::Config,
    handshake_limiter::ReservedFor,
    peer::{Peer, can_know, is_dialable, observed_address, split_identity},
};
use libp2p::{
    Multiaddr, PeerId,
    futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered},
    identify,
    swarm::{ConnectionId, DialError, dial_opts::DialOpts},
};
use std::{
    collections::{HashMap, HashSet, hash_map::RandomState},
    hash::BuildHasher,
    time::Instant,
};

/// The maximum number of discovered peers that are dialled at a time.
const DIALS_AT_ONCE_MAX: usize = 8;
/// While too few peers are connected, one is asked for addresses after this many of the longest
/// pauses between dials: every 15 s by default.
const PAUSES_PER_DISCOVERY: u32 = 3;

pub(super) struct Dialing {
    pub(super) configured: Configured,
    /// The preferred peers. They are dialled even if enough others are connected.
    preferred: HashSet<PeerId>,
    /// The number of peers that are preferred or configured.
    reserved: usize,
    book: AddressBook,
    pub(super) backoff: Backoff,
    dials: HashMap<ConnectionId, Purpose>,
    pub(super) lookups: FuturesUnordered<BoxFuture<'static, Resolved>>,
    pub(super) discovers: bool,
    next_discovery: Instant,
}

impl Dialing {
    pub(super) fn new(config: &Config, local: PeerId) -> Self {
        let now = Instant::now();
        let backoff = Backoff {
            first: config.limits.redial_first,
            max: config.limits.redial_max,
        };
        Self {
            configured: Configured::new(config, local, now),
            preferred: HashSet::new(),
            reserved: 0,
            book: AddressBook::new(backoff),
            backoff,
            dials: HashMap::new(),
            lookups: FuturesUnordered::new(),
            discovers: config.discovers,
            next_discovery: now + backoff.max * PAUSES_PER_DISCOVERY,
        }
    }

    /// Waits for the next lookup to finish. Returns `None` if none is running.
    pub(super) async fn next_resolved(&mut self) -> Option<Resolved> {
        self.lookups.next().await
    }

    pub(super) fn is_configured(&self, peer: &PeerId) -> bool {
        self.configured.peers().any(|known| known == *peer)
    }

    /// Whether the peer is preferred or configured.
    pub(super) fn is_preferred(&self, peer: &PeerId) -> bool {
        self.preferred.contains(peer) || self.is_configured(peer)
    }

    /// The peers that are being dialled at addresses of the book.
    pub(super) fn discovered_dials(&self) -> impl Iterator<Item = PeerId> {
        self.dials.values().filter_map(|purpose| match purpose {
            Purpose::Discovered(peer) => Some(*peer),
            Purpose::Configured(_) => None,
        })
    }

    pub(super) fn forget(&mut self, peer: &PeerId) {
        self.book.remove(peer);
    }

    /// Called when a peer of this chain is connected.
    pub(super) fn on_connected(&mut self, peer: &PeerId) {
        self.book.on_connected(peer);
        self.configured.on_connected(*peer);
    }
}

impl Task {
    /// Dials all peers whose next attempt is due.
    pub(super) fn dial_due(&mut self, now: Instant) {
        self.resolve_configured(now);
        let dialling = self.dialing.discovered_dials().count();
        // Peers that have dialled this node do not count. Otherwise an attacker could be the only peers that it knows.
        let connected = self.connections.dialled() + dialling;
        let missing = self.limits.peers_target.saturating_sub(connected);
        let is_absent = |peer: &PeerId| *peer != self.local && !self.connections.contains(peer);
        if missing == 0 && !self.dialing.preferred.iter().any(is_absent) {
            return;
        }
        let (connections, faults) = (&self.connections, &self.faults);
        let admission = &self.shared.admission;
        let Dialing {
            book,
            dials,
            configured,
            preferred,
            ..
        } = &mut self.dialing;
        let wanted = |peer: &PeerId| {
            let dialled =
                |purpose: &Purpose| matches!(purpose, Purpose::Discovered(p) if p == peer);
            (missing > 0 || preferred.contains(peer))
                && !connections.contains(peer)
                && !faults.is_blocked(peer)
                && admission.admits(peer)
                && !dials.values().any(dialled)
                // Configured peers have their own schedule.
                && !configured.dials(peer)
        };
        let count = match missing {
            0 => DIALS_AT_ONCE_MAX.saturating_sub(dialling),
            _ => missing.min(DIALS_AT_ONCE_MAX),
        };
        for (peer, addresses) in book.take_due(count, now, random(), wanted) {
            let options = DialOpts::peer_id(peer)
                .addresses(addresses)
                .allocate_new_port()
                .build();
            self.dial(options, Purpose::Discovered(peer));
        }
        if self.dialing.next_discovery <= now {
            self.dialing.next_discovery = now + self.dialing.backoff.max * PAUSES_PER_DISCOVERY;
            let (peers, order) = (self.connections.listening(), RandomState::new());
            let random_peer = peers
                .map(|(peer, _)| peer)
                .min_by_key(|peer| order.hash_one(peer));
            if let Some(peer) = random_peer {
                self.ask_for_peers(peer);
            }
        }
    }

    /// Puts the address at which a peer is seen before those that it announces. Only the first few
    /// are kept, and a host may have many that nobody else reaches.
    pub(super) fn add_observed_address(&self, event: &mut identify::Event) {
        if let identify::Event::Received { peer_id, info, .. } = event
            && let Some(remote) = self.connections.address(peer_id)
            && let Some(observed) = observed_address(remote, &info.listen_addrs)
        {
            info.listen_addrs.retain(|other| *other != observed);
            info.listen_addrs.insert(0, observed);
        }
    }

    /// Processes an address that `source` has announced, either for another peer or for itself. `from` is the remote
    /// address of `source`.
    pub(super) fn on_address_hint(
        &mut self,
        source: PeerId,
        from: &Multiaddr,
        peer: PeerId,
        address: Multiaddr,
    ) {
        let is_new = peer != self.local && !self.connections.contains(&peer);
        let is_wanted = self.dialing.discovers && self.shared.admission.admits(&peer);
        // Containers on different hosts have the same address. This node would answer first, and
        // so end the dials of the peer's other addresses.
        let is_own = self.swarm.listeners().any(|own| *own == address);
        if is_new && is_wanted && !is_own && is_dialable(&address) && can_know(from, &address) {
            let now = Instant::now();
            self.dialing.book.add_hint(source, peer, address, now);
        }
    }

    /// Passes the configured and preferred peers to the limiter of incoming connections, which always admits them.
    pub(super) fn reserve_places(&mut self) {
        let configured = self.dialing.configured.peers();
        let peers = configured.chain(self.dialing.preferred.iter().copied());
        let behaviour = self.swarm.behaviour_mut();
        let reserved = behaviour.incoming.set_preferred(peers);
        if std::mem::replace(&mut self.dialing.reserved, reserved) == reserved {
            return;
        }
        behaviour.ping = crate::behaviour::pings(reserved);
        *behaviour.limits.limits_mut() =
            crate::behaviour::connection_limits(&self.limits, reserved);
    }

    /// Applies the last call of [`crate::Network::prefer`], if there was one.
    pub(super) fn update_preferred(&mut self) {
        let Some(peers) = self.shared.take_preferred() else {
            return;
        };
        self.dialing.preferred = peers.iter().map(Peer::id).collect();
        self.reserve_places();
        let handshakes = &self.swarm.behaviour().incoming.handshakes;
        handshakes.retain_preferred(&self.dialing.preferred);
        for peer in peers {
            if let Some(address) = self.connections.address(&peer.id()).cloned() {
                self.reserve_handshakes(peer.id(), address);
            }
        }
    }

    /// Applies the last call of [`crate::Network::introduce`], if there was one.
    pub(super) fn take_introduced(&mut self) {
        let introduced = std::mem::take(&mut *crate::lock(&self.shared.introduced));
        for (peer, addresses) in introduced {
            let peer = peer.id();
            if self.dialing.preferred.contains(&peer) && !self.connections.contains(&peer) {
                let handshakes = &self.swarm.behaviour().incoming.handshakes;
                handshakes.reserve(ReservedFor::Preferred(peer), &addresses);
            }
            for address in addresses {
                self.on_address_hint(peer, &address, peer, address.clone());
            }
        }
    }

    /// Reserves handshakes for the current address of a preferred peer, so that it can reconnect.
    pub(super) fn reserve_handshakes(&self, peer: PeerId, address: Multiaddr) {
        if self.dialing.preferred.contains(&peer) {
            let handshakes = &self.swarm.behaviour().incoming.handshakes;
            handshakes.reserve(ReservedFor::Preferred(peer), &[address]);
        }
    }

    pub(super) fn on_resolved(&mut self, resolved: Resolved) {
        match resolved {
            Resolved::Target(number, found) => self.on_target_resolved(number, found),
            Resolved::List(index, found) => self.on_list_resolved(index, found),
            Resolved::Advertised(index, found) => self.on_advertised_resolved(index, found),
        }
    }

    pub(super) fn dial(&mut self, options: DialOpts, purpose: Purpose) {
        let connection = options.connection_id();
        self.dialing.dials.insert(connection, purpose);
        if let Err(error) = self.swarm.dial(options) {
            self.on_dial_failed(connection, &error);
        }
    }

    pub(super) fn on_dial_succeeded(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        address: Multiaddr,
    ) {
        let now = Instant::now();
        match self.dialing.dials.remove(&connection) {
            Some(Purpose::Configured(number)) => self.on_target_reached(number, peer),
            Some(Purpose::Discovered(_)) => self.dialing.book.add_reached(peer, address, now),
            None => {}
        }
    }

    pub(super) fn on_dial_failed(&mut self, connection: ConnectionId, error: &DialError) {
        let Some(purpose) = self.dialing.dials.remove(&connection) else {
            return;
        };
        match purpose {
            Purpose::Configured(number) => self.on_target_failed(number, error),
            Purpose::Discovered(peer) => {
                tracing::debug!(%peer, %error, "cannot reach a discovered peer");
                let DialError::WrongPeerId { obtained, address } = error else {
                    return self.dialing.book.on_dial_failed(&peer);
                };
                // The host has a new key, or the address has gone to another host.
                let address = split_identity(address.clone()).0;
                self.dialing.book.remove_address(&peer, &address);
                self.on_address_hint(peer, &address, *obtained, address.clone());
            }
        }
    }

    /// Called when the last connection to a peer has ended.
    pub(super) fn on_disconnected(&mut self, peer: &PeerId, now: Instant) {
        let backoff = self.dialing.backoff;
        self.dialing.configured.on_disconnected(*peer, backoff, now);
    }
}
