//! A peer without a node behind it. It sends and answers what a test wants.

use ledger::{
    codec,
    envelope::Envelope,
    hash::{Address, ChainId},
    keys::SecretKey,
};
use node::replica::message::{Message, SignedVote};
use node_network::{FeedId, FeedPurpose, FeedSubscription, Needs, Packet};
use p2p::{Bulk, Channel, DirectLink, Event, Reply, Request, Verdict};
use std::time::Duration;
use tokio::sync::mpsc;

/// Long enough for any machine.
const PATIENCE: Duration = Duration::from_secs(30);

pub struct TestPeer {
    pub network: p2p::Network,
    pub events: mpsc::Receiver<Event>,
}

impl TestPeer {
    /// Connects a peer that only sends and answers requests, and can publish attestations.
    pub async fn connect(seed: u8, chain: ChainId, to: &str) -> Self {
        Self::start(seed, chain, to, false).await
    }

    async fn start(seed: u8, chain: ChainId, to: &str, receives_messages: bool) -> Self {
        let mut config = p2p::Config::new(SecretKey::from_seed([seed; 32]), chain);
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        config.peers = vec![to.parse().unwrap()];
        config.limits.peers_target = 0;
        config.receives_messages = receives_messages;
        let (network, events) = p2p::Network::start(config).await.unwrap();
        let mut test_peer = Self { network, events };
        test_peer
            .until(|event| matches!(event, Event::Connected { .. }))
            .await;
        test_peer
    }

    /// Connects a peer with a direct stream. It asks for the votes and envelopes of these validators,
    /// like a relay that reaches none of them.
    pub async fn with_stream(seed: u8, chain: ChainId, to: &str, validators: [Address; 2]) -> Self {
        let test_peer = Self::start(seed, chain, to, true).await;
        let mut links = test_peer.network.links();
        let opened = links.wait_for(|links| links.iter().any(|link| link.direct.is_some()));
        drop(tokio::time::timeout(PATIENCE, opened).await.unwrap());
        let mut needs = Needs {
            signers: validators.map(|validator| (validator, 0)).into(),
            unreached: validators.into(),
            ..Needs::default()
        };
        let subscription = FeedSubscription {
            purpose: FeedPurpose::Validators,
            after: None,
        };
        let feeds = validators.map(|validator| (FeedId::Envelopes(validator), subscription));
        needs.feeds.subscriptions = feeds.into();
        let stream = test_peer.stream();
        test_peer
            .network
            .set_greeting(&stream, &needs.encode())
            .unwrap();
        test_peer
    }

    /// Also waits for a consensus message of the node. Only that shows that the node knows what this
    /// peer needs.
    pub async fn subscribe(seed: u8, chain: ChainId, to: &str, validators: [Address; 2]) -> Self {
        let mut test_peer = Self::with_stream(seed, chain, to, validators).await;
        test_peer.next_consensus_message().await;
        test_peer
    }

    fn stream(&self) -> DirectLink {
        let links = self.network.links().borrow().clone();
        links.into_iter().find_map(|link| link.direct).unwrap()
    }

    /// Skips events until one is wanted, and returns it.
    pub async fn until(&mut self, wanted: impl Fn(&Event) -> bool) -> Event {
        self.first(|_, event| wanted(&event).then_some(event)).await
    }

    pub fn send_vote(&self, vote: SignedVote) {
        self.send(&Message::Vote(vote));
    }

    pub fn send(&self, message: &Message) {
        let bytes = codec::encode(&Packet::Message(message.clone()));
        self.network.send(&self.stream(), &[bytes.into()]);
    }

    pub fn send_envelope(&self, envelope: &Envelope) {
        let bytes = codec::encode(envelope);
        let piece = Bulk::Piece {
            number: 0,
            range: 0..bytes.len(),
            envelope: bytes.into(),
        };
        self.network.send_bulk(&self.stream(), &[piece]);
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
        let next = async {
            loop {
                if let Message::Vote(vote) = self.next_consensus_message().await
                    && vote.vote.validator != node.address()
                {
                    return vote;
                }
            }
        };
        tokio::time::timeout(PATIENCE, next).await.unwrap()
    }

    async fn next_consensus_message(&mut self) -> Message {
        self.first(|_, event| match event {
            Event::Delivered(delivery) if delivery.channel == Channel::Consensus => {
                match Packet::decode(&delivery.data).unwrap() {
                    Packet::Message(message) => Some(message),
                    _ => None,
                }
            }
            _ => None,
        })
        .await
    }

    /// The next message on a channel.
    pub async fn next_message(&mut self, channel: Channel) -> Vec<u8> {
        self.first(|network, event| {
            let Event::Delivered(delivery) = event else {
                return None;
            };
            network.verdict(delivery.id, delivery.from, Verdict::Ignore);
            (delivery.channel == channel).then_some(delivery.data)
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
