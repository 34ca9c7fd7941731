//! Peers that run different releases.

#![allow(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` wraps events that cannot occur"
)]

use crate::net::{CHAIN, Node, TIMEOUT, config, eventually};
use libp2p::{
    SwarmBuilder,
    futures::StreamExt,
    gossipsub, identify, noise,
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
use p2p::{Event, Fault, Request, Response};

#[tokio::test]
async fn a_newer_program_is_blamed_for_forgeries_but_not_for_what_cannot_be_decoded() {
    let mut older = Node::new(1, &[]).await;
    let mut config = config(2, &[older.address()]);
    config.software.chain_protocol += 1;
    let software = Some(config.software.clone());
    let mut newer = Node::start(config).await;
    let peer = newer.peer();
    eventually("the program is known", || {
        older
            .network
            .peers()
            .iter()
            .any(|info| info.software == software)
    })
    .await;
    for fault in [Fault::Malformed, Fault::Rejected].repeat(5) {
        older.network.penalize(peer, fault);
    }
    let answer = newer.wait("a request", |event| match event {
        Event::Request { reply, .. } => {
            reply.send(Response::Approvals);
            Some(())
        }
        _ => None,
    });
    let (answered, ()) = tokio::join!(
        older.network.request(peer, Request::Approvals(vec![])),
        answer
    );
    assert_eq!(answered, Ok(Response::Approvals));
    assert_eq!(older.network.metrics().peers_blocked, 0);
    for _ in 0..3 {
        older.network.penalize(peer, Fault::Forged);
    }
    older.disconnected(peer).await;
}

#[derive(NetworkBehaviour)]
struct OldRelease {
    identify: identify::Behaviour,
    /// Only lists the name of the request protocol.
    requests: gossipsub::Behaviour,
}

#[tokio::test]
async fn a_peer_of_an_old_release_is_told_why_it_is_refused() {
    let mut node = Node::new(1, &[]).await;
    let behaviour = |key: &libp2p::identity::Keypair| {
        let identify = identify::Config::new(format!("tintype/4/{CHAIN}"), key.public());
        let requests = gossipsub::ConfigBuilder::default()
            .protocol_id(
                format!("/tintype/4/{CHAIN}/request"),
                gossipsub::Version::V1_1,
            )
            .build();
        let author = gossipsub::MessageAuthenticity::Signed(key.clone());
        OldRelease {
            identify: identify::Behaviour::new(identify.with_agent_version("tintype/0.1.5".into())),
            requests: gossipsub::Behaviour::new(author, requests.unwrap()).unwrap(),
        }
    };
    let mut old = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(
            tcp::Config::default(),
            noise::Config::new,
            yamux::Config::default,
        )
        .unwrap()
        .with_behaviour(behaviour)
        .unwrap()
        .with_swarm_config(|config| config.with_idle_connection_timeout(2 * TIMEOUT))
        .build();
    old.dial(node.address()).unwrap();
    let (mut is_told, mut was_closed) = (false, false);
    let refused = async {
        while !(is_told && was_closed) {
            match old.select_next_some().await {
                SwarmEvent::Behaviour(OldReleaseEvent::Identify(identify::Event::Received {
                    info,
                    ..
                })) => {
                    // An old release logs the version only if it finds no request protocol.
                    let mut names = info.protocols.iter().map(AsRef::<str>::as_ref);
                    is_told |= !names.any(|name| name.ends_with("/request"))
                        && info
                            .protocol_version
                            .ends_with("peer protocol 10: upgrade tintype");
                }
                SwarmEvent::ConnectionClosed { .. } => {
                    was_closed = true;
                    old.dial(node.address()).unwrap();
                }
                _ => {}
            }
        }
    };
    tokio::time::timeout(TIMEOUT, refused).await.unwrap();
    let (peer, software) = node.network.outdated_peer().unwrap();
    assert_eq!(peer.to_string(), old.local_peer_id().to_string());
    assert_eq!(software.version, "0.1.5");
    assert!(node.events.try_recv().is_err(), "never announced");
}
