//! Tests of addresses that are indirect or change: load balancers, NAT, `/dnsaddr`, peers that move,
//! and hosts whose key is replaced.

use crate::{
    cable::{Cable, socket_address},
    name_server::NameServer,
    net::{Node, config, eventually, free_address},
};
use p2p::{Config, Multiaddr};
use std::slice::from_ref;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};

fn at(address: &Multiaddr, mut config: Config) -> Config {
    config.listen = vec![address.clone()];
    config
}

/// A node that dials the peers that it hears of.
async fn seeking(seed: u8, first: &Node) -> Node {
    let mut config = config(seed, &[first.address()]);
    config.limits.peers_target = 16;
    Node::start(config).await
}

#[tokio::test]
async fn an_address_that_led_to_the_node_itself_is_dialled_again() {
    let balancer = TcpListener::bind("127.0.0.1:0").await.expect("binds");
    let port = balancer.local_addr().expect("bound").port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}").parse();
    let mut node = Node::new(1, &[address.expect("an address")]).await;
    let other = Node::new(2, &[]).await;
    let hosts = [&node, &node, &other].map(socket_address);
    tokio::spawn(async move {
        for host in hosts.into_iter().cycle() {
            let (mut near, _) = balancer.accept().await.expect("accepts");
            let mut far = TcpStream::connect(host).await.expect("connects");
            tokio::spawn(async move { copy_bidirectional(&mut near, &mut far).await });
        }
    });
    node.connected(other.peer()).await;
}

#[tokio::test]
async fn peers_dial_the_advertised_address_and_not_the_one_behind_it() {
    let (hub, inside) = (Node::new(1, &[]).await, free_address());
    // The cable needs a node to aim at.
    let placeholder = Node::start(at(&inside, config(9, &[]))).await;
    let nat = Cable::new(&placeholder, [127, 0, 0, 1]).await;
    placeholder.network.stop().await;
    let mut hidden = at(&inside, config(2, &[hub.address()]));
    let named = nat
        .address
        .to_string()
        .replace("/ip4/127.0.0.1", "/dns4/localhost");
    hidden.advertise = vec![named.parse().expect("an address")];
    let hidden = Node::start(hidden).await;
    let mut seeker = seeking(3, &hub).await;
    seeker.connected(hidden.peer()).await;
    let mut peers = seeker.network.peers().into_iter();
    let info = peers.find(|info| info.peer == hidden.peer());
    assert_eq!(info.expect("connected").address, nat.address);
}

#[tokio::test]
async fn a_discovered_peer_is_followed_to_its_new_address() {
    let hub = Node::new(1, &[]).await;
    let before = Node::start(at(&free_address(), config(2, &[hub.address()]))).await;
    let mut seeker = seeking(3, &hub).await;
    seeker.connected(before.peer()).await;
    before.network.stop().await;
    seeker.disconnected(before.peer()).await;
    let after = Node::start(at(&free_address(), config(2, &[hub.address()]))).await;
    seeker.connected(after.peer()).await;
}

/// The host with the new key dials nobody, so each of the others has to find it.
#[tokio::test]
async fn a_replaced_key_is_reached_however_the_old_one_was_known() {
    let (hub, address) = (Node::new(1, &[]).await, free_address());
    let old = Node::start(at(&address, config(2, &[hub.address()]))).await;
    let mut others = [
        seeking(3, &hub).await,
        Node::new(4, from_ref(&address)).await,
        Node::new(5, &[old.address()]).await,
    ];
    for other in &mut others {
        other.connected(old.peer()).await;
    }
    old.network.stop().await;
    let new = Node::start(at(&address, config(6, &[]))).await;
    for other in &mut others {
        other.connected(new.peer()).await;
    }
}

#[tokio::test]
async fn a_dnsaddr_is_followed_as_its_records_change() {
    let server = NameServer::start().await;
    let (a, b) = (Node::new(1, &[]).await, Node::new(2, &[]).await);
    let mut config = config(3, &["/dnsaddr/seeds.test".parse().expect("an address")]);
    config.name_servers = vec![server.address];
    let node = Node::start(config).await;
    server.list("seeds.test", &[a.address(), node.address(), b.address()]);
    eventually("both listed peers", || node.peers().len() == 2).await;
    let later = Node::new(4, &[]).await;
    server.list("seeds.test", &[later.address()]);
    eventually("the new peer", || node.peers().contains(&later.peer())).await;
}
