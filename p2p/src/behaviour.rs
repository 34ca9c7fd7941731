//! Combines and configures libp2p's protocols.

#![allow(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` wraps events that cannot occur"
)]

use crate::{
    PROTOCOL_VERSION,
    admission::{Admission, Gate, OnlyAdmitted},
    config::{Config, Limits},
    direct::Direct,
    error::Error,
    frames::{FrameCodec, TIMEOUTS_MAX},
    gossip::{Channel, EDITION_BYTES, FIRST_EDITION, message_id},
    handshake_limiter::{HandshakeLimiter, LimitedTransport},
    incoming_limiter::IncomingLimiter,
    request_memory::RequestMemory,
    transport,
    versions::{PROTOCOL_VERSIONS, request_protocol},
};
use ledger::hash::ChainId;
use libp2p::{
    StreamProtocol, Swarm, SwarmBuilder,
    allow_block_list::{self, BlockedPeers},
    connection_limits::{self, ConnectionLimits},
    core::upgrade::Version,
    gossipsub::{
        self, MessageAuthenticity, TopicHash, ValidationMode, WhitelistSubscriptionFilter,
    },
    identify,
    identity::Keypair,
    ping, request_response,
    swarm::{NetworkBehaviour, behaviour::toggle::Toggle},
};
use std::{collections::HashMap, io, sync::Arc, time::Duration};

/// The heartbeat interval of gossip. A heartbeat repairs the mesh and announces messages that peers may have missed.
/// Messages themselves are sent immediately.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// The number of heartbeats for which messages are cached. Within this time verdicts are possible, and peers can
/// request messages that they have missed.
const HEARTBEATS_CACHED: usize = 6;
/// The number of heartbeats for which a message is announced to peers.
const HEARTBEATS_ANNOUNCED: usize = 3;
/// The most peers that get a forwarded message without being named. Strangers fill every slot.
const MESH_PEERS_MAX: usize = 8;
/// This node builds no mesh for consensus messages and transactions. But it lets so many peers of
/// earlier releases join one, because they forward only to their mesh.
const OLDER_MESH_PEERS_MAX: usize = 4;
/// The maximum time for a verdict on a gossip message. A later verdict has no effect.
pub const VERDICT_TIMEOUT: Duration = Duration::from_secs(HEARTBEATS_CACHED as u64);
/// How long duplicates of a message are recognised. This is longer than messages are announced. It is shorter than
/// libp2p's default of a minute, because the ids of all messages of this time are kept in memory.
pub const DUPLICATE_CACHE_TIME: Duration = Duration::from_secs(15);
/// Extra space for gossipsub's own message format. Gossipsub compares its size limit with the read buffer, which may
/// also contain the start of the next message.
const GOSSIP_SLACK_BYTES: usize = 64 << 10;
/// The maximum queue length for one peer, on each of the two gossip networks. When the queue of a slow peer is full,
/// the peer misses messages, but others are not delayed.
const GOSSIP_QUEUE_MAX: usize = 512;
/// The protocol name for consensus messages. The other channels use gossipsub's default name.
const CONSENSUS_PROTOCOL: &str = "/tintype/consensus";
/// Messages expire after this time in the queue of a slow peer: first for messages of this node, then for forwarded
/// ones.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(3);
const FORWARD_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of message ids that this node announces to a peer, or requests of it, at a
/// heartbeat. It bounds the messages that strangers can request.
const IDS_MAX: usize = 128;
/// The maximum size of the ids that a peer sends at once. Older programs send 1,024, of 36 bytes each,
/// which do not fit into libp2p's default of 16 KiB: the receiver would close the stream.
const IDS_BYTES_MAX: usize = 64 << 10;
/// The maximum number of messages that are accepted in one gossip frame. libp2p itself sends one.
const MESSAGES_PER_FRAME_MAX: usize = 512;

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

/// Gossipsub with our own message filter.
pub(crate) type Gossipsub = gossipsub::Behaviour<TopicRules, WhitelistSubscriptionFilter>;

/// Drops invalid messages before gossipsub stores anything about them. Without this filter gossipsub would silently
/// store messages of unknown topics.
pub(crate) struct TopicRules {
    rules: HashMap<TopicHash, Rule>,
}

/// The limits for messages of one topic.
struct Rule {
    data_bytes_max: usize,
    /// Whether the same payload may be published again with another edition number. The edition is not signed. If any
    /// value were allowed on all topics, a stranger could replay old messages as new ones.
    has_editions: bool,
}

impl Rule {
    fn allows(&self, data: &[u8]) -> bool {
        data.len() <= self.data_bytes_max
            && data
                .last_chunk::<EDITION_BYTES>()
                .is_some_and(|edition| self.has_editions || *edition == FIRST_EDITION)
    }
}

impl gossipsub::DataTransform for TopicRules {
    fn inbound_transform(&self, raw: gossipsub::RawMessage) -> io::Result<gossipsub::Message> {
        let rule = self.rules.get(&raw.topic);
        if !rule.is_some_and(|rule| rule.allows(&raw.data)) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(gossipsub::Message {
            source: raw.source,
            data: raw.data,
            sequence_number: raw.sequence_number,
            topic: raw.topic,
        })
    }

    fn outbound_transform(&self, _: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        Ok(data)
    }
}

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
    pub(crate) direct: OnlyAdmitted<Toggle<Direct>>,
    /// Gossip of consensus messages. It has its own streams and queues, so that votes never wait behind transactions.
    pub(crate) consensus: OnlyAdmitted<Gossipsub>,
    /// Gossip of all other channels.
    pub(crate) gossip: OnlyAdmitted<Gossipsub>,
    pub(crate) requests: request_response::Behaviour<FrameCodec>,
}

/// The protocol version that peers of this chain announce.
pub(crate) fn protocol_version(chain: &ChainId) -> String {
    format!("tintype/{PROTOCOL_VERSION}/{chain}")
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
    let identify = identify::Config::new(protocol_version(chain), keypair.public())
        .with_agent_version(config.software.to_agent())
        // `task::advertising` chooses which addresses peers get.
        .with_hide_listen_addrs(true)
        .with_cache_size(0);
    // Offering several names for a stream would cost a round trip. The frames are the same in all.
    let support = |version| match version {
        PROTOCOL_VERSION => request_response::ProtocolSupport::Full,
        _ => request_response::ProtocolSupport::Inbound,
    };
    let protocols = PROTOCOL_VERSIONS
        .rev()
        .map(|version| {
            let name = StreamProtocol::try_from_owned(request_protocol(version, chain));
            name.map(|name| (name, support(version)))
        })
        .collect::<Result<Vec<_>, _>>()
        .map_err(|e| e.to_string())?;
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
    let direct = config.has_direct_streams.then(|| Direct::new(chain));
    Ok(Behaviour {
        gate: Gate::new(admission.clone()),
        limits: connection_limits::Behaviour::new(connection_limits(limits, 0)),
        blocked: allow_block_list::Behaviour::default(),
        incoming: IncomingLimiter::new(incoming_max(limits), handshakes),
        ping: pings(0),
        identify: identify::Behaviour::new(identify),
        direct: OnlyAdmitted::new(direct.transpose()?.into(), admission),
        consensus: OnlyAdmitted::new(gossip(chain, config.receives_gossip, true)?, admission),
        gossip: OnlyAdmitted::new(gossip(chain, config.receives_gossip, false)?, admission),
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

/// Creates one of the two gossip networks: the one for consensus messages, or the one for all other channels.
fn gossip(chain: &ChainId, subscribe: bool, for_consensus: bool) -> Result<Gossipsub, String> {
    let topics: Vec<_> = Channel::ALL
        .into_iter()
        .filter(|channel| (*channel == Channel::Consensus) == for_consensus)
        .map(|channel| (channel, channel.topic(chain)))
        .collect();
    let rule = |channel: Channel| Rule {
        data_bytes_max: channel.bytes_max() + EDITION_BYTES,
        has_editions: channel == Channel::Consensus,
    };
    let rules: HashMap<_, _> = topics
        .iter()
        .map(|(channel, topic)| (topic.hash(), rule(*channel)))
        .collect();
    let bytes_max = rules.values().map(|rule| rule.data_bytes_max).max();
    let mut config = gossipsub::ConfigBuilder::default();
    if for_consensus {
        config.protocol_id_prefix(CONSENSUS_PROTOCOL);
    }
    for (_, topic) in topics.iter().filter(|(c, _)| *c != Channel::Attestations) {
        config
            .mesh_n_for_topic(0, topic.hash())
            .mesh_n_low_for_topic(0, topic.hash())
            .mesh_outbound_min_for_topic(0, topic.hash())
            .mesh_n_high_for_topic(OLDER_MESH_PEERS_MAX + 1, topic.hash());
    }
    let config = config
        .validation_mode(ValidationMode::Anonymous)
        .validate_messages()
        .message_id_fn(|message| message_id(message.topic.as_str(), &message.data))
        .heartbeat_initial_delay(Duration::from_millis(100))
        .heartbeat_interval(HEARTBEAT)
        .history_length(HEARTBEATS_CACHED)
        .history_gossip(HEARTBEATS_ANNOUNCED)
        .duplicate_cache_time(DUPLICATE_CACHE_TIME)
        // The node names the peers that get its own messages.
        .flood_publish(false)
        .mesh_n_high(MESH_PEERS_MAX)
        // Peers would request second copies of what they get on direct streams.
        .gossip_lazy(0)
        .gossip_factor(0.0)
        // Peers that were removed from the mesh can return soon, since small networks have no others.
        .prune_backoff(Duration::from_secs(10))
        .max_transmit_size(bytes_max.unwrap_or(0) + GOSSIP_SLACK_BYTES)
        .max_publish_messages(MESSAGES_PER_FRAME_MAX)
        .max_control_messages_sent(IDS_MAX)
        .max_control_message_size(IDS_BYTES_MAX)
        .connection_handler_queue_len(GOSSIP_QUEUE_MAX)
        .publish_queue_duration(PUBLISH_TIMEOUT)
        .forward_queue_duration(FORWARD_TIMEOUT)
        .build()
        .map_err(|e| e.to_string())?;
    // Payloads are signed by their authors, so gossipsub needs no signatures. Its peer scores are not used, because
    // they also punish slow peers.
    let mut gossip = Gossipsub::new_with_subscription_filter_and_transform(
        MessageAuthenticity::Anonymous,
        config,
        WhitelistSubscriptionFilter(rules.keys().cloned().collect()),
        TopicRules { rules },
    )?;
    for (_, topic) in topics.iter().filter(|_| subscribe) {
        gossip.subscribe(topic).map_err(|e| e.to_string())?;
    }
    Ok(gossip)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gossipsub::DataTransform;

    #[test]
    fn the_filter_accepts_only_valid_messages() {
        let rule = |has_editions| Rule {
            data_bytes_max: 10,
            has_editions,
        };
        let topic = TopicHash::from_raw;
        let filter = TopicRules {
            rules: HashMap::from([
                (topic("editions"), rule(true)),
                (topic("once"), rule(false)),
            ]),
        };
        for (topic, data, passes) in [
            ("editions", &[0; 3][..], false),
            ("editions", &[0; 4], true),
            ("editions", &[0; 10], true),
            ("editions", &[0; 11], false),
            ("editions", &[1, 0, 0, 0, 9], true),
            ("once", &[1, 0, 0, 0, 0], true),
            ("once", &[1, 0, 0, 0, 9], false),
            ("once", &[0; 3], false),
            ("unknown", &[0; 5], false),
        ] {
            let raw = gossipsub::RawMessage {
                source: None,
                data: data.to_vec(),
                sequence_number: None,
                topic: TopicHash::from_raw(topic),
                signature: None,
                key: None,
                validated: false,
            };
            let passed = filter.inbound_transform(raw).is_ok();
            assert_eq!(passed, passes, "{data:?} on the topic {topic}");
        }
    }
}
