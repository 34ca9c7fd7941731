//! Tests of gossip: messages are forwarded once and only after they are accepted, and blocked peers are ignored.

use crate::net::{Node, config, pair};
use ledger::units::Height;
use p2p::{Channel, Event, PublishError, PublishOutcome, Request, Response, Verdict};

/// Four nodes in a line. A message that the second node accepts reaches the fourth, once. A message that it ignores
/// goes no further.
#[tokio::test]
async fn gossip_is_forwarded_once_and_only_when_accepted() {
    let mut nodes: Vec<Node> = Vec::new();
    for seed in 1..=4 {
        let before: Vec<_> = nodes.last().map(Node::address).into_iter().collect();
        let mut node = Node::new(seed, &before).await;
        if let Some(last) = nodes.last_mut() {
            node.connected(last.peer()).await;
            last.connected(node.peer()).await;
        }
        nodes.push(node);
    }
    let [a, b, c, d] = nodes.as_mut_slice() else {
        panic!("four nodes")
    };

    let publish = |data: &[u8]| a.network.publish(data.to_vec());
    assert_eq!(
        publish(b"ignored").expect("published").await,
        PublishOutcome::Sent
    );
    assert_eq!(
        publish(b"first").expect("published").await,
        PublishOutcome::Sent
    );
    assert_eq!(
        publish(b"first").expect("published").await,
        PublishOutcome::Duplicate
    );
    assert_eq!(
        publish(b"second").expect("published").await,
        PublishOutcome::Sent
    );

    b.expect_message(b"ignored", Verdict::Ignore).await;
    for data in [b"first".as_slice(), b"second"] {
        b.forward(data, c.peer()).await;
        c.forward(data, d.peer()).await;
        d.expect_message(data, Verdict::Accept).await;
    }
    // The last message has passed all nodes. Any duplicate, or any message that bypassed the second node, would have
    // arrived before it.
    let last = d.network.publish(b"back".to_vec());
    assert_eq!(last.expect("published").await, PublishOutcome::Sent);
    c.forward(b"back", b.peer()).await;
    b.forward(b"back", a.peer()).await;
    a.expect_message(b"back", Verdict::Accept).await;
}

/// Many peers that each stay below the rate limit can make an honest node forward more than the limit. It must not be
/// blocked for that.
#[tokio::test]
async fn a_peer_may_forward_any_number_of_good_messages() {
    let mut strict = config(1, &[]);
    strict.limits.messages_per_second_max = 10;
    let mut a = Node::start(strict).await;
    let mut b = Node::new(2, &[a.address()]).await;
    a.connected(b.peer()).await;
    b.connected(a.peer()).await;
    for number in 0..500 {
        let data = format!("message {number}").into_bytes();
        let published = b.network.publish(data.clone());
        assert_eq!(published.expect("published").await, PublishOutcome::Sent);
        a.expect_message(&data, Verdict::Accept).await;
    }
    assert_eq!(a.network.metrics().peers_blocked, 0);
}

#[tokio::test]
async fn gossip_carries_its_largest_message_and_no_larger() {
    let (a, mut b) = pair().await;
    let max = Channel::Attestations.bytes_max();
    let found = max + 1;
    let error = a.network.publish(vec![7; found]).err();
    assert_eq!(error, Some(PublishError::TooLarge { found, max }));
    let sent = a.network.publish(vec![7; max]).expect("published").await;
    assert_eq!(sent, PublishOutcome::Sent);
    let received = b.delivery().await;
    assert_eq!(received.data, vec![7; max]);
    assert_eq!(
        (received.channel, received.from),
        (Channel::Attestations, a.peer())
    );
    let metrics = b.network.metrics();
    assert_eq!((metrics.messages_in, metrics.messages_dropped), (1, 0));
}

#[tokio::test]
async fn publishing_without_peers_is_no_error() {
    let node = Node::new(1, &[]).await;
    let sent = node.network.publish(b"alone".to_vec());
    assert_eq!(sent.expect("published").await, PublishOutcome::NoPeers);
    node.network.stop().await;
    let stopped = node.network.publish(b"late".to_vec());
    assert_eq!(stopped.err(), Some(PublishError::Stopped));
}

/// Rejected messages count against their sender. At the limit it is blocked, cannot reconnect, and can again after the
/// block has expired.
#[tokio::test]
async fn a_peer_that_sends_rejected_messages_is_blocked_for_a_while() {
    let mut strict = config(1, &[]);
    strict.limits.faults_max = 2;
    strict.limits.block_for = std::time::Duration::from_secs(2);
    let mut a = Node::start(strict).await;
    let mut b = Node::new(2, &[a.address()]).await;
    a.connected(b.peer()).await;
    b.connected(a.peer()).await;

    for message in [b"false 1", b"false 2"] {
        assert_eq!(a.peers(), [b.peer()], "one fault is not enough");
        let sent = b.network.publish(message.to_vec());
        assert_eq!(sent.expect("published").await, PublishOutcome::Sent);
        a.expect_message(message, Verdict::Reject).await;
    }
    a.disconnected(b.peer()).await;
    b.disconnected(a.peer()).await;
    let blocked_at = std::time::Instant::now();
    crate::net::eventually("the blocked peer is turned away", || {
        a.network.metrics().connections_in_failed > 0
    })
    .await;
    let metrics = a.network.metrics();
    assert_eq!((metrics.messages_rejected, metrics.peers_blocked), (2, 1));

    a.connected(b.peer()).await;
    let blocked_for = blocked_at.elapsed();
    assert!(blocked_for.as_millis() > 1500, "{blocked_for:?}");
}

/// A message is attributed to the peer that has forwarded it.
#[tokio::test]
async fn the_forwarder_is_named() {
    let (a, mut b) = pair().await;
    let mut c = Node::new(3, &[b.address()]).await;
    c.connected(b.peer()).await;
    b.connected(c.peer()).await;
    let sent = a.network.publish(b"news".to_vec());
    assert_eq!(sent.expect("published").await, PublishOutcome::Sent);
    b.forward(b"news", c.peer()).await;
    let from = c
        .wait("news", |event| match event {
            Event::Delivered(gossip) => Some(gossip.from),
            _ => None,
        })
        .await;
    assert_eq!(from, b.peer());
}

/// A peer without gossip subscriptions can send requests, and counts as connected when it does. It receives no gossip.
#[tokio::test]
async fn a_peer_without_gossip_can_send_requests() {
    let (mut a, mut b) = pair().await;
    let mut silent = config(3, &[a.address()]);
    silent.receives_messages = false;
    let mut silent = Node::start(silent).await;
    silent.connected(a.peer()).await;
    let (asker, to) = (silent.network.clone(), a.peer());
    let question = Request::Root { height: Height(1) };
    let asking = tokio::spawn(async move { asker.request(to, question).await });
    let (from, reply) = a
        .wait("a request", |event| match event {
            Event::Request { from, reply, .. } => Some((from, reply)),
            _ => None,
        })
        .await;
    assert_eq!(from, silent.peer());
    assert!(a.peers().contains(&from));
    reply.send(Response::Root(None));
    assert!(asking.await.expect("it was asked").is_ok());
    let published = a.network.publish(b"root".to_vec());
    assert_eq!(published.expect("published").await, PublishOutcome::Sent);
    b.expect_message(b"root", Verdict::Accept).await;
    // This answer arrives after any gossip that `a` could have sent before.
    let (asker, question) = (silent.network.clone(), Request::Root { height: Height(2) });
    tokio::spawn(async move { asker.request(to, question).await });
    let reply = a.wait("a request", |event| match event {
        Event::Request { reply, .. } => Some(reply),
        _ => None,
    });
    reply.await.send(Response::Root(None));
    let received = std::iter::from_fn(|| silent.events.try_recv().ok());
    let gossip = received.filter(|event| matches!(event, Event::Delivered(_)));
    assert_eq!(gossip.count(), 0);
    let link = a.link_where(|link| link.peer == silent.peer()).await;
    assert!(link.direct.is_none());
}
