//! Peers that offer snapshots to a new node: some that do not exist, or real ones that they send very slowly.

use crate::{
    hostile_peers::{PeerFactory, Unanswered, claim_ahead, other_address},
    pause::{pause, pause_async, wait_until},
    scene::Scene,
    validator::random_bytes,
};
use anyhow::{Context, Result};
use ledger::{
    hash::{Hash, StateRoot},
    units::Height,
};
use p2p::{Network, Peer, Reply, Request, SnapshotOffer, Status};
use serde_json::Value;
use std::time::{Duration, Instant};

const PEERS: usize = 20;
/// How many heights ahead the peers claim to be.
const AHEAD: u64 = 1_000_000;
/// Number of false snapshots that each peer offers.
const INVENTED: u64 = 3;
/// How long a slow peer takes for each part of a snapshot. This is below the node's request timeout.
const SLOW: Duration = Duration::from_secs(8);
/// How long the first real snapshot may take.
const SNAPSHOT_LIMIT: Duration = Duration::from_secs(60);
/// How long a new node may take to join, or to start again.
const JOIN_LIMIT: Duration = Duration::from_secs(30);
const NEWCOMER: &str = "newcomer";

/// The peers offer snapshots that do not exist and are newer than all others.
pub fn invented(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let status = status_with_snapshot(scene)?;
    let mut claimed = claim_ahead(&status, AHEAD).context("the node has no head")?;
    claimed.snapshots = (1..=INVENTED)
        .map(|number| SnapshotOffer {
            height: Height((status.height.0 + AHEAD) / 100 * 100 - 100 * number),
            manifest: Hash(random_bytes()),
            root: StateRoot(random_bytes()),
            bytes: 1 << 20,
            chunks: 3,
        })
        .collect();
    let unanswered = Unanswered::default();
    join_among(scene, &claimed, move |_, reply| unanswered.hold(reply))
}

/// The peers have every snapshot of an honest node, but send it very slowly.
pub fn slow(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let status = status_with_snapshot(scene)?;
    let nodes = scene.honest_nodes()?;
    let network = PeerFactory::of(scene)?.connect_silent(other_address(100), &nodes[..1])?;
    let is_connected = || network.peers().first().map(|info| info.peer);
    let source = wait_until("the peer is connected", SNAPSHOT_LIMIT, is_connected)?;
    join_among(scene, &status, move |request, reply| {
        tokio::spawn(forward_slowly(network.clone(), source, request, reply));
    })
}

async fn forward_slowly(network: Network, source: Peer, request: Request, reply: Reply) {
    let answer = network.request(source, request).await;
    pause_async(SLOW).await;
    if let Ok(answer) = answer {
        reply.send(answer);
    }
}

/// Waits until an honest node has a snapshot, and returns its status.
fn status_with_snapshot(scene: &Scene) -> Result<Status> {
    let nodes = scene.honest_nodes()?;
    let first = nodes.first().context("no node is left")?;
    let factory = PeerFactory::of(scene)?;
    let offers = || {
        let status = factory.status_of(first).ok()?;
        (!status.snapshots.is_empty()).then_some(status)
    };
    wait_until("a node has a snapshot", SNAPSHOT_LIMIT, offers)
}

/// Lets a new node join, and start again, while hostile peers report the status `claimed` and answer other requests with `answer`.
fn join_among(
    scene: &mut Scene,
    claimed: &Status,
    answer: impl Fn(Request, Reply) + Clone + Send + 'static,
) -> Result<()> {
    let nodes = scene.honest_nodes()?;
    let factory = PeerFactory::of(scene)?;
    let crowd = factory.connect_crowd(PEERS, &nodes, claimed, answer)?;
    pause(Duration::from_secs(1));
    let is_added = run_in_time(scene, &format!("testnet add {NEWCOMER} --sync snapshot"));
    if is_added {
        let status: Value = scene.testnet.node(NEWCOMER)?.client.get("/v1/status")?;
        let origin = &status["origin"];
        scene.expect(
            origin["from"] == "snapshot",
            format!("the new node did not start from a snapshot: {origin}"),
        );
        scene.testnet.tintype(&format!("testnet stop {NEWCOMER}"))?;
        let begun = Instant::now();
        run_in_time(scene, &format!("testnet start {NEWCOMER}"));
        let node = scene.testnet.node(NEWCOMER)?;
        let is_ready = || node.client.get::<Value>("/ready").ok();
        let ready = wait_until("the restarted node is ready", JOIN_LIMIT, is_ready);
        let seconds = begun.elapsed().as_secs_f64();
        scene.note(format!("the restarted node was ready after {seconds:.1} s"));
        scene.expect(ready.is_ok(), "the restarted node does not get ready");
    }
    scene.withstand(crowd)
}

/// Runs a command of the `tintype` program, and checks that it succeeds within [`JOIN_LIMIT`]. Returns whether it succeeded.
fn run_in_time(scene: &mut Scene, command: &str) -> bool {
    let begun = Instant::now();
    let done = scene.testnet.tintype(command);
    let seconds = begun.elapsed().as_secs_f64();
    scene.note(format!("`{command}` took {seconds:.1} s"));
    if let Err(error) = &done {
        scene.expect(false, format!("{error}"));
    }
    let why = format!("`{command}` took {seconds:.0} s");
    scene.expect(seconds <= JOIN_LIMIT.as_secs_f64(), why);
    done.is_ok()
}
