//! Peers that report other peers which do not exist, at the address of a bystander.

use crate::{
    hostile_peers::other_address,
    raw::{Misbehavior, Peer},
    scene::Scene,
};
use anyhow::Result;
use libp2p::identity::Keypair;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use tokio::net::TcpListener;

const PEERS: u8 = 10;
/// Number of false addresses that each of them reports.
const FALSE_ADDRESSES: usize = 32;
/// Most connections a second that all nodes together may open to the bystander.
const CONNECTIONS_PER_SECOND_MAX: f64 = 25.0;

pub fn run(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let bystander = scene
        .runtime
        .block_on(TcpListener::bind((other_address(200), 0)))?;
    let port = bystander.local_addr()?.port();
    let connections = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&connections);
    scene.runtime.spawn(async move {
        while bystander.accept().await.is_ok() {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    });
    let false_address = |_| {
        let id = Keypair::generate_ed25519().public().to_peer_id();
        Ok(format!("/ip4/{}/tcp/{port}/p2p/{id}", other_address(200)).parse()?)
    };
    let attacker = |number| {
        let reported_peers = (0..FALSE_ADDRESSES)
            .map(false_address)
            .collect::<Result<_>>()?;
        let misbehavior = Misbehavior {
            reported_peers,
            ..Misbehavior::default()
        };
        Peer::connect(scene, other_address(1 + number), &nodes, misbehavior)
    };
    let attackers = (0..PEERS).map(attacker).collect::<Result<Vec<_>>>()?;
    scene.measure_during();
    let per_second = connections.load(Ordering::Relaxed) as f64 / scene.plan.attack.as_secs_f64();
    scene.note(format!(
        "the nodes opened {per_second:.1} connections a second to a bystander"
    ));
    scene.expect(
        per_second <= CONNECTIONS_PER_SECOND_MAX,
        "the nodes flood a bystander with connections",
    );
    drop(attackers);
    scene.measure_after();
    Ok(())
}
