//! A peer without a node behind it. It sends and answers what a test wants.

use ledger::{codec, hash::ChainId, keys::SecretKey};
use node::replica::message::{Message, SignedVote};
use p2p::{Channel, Event, Reply, Request, Verdict};
use std::time::Duration;
use tokio::sync::mpsc;

/// Long enough for any machine.
const PATIENCE: Duration = Duration::from_secs(30);

pub struct TestPeer {
    pub network: p2p::Network,
    pub events: mpsc::Receiver<Event>,
}

impl TestPeer {
    pub async fn connect(seed: u8, chain: ChainId, to: &str) -> Self {
        let mut config = p2p::Config::new(SecretKey::from_seed([seed; 32]), chain);
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        config.peers = vec![to.parse().unwrap()];
        config.limits.peers_target = 0;
        let (network, events) = p2p::Network::start(config).await.unwrap();
        let mut test_peer = Self { network, events };
        test_peer
            .until(|event| matches!(event, Event::Connected { .. }))
            .await;
        test_peer
    }

    /// Connects, and waits for a consensus message of the node. Only that shows that the node knows
    /// this peer's subscriptions. It does not forward again what it has received earlier.
    pub async fn subscribe(seed: u8, chain: ChainId, to: &str) -> Self {
        let mut test_peer = Self::connect(seed, chain, to).await;
        test_peer.next_message(Channel::Consensus).await;
        test_peer
    }

    /// Skips events until one is wanted, and returns it.
    pub async fn until(&mut self, wanted: impl Fn(&Event) -> bool) -> Event {
        self.first(|_, event| wanted(&event).then_some(event)).await
    }

    pub fn send_vote(&self, vote: SignedVote) {
        self.send(&Message::Vote(vote));
    }

    pub fn send(&self, message: &Message) {
        let bytes = codec::encode(message);
        self.network.publish(Channel::Consensus, bytes).unwrap();
    }

    /// The next request other than for the status or the time, with the handle to answer it.
    pub async fn next_request(&mut self) -> (Request, Reply) {
        self.first(|_, event| match event {
            Event::Request { request, reply, .. }
                if !matches!(request, Request::Status | Request::Clock | Request::Records) =>
            {
                Some((request, reply))
            }
            _ => None,
        })
        .await
    }

    /// The next vote that the node has forwarded, and not signed itself.
    pub async fn next_vote(&mut self, node: &SecretKey) -> SignedVote {
        self.first(|network, event| {
            let Event::Delivered(gossip) = event else {
                return None;
            };
            network.verdict(gossip.id, gossip.from, Verdict::Ignore);
            match Message::decode(&gossip.data) {
                Ok(Message::Vote(vote)) if vote.vote.validator != node.address() => Some(vote),
                _ => None,
            }
        })
        .await
    }

    /// The next message on a channel.
    pub async fn next_message(&mut self, channel: Channel) -> Vec<u8> {
        self.first(|network, event| {
            let Event::Delivered(gossip) = event else {
                return None;
            };
            network.verdict(gossip.id, gossip.from, Verdict::Ignore);
            (gossip.channel == channel).then_some(gossip.data)
        })
        .await
    }

    /// Skips events until `look` returns something. Fails after some time, however many events arrive.
    async fn first<T>(&mut self, look: impl Fn(&p2p::Network, Event) -> Option<T>) -> T {
        let next = async {
            loop {
                let event = self.events.recv().await.unwrap();
                if let Some(found) = look(&self.network, event) {
                    return found;
                }
            }
        };
        tokio::time::timeout(PATIENCE, next).await.unwrap()
    }
}
