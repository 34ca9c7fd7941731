//! Peers that falsely claim to be ahead of the chain.

use crate::{
    hostile_peers::{PeerFactory, Unanswered, claim_ahead},
    pause::pause,
    scene::Scene,
};
use anyhow::{Context, Result};
use std::{sync::Arc, time::Duration};

const FALSE_PEERS: usize = 78;
/// How many heights ahead they claim to be.
const AHEAD: u64 = 1_000_000;
/// How long a validator is stopped. After that it must request blocks.
const AWAY: Duration = Duration::from_secs(10);
const RESTARTED: &str = "node2";
/// How long a validator lies to one that lost its data.
const LIE_FOR: Duration = Duration::from_secs(4);

/// The peers never answer requests for blocks.
pub fn false_heights(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let factory = PeerFactory::of(scene)?;
    let status = factory.status_of(nodes.first().context("no node is left")?)?;
    let claimed = claim_ahead(&status, AHEAD).context("the node has no head")?;
    let unanswered = Unanswered::default();
    let hold = move |_, reply| unanswered.hold(reply);
    let crowd = factory.connect_crowd(FALSE_PEERS, &nodes, &claimed, hold)?;
    pause(Duration::from_secs(1));
    scene.restart(RESTARTED, AWAY)?;
    scene.withstand(crowd)
}

/// A validator reports a head that does not exist to one that lost its data. After a few seconds it reports the true one.
pub fn false_head(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let status = PeerFactory::of(scene)?.status_of(nodes.first().context("no node is left")?)?;
    validator.claim_status(claim_ahead(&status, AHEAD));
    let reporter = Arc::clone(&validator);
    scene.restart_after(RESTARTED, move |node| {
        harness::testnet::wipe(node.dir.path())?;
        std::thread::spawn(move || {
            pause(LIE_FOR);
            reporter.claim_status(None);
        });
        Ok(())
    })?;
    scene.measure_during();
    scene.measure_after();
    Ok(())
}
