//! Tests of direct streams: order, greetings, peers that lack them, and one key on two machines.

use crate::net::{Node, TIMEOUT, config};
use p2p::{Channel, DirectLink, Link, Multiaddr, Verdict};
use std::sync::Arc;

async fn direct_node(seed: u8, peers: &[Multiaddr]) -> Node {
    let mut config = config(seed, peers);
    config.has_direct_streams = true;
    Node::start(config).await
}

async fn link_where(node: &Node, is_wanted: impl Fn(&Link) -> bool) -> Link {
    let mut links = node.network.links();
    let found = links.wait_for(|links| links.iter().any(&is_wanted));
    let links = tokio::time::timeout(TIMEOUT, found).await;
    let links = links.expect("in time").expect("runs");
    let link = links.iter().find(|link| is_wanted(link));
    link.expect("is there").clone()
}

async fn stream_where(node: &Node, is_wanted: impl Fn(&DirectLink) -> bool) -> DirectLink {
    let link = link_where(node, |link| link.direct.as_ref().is_some_and(&is_wanted));
    link.await.direct.expect("is direct")
}

#[tokio::test]
async fn messages_arrive_whole_and_in_order_and_a_new_connection_is_a_new_stream() {
    let first = direct_node(1, &[]).await;
    let mut second = direct_node(2, &[first.address()]).await;
    let stream = stream_where(&first, |_| true).await;
    let sizes = [0, 1, Channel::Consensus.bytes_max(), 100, 20_000];
    let messages = sizes.map(|size| Arc::<[u8]>::from(vec![7; size]));
    first.network.send(&stream, &messages);
    first.network.set_greeting(&stream, b"hello").unwrap();
    for message in messages {
        let received = second.gossip().await;
        assert!(received.id.is_direct() && received.from == first.peer());
        assert!(received.data[..] == message[..]);
    }
    stream_where(&second, |stream| &*stream.greeting == b"hello").await;

    second.network.stop().await;
    let _second = direct_node(2, &[first.address()]).await;
    stream_where(&first, |new| new.serial > stream.serial).await;
}

#[tokio::test]
async fn a_peer_without_direct_streams_is_reached_by_gossip() {
    let new = direct_node(1, &[]).await;
    let mut old = Node::new(2, &[new.address()]).await;
    let link = link_where(&new, |_| true).await;
    assert!(link.direct.is_none());
    new.network
        .publish(Channel::Consensus, b"vote".into())
        .unwrap();
    old.expect_gossip(b"vote", Verdict::Accept).await;
}

#[tokio::test]
async fn two_processes_with_one_key_both_get_the_messages() {
    let first = direct_node(1, &[]).await;
    let mut twins = Vec::new();
    for _ in 0..2 {
        let twin = direct_node(2, &[first.address()]).await;
        stream_where(&twin, |_| true).await;
        twins.push(twin);
    }
    // The connections are closed once, when the second one first dials.
    let mut links = first.network.links();
    let greeting = async {
        loop {
            for stream in links
                .borrow_and_update()
                .iter()
                .flat_map(|link| &link.direct)
            {
                first.network.set_greeting(stream, b"both").unwrap();
            }
            links.changed().await.unwrap();
        }
    };
    let greeted = async {
        for twin in &twins {
            stream_where(twin, |stream| &*stream.greeting == b"both").await;
        }
    };
    tokio::select! {
        () = greeting => {}
        () = greeted => {}
    }
}

#[tokio::test]
async fn a_preferred_peer_is_dialled_although_enough_others_are_connected() {
    let hub = direct_node(1, &[]).await;
    let validator = direct_node(2, &[hub.address()]).await;
    link_where(&hub, |link| link.peer == validator.peer()).await;
    let mut config = config(3, &[hub.address()]);
    config.limits.peers_target = 1;
    let mut node = Node::start(config).await;
    node.network.prefer(vec![validator.peer()]);
    node.connected(validator.peer()).await;
}
