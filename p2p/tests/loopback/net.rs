//! Helpers to run nodes in tests.

use crate::free_ports::free_ports;
use ledger::{hash::ChainId, keys::SecretKey};
use p2p::{
    Bulk, Config, Delivery, DirectLink, Event, Link, Multiaddr, Network, Peer, PeerInfo, Verdict,
};
use std::time::Duration;
use tokio::{sync::mpsc, time::Instant};

/// The time limit for any expected event. It is generous, since the machine may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(30);
/// The chain id of all nodes, unless a test sets another one.
pub const CHAIN: ChainId = ChainId([0xc4; 32]);

pub struct Node {
    pub network: Network,
    pub events: mpsc::Receiver<Event>,
}

/// An address that is free, and stays free until a node listens on it.
pub fn free_address() -> Multiaddr {
    let port = free_ports(1)[0];
    format!("/ip4/127.0.0.1/tcp/{port}")
        .parse()
        .expect("an address")
}

/// A configuration for a node that dials only the given peers.
pub fn config(seed: u8, peers: &[Multiaddr]) -> Config {
    let mut config = Config::new(SecretKey::from_seed([seed; 32]), CHAIN);
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("an address")];
    config.peers = peers.to_vec();
    config.limits.peers_target = 0;
    config.limits.redial_first = Duration::from_millis(50);
    config.limits.redial_max = Duration::from_millis(500);
    config
}

impl Node {
    pub async fn start(config: Config) -> Self {
        let (network, events) = Network::start(config).await.expect("starts");
        Self { network, events }
    }

    pub async fn new(seed: u8, peers: &[Multiaddr]) -> Self {
        Self::start(config(seed, peers)).await
    }

    /// The node's address with its peer id.
    pub fn address(&self) -> Multiaddr {
        self.network
            .listening()
            .first()
            .cloned()
            .expect("listens somewhere")
    }

    pub fn peer(&self) -> Peer {
        self.network.local()
    }

    pub async fn next(&mut self) -> Event {
        tokio::time::timeout(TIMEOUT, self.events.recv())
            .await
            .unwrap_or_else(|_| panic!("nothing happened at {}", self.peer()))
            .expect("the network runs")
    }

    /// Reads events until `found` returns a value.
    pub async fn wait<T>(&mut self, what: &str, mut found: impl FnMut(Event) -> Option<T>) -> T {
        let deadline = Instant::now() + TIMEOUT;
        let mut others = Vec::new();
        loop {
            match tokio::time::timeout_at(deadline, self.events.recv()).await {
                Ok(Some(event)) => {
                    let text = format!("{event:?}");
                    if let Some(value) = found(event) {
                        return value;
                    }
                    others.push(text);
                }
                other => panic!("no {what}, but {others:#?}, then {other:?}"),
            }
        }
    }

    pub async fn connected(&mut self, to: Peer) {
        self.wait(&format!("connection to {to}"), |event| match event {
            Event::Connected { peer } if peer == to => Some(()),
            _ => None,
        })
        .await;
    }

    pub async fn disconnected(&mut self, from: Peer) {
        self.wait(&format!("loss of {from}"), |event| match event {
            Event::Disconnected { peer } if peer == from => Some(()),
            _ => None,
        })
        .await;
    }

    pub async fn delivery(&mut self) -> Delivery {
        self.wait("a message", |event| match event {
            Event::Delivered(delivery) => Some(delivery),
            _ => None,
        })
        .await
    }

    /// Receives the next message, checks its content, and reports a verdict.
    pub async fn expect_message(&mut self, expected: &[u8], verdict: Verdict) {
        let delivery = self.delivery().await;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert_eq!(text(&delivery.data), text(expected), "at {}", self.peer());
        self.network.verdict(delivery.id, delivery.from, verdict);
    }

    /// Receives the next attestation, checks its content, and forwards it.
    pub async fn forward(&mut self, expected: &[u8], to: Peer) {
        let Delivery { id, from, data, .. } = self.delivery().await;
        assert_eq!(data, expected, "at {}", self.peer());
        self.network.accept_and_forward(id, from, vec![to]);
    }

    pub async fn link_where(&self, is_wanted: impl Fn(&Link) -> bool) -> Link {
        let mut links = self.network.links();
        let found = links.wait_for(|links| links.iter().any(&is_wanted));
        let links = tokio::time::timeout(TIMEOUT, found).await;
        let links = links.expect("in time").expect("runs");
        let link = links.iter().find(|link| is_wanted(link));
        link.expect("is there").clone()
    }

    pub async fn stream_where(&self, is_wanted: impl Fn(&DirectLink) -> bool) -> DirectLink {
        let link = self.link_where(|link| link.direct.as_ref().is_some_and(&is_wanted));
        link.await.direct.expect("is direct")
    }

    pub fn peers(&self) -> Vec<Peer> {
        let peer = |info: PeerInfo| info.peer;
        self.network.peers().into_iter().map(peer).collect()
    }
}

/// Waits for a condition for which there is no event.
pub async fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// An envelope in one piece.
pub fn envelope(bytes: Vec<u8>) -> [Bulk; 1] {
    [Bulk::Piece {
        number: 0,
        range: 0..bytes.len(),
        envelope: bytes.into(),
    }]
}

/// Two nodes, connected: the second dialled the first.
pub async fn pair() -> (Node, Node) {
    let mut first = Node::new(1, &[]).await;
    let mut second = Node::new(2, &[first.address()]).await;
    first.connected(second.peer()).await;
    second.connected(first.peer()).await;
    (first, second)
}
