//! The peer-to-peer network: direct streams for votes and transactions, gossip for attestations, requests with answers, and connections
//! that are restored when they are lost. Its requests name blocks, transactions and chunks, whose contents it carries as bytes.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.
//!
//! # Specification
//! - **Identity.** A peer is identified by its Ed25519 node key. Noise authenticates it on every connection, so
//!   [`Peer::public_key`] can be trusted. Peers with any other kind of key are disconnected.
//! - **One chain.** The chain's id is part of the topic, of the protocols' names, and of the protocol version in
//!   identify messages. A peer of another chain is disconnected and reported as [`Event::WrongChain`].
//! - **One version.** A peer of this chain that lacks [`PEER_PROTOCOL`] is told so, disconnected, and
//!   reported by [`Network::outdated_peer`].
//! - **Connections.** [`Event::Connected`] is sent once a peer is identified as one of this chain and has subscribed to
//!   gossip, so messages that are published after the event reach the peer. It comes before any other event from that
//!   peer. `Connected` and [`Event::Disconnected`] alternate, and are never dropped. But if the node processes events
//!   slowly, a pair that cancels out may be omitted.
//! - **Direct streams** carry consensus messages to one peer, in order ([`Network::send`]). They arrive as
//!   [`Event::Delivered`], and are never forwarded. [`Network::links`] lists who has a stream.
//!   They also carry envelopes in pieces, and probes that the peer acknowledges ([`Network::send_bulk`]).
//! - **Gossip** carries attestations, under the same limits. One goes to all peers of its author. Each node that
//!   accepts it within six seconds forwards it to its mesh, and to the peers that it names
//!   ([`Network::accept_and_forward`]). The same content is delivered only once within about
//!   [`DUPLICATE_CACHE_TIME`]. Payloads carry the signatures of their authors, so gossip adds none.
//! - **Requests** end exactly once, with an answer or a [`RequestError`]. They time out if the peer is silent or sends
//!   below a minimum rate ([`Limits::request_timeout`]), however long the whole answer takes. An answer of the
//!   wrong kind, or with more items than requested, is `Malformed`. If a [`Reply`] is dropped, the requester gets
//!   `Refused`.
//! - **Discovery.** Configured peers are redialled indefinitely. Every peer is asked for the addresses of other peers,
//!   which are dialled until the target number is reached, and preferred ones beyond it. So one known address is enough to find the whole network.
//!   A peer that has moved is dialled at its new address, and a host with a new key under that key.
//!   A peer with only private addresses is also passed on with the IP address of its connection.
//! - **Admission.** [`Network::admit`] closes the network to all but some keys. Others are neither
//!   accepted nor dialled, and get no address.
//! - **Shaping.** [`Network::shape`] cuts, delays and rate-limits links, for testnets.
//!
//! # Trust model
//! The local node, its configuration and the transport's cryptography are trusted. Peers are not:
//! - Everything that a peer sends is limited in size (before it is allocated), in rate, and in the number of concurrent
//!   items, per peer and in total. The limits are constants next to the code that enforces them, each with its reason.
//! - Addresses of other peers are only hints. They are dialled a few at a time and forgotten when they fail, and the
//!   peer there must have the announced key. DNS names are resolved only in configured addresses.
//! - Only proven faults count against a peer ([`Fault`], [`Verdict::Reject`]), and floods that no honest peer can
//!   cause. After too many faults the peer is blocked for some minutes. Slow peers, unreachable peers and peers without
//!   old data are never blocked. An attacker can create new keys at no cost, so blocking only stops broken or careless
//!   peers. The limits above are what stops an attacker.
//!
//! # Cost
//! One task owns libp2p's swarm. It hashes, counts and moves bytes, but never verifies or decodes large values, and
//! never blocks. Payloads are processed by the receiver of the [`Event`]s. If the receiver is slow, messages are dropped
//! (as if ignored) and requests are refused.

mod address_book;
mod admission;
mod batch_size;
mod behaviour;
mod commands;
mod config;
mod delivery;
mod direct;
mod dns;
mod error;
mod event;
mod faults;
mod frames;
mod gossip;
mod handle;
mod handshake_limiter;
mod host;
mod incoming_limiter;
mod layer;
mod messages;
mod metrics;
mod origin;
mod peer;
mod probe;
mod refusal;
mod request_memory;
mod secure_stream;
mod shaping;
mod short_queue;
mod stale_connections;
mod task;
mod throttle;
mod transport;
mod versions;

pub use address_book::ADDRESSES_MAX;
pub use config::{Config, Limits};
pub use delivery::{Channel, Delivery, DeliveryId, DeliveryPermit, PublishOutcome, Verdict};
pub use direct::{Bulk, DirectLink, GREETING_BYTES_MAX, Link};
pub use error::{Error, PublishError, RequestError};
pub use event::{Event, Reply};
pub use faults::Fault;
pub use frames::{REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX};
pub use gossip::DUPLICATE_CACHE_TIME;
pub use handle::{Network, Publication};
pub use host::{HostAddresses, IpVersion};
pub use libp2p::Multiaddr;
pub use messages::{
    APPROVALS_SENT_MAX, BLOCKS_ASKED_MAX, BODIES_ASKED_MAX, BODIES_BYTES_MAX,
    CERTIFICATES_SENT_MAX, ChainFile, FILE_PART_BYTES, Payload, RECORDS_SENT_MAX, Request,
    Response, SNAPSHOTS_OFFERED_MAX, SnapshotOffer, Status,
};
pub use metrics::Metrics;
pub use peer::{Peer, PeerInfo, can_advertise, ip, with_ip, without_identity};
pub use probe::node_at;
pub use secure_stream::SecureStream;
pub use shaping::{LinkCut, LinkShape, ShapingRules};
pub use versions::{NAME_VERSION, PEER_PROTOCOL, Software};

use std::sync::{Mutex, MutexGuard, PoisonError};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
