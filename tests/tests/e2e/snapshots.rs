//! All nodes take equal snapshots at the same heights. New, wiped and restarted nodes start from them.

use crate::{
    load::Load,
    net::{CommittedTransaction, Testnet},
    program::{array, assert_fields, assert_has, number, text},
    wait::eventually,
};
use ledger::genesis::Generated;
use serde_json::{Value, json};
use std::sync::mpsc;

const SNAPSHOT_FIELDS: &str = "height root entries chunks bytes new_bytes";

/// Starts four validators that take a snapshot every ten blocks.
fn up() -> Testnet {
    Testnet::up_with("--snapshot-interval 10")
}

/// Sends transfers until one is in a block at this height or above. Returns all of them.
fn transfer_until(net: &Testnet, height: u64) -> Vec<CommittedTransaction> {
    let mut all = vec![net.transfer("alice", "bob", 1)];
    while all.last().unwrap().height < height {
        all.push(net.transfer("alice", "bob", 1));
    }
    all
}

/// Waits until a node has the snapshot of this height. Returns its entry in `snapshot list`.
fn wait_for_snapshot(net: &Testnet, node: &str, height: u64) -> Value {
    let find = |list: &Value| {
        let mut all = array(list, "snapshots").iter();
        all.find(|s| s["height"] == height).cloned()
    };
    let condition = format!("{node} has the snapshot of height {height}");
    let line = format!("snapshot list --node {node}");
    find(&net.wait_for(&condition, &line, |list| find(list).is_some())).unwrap()
}

fn status_of(net: &Testnet, node: &str) -> Value {
    net.client(node).get("/v1/status").unwrap()
}

/// Returns a node's first block. Asserts that it has none from before the first snapshot.
fn earliest_after_snapshot(net: &Testnet, node: &str) -> u64 {
    let status = status_of(net, node);
    let earliest = number(&status, "earliest_block");
    assert!(earliest > 10, "{status}");
    earliest
}

#[test]
fn all_nodes_take_equal_snapshots_that_can_be_listed_and_shown() {
    let net = up();
    let (sender, events) = mpsc::channel();
    let listener = net.client("node1");
    std::thread::spawn(move || {
        listener.events("", |_, data| {
            let event: Value = serde_json::from_str(data).unwrap();
            event["event"] != "snapshot" || sender.send(event).is_ok()
        })
    });
    transfer_until(&net, 25);
    for height in [10, 20] {
        let roots = net.ok(&format!("verify roots --height {height}"));
        assert_eq!(roots["nodes"].as_array().map(Vec::len), Some(4), "{roots}");
        assert_eq!(roots["agree"], true, "{roots}");
        for node in ["node0", "node1", "node2", "node3"] {
            let snapshot = wait_for_snapshot(&net, node, height);
            assert_fields(&snapshot, SNAPSHOT_FIELDS);
            assert_eq!(snapshot["root"], roots["root"], "{node}: {snapshot}");
        }
    }
    let event = eventually("node1 sends a snapshot event", || {
        events.try_recv().map_err(|e| e.to_string())
    });
    assert_fields(&event, SNAPSHOT_FIELDS);

    let taken = net.ok("snapshot take");
    assert_fields(&taken, SNAPSHOT_FIELDS);
    let height = number(&taken, "height");
    assert!(height >= 25, "{taken}");
    let newest = net.ok("snapshot list")["snapshots"][0].clone();
    assert_eq!(newest, taken, "the newest snapshot must be listed first");
    let shown = net.ok(&format!("snapshot show {height}"));
    assert_eq!(shown["root"], taken["root"], "{shown}");
    let chunks = shown["chunks"].as_array().unwrap();
    assert_fields(&chunks[0], "hash entries bytes");
    let entries: u64 = chunks.iter().map(|chunk| number(chunk, "entries")).sum();
    assert_eq!(entries, number(&taken, "entries"), "{shown}");
    net.fails("snapshot show 3", 3, "not_found");
    let status = net.node("node0");
    assert_fields(&status["snapshot"], "height root");
}

#[test]
fn a_new_node_joins_from_a_snapshot_under_load_and_becomes_a_validator() {
    let net = up();
    let load = Load::start(&net);
    net.wait_for("the first snapshot exists", "snapshot list", |list| {
        !array(list, "snapshots").is_empty()
    });
    let added = net.ok("testnet add --sync snapshot --validator --no-backfill");
    assert_eq!(text(&added, "name"), "node4", "{added}");
    assert_eq!(added["validator"], true, "{added}");
    earliest_after_snapshot(&net, "node4");
    load.wait_for(20);
    net.assert_all_have(&load.finish(), 5);
    // A quorum is four of five validators. Without node0, the next block needs the vote of node4.
    net.assert_goes_on_without("node0", 5);
}

#[test]
fn a_wiped_validator_syncs_from_a_snapshot_and_votes_again() {
    let net = up();
    let early = transfer_until(&net, 25);
    wait_for_snapshot(&net, "node0", 20);
    net.ok("testnet stop node3");
    net.wipe("node3");
    net.start("node3");
    net.wait_for_vote_of("node3");
    assert_eq!(status_of(&net, "node3")["origin"]["from"], "snapshot");
    net.ok("status --backfilled --wait 60 node3");
    net.ok(&format!("query tx {} --node node3", early[0].id));
    net.assert_goes_on(4);
    // A quorum is three of four validators. Without node0, the next block needs the vote of node3.
    net.assert_goes_on_without("node0", 4);
}

#[test]
fn nodes_restart_from_their_snapshots_after_kill_9() {
    let net = up();
    let mut transfers = transfer_until(&net, 25);
    let snapshot = wait_for_snapshot(&net, "node2", 20);
    net.kill_all();
    net.ok("testnet --detach");
    net.assert_all_have(&transfers, 4);
    assert_eq!(wait_for_snapshot(&net, "node2", 20), snapshot);
    transfers.extend(transfer_until(&net, 31));
    wait_for_snapshot(&net, "node2", 30);
    net.assert_agreement(31, 4);
    let sum = 1_000_000 + transfers.len() as u64;
    assert_eq!(net.ok("query account bob")["balance"], sum);
}

#[test]
fn generated_records_exist_from_the_first_block() {
    let net = Testnet::up_with("--validators 1 --entries 1000 --snapshot-interval 10");
    let generated = Generated::of(1_000);
    for number in [0, 999] {
        let record = net.ok(&format!("query record generated {}", generated.key(number)));
        assert_eq!(record["verified"], true, "{record}");
        assert_eq!(record["version"], number + 1, "{record}");
        let value = hex::encode(generated.value(number));
        assert_eq!(record["value_hex"], value, "{record}");
    }
    let beyond = format!("query record generated {}", generated.key(1_000));
    net.fails(&beyond, 3, "not_found");
    // Transactions can overwrite these records. The generated ones have the versions 1 to 1000, so the next one is 1001.
    let key = generated.key(5);
    net.ok(&format!("tx put generated {key} new --if-version 6"));
    let record = net.ok(&format!("query record generated {key}"));
    assert_eq!(record["version"], 1_001, "{record}");
    let height = transfer_until(&net, 10).last().unwrap().height;
    assert!(height >= 10);
    let entries = number(&wait_for_snapshot(&net, "node0", 10), "entries");
    // The records, their space, six accounts (with the validator's and the faucet), and three entries: parameters, validators, pictures.
    assert_eq!(entries, 1_000 + 1 + 6 + 3);
    net.ok("testnet down");
    net.fails("testnet --detach --entries 2000", 1, "other_testnet");
    net.ok("testnet --detach --entries 1000");
    let record = net.ok(&format!("query record generated {key}"));
    assert_eq!(record["version"], 1_001, "{record}");
}

#[test]
fn backfill_fetches_the_blocks_from_before_the_snapshot() {
    let net = up();
    let early = transfer_until(&net, 25);
    wait_for_snapshot(&net, "node0", 20);
    // With `--no-backfill`, a node lacks the blocks from before its snapshot, and its errors say so.
    net.ok("testnet add --sync snapshot --no-backfill");
    let earliest = earliest_after_snapshot(&net, "node4");
    let pruned = net.fails("query block 1 --node node4", 3, "pruned");
    let message = text(&pruned["error"], "message");
    assert!(message.contains(&earliest.to_string()), "{message}");
    let query = format!("query tx {} --node node4", early[0].id);
    let unknown = net.fails(&query, 3, "not_found");
    let message = text(&unknown["error"], "message");
    assert!(
        message.contains(&format!("begin at height {earliest}")),
        "{message}"
    );

    // With `--sync blocks`, a node executes every block although its peers offer snapshots.
    net.ok("testnet add whole --sync blocks");
    let status = status_of(&net, "whole");
    assert_eq!(status["earliest_block"], 1, "{status}");
    assert_eq!(status["origin"]["from"], "genesis", "{status}");
    net.wait_for_log_line("whole", "configured to execute every block");

    net.ok("testnet add --sync snapshot");
    eventually("node5 has every block", || {
        let status = status_of(&net, "node5");
        let done = status["backfill"]["earliest"] == 1;
        done.then_some(()).ok_or_else(|| status.to_string())
    });
    for transfer in &early {
        let found = net.ok(&format!("query tx {} --node node5", transfer.id));
        assert_eq!(CommittedTransaction::from_json(&found), *transfer);
    }
    let audit = net.ok("verify ledger node5");
    assert_has(&audit, &json!({"ok": true, "from": 1}));
    // The blocks are still there after a crash. With peers, the node could fetch them again, or
    // start from a newer snapshot.
    net.ok("testnet partition node5");
    net.kill("node5");
    net.start("node5");
    let block = net.ok("query block 1 --node node5");
    assert_eq!(block["hash"], net.ok("query block 1 --node node0")["hash"]);
}

#[test]
fn new_nodes_execute_every_block_if_no_peer_has_a_snapshot() {
    for (sync, reason) in [
        ("auto", "no peer has"),
        (
            "snapshot",
            "no peer offers a snapshot, although this node is configured to use one",
        ),
    ] {
        let net = Testnet::up_with("--validators 1 --snapshot-interval 1000000");
        // With the faucet's key, the command would request a snapshot.
        std::fs::remove_file(net.dir().join("keys/faucet")).unwrap();
        net.ok(&format!("testnet add --sync {sync}"));
        let line = net.wait_for_log_line(
            "node1",
            "starting from the genesis and executing all blocks",
        );
        assert!(line.contains(reason), "{line}");
        let status = status_of(&net, "node1");
        assert_eq!(status["earliest_block"], 1, "{status}");
        let head = transfer_until(&net, 5).last().unwrap().height;
        net.assert_agreement(head, 2);
    }
}

#[test]
fn the_snapshot_interval_can_change_on_a_running_chain() {
    let net = up();
    transfer_until(&net, 12);
    wait_for_snapshot(&net, "node3", 10);
    net.fails("tx parameter interval 7", 2, "usage");
    net.fails("tx parameter snapshot_interval 0", 2, "usage");
    net.fails("tx parameter snapshot_interval 10", 3, "nothing_to_change");
    net.ok("tx parameter snapshot_interval 7 --from node1");
    let open = net.ok("query changes");
    let change = &open["changes"][0];
    assert_eq!(
        change["parameters"],
        json!({"snapshot_interval": 7}),
        "{open}"
    );
    assert_eq!(change["approved_by"], json!(["node1"]), "{open}");
    assert_eq!(
        (&change["power"], &open["power_needed"]),
        (&json!(1), &json!(3))
    );
    assert_eq!(open["verified"], true, "{open}");
    let changed = net.ok("tx parameter snapshot_interval 7");
    assert_eq!(net.ok("query changes")["changes"], json!([]));
    assert_eq!(changed["status"], "committed", "{changed}");
    let changed_at = number(&changed, "height");
    let due = (changed_at / 7 + 1) * 7;
    transfer_until(&net, due);
    for node in ["node0", "node1", "node2", "node3"] {
        let taken = wait_for_snapshot(&net, node, due);
        let root = net.ok(&format!("verify roots --no-strict --height {due}"));
        assert_eq!(taken["root"], root["root"], "{node}: {taken}");
    }
    // A new node can still join from a snapshot.
    net.ok("testnet add --sync snapshot --no-backfill");
    earliest_after_snapshot(&net, "node4");
}

/// With `--trust`, a node trusts a block hash instead of the genesis. It does not join a chain with another block at that height.
#[test]
fn a_new_node_joins_only_a_chain_that_has_its_trusted_block() {
    let net = up();
    let early = transfer_until(&net, 25);
    wait_for_snapshot(&net, "node0", 20);
    let block = early.iter().find(|a| a.height >= 15).unwrap();
    let (height, hash) = (block.height, &block.block_hash);
    let added = net.ok(&format!(
        "testnet add --sync snapshot --no-backfill --trust {height}:{hash}"
    ));
    assert_eq!(text(&added, "name"), "node4", "{added}");
    let status = status_of(&net, "node4");
    let earliest = number(&status, "earliest_block");
    assert!(
        earliest > height,
        "the snapshot is older than the trusted block: {status}"
    );
    net.assert_agreement(25, 5);

    let other = "ab".repeat(32);
    // The node reports its problems after four seconds.
    let add = format!("testnet add --sync snapshot --trust {height}:{other} --timeout 8");
    let refused = net.fails(&add, 1, "timeout");
    let message = text(&refused["error"], "message");
    assert!(message.contains("trusted block"), "{message}");
    let condition = "node5 logs that the trusted block is not on the chain";
    net.wait_for(condition, "testnet logs node5 --lines 100", |log| {
        let log = log.to_string();
        log.contains("a block that is not the trusted one") && log.contains(hash)
    });
    assert_eq!(net.node("node5")["height"], 0);
}
