//! Combines and configures libp2p's protocols.

#![allow(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` wraps events that cannot occur"
)]

use crate::{
    admission::{Admission, Gate, OnlyAdmitted},
    config::{Config, Limits},
    direct::Direct,
    error::Error,
    frames::{FrameCodec, TIMEOUTS_MAX},
    gossip::{Gossipsub, gossipsub},
    handshake_limiter::{HandshakeLimiter, LimitedTransport},
    incoming_limiter::IncomingLimiter,
    refusal::{Refusals, refusals},
    request_memory::RequestMemory,
    transport,
    versions::{NAME_VERSION, PEER_PROTOCOL, chain_name, request_protocol},
};
use libp2p::{
    StreamProtocol, Swarm, SwarmBuilder,
    allow_block_list::{self, BlockedPeers},
    connection_limits::{self, ConnectionLimits},
    core::upgrade::Version,
    identify,
    identity::Keypair,
    ping,
    request_response::{self, ProtocolSupport},
    swarm::{NetworkBehaviour, behaviour::toggle::Toggle},
};
use std::{sync::Arc, time::Duration};

/// The maximum number of connections to one peer. Both sides may dial at the same moment, which gives two. A third is
/// allowed while an old one is detected as dead.
const CONNECTIONS_PER_PEER_MAX: u32 = 3;
/// The maximum number of incoming connections whose handshake is not finished, or was cancelled and not yet cleaned up.
/// The effective limit is in `handshake_limiter`. This one only limits memory when connections come faster than they
/// can be dropped.
const HANDSHAKES_IN_MAX: u32 = 1024;
/// Extra connections while others are being closed to make room. Closing takes a second at most.
const CLOSING_MAX: u32 = 16;
const DIALS_MAX: u32 = 32;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of incoming streams on one connection that are still negotiating their protocol.
const STREAMS_NEGOTIATED_MAX: usize = 64;
/// The maximum number of requests on one connection, in both directions together. `task::requests` divides them.
const REQUEST_STREAMS_MAX: usize = 96;

/// The ping interval, and the time limit for an answer. Three failures in a row close the connection.
const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval is at least this for each preferred or configured peer. Otherwise a hundred
/// validators would send more pings than votes.
const PING_INTERVAL_PER_PEER: Duration = Duration::from_millis(400);
/// Idle connections are kept, because a small network needs every peer, and pings detect dead ones. (libp2p's default
/// is 10 s.)
const IDLE_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 3600);

/// All protocols of a connection. Those that can refuse a connection come first: libp2p asks them in order, and a
/// refusal does not undo what earlier ones have recorded.
#[derive(NetworkBehaviour)]
pub(crate) struct Behaviour {
    pub(crate) gate: Gate,
    pub(crate) limits: connection_limits::Behaviour,
    pub(crate) blocked: allow_block_list::Behaviour<BlockedPeers>,

    pub(crate) incoming: IncomingLimiter,
    pub(crate) ping: ping::Behaviour,
    pub(crate) identify: identify::Behaviour,
    pub(crate) refusals: Refusals,
    pub(crate) direct: OnlyAdmitted<Toggle<Direct>>,
    pub(crate) gossip: OnlyAdmitted<Gossipsub>,
    pub(crate) requests: request_response::Behaviour<FrameCodec>,
}

/// Creates the swarm. It does not listen on any address yet.
pub(crate) fn swarm(
    config: &Config,
    flow: &transport::FlowControl,
) -> Result<Swarm<Behaviour>, Error> {
    let setup = |error: &dyn std::fmt::Display| Error::Setup(error.to_string());
    let keypair = Keypair::ed25519_from_bytes(config.key.seed()).map_err(|e| setup(&e))?;
    let limiter = HandshakeLimiter::default();
    let behaviour =
        behaviour(config, &keypair, limiter.clone(), &flow.admission).map_err(Error::Setup)?;
    let transport = LimitedTransport {
        transport: transport::new(&keypair, flow.clone()).map_err(|e| setup(&e))?,
        limiter,
    };
    let builder = SwarmBuilder::with_existing_identity(keypair).with_tokio();
    #[cfg(feature = "quic")]
    let builder = builder.with_quic();
    let builder = builder
        .with_other_transport(|_| transport)
        .map_err(|e| setup(&e))?;
    let swarm = builder
        .with_behaviour(move |_| behaviour)
        .map_err(|e| setup(&e))?
        .with_swarm_config(|config| {
            config
                // A request is sent with the name of its protocol, which saves a round trip.
                .with_substream_upgrade_protocol_override(Version::V1Lazy)
                .with_idle_connection_timeout(IDLE_TIMEOUT)
                .with_max_negotiating_inbound_streams(STREAMS_NEGOTIATED_MAX)
        })
        .with_connection_timeout(HANDSHAKE_TIMEOUT)
        .build();
    Ok(swarm)
}

fn behaviour(
    config: &Config,
    keypair: &Keypair,
    handshakes: HandshakeLimiter,
    admission: &Admission,
) -> Result<Behaviour, String> {
    let (chain, limits) = (&config.chain, &config.limits);
    // This crate has its own address book. The cache of identify is not limited in the way that is needed.
    let identify = identify::Config::new(chain_name(chain), keypair.public())
        .with_agent_version(config.software.to_agent())
        // `task::advertising` chooses which addresses peers get.
        .with_hide_listen_addrs(true)
        .with_cache_size(0);
    let protocol = |version| {
        StreamProtocol::try_from_owned(request_protocol(version, chain)).map_err(|e| e.to_string())
    };
    // Peers send their requests on the second name. The first one shows the version.
    let protocols = [
        (protocol(PEER_PROTOCOL)?, ProtocolSupport::Inbound),
        (protocol(NAME_VERSION)?, ProtocolSupport::Full),
    ];
    let requests = request_response::Behaviour::with_codec(
        FrameCodec {
            response_bytes_max: limits.response_bytes_max,
            memory: RequestMemory::default(),
            timeout: limits.request_timeout,
            progress: Arc::default(),
        },
        protocols,
        request_response::Config::default()
            // The codec ends a request that is too slow.
            .with_request_timeout(limits.request_timeout * TIMEOUTS_MAX)
            .with_max_concurrent_streams(REQUEST_STREAMS_MAX),
    );
    let direct = config.receives_messages.then(|| Direct::new(chain));
    Ok(Behaviour {
        gate: Gate::new(admission.clone()),
        limits: connection_limits::Behaviour::new(connection_limits(limits, 0)),
        blocked: allow_block_list::Behaviour::default(),
        incoming: IncomingLimiter::new(incoming_max(limits), handshakes),
        ping: pings(0),
        identify: identify::Behaviour::new(identify),
        refusals: refusals(),
        direct: OnlyAdmitted::new(direct.transpose()?.into(), admission),
        gossip: OnlyAdmitted::new(gossipsub(chain, config.receives_messages)?, admission),
        requests,
    })
}

/// The number of connections for peers that dial this node. The rest is reserved for peers that this node dials.
fn incoming_max(limits: &Limits) -> usize {
    let all = limits.connections_max as usize;
    all.saturating_sub(limits.peers_target).max(1)
}

/// The pings of new connections, for a node with so many preferred and configured peers.
pub(crate) fn pings(reserved: usize) -> ping::Behaviour {
    let interval = PING_INTERVAL.max(PING_INTERVAL_PER_PEER * u32::try_from(reserved).unwrap_or(0));
    ping::Behaviour::new(
        ping::Config::new()
            .with_interval(interval)
            .with_timeout(PING_TIMEOUT),
    )
}

/// The `reserved` peers are preferred or configured, and have their connections beyond the limit.
pub(crate) fn connection_limits(limits: &Limits, reserved: usize) -> ConnectionLimits {
    let extra = CLOSING_MAX + CONNECTIONS_PER_PEER_MAX * u32::try_from(reserved).unwrap_or(0);
    ConnectionLimits::default()
        .with_max_established(Some(limits.connections_max.saturating_add(extra)))
        .with_max_established_per_peer(Some(CONNECTIONS_PER_PEER_MAX))
        .with_max_pending_incoming(Some(HANDSHAKES_IN_MAX))
        .with_max_pending_outgoing(Some(DIALS_MAX))
}
