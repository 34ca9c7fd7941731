//! Tests with unknown peers that try to use all connections of a node. Other peers must still be admitted.

use crate::{
    cable::{Cable, connect, socket_address},
    net::{Node, config, eventually},
    pressure::closed,
};
use p2p::{PublishOutcome, Verdict};

/// 64 silent connections from four addresses. Whenever one is closed, the attacker opens a new one.
#[tokio::test]
async fn silent_connections_do_not_block_new_peers() {
    let mut node = Node::new(1, &[]).await;
    let target = socket_address(&node);
    for i in 0..64 {
        let from = [127, 0, 0, 2 + i % 4];
        let mut silent = connect(from, target).await;
        tokio::spawn(async move {
            loop {
                closed(&silent).await;
                silent = connect(from, target).await;
            }
        });
    }
    let mut newcomer = Node::new(2, &[node.address()]).await;
    newcomer.connected(node.peer()).await;
    node.connected(newcomer.peer()).await;
    // On a very busy machine a handshake may take too long, but only a few times within the time limit.
    let failed = newcomer.network.metrics().dials_failed;
    assert!(failed < 8, "turned away {failed} times");
}

/// Peers from one address use all connections, and reconnect whenever they are disconnected. Others are still admitted,
/// and stay connected.
#[tokio::test]
async fn many_peers_from_one_address_do_not_block_others() {
    let mut small = config(1, &[]);
    // This leaves six for incoming connections.
    small.limits.connections_max = 8;
    small.limits.peers_target = 2;
    let mut node = Node::start(small).await;
    let crowded = Cable::new(&node, [127, 0, 0, 2]).await;
    let mut strangers = Vec::new();
    for seed in 10..20 {
        strangers.push(Node::new(seed, std::slice::from_ref(&crowded.address)).await);
    }
    eventually("unknown peers use all connections", || {
        node.peers().len() == 6
    })
    .await;
    let mut newcomers = Vec::new();
    for seed in 2..4 {
        let mut newcomer = Node::new(seed, &[node.address()]).await;
        newcomer.connected(node.peer()).await;
        node.connected(newcomer.peer()).await;
        newcomers.push(newcomer);
    }
    for newcomer in &newcomers {
        assert!(node.peers().contains(&newcomer.peer()), "and they stay");
    }
}

/// As many addresses as connections, so that no address is crowded.
#[tokio::test]
async fn a_preferred_peer_is_always_admitted() {
    let mut small = config(1, &[]);
    small.limits.connections_max = 8;
    small.limits.peers_target = 2;
    let mut node = Node::start(small).await;
    let mut strangers = Vec::new();
    for seed in 10..16 {
        let cable = Cable::new(&node, [127, 0, 0, seed]).await;
        let stranger = Node::new(seed, std::slice::from_ref(&cable.address)).await;
        strangers.push((cable, stranger));
    }
    eventually("unknown peers use all connections", || {
        node.peers().len() == 6
    })
    .await;
    let mut validator = Node::new(2, &[node.address()]).await;
    node.network.prefer(vec![validator.peer()]);
    validator.connected(node.peer()).await;
    node.connected(validator.peer()).await;
}

#[tokio::test]
async fn validators_connect_beyond_the_limit_on_connections() {
    let mut small = config(1, &[]);
    small.limits.connections_max = 2;
    let node = Node::start(small).await;
    let mut validators = Vec::new();
    for seed in 10..34 {
        let mut settings = config(seed, &[node.address()]);
        settings.discovers = false;
        validators.push(Node::start(settings).await);
    }
    node.network
        .prefer(validators.iter().map(Node::peer).collect());
    eventually("all validators are connected", || node.peers().len() == 24).await;
}

/// Connects 24 strangers, each from an address of its own.
async fn connect_crowd(node: &mut Node) -> Vec<(Cable, Node)> {
    let mut peers = Vec::new();
    for seed in 10..34 {
        let cable = Cable::new(node, [127, 0, 0, seed]).await;
        let peer = Node::new(seed, std::slice::from_ref(&cable.address)).await;
        node.connected(peer.peer()).await;
        peers.push((cable, peer));
    }
    peers
}

#[tokio::test]
async fn all_peers_get_an_attestation_from_its_author() {
    let mut node = Node::new(1, &[]).await;
    let mut peers = connect_crowd(&mut node).await;
    let published = node.network.publish(b"all".into());
    assert_eq!(published.expect("queued").await, PublishOutcome::Sent);
    for (_, peer) in &mut peers {
        peer.expect_message(b"all", Verdict::Keep).await;
    }
}

#[tokio::test]
async fn forwarded_messages_reach_a_validator_although_strangers_fill_the_mesh() {
    let mut node = Node::new(1, &[]).await;
    let peers = connect_crowd(&mut node).await;
    let mut validator = Node::new(2, &[node.address()]).await;
    node.connected(validator.peer()).await;
    for number in 0..200_u16 {
        let (root, sender) = (number.to_be_bytes(), &peers[0].1.network);
        let published = sender.publish(root.into());
        assert_eq!(published.expect("queued").await, PublishOutcome::Sent);
        node.forward(&root, validator.peer()).await;
        validator.expect_message(&root, Verdict::Keep).await;
    }
}
