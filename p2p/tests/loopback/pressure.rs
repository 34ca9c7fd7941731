//! Tests under load: half-open connections, a node that does not read its events, too many peers, large answers.

use crate::{
    cable::{connect, socket_address},
    net::{Node, TIMEOUT, config, envelope, eventually, free_address, pair},
};
use p2p::{Event, Request, RequestError, Response};
use tokio::net::TcpStream;

/// Reads until the other side closes or resets.
pub async fn closed(stream: &TcpStream) {
    let mut buffer = [0; 1024];
    while stream.readable().await.is_ok() {
        match stream.try_read(&mut buffer) {
            Ok(0) => return,
            Err(error) if error.kind() != std::io::ErrorKind::WouldBlock => return,
            _ => {}
        }
    }
}

/// One address opens 400 connections and sends nothing. Most are refused immediately, the others after the handshake
/// timeout. Meanwhile the node serves its peers and admits new ones.
#[tokio::test]
async fn half_open_connections_do_not_block_other_peers() {
    const FLOOD: usize = 400;
    let (mut a, b) = pair().await;
    let target = socket_address(&a);
    let mut flood = Vec::new();
    for _ in 0..FLOOD {
        flood.push(connect([127, 0, 0, 2], target).await);
    }
    let held = |node: &Node| FLOOD as u64 - node.network.metrics().connections_in_failed;
    eventually("most are refused", || held(&a) <= 64).await;

    let mut c = Node::new(3, &[a.address()]).await;
    a.connected(c.peer()).await;
    c.connected(a.peer()).await;
    for node in [&b, &c] {
        let ask = node.network.request(a.peer(), Request::Status);
        let (got, ()) = tokio::join!(ask, async {
            let refuse = |event| match event {
                Event::Request { .. } => Some(()),
                _ => None,
            };
            a.wait("request", refuse).await;
        });
        assert_eq!(got, Err(RequestError::Refused), "asked and answered");
    }
    assert_eq!(a.network.metrics().connections_open, 2);

    for (i, stream) in flood.iter().enumerate() {
        let end = tokio::time::timeout(TIMEOUT, closed(stream)).await;
        assert!(end.is_ok(), "connection {i} stays open");
    }
}

/// A node reads no events for a while. Messages beyond the limits are dropped and counted, and requests are refused. The
/// network task keeps running, and connection events are complete and in order.
#[tokio::test]
async fn a_node_that_reads_no_events_loses_only_messages() {
    const MESSAGES: u64 = 8000;
    let mut a = Node::new(1, &[]).await;
    let mut b = Node::new(2, &[a.address()]).await;
    b.connected(a.peer()).await;
    let stream = b.stream_where(|_| true).await;
    for i in 0..MESSAGES {
        let message = format!("message {i}").into_bytes();
        b.network.send_bulk(&stream, &envelope(message));
    }
    let sent = MESSAGES - b.network.metrics().messages_missed;
    let waiting = 4096 / 4;
    eventually("all messages are queued or dropped", || {
        let metrics = a.network.metrics();
        metrics.messages_in == sent && metrics.messages_dropped == sent - waiting
    })
    .await;
    // Connections still work, so the network task is running.
    let mut c = Node::new(3, &[a.address()]).await;
    c.connected(a.peer()).await;
    // `c` may notice the connection first.
    eventually("the task reports both peers", || a.peers().len() == 2).await;
    c.network.stop().await;
    eventually("the task reports the disconnected peer", || {
        a.peers() == [b.peer()]
    })
    .await;
    b.network.stop().await;
    eventually("the task reports the disconnected peer", || {
        a.peers().is_empty()
    })
    .await;

    let mut events = Vec::new();
    let mut delivered = 0;
    while events.last() != Some(&("went", b.peer())) {
        match a.next().await {
            Event::Connected { peer } => events.push(("came", peer)),
            Event::Disconnected { peer } => events.push(("went", peer)),
            Event::Delivered(message) => {
                assert_eq!(message.from, b.peer());
                delivered += 1;
            }
            other => panic!("{other:?}"),
        }
    }
    let expected = [
        ("came", b.peer()),
        ("came", c.peer()),
        ("went", c.peer()),
        ("went", b.peer()),
    ];
    assert_eq!(events, expected);
    assert_eq!(delivered, waiting, "of {sent} sent");
}

/// Unknown peers use up the limit for incoming connections, and the node can still dial.
#[tokio::test]
async fn unknown_peers_cannot_use_all_connections() {
    let mut small = config(2, &[]);
    small.limits.connections_max = 4;
    // Two connections are reserved for peers that the node dials.
    small.limits.peers_target = 2;
    let later = free_address();
    small.peers = vec![later.clone()];
    let mut node = Node::start(small).await;
    let mut strangers = Vec::new();
    for seed in 10..16 {
        strangers.push(Node::new(seed, &[node.address()]).await);
    }
    eventually("unknown peers are refused", || {
        let metrics = node.network.metrics();
        metrics.connections_open == 2 && metrics.connections_in_failed > 4
    })
    .await;
    let mut listening = config(1, &[]);
    listening.listen = vec![later];
    let friend = Node::start(listening).await;
    node.connected(friend.peer()).await;
    assert!(node.peers().contains(&friend.peer()));
    let open = node.network.metrics().connections_open;
    assert!(open <= 4, "{open} connections");
}

/// Votes are not delayed by large answers: 6 answers of 7 MiB are sent while votes are sent, and the votes arrive first.
#[tokio::test]
async fn votes_are_not_delayed_by_large_answers() {
    // The answers may take long, because a busy machine is not the subject of this test.
    let patient = |seed, peers: &[_]| {
        let mut config = config(seed, peers);
        config.limits.request_timeout = TIMEOUT;
        config
    };
    let mut a = Node::start(patient(1, &[])).await;
    let mut b = Node::start(patient(2, &[a.address()])).await;
    a.connected(b.peer()).await;
    b.connected(a.peer()).await;
    let stream = a.stream_where(|_| true).await;
    let id = ledger::hash::Hash([1; 32]);
    let asks: Vec<_> = (0..6)
        .map(|_| {
            let (network, peer) = (b.network.clone(), a.peer());
            tokio::spawn(async move {
                network
                    .request(peer, Request::Chunk { id, base: None })
                    .await
            })
        })
        .collect();
    let mut answering = a;
    let network = answering.network.clone();
    let serve = tokio::spawn(async move {
        for _ in 0..6 {
            let reply = answering
                .wait("request", |event| match event {
                    Event::Request { reply, .. } => Some(reply),
                    _ => None,
                })
                .await;
            reply.send(Response::Chunk(Some(vec![3; 7 << 20].into())));
        }
        answering
    });
    let mut overtaking = 0;
    for i in 0..50 {
        let vote = format!("vote {i}").into_bytes();
        network.send(&stream, &[vote.as_slice().into()]);
        b.expect_message(&vote, p2p::Verdict::Accept).await;
        overtaking += u32::from(asks.iter().any(|ask| !ask.is_finished()));
    }
    for ask in asks {
        let got = ask.await.expect("does not panic");
        assert!(
            matches!(got, Ok(Response::Chunk(Some(_)))),
            "{:?}",
            got.err()
        );
    }
    drop(serve.await.expect("does not panic"));
    assert!(overtaking >= 5, "{overtaking} votes overtook the answers");
}
