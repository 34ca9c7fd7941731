//! Opens the ports on which this node accepts peers.

use super::Task;
use crate::{behaviour::Behaviour, error::Error, host::HostAddresses};
use libp2p::{
    Multiaddr, Swarm, core::transport::ListenerId, futures::StreamExt, multiaddr::Protocol,
    swarm::SwarmEvent,
};
use socket2::{Domain, Socket, Type};
use std::{
    collections::{HashMap, HashSet},
    io,
    net::SocketAddr,
    time::Duration,
};

/// The maximum time for the operating system to report the addresses that the node listens on.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn open(
    swarm: &mut Swarm<Behaviour>,
    addresses: &[Multiaddr],
) -> Result<HashMap<ListenerId, Multiaddr>, Error> {
    let host = HostAddresses::read();
    let mut pending = HashMap::new();
    for address in addresses {
        let failed = |source| Error::Listen {
            address: address.clone(),
            source,
        };
        if !host.should_listen(address, addresses).map_err(failed)? {
            tracing::warn!(%address, "not listening: this IP version is switched off on this host");
            continue;
        }
        check_free(address).map_err(failed)?;
        let listener = swarm
            .listen_on(address.clone())
            .map_err(|e| failed(io::Error::other(e)))?;
        pending.insert(listener, address.clone());
    }
    Ok(pending)
}

/// Fails if the address is in use. libp2p lets several sockets of one user share a port. Without this check a second
/// node would start on the same port, and each node would get some of the connections.
fn check_free(address: &Multiaddr) -> io::Result<()> {
    let mut parts = address.iter();
    let ip = match parts.next() {
        Some(Protocol::Ip4(ip)) => ip.into(),
        Some(Protocol::Ip6(ip)) => ip.into(),
        _ => return Ok(()),
    };
    let Some(Protocol::Tcp(port @ 1..)) = parts.next() else {
        return Ok(());
    };
    let address = SocketAddr::new(ip, port);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    // As libp2p does. Otherwise `::` would also claim the port for IPv4.
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(1)
}

impl Task {
    /// Waits until every listener is ready.
    pub(super) async fn await_listeners(
        &mut self,
        mut pending: HashMap<ListenerId, Multiaddr>,
    ) -> Result<(), Error> {
        let deadline = tokio::time::Instant::now() + LISTEN_TIMEOUT;
        while let Some((listener, address)) = pending.iter().next() {
            let failed = |source| Error::Listen {
                address: address.clone(),
                source,
            };
            let next = tokio::time::timeout_at(deadline, self.swarm.select_next_some());
            let cause = "no network interface has an address of this IP version";
            let event = next.await.map_err(|_| failed(io::Error::other(cause)))?;
            match &event {
                SwarmEvent::NewListenAddr { listener_id, .. } => {
                    let ready = *listener_id;
                    self.on_swarm_event(event);
                    pending.remove(&ready);
                }
                SwarmEvent::ListenerClosed {
                    listener_id,
                    reason,
                    ..
                } if listener_id == listener => {
                    let why = reason.as_ref().err().map(ToString::to_string);
                    return Err(failed(io::Error::other(why.unwrap_or_default())));
                }
                _ => self.on_swarm_event(event),
            }
        }
        Ok(())
    }

    pub(super) fn update_listening(&mut self) {
        let identity = Protocol::P2p(self.local);
        let addresses: HashSet<_> = self.swarm.listeners().cloned().collect();
        let with_identity = addresses.into_iter().map(|a| a.with(identity.clone()));
        let mut sorted: Vec<_> = with_identity.collect();
        sorted.sort();
        self.shared.set_listening(sorted);
        self.advertise_listeners();
    }
}
