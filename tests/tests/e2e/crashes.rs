//! Crashes of nodes. Four validators tolerate one crash. After two, the chain stalls until one of them is back. Even if all four crash at
//! once, no committed transaction is lost.

use crate::{
    load::Load,
    net::{CommittedTransaction, Testnet},
    program::{RunningCommand, number, split_args, text},
};
use client::paths;

#[test]
fn four_validators_tolerate_one_crash_and_stall_after_two() {
    let net = Testnet::up();
    net.kill("node3");
    let with_three = net.transfer("alice", "bob", 1);
    net.kill("node2");

    let pending = net.fails("tx transfer alice bob 2 --timeout 2", 1, "timeout");
    assert_eq!(pending["status"], "pending", "{pending}");
    let id = text(&pending, "id");
    let found = net.ok(&format!("query tx {id}"));
    assert_eq!(found["status"], "pending", "{found}");

    net.wait_for_status("node0", |status| {
        status["stands_still_seconds"].is_u64() && status["ready"] == false
    });

    // These transfers wait with node1 when it dies. Each command turns to another node, and none
    // pays twice.
    let transfer = split_args("tx transfer carol bob 1 --node node1 --json");
    let transfers = [(); 4].map(|()| net.program().start(&transfer));
    let carol = paths::account(&text(&net.ok("keys show carol"), "address"));
    net.wait_for_answer("node1", &carol, |carol| carol["next_nonce"] == 4);
    net.kill("node1");
    net.start("node2");
    net.start("node3");
    let finish = |running: RunningCommand| CommittedTransaction::from_json(&running.finish_json(0));
    let mut committed = Vec::from(transfers.map(finish));
    committed.extend([with_three, net.wait_for_commit(id)]);
    net.start("node1");
    committed.push(net.transfer("alice", "bob", 4));
    net.assert_all_have(&committed, 4);
    assert_eq!(net.ok("query account carol")["nonce"], 4);
    assert_eq!(net.ok("query account bob")["balance"], 1_000_011);
}

#[test]
fn nothing_acknowledged_is_lost_when_all_nodes_are_killed_under_load() {
    // Frequent snapshots make the nodes restart from one of them instead of the genesis.
    let net = Testnet::up_with("--snapshot-interval 10");
    let chain = net.status()["chain_id"].clone();
    let mut acknowledged: Vec<CommittedTransaction> = Vec::new();
    for _ in 0..2 {
        let load = Load::heavy(&net);
        load.wait_for(25);
        net.kill_all();
        acknowledged.extend(load.finish());

        let up = net.ok("testnet --detach");
        assert_eq!(up["chain_id"], chain, "{up}");
        net.assert_all_have(&acknowledged, 4);
        // The chain still commits new transactions.
        acknowledged.push(net.transfer("alice", "bob", 1));
    }
    let accounts = ["alice", "bob", "carol", "dave"];
    let balances = accounts.map(|name| {
        let account = net.ok(&format!("query account {name}"));
        account["balance"].as_u64().unwrap()
    });
    assert_eq!(balances.iter().sum::<u64>(), 4_000_000, "{balances:?}");
}

#[test]
fn nodes_join_and_another_crashes_and_restarts_under_load() {
    let net = Testnet::up_with("--snapshot-interval 10");
    let load = Load::light(&net);
    net.advance_to_snapshot(&["node0"]);
    let added = net.ok("testnet add --sync snapshot --validator --no-backfill");
    assert_eq!(text(&added, "name"), "node4", "{added}");
    assert_eq!(added["validator"], true, "{added}");
    assert!(number(&net.get("node4", paths::STATUS), "earliest_block") > 10);
    // A quorum is four of five validators. Without node3, each block needs the vote of node4.
    net.kill("node3");
    load.wait_for(3);
    net.start("node3");
    let added = net.ok("testnet add late --sync blocks");
    assert_eq!(text(&added, "name"), "late", "{added}");
    load.wait_for(3);
    net.assert_all_have(&load.finish(), 6);
}

#[test]
fn a_wiped_validator_syncs_from_blocks_or_a_snapshot_and_votes_again() {
    let net = Testnet::up_with("--snapshot-interval 1000000");
    let early = net.transfer("alice", "bob", 1);
    let wipe_and_sync = |log_line: &str| {
        net.ok("testnet stop node3");
        net.wipe("node3");
        net.start("node3");
        net.assert_votes("node3");
        net.wait_for_log_line("node3", log_line);
    };
    wipe_and_sync("starting from the genesis and executing all blocks");
    net.ok("snapshot take");
    wipe_and_sync("fetched and verified the snapshot");
    assert_eq!(
        net.get("node3", paths::STATUS)["origin"]["from"],
        "snapshot"
    );
    net.ok("status --backfilled --wait 60 node3");
    net.ok(&format!("query tx {} --node node3", early.id));
    net.assert_goes_on(4);
}
