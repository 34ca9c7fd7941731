//! Tests of direct streams: order, greetings, envelopes, and one key on two machines.

use crate::net::{Node, config, envelope, pair};
use p2p::Channel;
use std::sync::Arc;

#[tokio::test]
async fn messages_arrive_whole_and_in_order_and_a_new_connection_is_a_new_stream() {
    let first = Node::new(1, &[]).await;
    let mut second = Node::new(2, &[first.address()]).await;
    let stream = first.stream_where(|_| true).await;
    let sizes = [0, 1, Channel::Consensus.bytes_max(), 100, 20_000];
    let messages = sizes.map(|size| Arc::<[u8]>::from(vec![7; size]));
    first.network.send(&stream, &messages);
    first.network.set_greeting(&stream, b"hello").unwrap();
    for message in messages {
        let received = second.delivery().await;
        assert!(received.channel == Channel::Consensus && received.from == first.peer());
        assert!(received.data[..] == message[..]);
    }
    second
        .stream_where(|stream| &*stream.greeting == b"hello")
        .await;

    second.network.stop().await;
    let _second = Node::new(2, &[first.address()]).await;
    first.stream_where(|new| new.serial > stream.serial).await;
}

#[tokio::test]
async fn the_largest_envelope_arrives() {
    let (first, mut second) = pair().await;
    let stream = first.stream_where(|_| true).await;
    let largest = vec![7; Channel::Transactions.bytes_max()];
    first.network.send_bulk(&stream, &envelope(largest.clone()));
    let received = second.delivery().await;
    assert!(received.channel == Channel::Transactions && received.data == largest);
}

#[tokio::test]
async fn two_processes_with_one_key_both_get_the_messages() {
    let first = Node::new(1, &[]).await;
    let mut twins = Vec::new();
    for _ in 0..2 {
        let twin = Node::new(2, &[first.address()]).await;
        twin.stream_where(|_| true).await;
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
            twin.stream_where(|stream| &*stream.greeting == b"both")
                .await;
        }
    };
    tokio::select! {
        () = greeting => {}
        () = greeted => {}
    }
}

#[tokio::test]
async fn a_preferred_peer_is_dialled_although_enough_others_are_connected() {
    let hub = Node::new(1, &[]).await;
    let validator = Node::new(2, &[hub.address()]).await;
    hub.link_where(|link| link.peer == validator.peer()).await;
    let mut config = config(3, &[hub.address()]);
    config.limits.peers_target = 1;
    let mut node = Node::start(config).await;
    node.network.prefer(vec![validator.peer()]);
    node.connected(validator.peer()).await;
}
