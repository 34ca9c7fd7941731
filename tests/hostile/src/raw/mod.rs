//! Peers that implement the protocol themselves, to do what the project's network crate does not allow: ask for messages without reading
//! them, leave requests unfinished, and report peers that do not exist.

#![allow(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` wraps events that cannot occur"
)]

mod frames;

use crate::{hostile_peers::addresses, scene::Scene, testnet::Node};
use anyhow::Result;
use frames::{Frame, FrameCodec};
use ledger::{codec, hash::ChainId};
use libp2p::{
    Multiaddr, PeerId, StreamProtocol, Swarm, SwarmBuilder,
    futures::StreamExt,
    identify,
    identity::Keypair,
    noise, ping,
    request_response::{self, Message, ProtocolSupport, ResponseChannel},
    swarm::{ConnectionId, NetworkBehaviour, SwarmEvent, dial_opts::DialOpts},
    tcp, yamux,
};
use node_network::Needs;
use p2p::{NAME_VERSION, PEER_PROTOCOL, Payload, Request, Response};
use serde::{Deserialize, Serialize};
use std::{net::Ipv4Addr, time::Duration};

const REDIAL_AFTER: Duration = Duration::from_millis(300);
/// Longer than any test.
const NEVER: Duration = Duration::from_secs(24 * 3600);
/// Most streams at once: more than any test uses.
const STREAMS_MAX: usize = 2048;
/// Largest request, in bytes.
const REQUEST_BYTES_MAX: usize = 1 << 20;

/// What a raw peer does wrong.
#[derive(Clone, Debug, Default)]
pub struct Misbehavior {
    /// It asks for these messages and subscribes to gossip, and never reads either.
    pub unread: Option<Needs>,
    /// Number of requests to each node that it never finishes.
    pub unfinished_requests: usize,
    /// The addresses that it reports when a node asks for its peers.
    pub reported_peers: Vec<Multiaddr>,
}

impl Misbehavior {
    /// Sends what a new connection gets.
    fn begin(&self, behaviour: &mut Behaviour, peer: &PeerId, chain: ChainId) {
        if let Some(needs) = &self.unread {
            let subscription = Frame::Opening(frames::subscription(&chain));
            behaviour.gossip.send_request(peer, subscription);
            let greeting = Frame::Opening(frames::greeting(needs));
            behaviour.direct.send_request(peer, greeting);
        }
        for _ in 0..self.unfinished_requests {
            behaviour.requests.send_request(peer, Frame::Unfinished);
        }
    }

    fn reported_peers(&self) -> Frame {
        let peers = self.reported_peers.iter();
        let peers = peers.map(|address| address.to_vec().into()).collect();
        Frame::Complete(codec::encode(&WireResponse::Peers(peers)))
    }
}

/// A request as the network crate encodes it: one of the node, or one of the network crate itself.
#[derive(Debug, Serialize, Deserialize)]
enum WireRequest {
    Node(Request),
    Peers,
}

#[derive(Debug, Serialize, Deserialize)]
enum WireResponse {
    Node(Response),
    Peers(Vec<Payload>),
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    ping: ping::Behaviour,
    identify: identify::Behaviour,
    gossip: request_response::Behaviour<FrameCodec>,
    direct: request_response::Behaviour<FrameCodec>,
    requests: request_response::Behaviour<FrameCodec>,
}

/// A running peer. Dropping it ends the peer.
pub struct Peer(tokio::task::JoinHandle<()>);

impl Drop for Peer {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Peer {
    /// Connects to these nodes from the address `source`.
    pub fn connect(
        scene: &Scene,
        source: Ipv4Addr,
        nodes: &[Node],
        misbehavior: Misbehavior,
    ) -> Result<Self> {
        let chain = scene.testnet.genesis()?.chain_id();
        let addresses = addresses(&scene.runtime, source, nodes)?;
        let _tokio = scene.runtime.enter();
        let swarm = swarm(&chain, misbehavior.unread.is_some())?;
        Ok(Self(scene.runtime.spawn(live(
            swarm,
            chain,
            addresses,
            misbehavior,
        ))))
    }
}

fn swarm(chain: &ChainId, has_direct_streams: bool) -> Result<Swarm<Behaviour>> {
    let key = Keypair::generate_ed25519();
    let spoken = format!("tintype/{NAME_VERSION}/{chain}");
    let requests =
        |version| StreamProtocol::try_from_owned(format!("/tintype/{version}/{chain}/request"));
    let direct = StreamProtocol::try_from_owned(format!("{}/{chain}", frames::DIRECT))?;
    let streams = |protocols: Vec<StreamProtocol>| {
        let config = request_response::Config::default()
            .with_request_timeout(NEVER)
            .with_max_concurrent_streams(STREAMS_MAX);
        request_response::Behaviour::with_codec(
            FrameCodec,
            protocols
                .into_iter()
                .map(|name| (name, ProtocolSupport::Full)),
            config,
        )
    };
    let behaviour = Behaviour {
        ping: ping::Behaviour::default(),
        identify: identify::Behaviour::new(identify::Config::new(spoken, key.public())),
        gossip: streams(vec![StreamProtocol::new(frames::GOSSIP)]),
        direct: streams(Vec::from_iter(has_direct_streams.then_some(direct))),
        requests: streams(vec![requests(NAME_VERSION)?, requests(PEER_PROTOCOL)?]),
    };
    let streams = || {
        let mut config = yamux::Config::default();
        config.set_max_num_streams(STREAMS_MAX);
        config
    };
    Ok(SwarmBuilder::with_existing_identity(key)
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, streams)?
        .with_behaviour(|_| behaviour)?
        .with_swarm_config(|config| config.with_idle_connection_timeout(NEVER))
        .build())
}

/// A node under attack, and the connection to it.
struct Target {
    address: Multiaddr,
    dialing: Option<ConnectionId>,
    connected: Option<PeerId>,
}

/// Dials the nodes that have no connection.
fn dial_missing(swarm: &mut Swarm<Behaviour>, targets: &mut [Target]) {
    let is_missing = |target: &&mut Target| target.connected.is_none() && target.dialing.is_none();
    for target in targets.iter_mut().filter(is_missing) {
        let address = target.address.clone();
        let dial = DialOpts::unknown_peer_id().address(address);
        let dial = dial.allocate_new_port().build();
        target.dialing = Some(dial.connection_id());
        let _ = swarm.dial(dial);
    }
}

async fn live(
    mut swarm: Swarm<Behaviour>,
    chain: ChainId,
    addresses: Vec<Multiaddr>,
    misbehavior: Misbehavior,
) {
    let mut unanswered: Vec<ResponseChannel<Frame>> = Vec::new();
    let mut redial = tokio::time::interval(REDIAL_AFTER);
    let target = |address| Target {
        address,
        dialing: None,
        connected: None,
    };
    let mut targets: Vec<Target> = addresses.into_iter().map(target).collect();
    loop {
        let event = tokio::select! {
            event = swarm.select_next_some() => event,
            _ = redial.tick() => {
                dial_missing(&mut swarm, &mut targets);
                continue;
            }
        };
        match event {
            SwarmEvent::ConnectionEstablished {
                peer_id,
                connection_id,
                ..
            } => {
                let mut dialed = targets.iter_mut();
                if let Some(target) = dialed.find(|t| t.dialing == Some(connection_id)) {
                    target.dialing = None;
                    target.connected = Some(peer_id);
                }
                misbehavior.begin(swarm.behaviour_mut(), &peer_id, chain);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, .. } => {
                let failed = targets.iter_mut();
                let failed = failed.filter(|t| t.dialing == Some(connection_id));
                failed.for_each(|t| t.dialing = None);
            }
            SwarmEvent::ConnectionClosed {
                peer_id,
                num_established: 0,
                ..
            } => {
                let closed = targets.iter_mut();
                let closed = closed.filter(|t| t.connected == Some(peer_id));
                closed.for_each(|t| t.connected = None);
            }
            SwarmEvent::Behaviour(BehaviourEvent::Requests(request_response::Event::Message {
                message:
                    Message::Request {
                        request: Frame::Complete(bytes),
                        channel,
                        ..
                    },
                ..
            })) => match codec::decode(&bytes, REQUEST_BYTES_MAX) {
                Ok(WireRequest::Peers) => {
                    let requests = &mut swarm.behaviour_mut().requests;
                    let _ = requests.send_response(channel, misbehavior.reported_peers());
                }
                _ => unanswered.push(channel),
            },
            _ => {}
        }
    }
}
