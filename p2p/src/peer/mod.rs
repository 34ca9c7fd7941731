//! The identity of peers, and the rules for their addresses.

use crate::versions::Software;
use ledger::keys::PublicKey;
use libp2p::{
    Multiaddr, PeerId,
    identity::{self, ed25519},
    multiaddr::Protocol,
};
use std::{fmt, net::IpAddr, str::FromStr, time::Duration};

/// The maximum size of an announced address in bytes. The longest regular one (IPv6, TCP, peer id) has 64.
const ADDRESS_BYTES_MAX: usize = 128;

/// A peer, identified by its node key. The text form is libp2p's peer id in base 58.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Peer {
    id: PeerId,
    key: PublicKey,
}

impl Peer {
    /// Converts a libp2p peer id. Returns `None` if it is not that of an Ed25519 key.
    pub(crate) fn from_id(id: PeerId) -> Option<Self> {
        // A peer id is a multihash. For short keys it contains the key itself, after two bytes for code and length.
        let bytes = id.to_bytes();
        let [0, _, encoded @ ..] = bytes.as_slice() else {
            return None;
        };
        let key = identity::PublicKey::try_decode_protobuf(encoded)
            .ok()?
            .try_into_ed25519()
            .ok()?;
        Some(Self {
            id,
            key: PublicKey(key.to_bytes()),
        })
    }

    /// Returns the peer with a node key, or `None` if the key is invalid.
    pub fn from_public_key(key: &PublicKey) -> Option<Self> {
        let inner = ed25519::PublicKey::try_from_bytes(&key.0).ok()?;
        Some(Self {
            id: identity::PublicKey::from(inner).to_peer_id(),
            key: *key,
        })
    }

    /// The node key, which the transport has authenticated.
    pub fn public_key(&self) -> PublicKey {
        self.key
    }

    pub(crate) fn id(&self) -> PeerId {
        self.id
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id.fmt(f)
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Peer({})", self.id)
    }
}

impl FromStr for Peer {
    type Err = InvalidPeerId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse()
            .ok()
            .and_then(Self::from_id)
            .ok_or_else(|| InvalidPeerId(text.chars().take(80).collect()))
    }
}

/// Returned when a text is not a valid peer id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid peer id of an Ed25519 key")]
pub struct InvalidPeerId(String);

#[derive(Clone, Debug)]
pub struct PeerInfo {
    pub peer: Peer,
    /// The remote address of the connection.
    pub address: Multiaddr,

    /// Whether this node has dialled the peer.
    pub outbound: bool,
    /// The round-trip time of the last ping.
    pub rtt: Option<Duration>,
    /// `None` until the peer is identified.
    pub software: Option<Software>,
}

pub(crate) fn split_identity(mut address: Multiaddr) -> (Multiaddr, Option<PeerId>) {
    match address.iter().last() {
        Some(Protocol::P2p(id)) => {
            address.pop();
            (address, Some(id))
        }
        _ => (address, None),
    }
}

/// An address without the peer id at its end.
pub fn without_identity(address: Multiaddr) -> Multiaddr {
    split_identity(address).0
}

/// An address with the same port at another host.
pub fn with_ip(address: &Multiaddr, ip: IpAddr) -> Option<Multiaddr> {
    address.replace(0, |_| Some(ip.into()))
}

/// The IP address at the start of an address.
pub fn ip(address: &Multiaddr) -> Option<IpAddr> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(IpAddr::V4(ip)),
        Protocol::Ip6(ip) => Some(IpAddr::V6(ip)),
        _ => None,
    }
}

/// Whether an announced address may be dialled: it must be an IP address with a port and nothing else. Names are not
/// allowed, because looking up a name that an unknown peer has chosen would reveal the activity of this node.
pub(crate) fn is_dialable(address: &Multiaddr) -> bool {
    let Some(ip) = ip(address) else { return false };
    // Cloud providers serve secrets at link-local addresses, and no nodes run there.
    let is_link_local = match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    let is_no_host = ip.is_unspecified() || ip.is_multicast() || is_link_local;
    if is_no_host || address.len() > ADDRESS_BYTES_MAX {
        return false;
    }
    let mut rest = address.iter().skip(1);
    let transport = match rest.next() {
        Some(Protocol::Tcp(port)) => port != 0,
        #[cfg(feature = "quic")]
        Some(Protocol::Udp(port)) => port != 0 && rest.next() == Some(Protocol::QuicV1),
        _ => false,
    };
    transport && rest.next().is_none()
}

/// Whether peers would dial this address if a node advertised it. The node resolves a name itself.
pub fn can_advertise(address: &Multiaddr) -> bool {
    let with_ip = |host: &Protocol<'_>| match host {
        Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) => {
            Some(Protocol::Ip4(std::net::Ipv4Addr::LOCALHOST))
        }
        _ => ip(address).map(Protocol::from),
    };
    let resolved = split_identity(address.clone()).0.replace(0, with_ip);
    resolved.as_ref().is_some_and(is_dialable)
}

/// The part of the network from which an address can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Internet,
    PrivateNetwork,
    Machine,
}

fn scope(address: &Multiaddr) -> Scope {
    let (is_loopback, is_private) = match ip(address).map(|ip| ip.to_canonical()) {
        Some(IpAddr::V4(ip)) => {
            // Carrier-grade NAT uses 100.64.0.0/10.
            let is_shared = matches!(ip.octets(), [100, 64..=127, ..]);
            (ip.is_loopback(), ip.is_private() || is_shared)
        }
        Some(IpAddr::V6(ip)) => (ip.is_loopback(), ip.is_unique_local()),
        None => (false, false),
    };
    match (is_loopback, is_private) {
        (true, _) => Scope::Machine,
        (false, true) => Scope::PrivateNetwork,
        (false, false) => Scope::Internet,
    }
}

/// Whether a peer at the remote address `source` can know what listens at `address`. An unknown peer from the internet
/// must not make this node dial machines in its own private network.
pub(crate) fn can_know(source: &Multiaddr, address: &Multiaddr) -> bool {
    scope(address) <= scope(source)
}

/// The best guess at where a peer accepts connections, if it is connected from `remote` and says
/// that it listens on `announced`: the remote IP address, with the announced port. That is right
/// behind a published port. A peer that knows a public address of its own needs no guess.
pub(crate) fn observed_address(remote: &Multiaddr, announced: &[Multiaddr]) -> Option<Multiaddr> {
    let seen = ip(remote).filter(|_| scope(remote) != Scope::Machine)?;
    let is_same_version =
        |one: &&Multiaddr| ip(one).is_some_and(|ip| ip.is_ipv4() == seen.is_ipv4());
    let mut usable = announced
        .iter()
        .filter(|one| is_dialable(one))
        .filter(is_same_version);
    if let Some(listed) = usable.clone().find(|one| ip(one) == Some(seen)) {
        return Some(listed.clone());
    }
    if usable.clone().any(|one| scope(one) == Scope::Internet) {
        return None;
    }
    with_ip(
        usable.find(|one| scope(one) == Scope::PrivateNetwork)?,
        seen,
    )
}

#[cfg(test)]
mod tests;
