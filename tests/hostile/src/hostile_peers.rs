//! Hostile peers without a validator's key. They use the project's own network crate, and connect only to the given nodes.

use crate::{direct, pause::wait_until, relay, scene::Scene, testnet::Node};
use anyhow::Result;
use ledger::{block::CertifiedHeader, codec, hash::ChainId, keys::SecretKey, units::Height};
use p2p::{Config, Event, Network, Peer, Reply, Request, Response, Status};
use std::{
    net::Ipv4Addr,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::runtime::Runtime;

pub const HONEST_ADDRESS: Ipv4Addr = Ipv4Addr::LOCALHOST;
/// Number of addresses that a crowd of peers uses.
const CROWD_ADDRESSES: u8 = 13;
/// How long a node may take to answer a status request.
const STATUS_LIMIT: Duration = Duration::from_secs(10);
const STREAMS_LIMIT: Duration = Duration::from_secs(30);
pub const HEAD_BYTES_MAX: usize = 64 << 10;

/// An address of this machine that no honest node uses.
pub fn other_address(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 77, number)
}

/// Where a peer dials these nodes, so that they see it at `source`.
pub fn addresses(
    runtime: &Runtime,
    source: Ipv4Addr,
    nodes: &[Node],
) -> Result<Vec<p2p::Multiaddr>> {
    let address = |node: &Node| {
        let port = match source {
            HONEST_ADDRESS => node.p2p_port,
            source => relay::start(runtime, source, node.p2p_port)?,
        };
        Ok(format!("/ip4/127.0.0.1/tcp/{port}").parse()?)
    };
    nodes.iter().map(address).collect()
}

pub struct PeerFactory<'a> {
    runtime: &'a Runtime,
    chain: ChainId,
    has_direct_streams: bool,
}

impl<'a> PeerFactory<'a> {
    pub fn of(scene: &'a Scene) -> Result<Self> {
        let chain = scene.testnet.genesis()?.chain_id();
        Ok(Self {
            runtime: &scene.runtime,
            chain,
            has_direct_streams: false,
        })
    }

    /// Without this the peers only send and answer requests, and nodes poll their status.
    pub const fn with_direct_streams(mut self) -> Self {
        self.has_direct_streams = true;
        self
    }

    /// Connects a peer from `source` to these nodes. It answers their requests with `answer`; dropping the reply refuses a request.
    pub fn connect(
        &self,
        key: SecretKey,
        source: Ipv4Addr,
        nodes: &[Node],
        answer: impl Fn(Peer, Request, Reply) + Send + 'static,
    ) -> Result<Network> {
        let mut config = Config::new(key, self.chain);
        config.peers = addresses(self.runtime, source, nodes)?;
        if source != HONEST_ADDRESS {
            // The nodes then tell each other about this peer.
            config.listen = vec![format!("/ip4/{source}/tcp/0").parse()?];
        }
        config.limits.peers_target = 0;
        config.receives_messages = self.has_direct_streams;
        let (network, mut events) = self.runtime.block_on(Network::start(config))?;
        self.runtime.spawn(async move {
            while let Some(event) = events.recv().await {
                if let Event::Request {
                    from,
                    request,
                    reply,
                } = event
                {
                    answer(from, request, reply);
                }
            }
        });
        if self.has_direct_streams {
            // An attack without streams would reach no node, and pass.
            let has_all = || (direct::streams(&network).len() >= nodes.len()).then_some(());
            wait_until("the peer has its direct streams", STREAMS_LIMIT, has_all)?;
        }
        Ok(network)
    }

    /// Connects a peer that refuses all requests.
    pub fn connect_silent(&self, source: Ipv4Addr, nodes: &[Node]) -> Result<Network> {
        self.connect(node::config::random_key(), source, nodes, |_, _, reply| {
            drop(reply)
        })
    }

    /// Connects `count` peers from several addresses. They all report the status `claimed`, and answer other requests with `answer`.
    pub fn connect_crowd(
        &self,
        count: usize,
        nodes: &[Node],
        claimed: &Status,
        answer: impl Fn(Request, Reply) + Clone + Send + 'static,
    ) -> Result<Vec<Network>> {
        let sources = (1..=CROWD_ADDRESSES).map(other_address).cycle();
        let one = |source| {
            let (claimed, answer) = (claimed.clone(), answer.clone());
            let key = node::config::random_key();
            self.connect(key, source, nodes, move |_, request, reply| match request {
                Request::Status => reply.send(Response::Status(Box::new(claimed.clone()))),
                other => answer(other, reply),
            })
        };
        sources.take(count).map(one).collect()
    }

    /// Requests a node's status.
    pub fn status_of(&self, node: &Node) -> Result<Status> {
        let asker = self.connect_silent(HONEST_ADDRESS, std::slice::from_ref(node))?;
        let peers = || asker.peers().first().map(|info| info.peer);
        let peer = wait_until("the peer is connected", STATUS_LIMIT, peers)?;
        match self
            .runtime
            .block_on(asker.request(peer, Request::Status))?
        {
            Response::Status(status) => Ok(*status),
            other => anyhow::bail!("{} answers with {other:?}", node.name),
        }
    }
}

/// A false status: as `status`, but with a forged head that is `by` heights higher. The hash in its certificate matches the header.
pub fn claim_ahead(status: &Status, by: u64) -> Option<Status> {
    let mut status = status.clone();
    let head = status.head.as_ref()?;
    let mut head: CertifiedHeader = codec::decode(&head.0, HEAD_BYTES_MAX).ok()?;
    status.height = Height(status.height.0 + by);
    head.header.height = status.height;
    head.certificate.height = status.height;
    head.certificate.block = head.header.hash();
    status.head = Some(codec::encode(&head).into());
    Some(status)
}

/// Requests that are neither answered nor refused, so that the sender has to wait for its timeout.
#[derive(Clone, Default)]
pub struct Unanswered(Arc<Mutex<Vec<Reply>>>);

/// How many requests are kept. Older ones have timed out long ago.
const UNANSWERED_MAX: usize = 10_000;

impl Unanswered {
    pub fn hold(&self, reply: Reply) {
        let mut replies = crate::validator::lock(&self.0);
        if replies.len() >= UNANSWERED_MAX {
            replies.clear();
        }
        replies.push(reply);
    }
}
