//! All nodes take equal snapshots at the same heights. New and restarted nodes start from them.

use crate::{
    net::Testnet,
    program::{array, assert_fields, number, text},
    wait::eventually,
};
use client::paths;
use ledger::genesis::Generated;
use serde_json::{Value, json};
use std::sync::mpsc;

const SNAPSHOT_FIELDS: &str = "height root entries chunks bytes new_bytes";

/// Starts validators that take a snapshot every ten blocks.
fn up(validators: usize) -> Testnet {
    Testnet::up_with(&format!("--validators {validators} --snapshot-interval 10"))
}

/// Waits until a node has the snapshot of this height. Returns its entry in `snapshot list`.
fn listed(net: &Testnet, node: &str, height: u64) -> Value {
    net.wait_for_snapshot(node, height);
    let list = net.ok(&format!("snapshot list --node {node}"));
    let mut all = array(&list, "snapshots").iter();
    all.find(|s| s["height"] == height).unwrap().clone()
}

fn status_of(net: &Testnet, node: &str) -> Value {
    net.get(node, paths::STATUS)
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
    let net = up(2);
    let (sender, events) = mpsc::channel();
    let listener = net.client("node1");
    std::thread::spawn(move || {
        listener.events("", |_, data| {
            let event: Value = serde_json::from_str(data).unwrap();
            event["event"] != "snapshot" || sender.send(event).is_ok()
        })
    });
    for _ in 0..2 {
        let height = net.advance_to_snapshot(&["node0", "node1"]);
        let roots = net.ok(&format!("verify roots --height {height}"));
        assert_eq!(roots["nodes"].as_array().map(Vec::len), Some(2), "{roots}");
        assert_eq!(roots["agree"], true, "{roots}");
        for node in ["node0", "node1"] {
            let snapshot = listed(&net, node, height);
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
    assert!(height > 20, "{taken}");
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
fn a_node_restarts_from_its_snapshot_and_finds_earlier_transactions_by_id() {
    let net = up(2);
    let mut transfers = vec![net.transfer("alice", "bob", 1)];
    transfers.extend(net.advance_to(22));
    let snapshot = listed(&net, "node0", 20);
    transfers.push(net.transfer("alice", "bob", 1));
    net.kill_all();
    net.ok("testnet --detach");
    assert_eq!(listed(&net, "node0", 20), snapshot);
    net.assert_still_committed(&transfers[..1]);
    transfers.extend(net.advance_to(net.height() + 1));
    net.assert_all_have(&transfers, 2);
    net.advance_to_snapshot(&["node0"]);
    assert_eq!(net.ok("query account bob")["balance"], 1_000_002);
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
    net.advance_to(10);
    let entries = number(&listed(&net, "node0", 10), "entries");
    // The records, their space, six accounts (with the validator's and the faucet), and three entries: parameters, validators, pictures.
    assert_eq!(entries, 1_000 + 1 + 6 + 3);
    net.ok("testnet down");
    net.fails("testnet --detach --entries 2000", 1, "other_testnet");
    net.ok("testnet --detach --entries 1000");
    let record = net.ok(&format!("query record generated {key}"));
    assert_eq!(record["version"], 1_001, "{record}");
}

#[test]
fn new_nodes_sync_as_their_options_say() {
    let net = up(1);
    let early = net.advance_to(15);
    net.advance_to_snapshot(&["node0"]);
    let block = early.last().unwrap();
    let (height, hash) = (block.height, &block.block_hash);
    // With `--trust`, a node trusts a block hash instead of the genesis.
    let added = net.ok(&format!(
        "testnet add --sync snapshot --no-backfill --trust {height}:{hash}"
    ));
    assert_eq!(text(&added, "name"), "node1", "{added}");
    let earliest = earliest_after_snapshot(&net, "node1");
    assert!(
        earliest > height,
        "the snapshot is older than the trusted block"
    );

    // With `--no-backfill`, it lacks the blocks from before its snapshot, and its errors say so.
    let pruned = net.fails("query block 1 --node node1", 3, "pruned");
    let message = text(&pruned["error"], "message");
    assert!(message.contains(&earliest.to_string()), "{message}");
    let query = format!("query tx {} --node node1", early[0].id);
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
    net.assert_goes_on(3);
    net.ok("testnet stop node1");
    net.ok("testnet stop whole");
    a_node_joins_no_chain_without_its_trusted_block(&net, height, hash);
}

fn a_node_joins_no_chain_without_its_trusted_block(net: &Testnet, height: u64, real_hash: &str) {
    let other = "ab".repeat(32);
    // The node reports its problems after four seconds.
    let add = format!("testnet add misled --sync snapshot --trust {height}:{other} --timeout 8");
    let refused = net.fails(&add, 1, "timeout");
    let message = text(&refused["error"], "message");
    assert!(message.contains("trusted block"), "{message}");
    net.wait_for_log_line("misled", "a block that is not the trusted one");
    net.wait_for_log_line("misled", real_hash);
    assert_eq!(net.node("misled")["height"], 0);
}

#[test]
fn new_nodes_execute_every_block_if_no_peer_has_a_snapshot() {
    let net = Testnet::up_with("--validators 1 --snapshot-interval 1000000");
    // With the faucet's key, the command would request a snapshot.
    std::fs::remove_file(net.dir().join("keys/faucet")).unwrap();
    let insists = "no peer offers a snapshot, although this node is configured to use one";
    for (node, sync, reason) in [
        ("node1", "snapshot", insists),
        ("node2", "auto", "no peer has"),
    ] {
        net.ok(&format!("testnet add --sync {sync}"));
        let line =
            net.wait_for_log_line(node, "starting from the genesis and executing all blocks");
        assert!(line.contains(reason), "{line}");
        let status = status_of(&net, node);
        assert_eq!(status["earliest_block"], 1, "{status}");
    }
    net.assert_goes_on(3);
}

#[test]
fn the_snapshot_interval_can_change_on_a_running_chain() {
    let net = up(2);
    net.advance_to_snapshot(&["node1"]);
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
        (&json!(1), &json!(2))
    );
    assert_eq!(open["verified"], true, "{open}");
    let changed = net.ok("tx parameter snapshot_interval 7");
    assert_eq!(net.ok("query changes")["changes"], json!([]));
    assert_eq!(changed["status"], "committed", "{changed}");
    let changed_at = number(&changed, "height");
    let due = (changed_at / 7 + 1) * 7;
    net.advance_to(due);
    for node in ["node0", "node1"] {
        let taken = listed(&net, node, due);
        let root = net.ok(&format!("verify roots --no-strict --height {due}"));
        assert_eq!(taken["root"], root["root"], "{node}: {taken}");
    }
    // A new node can still join from a snapshot.
    net.ok("testnet add --sync snapshot --no-backfill");
    earliest_after_snapshot(&net, "node2");
}
