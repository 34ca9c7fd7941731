//! The configuration of the network.

use crate::{shaping::ShapingRules, versions::Software};
use ledger::{
    hash::ChainId,
    keys::{PublicKey, SecretKey},
};
use libp2p::Multiaddr;
use std::{net::SocketAddr, time::Duration};

/// The identity, addresses and known peers of this node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node key, which identifies this node to its peers.
    pub key: SecretKey,
    /// The chain's id. Peers of other chains are disconnected.
    pub chain: ChainId,
    /// Addresses to listen on, such as `/ip4/0.0.0.0/tcp/26000`. Port 0 takes any free port.
    pub listen: Vec<Multiaddr>,
    /// Public addresses of this node, if it cannot find them out itself (behind NAT). Peers get these
    /// instead of the listen addresses. See [`crate::can_advertise`].
    pub advertise: Vec<Multiaddr>,
    /// Peers to stay connected to, with or without `/p2p/ID` at the end. Names such as in `/dns4/NAME/tcp/PORT` are
    /// resolved at each dial. The list may contain the node's own address, so that all nodes can share one list.
    /// `/dnsaddr/NAME` stands for the peers that the TXT records of `_dnsaddr.NAME` list.
    pub peers: Vec<Multiaddr>,
    /// The name servers for `/dnsaddr`. If there are none, those of `/etc/resolv.conf` are asked.
    pub name_servers: Vec<SocketAddr>,
    /// Whether this node has direct streams, and subscribes to gossip. Otherwise it only sends and
    /// answers requests, and peers notice it when it sends one.
    pub receives_messages: bool,
    /// Whether this node asks for the addresses of other peers, dials them, and passes them on.
    pub discovers: bool,
    /// The first argument of [`crate::Network::admit`]. It counts before any port is open.
    pub admitted: Option<Vec<PublicKey>>,
    /// The first argument of [`crate::Network::shape`]. It applies before any port is open.
    pub shaping: ShapingRules,
    /// What this node tells its peers about its program.
    pub software: Software,
    pub limits: Limits,
}

impl Config {
    /// The default configuration, without listen addresses and peers.
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        Self {
            key,
            chain,
            listen: Vec::new(),
            advertise: Vec::new(),
            peers: Vec::new(),
            name_servers: Vec::new(),
            receives_messages: true,
            discovers: true,
            admitted: None,
            shaping: ShapingRules::default(),
            software: Software::default(),
            limits: Limits::default(),
        }
    }
}

/// Limits that an operator or a test may want to change. All other limits are constants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The node looks for more peers while fewer than this are connected.
    pub peers_target: usize,
    /// The maximum number of connections, besides those of preferred and configured peers.
    /// While some are being closed there may be a few more. Of these,
    /// [`Limits::peers_target`] are reserved for peers that this node dials, so that incoming connections cannot cut it
    /// off from them.
    pub connections_max: u32,
    /// The time that a peer has for the beginning of an answer, and then for each 32 KiB of it.
    pub request_timeout: Duration,
    /// The maximum size of an answer that this node accepts, in bytes.
    pub response_bytes_max: u32,
    /// The maximum rate of new messages from one peer. After a pause, a burst of twice as many is accepted. The
    /// default is several times what all nodes of a loaded network produce together, because one peer may forward
    /// everything. It is also low enough that the ids of all messages within [`crate::DUPLICATE_CACHE_TIME`] take only
    /// some 20 MB. Messages above the rate are ignored, and a peer that goes far beyond it is blocked.
    pub messages_per_second_max: u32,
    /// The pause before a lost peer is dialled again. It doubles with each failure.
    pub redial_first: Duration,
    /// The maximum pause between dials. After a network failure a node is connected again within this time.
    pub redial_max: Duration,
    /// A peer is blocked after this many faults, if they occur within [`Limits::block_for`] of each other.
    pub faults_max: u32,
    pub block_for: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            peers_target: 16,
            connections_max: 96,
            request_timeout: Duration::from_secs(10),
            response_bytes_max: crate::RESPONSE_BYTES_MAX,
            messages_per_second_max: 10_000,
            redial_first: Duration::from_millis(500),
            redial_max: Duration::from_secs(5),
            faults_max: 3,
            block_for: Duration::from_secs(600),
        }
    }
}
