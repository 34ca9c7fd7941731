//! Tests with hostile peers that speak the protocol: they use this crate's own swarm directly.

use crate::{
    Config, Event, Multiaddr, Network, Peer, Request, RequestError, Response,
    behaviour::{self, Behaviour, BehaviourEvent},
    frames::EncodedRequest,
    gossip::topic,
    messages::{PEERS_PER_ANSWER_MAX, Payload, WireRequest, WireResponse},
    peer::split_identity,
    transport::FlowControl,
};
use ledger::{codec, hash::ChainId, keys::SecretKey};
use libp2p::{
    PeerId, Swarm, SwarmBuilder,
    futures::StreamExt,
    multiaddr::Protocol,
    noise, ping,
    request_response::{Event as Requests, Message},
    swarm::SwarmEvent,
    tcp, yamux,
};
use std::time::Duration;
use tokio::{sync::mpsc, time::timeout};

const TIMEOUT: Duration = Duration::from_secs(30);

fn config(seed: u8) -> Config {
    let mut config = Config::new(SecretKey::from_seed([seed; 32]), ChainId([1; 32]));
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("an address")];
    config
}

/// An honest node, and a swarm that is connected to it.
async fn honest_and_hostile() -> (Network, mpsc::Receiver<Event>, Swarm<Behaviour>) {
    honest_as(config(1)).await
}

async fn honest_as(config: Config) -> (Network, mpsc::Receiver<Event>, Swarm<Behaviour>) {
    let (network, mut events) = Network::start(config).await.expect("starts");
    let mut hostile = behaviour::swarm(&self::config(2), &FlowControl::default()).expect("sets up");
    let address = network.listening().first().cloned().expect("listens");
    hostile.dial(address).expect("dials");
    let connected = async {
        loop {
            tokio::select! {
                _ = hostile.select_next_some() => {}
                event = events.recv() => match event {
                    Some(Event::Connected { .. }) => return,
                    other => panic!("{other:?}"),
                },
            }
        }
    };
    timeout(TIMEOUT, connected).await.expect("connects");
    (network, events, hostile)
}

/// Runs the swarm, and answers each request with the result of `answer`.
async fn drive(mut swarm: Swarm<Behaviour>, answer: impl Fn(&WireRequest) -> Vec<u8>) {
    loop {
        if let SwarmEvent::Behaviour(BehaviourEvent::Requests(Requests::Message {
            message: Message::Request {
                request, channel, ..
            },
            ..
        })) = swarm.select_next_some().await
        {
            let bytes = &request.bytes;
            let question = codec::decode(bytes, bytes.len()).expect("an honest question");
            let requests = &mut swarm.behaviour_mut().requests;
            let _ = requests.send_response(channel, answer(&question));
        }
    }
}

#[tokio::test]
async fn invalid_requests_lead_to_a_block() {
    let (network, mut events, mut hostile) = honest_and_hostile().await;
    let honest = network.local().id();
    let status = codec::encode(&WireRequest::Node(Request::Status));
    let unbounded = codec::encode(&WireRequest::Node(Request::Blocks {
        from: ledger::units::Height(1),
        max: u32::MAX,
    }));
    let invalid = [
        vec![0xff; 100],
        unbounded,
        // A valid request with an extra byte.
        [status.as_slice(), &[0]].concat(),
    ];
    for bytes in invalid {
        let request = EncodedRequest {
            bytes,
            answer_bytes_max: 100,
            progress: Default::default(),
        };
        hostile
            .behaviour_mut()
            .requests
            .send_request(&honest, request);
    }
    let cut_off = async {
        loop {
            tokio::select! {
                _ = hostile.select_next_some() => {}
                event = events.recv() => match event {
                    Some(Event::Disconnected { peer }) => return peer,
                    other => panic!("{other:?}"),
                },
            }
        }
    };
    let who = timeout(TIMEOUT, cut_off).await.expect("is cut off");
    assert_eq!(who.id(), *hostile.local_peer_id());
    let metrics = network.metrics();
    assert_eq!((metrics.requests_in_refused, metrics.peers_blocked), (3, 1));
}

#[tokio::test]
async fn invalid_answers_are_malformed() {
    let (network, _events, hostile) = honest_and_hostile().await;
    let peer = Peer::from_id(*hostile.local_peer_id()).expect("a key");
    let invalid: Vec<Vec<u8>> = vec![
        Vec::new(),
        vec![0xff; 1000],
        codec::encode(&WireResponse::Peers(Vec::new())),
        codec::encode(&WireResponse::Node(Response::Chunk(None))),
        codec::encode(&WireResponse::Node(Response::Blocks(vec![
            Payload(vec![1]);
            3
        ]))),
    ];
    let turn = std::sync::atomic::AtomicUsize::new(0);
    let count = invalid.len();
    let hostile = tokio::spawn(drive(hostile, move |question| match question {
        WireRequest::Peers => codec::encode(&WireResponse::Peers(Vec::new())),
        WireRequest::Node(_) | WireRequest::Sized { .. } => {
            let turn = turn.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            invalid[turn % count].clone()
        }
    }));
    for _ in 0..count {
        let request = Request::Blocks {
            from: ledger::units::Height(1),
            max: 2,
        };
        let got = network.request(peer, request).await;
        assert_eq!(got, Err(RequestError::Malformed));
    }
    // The answer is not a status.
    assert_eq!(
        network.request(peer, Request::Status).await,
        Err(RequestError::Malformed)
    );
    hostile.abort();
}

/// A peer announces addresses: DNS names, this node itself, and addresses without a peer. Only valid ones are dialled.
#[tokio::test]
async fn only_valid_address_hints_are_dialled() {
    let (network, mut events) = Network::start(config(1)).await.expect("starts");
    let local = network.local().id();
    let tell = |text: &str, peer: PeerId| -> Payload {
        let address: Multiaddr = text.parse().expect("an address");
        address.with(Protocol::P2p(peer)).to_vec().into()
    };
    let own = network.listening().first().cloned().expect("listens");
    let own_text = split_identity(own.clone()).0.to_string();
    let nobody = std::net::TcpListener::bind("127.0.0.1:0").expect("binds");
    let port = nobody.local_addr().expect("bound").port();
    drop(nobody);
    let hints = vec![
        tell("/dns4/localhost/tcp/1", PeerId::random()),
        tell("/ip4/0.0.0.0/tcp/1", PeerId::random()),
        tell(&own_text, local),
        Payload(vec![1, 2, 3]),
        // This node's address with another peer id.
        tell(&own_text, PeerId::random()),
        tell(&format!("/ip4/127.0.0.1/tcp/{port}"), PeerId::random()),
    ];
    let mut hostile = behaviour::swarm(&config(2), &FlowControl::default()).expect("sets up");
    hostile.dial(own).expect("dials");
    let hostile = tokio::spawn(drive(hostile, move |_| {
        codec::encode(&WireResponse::Peers(hints.clone()))
    }));
    let first = timeout(TIMEOUT, events.recv()).await.expect("in time");
    assert!(matches!(first, Some(Event::Connected { .. })), "{first:?}");
    // The two valid ones fail: one permanently, because of its peer id, and the other repeatedly until it is given up.
    let failed = async {
        while network.metrics().dials_failed < 4 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, failed).await.expect("dials fail");
    let metrics = network.metrics();
    assert_eq!((metrics.dials_failed, metrics.peers_connected), (4, 1));
    hostile.abort();
}

#[tokio::test]
async fn announcing_too_many_peers_is_a_fault() {
    let mut strict = config(1);
    strict.limits.faults_max = 1;
    let (network, mut events) = Network::start(strict).await.expect("starts");
    let mut hostile = behaviour::swarm(&config(2), &FlowControl::default()).expect("sets up");
    let own = network.listening().first().cloned().expect("listens");
    hostile.dial(own).expect("dials");
    let crowd = vec![Payload(vec![1]); PEERS_PER_ANSWER_MAX + 1];
    let hostile = tokio::spawn(drive(hostile, move |_| {
        codec::encode(&WireResponse::Peers(crowd.clone()))
    }));
    for came in [true, false] {
        let event = timeout(TIMEOUT, events.recv()).await.expect("in time");
        match event {
            Some(Event::Connected { .. }) => assert!(came),
            Some(Event::Disconnected { .. }) => assert!(!came),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(network.metrics().peers_blocked, 1);
    hostile.abort();
}

/// Messages that are too short are dropped before they are delivered. The next valid one is delivered.
#[tokio::test]
async fn gossip_that_is_too_short_is_dropped() {
    let (network, mut events, mut hostile) = honest_and_hostile().await;
    let topic = topic(&ChainId([1; 32]));
    let received = async {
        let mut sent = 0;
        let messages: [&[u8]; 3] = [b"", b"abc", b"good\0\0\0\0"];
        loop {
            // Until the subscription of the honest node has arrived, nothing can be published.
            while let Some(message) = messages.get(sent) {
                let gossip = &mut hostile.behaviour_mut().gossip.inner;
                match gossip.publish(topic.hash(), message.to_vec()) {
                    Ok(_) => sent += 1,
                    Err(_) => break,
                }
            }
            tokio::select! {
                _ = hostile.select_next_some() => {}
                event = events.recv() => match event {
                    Some(Event::Delivered(delivery)) => return delivery.data,
                    other => panic!("{other:?}"),
                },
            }
        }
    };
    let data = timeout(TIMEOUT, received).await.expect("is delivered");
    assert_eq!(data, b"good");
    assert_eq!(network.metrics().messages_in, 1);
}

/// A peer sends more new messages than any honest peer can. Some are accepted, as many are ignored, and then the peer
/// is blocked.
#[tokio::test]
async fn a_flood_of_gossip_is_blocked() {
    let mut slow = config(1);
    slow.limits.messages_per_second_max = 100;
    let (network, mut events, mut hostile) = honest_as(slow).await;
    let topic = topic(&ChainId([1; 32]));
    let flooded = async {
        let mut next: u64 = 0;
        loop {
            for _ in 0..64 {
                let data = [next.to_be_bytes(), [0; 8]].concat();
                next += 1;
                let _ = hostile
                    .behaviour_mut()
                    .gossip
                    .inner
                    .publish(topic.hash(), data);
            }
            tokio::select! {
                _ = hostile.select_next_some() => {}
                event = events.recv() => match event {
                    Some(Event::Delivered(_)) => {}
                    Some(Event::Disconnected { .. }) => return,
                    other => panic!("{other:?}"),
                },
            }
        }
    };
    timeout(TIMEOUT, flooded).await.expect("is cut off");
    let metrics = network.metrics();
    assert_eq!(metrics.peers_blocked, 1);
    assert!(metrics.messages_in > 400, "{metrics:?}");
    assert!(metrics.messages_dropped > 200, "{metrics:?}");
}

/// A peer connects and authenticates, but never identifies itself.
#[tokio::test]
async fn a_peer_that_does_not_identify_itself_is_disconnected() {
    let (network, mut events) = Network::start(config(1)).await.expect("starts");
    let mut silent = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(
            tcp::Config::default(),
            noise::Config::new,
            yamux::Config::default,
        )
        .expect("sets up")
        .with_behaviour(|_| ping::Behaviour::default())
        .expect("sets up")
        .with_swarm_config(|config| config.with_idle_connection_timeout(TIMEOUT * 2))
        .build();
    let own = network.listening().first().cloned().expect("listens");
    silent.dial(own).expect("dials");
    let turned_away = async {
        loop {
            if let SwarmEvent::ConnectionClosed { .. } = silent.select_next_some().await {
                return;
            }
        }
    };
    timeout(TIMEOUT, turned_away)
        .await
        .expect("is disconnected");
    assert!(events.try_recv().is_err(), "never announced");
}
