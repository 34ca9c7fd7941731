//! Limits the number of incoming connections that are in their handshake.
//!
//! When there are too many, a new connection is still accepted, and the oldest handshake from the most crowded address
//! is cancelled. A handshake takes milliseconds, so an honest one finishes long before that, however many silent
//! connections an attacker opens. The addresses of configured and preferred peers have a separate limit of the same
//! size.

use crate::{
    lock,
    origin::{Origin, OriginCounts},
    peer,
};
use libp2p::{
    Multiaddr, PeerId, Transport,
    core::{
        muxing::StreamMuxerBox,
        transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
    },
    futures::future::BoxFuture,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap, HashSet},
    convert::Infallible,
    io,
    net::IpAddr,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};
use tokio::sync::oneshot;

/// The maximum number of concurrent handshakes from reserved addresses, and the same number from all others.
pub(crate) const HANDSHAKES_MAX: usize = 64;

struct Handshake {
    origin: Origin,
    reserved: bool,
    /// Cancels the handshake when dropped.
    _cancel: oneshot::Sender<Infallible>,
}

/// The peer that an address is reserved for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ReservedFor {
    /// The configured peer with this index. Its identity need not be known.
    Configured(usize),
    Preferred(PeerId),
}

#[derive(Default)]
struct Handshakes {
    next: u64,
    running: BTreeMap<u64, Handshake>,
    reserved: HashMap<ReservedFor, Vec<IpAddr>>,
}

impl Handshakes {
    /// Adds a handshake, and cancels another one if there are too many.
    fn begin(&mut self, from: &Multiaddr) -> (u64, oneshot::Receiver<Infallible>) {
        let (number, ip) = (self.next, peer::ip(from));
        self.next += 1;
        let reserved = ip.is_some_and(|ip| self.reserved.values().flatten().any(|r| *r == ip));
        let (cancel, cancelled) = oneshot::channel();
        let handshake = Handshake {
            origin: Origin::of(from),
            reserved,
            _cancel: cancel,
        };
        self.running.insert(number, handshake);
        let same = || self.running.iter().filter(|(_, h)| h.reserved == reserved);
        if same().count() > HANDSHAKES_MAX {
            let counts: OriginCounts = same().map(|(_, handshake)| handshake.origin).collect();
            let worst = same()
                .max_by_key(|(number, handshake)| {
                    (counts.count(handshake.origin), Reverse(*number))
                })
                .map(|(number, _)| *number);
            worst.and_then(|worst| self.running.remove(&worst));
        }
        (number, cancelled)
    }
}

/// Tracks the running handshakes. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct HandshakeLimiter(Arc<Mutex<Handshakes>>);

impl HandshakeLimiter {
    /// Reserves handshakes for a peer's addresses. Replaces its previous addresses.
    pub(crate) fn reserve(&self, peer: ReservedFor, addresses: &[Multiaddr]) {
        let addresses = addresses.iter().filter_map(peer::ip).collect();
        lock(&self.0).reserved.insert(peer, addresses);
    }

    pub(crate) fn release(&self, peer: ReservedFor) {
        lock(&self.0).reserved.remove(&peer);
    }

    /// Removes the reservations of all preferred peers except these.
    pub(crate) fn retain_preferred(&self, peers: &HashSet<PeerId>) {
        lock(&self.0).reserved.retain(|peer, _| match peer {
            ReservedFor::Configured(_) => true,
            ReservedFor::Preferred(peer) => peers.contains(peer),
        });
    }

    fn begin(&self, from: &Multiaddr) -> HandshakeSlot {
        let (number, cancelled) = lock(&self.0).begin(from);
        HandshakeSlot {
            limiter: self.clone(),
            number,
            cancelled,
        }
    }
}

/// A slot for one handshake. It becomes free when this is dropped.
struct HandshakeSlot {
    limiter: HandshakeLimiter,
    number: u64,
    cancelled: oneshot::Receiver<Infallible>,
}

impl HandshakeSlot {
    async fn limit<T>(mut self, handshake: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        tokio::select! {
            biased;
            done = handshake => done,
            _ = &mut self.cancelled => Err(io::Error::other("too many handshakes at once")),
        }
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        lock(&self.limiter.0).running.remove(&self.number);
    }
}

pub(crate) struct LimitedTransport {
    pub(crate) transport: Boxed<(PeerId, StreamMuxerBox)>,
    pub(crate) limiter: HandshakeLimiter,
}

impl Transport for LimitedTransport {
    type Output = (PeerId, StreamMuxerBox);
    type Error = io::Error;
    type ListenerUpgrade = BoxFuture<'static, io::Result<Self::Output>>;
    type Dial = <Boxed<Self::Output> as Transport>::Dial;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        self.transport.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.transport.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        self.transport.dial(address, options)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let event = ready!(Pin::new(&mut self.transport).poll(context));
        let slot = match &event {
            TransportEvent::Incoming { send_back_addr, .. } => {
                Some(self.limiter.begin(send_back_addr))
            }
            _ => None,
        };
        Poll::Ready(event.map_upgrade(|handshake| -> Self::ListenerUpgrade {
            match slot {
                Some(slot) => Box::pin(slot.limit(handshake)),
                None => Box::pin(handshake),
            }
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(ip: &str) -> Multiaddr {
        format!("/ip4/{ip}/tcp/1").parse().expect("an address")
    }

    fn is_running(slot: &mut HandshakeSlot) -> bool {
        slot.cancelled.try_recv() == Err(oneshot::error::TryRecvError::Empty)
    }

    #[test]
    fn silent_connections_make_room_for_a_newcomer() {
        let limiter = HandshakeLimiter::default();
        let mut silent: Vec<_> = (0..HANDSHAKES_MAX)
            .map(|i| limiter.begin(&from(&format!("10.0.0.{}", i % 4))))
            .collect();
        let mut newcomer = limiter.begin(&from("10.0.0.9"));
        assert!(
            !is_running(&mut silent[0]),
            "the oldest from the crowded address is cancelled"
        );
        assert!(silent.iter_mut().skip(1).all(is_running));
        // Later connections from the crowded address do not affect the newcomer.
        let mut more: Vec<_> = (0..1000)
            .map(|_| limiter.begin(&from("10.0.0.1")))
            .collect();
        assert!(is_running(&mut newcomer));
        assert!(more.last_mut().is_some_and(is_running));
        drop((silent, newcomer, more));
        assert!(lock(&limiter.0).running.is_empty());
    }

    #[test]
    fn configured_peers_have_reserved_handshakes() {
        let limiter = HandshakeLimiter::default();
        limiter.reserve(ReservedFor::Configured(0), &[from("10.0.0.1")]);
        let mut friend = limiter.begin(&from("10.0.0.1"));
        let strangers: Vec<_> = (0..1000)
            .map(|i| limiter.begin(&from(&format!("10.{}.{}.1", i % 250, 1 + i / 250))))
            .collect();
        assert!(is_running(&mut friend));
        assert_eq!(lock(&limiter.0).running.len(), HANDSHAKES_MAX + 1);
        drop(strangers);
    }

    #[test]
    fn a_preferred_peer_has_reserved_handshakes_for_its_last_address() {
        let limiter = HandshakeLimiter::default();
        let [stays, goes] = [PeerId::random(), PeerId::random()];
        limiter.reserve(ReservedFor::Preferred(stays), &[from("10.0.0.1")]);
        limiter.reserve(ReservedFor::Preferred(stays), &[from("10.0.0.2")]);
        limiter.reserve(ReservedFor::Preferred(goes), &[from("10.0.0.3")]);
        limiter.retain_preferred(&HashSet::from([stays]));
        let reserved = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|ip| {
            let slot = limiter.begin(&from(ip));
            lock(&limiter.0).running[&slot.number].reserved
        });
        assert_eq!(reserved, [false, true, false]);
    }
}
