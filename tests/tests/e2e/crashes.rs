//! Crashes of nodes. Four validators tolerate one crash. After two, the chain stalls until one of them is back. Even if all four crash at
//! once, no committed transaction is lost.

use crate::{
    load::Load,
    net::{CommittedTransaction, Testnet},
    program::{split_args, text},
    wait::eventually,
};

#[test]
fn four_validators_tolerate_one_crash_and_stall_after_two() {
    let net = Testnet::up();
    net.kill("node3");
    let with_three = net.transfer("alice", "bob", 1);
    net.kill("node2");

    let pending = net.fails("tx transfer alice bob 2 --timeout 2", 1, "timeout");
    assert_eq!(pending["status"], "pending", "{pending}");
    let id = text(&pending, "id");
    let query = format!("query tx {id}");
    let found = net.ok(&query);
    assert_eq!(found["status"], "pending", "{found}");

    net.wait_for_node("node0", "reports that the chain stalls", |node| {
        node["stands_still_seconds"].is_u64() && node["ready"] == false
    });

    net.start("node2");
    let found = net.wait_for("the pending transaction is committed", &query, |found| {
        found["status"] == "committed"
    });
    let committed = CommittedTransaction::from_json(&found);
    net.start("node3");
    let after = net.transfer("alice", "bob", 4);
    net.assert_agreement(after.height, 4);
    net.assert_still_committed(&[with_three, committed, after]);
    assert_eq!(net.ok("query account bob")["balance"], 1_000_007);
}

/// The transfers wait with one node when it dies. The command sends each of them through another node, and none twice.
#[test]
fn transfers_arrive_once_although_their_node_dies() {
    let net = Testnet::up();
    net.kill("node2");
    net.kill("node3");
    let transfer = split_args("tx transfer alice bob 1 --node node1 --json");
    let transfers = [(); 4].map(|()| net.program().start(&transfer));
    let query = "query account alice --node node1";
    net.wait_for("the transfers wait with node1", query, |alice| {
        alice["node_says"]["next_nonce"] == 4
    });
    net.kill("node1");
    net.start("node2");
    net.start("node3");
    for transfer in transfers {
        CommittedTransaction::from_json(&transfer.finish_json(0));
    }
    assert_eq!(net.ok("query account alice")["nonce"], 4);
    net.start("node1");
    net.transfer("alice", "bob", 1);
    assert_eq!(net.ok("query account bob")["balance"], 1_000_005);
}

#[test]
fn pending_transactions_survive_a_crash_of_all_nodes() {
    let net = Testnet::up();
    // Two of four validators cannot commit a block, so the transaction stays pending.
    net.kill("node2");
    net.kill("node3");
    let pending = net.ok("tx transfer alice bob 5 --no-wait");
    assert_eq!(pending["status"], "pending", "{pending}");
    net.kill_all();
    for node in ["node0", "node1", "node2", "node3"] {
        net.start(node);
    }
    let id = text(&pending, "id");
    eventually("the transaction is committed", || {
        // A node that has just started may not know the transaction yet.
        let found = net.run(&format!("query tx {id} --json"));
        let is_committed = found.stdout.contains(r#""status":"committed""#);
        is_committed.then_some(()).ok_or(found.stdout)
    });
}

#[test]
fn nothing_acknowledged_is_lost_when_all_nodes_are_killed_under_load() {
    // Frequent snapshots make the nodes restart from one of them instead of the genesis.
    let net = Testnet::up_with("--snapshot-interval 50");
    let chain = net.status()["chain_id"].clone();
    let mut acknowledged: Vec<CommittedTransaction> = Vec::new();
    for _ in 0..2 {
        let load = Load::start(&net);
        load.wait_for(50);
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
fn a_node_joins_and_another_crashes_and_restarts_under_load() {
    let net = Testnet::up();
    let load = Load::start(&net);
    load.wait_for(20);
    let added = net.ok("testnet add late --sync blocks");
    assert_eq!(text(&added, "name"), "late", "{added}");
    net.kill("node3");
    load.wait_for(20);
    net.start("node3");
    load.wait_for(20);
    let acknowledged = load.finish();
    net.assert_all_have(&acknowledged, 5);
}

#[test]
fn a_wiped_validator_votes_again() {
    let net = Testnet::up();
    net.transfer("alice", "bob", 1);
    net.ok("testnet stop node3");
    net.wipe("node3");
    net.start("node3");
    net.wait_for_vote_of("node3");
    // A quorum is three of four validators. Without node0, the next block needs the vote of node3.
    net.assert_goes_on_without("node0", 4);
}
