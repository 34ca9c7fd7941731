//! Peers that use up connections: some without a handshake, others that do nothing.

use crate::{
    hostile_peers::{HONEST_ADDRESS, PeerFactory, other_address},
    relay,
    scene::Scene,
};
use anyhow::Result;
use std::{net::Ipv4Addr, time::Duration};
use tokio::{io::AsyncReadExt, runtime::Runtime};

/// Silent connections to each node from each address: more than one address may have.
const SILENT: usize = 24;
const SILENT_ADDRESSES: u8 = 4;
/// Number of peers from one address.
const CROWD: usize = 90;
/// The chain may become this much slower, because the peers, the new node and all other nodes share the cores of one machine.
const CROWD_PACE_LEFT_MIN: f64 = 0.1;
/// Time for the attackers to connect before the validator is restarted.
const CONNECT_TIME: Duration = Duration::from_secs(2);
const REOPEN_AFTER: Duration = Duration::from_millis(50);
/// The validator that is restarted during the attack.
const RESTARTED: &str = "node2";

/// Connections that never send anything. They are opened again when a node closes them.
pub fn half_open(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let addresses: Vec<Ipv4Addr> = (1..=SILENT_ADDRESSES)
        .map(other_address)
        .chain([HONEST_ADDRESS])
        .collect();
    let mut silent = Vec::new();
    for node in scene.honest_nodes()? {
        for address in &addresses {
            for _ in 0..SILENT {
                silent.push(keep_silent(&scene.runtime, *address, node.p2p_port));
            }
        }
    }
    crate::pause::pause(CONNECT_TIME);
    scene.restart(RESTARTED, Duration::ZERO)?;
    scene.measure_during();
    silent.iter().for_each(tokio::task::JoinHandle::abort);
    scene.measure_after();
    Ok(())
}

fn keep_silent(runtime: &Runtime, source: Ipv4Addr, port: u16) -> tokio::task::JoinHandle<()> {
    runtime.spawn(async move {
        loop {
            if let Ok(mut connection) = relay::connect(source, port).await {
                let mut buffer = [0; 256];
                while connection
                    .read(&mut buffer)
                    .await
                    .is_ok_and(|bytes| bytes > 0)
                {}
            }
            crate::pause::pause_async(REOPEN_AFTER).await;
        }
    })
}

/// Very many peers that behave correctly.
pub fn crowd(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let factory = PeerFactory::of(scene)?;
    let one = |_| factory.connect_silent(other_address(1), &nodes);
    let crowd = (0..CROWD).map(one).collect::<Result<Vec<_>>>()?;
    crate::pause::pause(CONNECT_TIME);
    scene.restart(RESTARTED, Duration::ZERO)?;
    let joined = scene.testnet.tintype("testnet add newcomer");
    let why = joined
        .as_ref()
        .err()
        .map(ToString::to_string)
        .unwrap_or_default();
    scene.expect(joined.is_ok(), format!("a new node cannot join: {why}"));
    scene.measure_during_with_pace(CROWD_PACE_LEFT_MIN);
    drop(crowd);
    scene.measure_after();
    Ok(())
}
