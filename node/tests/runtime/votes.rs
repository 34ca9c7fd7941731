//! A validator must notice that its votes do not count.

use harness::{
    in_process::{Net, folders},
    wait::wait_for,
};
use ledger::units::Power;
use node::config::SyncMode;
use std::fs;

/// Longer than any test, so that no block is created without a transaction.
const NO_IDLE_BLOCKS_MS: u64 = 3_600_000;

/// One of two validators creates blocks alone, since it has more than two thirds of the power. The other one gets them only when they are
/// final.
#[test]
fn a_validator_that_gets_every_block_too_late_reports_missing_votes() {
    let (_folder, dirs, _) = folders(2);
    let mut genesis = dirs[0].genesis().unwrap();
    genesis.validators[0].power = Power(10);
    for dir in &dirs {
        fs::write(dir.genesis_file(), genesis.to_json()).unwrap();
    }
    let net = Net::start(&dirs[..1], |_, _| {});
    net.reach(0, 40);
    net.stop();

    for dir in &dirs {
        let mut config = dir.config().unwrap();
        config.timing.idle_block_interval_ms = NO_IDLE_BLOCKS_MS;
        config.sync.mode = SyncMode::Blocks;
        dir.write_config(&config).unwrap();
    }
    let net = Net::start(&dirs, |_, _| {});
    net.reach(1, 40);
    let status = wait_for("the late validator to check its votes", || {
        net.status(1).filter(|s| s["votes_included"].is_object())
    });
    assert_eq!(status["voting"], true, "{status}");
    assert_eq!(status["votes_included"]["included"], 0, "{status}");
    assert_eq!(
        status["ready"], true,
        "a load balancer must keep this node: {status}"
    );
    assert!(net.metric(1, "votes_checked") > 0);
    assert_eq!(net.metric(1, "votes_included"), 0);
    net.stop();
}

/// One of two validators cannot create blocks alone.
#[test]
fn the_metrics_show_that_the_chain_stands_still() {
    let (_folder, dirs, _) = folders(2);
    let net = Net::start(&dirs[..1], |_, _| {});
    wait_for("the metric", || {
        net.status(0)?;
        (net.metric(0, "stands_still_seconds") > 0).then_some(())
    });
    net.stop();
}
