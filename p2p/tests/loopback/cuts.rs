//! Tests of connections that die silently, as after a power loss or with a cut cable.

use crate::{
    cable::Cable,
    net::{Node, TIMEOUT},
};
use p2p::{PublishOutcome, Verdict};

/// Publishes a message as soon as a peer can receive it.
async fn publish(from: &Node, message: &[u8]) {
    let published = async {
        loop {
            let sent = from.network.publish(message.to_vec());
            match sent.expect("the network runs").await {
                PublishOutcome::NoPeers => tokio::task::yield_now().await,
                PublishOutcome::Sent => return,
                other => panic!("{other:?}"),
            }
        }
    };
    let published = tokio::time::timeout(TIMEOUT, published).await;
    assert!(
        published.is_ok(),
        "{} has no peer to publish to",
        from.peer()
    );
}

/// A machine loses power, and restarts before the others have noticed. Then it receives messages, and its own messages
/// arrive.
#[tokio::test]
async fn a_peer_that_lost_its_connections_can_publish_again() {
    let mut stays = Node::new(1, &[]).await;
    let cable = Cable::new(&stays, [127, 0, 0, 1]).await;
    let mut lost = Node::new(2, std::slice::from_ref(&cable.address)).await;
    stays.connected(lost.peer()).await;
    lost.connected(stays.peer()).await;

    cable.cut();
    lost.network.stop().await;
    assert_eq!(stays.peers(), [lost.peer()], "the loss is not noticed yet");

    let mut back = Node::new(2, &[stays.address()]).await;
    stays.disconnected(lost.peer()).await;
    stays.connected(back.peer()).await;
    back.connected(stays.peer()).await;
    publish(&back, b"a root").await;
    stays.expect_message(b"a root", Verdict::Accept).await;
    publish(&stays, b"another root").await;
    back.expect_message(b"another root", Verdict::Accept).await;
}
