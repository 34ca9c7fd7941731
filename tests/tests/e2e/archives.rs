//! Snapshot files can be exported, verified offline, compared and imported. New nodes, and nodes that were offline, sync although a peer
//! stalls, and fetch only what they lack.

use crate::{
    net::Testnet,
    process::ChildProcess,
    program::{array, assert_has, number, split_args, text, with_json},
    wait::eventually,
};
use harness::in_process::change_config;
use node::config::NodeDir;
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{fs, path::PathBuf, process::Stdio};

/// From its next start on, the node does not fetch the blocks that it has lost.
fn turn_backfill_off(net: &Testnet, node: &str) {
    let dir = NodeDir::new(net.dir().join(node));
    change_config(&dir, |config| config.sync.backfill = false);
}

/// Starts four validators with 5000 records. They take a snapshot every ten blocks.
fn up() -> Testnet {
    Testnet::up_with("--snapshot-interval 10 --entries 5000")
}

/// Returns the height of the next snapshot. Tests cannot use fixed heights, because the chain grows while they run.
fn next_snapshot(net: &Testnet) -> u64 {
    (net.transfer("alice", "bob", 1).height / 10 + 1) * 10
}

/// Sends transfers until a node has a snapshot of this height or above. Returns the height of its newest one.
fn transfer_until_snapshot(net: &Testnet, node: &str, height: u64) -> u64 {
    while net.transfer("alice", "bob", 1).height <= height {}
    let newest = |list: &Value| {
        let all = array(list, "snapshots").iter();
        all.map(|s| number(s, "height")).max()
    };
    let condition = format!("{node} has a snapshot of height {height} or above");
    let line = format!("snapshot list --node {node}");
    newest(&net.wait_for(&condition, &line, |list| newest(list) >= Some(height))).unwrap()
}

#[test]
fn exported_snapshots_can_be_verified_compared_and_imported() {
    let net = up();
    transfer_until_snapshot(&net, "node0", 10);
    let [old, new] = ["old.tintype", "new.tintype"].map(|name| {
        let path = net.temp_path(name);
        path.to_str().unwrap().to_owned()
    });
    let export = |height: &str, file: &str| {
        let args = ["snapshot", "export", height, file, "--node", "node0"];
        net.json(&args, 0)
    };
    export("10", &old);
    transfer_until_snapshot(&net, "node0", 20);
    let mut exported = export("20", &new);
    // Only an export knows the node's height. `verify` must repeat all other fields.
    let behind = exported.as_object_mut().unwrap().remove("blocks_behind");
    assert!(behind.is_some_and(|blocks| blocks.is_u64()));
    assert_has(&exported, &json!({"height": 20, "verified": true}));
    assert!(number(&exported, "entries") > 5_000, "{exported}");
    let size = fs::metadata(&new).unwrap().len();
    assert_eq!(number(&exported, "file_bytes"), size);
    let again = ["snapshot", "export", "20", &*new, "--node", "node0"];
    net.fails_with(&again, 1, "exists");

    verifying_needs_only_the_genesis_or_a_block_hash(&net, &new, &exported);
    snapshots_can_be_compared(&net, &old, &new);
    let damaged = damaged_files_are_rejected(&net, &new);
    a_wiped_node_starts_from_the_file(&net, &new, &damaged, &exported["root"]);
}

/// Runs `snapshot verify` with these arguments. Asserts the exit code.
fn verify(net: &Testnet, args: &[&str], exit_code: i32) -> Value {
    let args = [&["snapshot", "verify"], args].concat();
    net.json(&args, exit_code)
}

fn verifying_needs_only_the_genesis_or_a_block_hash(net: &Testnet, new: &str, exported: &Value) {
    assert_eq!(verify(net, &[new], 0), *exported);
    let block = net.ok("query block 20");
    let trust = format!("20:{}", text(&block, "hash"));
    assert_eq!(verify(net, &[new, "--trust", &trust], 0), *exported);
    let other = net.ok("query block 19");
    let wrong = format!("20:{}", text(&other, "hash"));
    let refused = verify(net, &[new, "--trust", &wrong], 4);
    assert_eq!(refused["error"]["code"], "verification_failed", "{refused}");
}

/// `snapshot diff` compares two files, or a file with a snapshot of a node.
fn snapshots_can_be_compared(net: &Testnet, old: &str, new: &str) {
    let diff = |a: &str, b: &str| net.json(&["snapshot", "diff", a, b, "--node", "node0"], 0);
    let changes = diff(old, new);
    assert_eq!(changes, diff(old, "20"));
    assert!(number(&changes, "changed") > 0, "{changes}");
    let entries = changes["entries"].as_array().unwrap();
    let alice = entries.iter().find(|e| e["key"] == "alice").unwrap();
    let nonces = ["left", "right"].map(|side| number(&alice[side], "nonce"));
    assert!(nonces[0] < nonces[1], "{alice}");
    assert_eq!(diff(new, new)["equal"], true);
}

/// Verifies a copy with a changed byte, then a truncated copy. Returns the path of the truncated copy.
fn damaged_files_are_rejected(net: &Testnet, file: &str) -> String {
    let damaged = net.temp_path("damaged.tintype");
    let good = fs::read(file).unwrap();
    let mut bytes = good.clone();
    // The first chunk starts after the magic, the format, the manifest and the headers. Its middle byte is changed.
    let length = |at: usize| u32::from_be_bytes(good[at..at + 4].try_into().unwrap()) as usize;
    let headers = 21 + length(17);
    let chunk = headers + 8 + length(headers);
    let middle = chunk + 4 + length(chunk) / 2;
    bytes[middle] ^= 0x10;
    let damaged_name = damaged.to_str().unwrap().to_owned();
    for bytes in [&bytes[..], &good[..middle]] {
        fs::write(&damaged, bytes).unwrap();
        let refused = verify(net, &[&damaged_name], 4);
        let message = text(&refused["error"], "message");
        assert!(message.contains("chunk"), "{message}");
    }
    damaged_name
}

/// After `node3` has lost its data, it imports the valid file but not the damaged one.
fn a_wiped_node_starts_from_the_file(net: &Testnet, valid: &str, damaged: &str, root: &Value) {
    let import =
        |file: &str, exit_code: i32| net.json(&["snapshot", "import", file, "node3"], exit_code);
    assert_eq!(import(valid, 1)["error"]["code"], "node_running");
    net.ok("testnet stop node3");
    turn_backfill_off(net, "node3");
    let settings_file = net.dir().join("node3/tintype.toml");
    let settings = fs::read(&settings_file).unwrap();
    net.wipe("node3");
    assert_eq!(import(damaged, 4)["error"]["code"], "verification_failed");
    let imported = import(valid, 0);
    assert_eq!(imported["root"], *root);
    fs::write(settings_file, settings).unwrap();
    net.start("node3");
    net.assert_goes_on(4);
    let list = net.ok("snapshot list --node node3");
    let mut snapshots = array(&list, "snapshots").iter();
    assert!(snapshots.any(|s| s["height"] == 20), "{list}");
    let pruned = net.fails("query block 20 --node node3", 3, "pruned");
    assert!(
        text(&pruned["error"], "message").contains("21"),
        "the node's blocks must begin after its snapshot: {pruned}"
    );
    let bob = net.ok("query account bob --height 20 --node node3");
    assert_eq!(
        bob["verified"], true,
        "node3 must prove its answer although it lacks block 20: {bob}"
    );
}

/// The first peer that offers a snapshot to the new node stops answering before it sends any of it.
#[test]
fn nodes_sync_although_a_peer_stalls_and_later_fetch_only_changes() {
    let net = up();
    for node in ["node0", "node1", "node2", "node3"] {
        transfer_until_snapshot(&net, node, 10);
    }
    let others = ["node0", "node1", "node3"];
    // While the others are paused, only node2 can offer a snapshot.
    for node in others {
        net.ok(&format!("testnet pause {node}"));
    }
    let add = split_args("testnet add --sync snapshot");
    let adding = net.program().start(&with_json(&add));
    net.wait_for_log_line("node4", "fetching a snapshot");
    net.ok("testnet pause node2");
    for node in others {
        net.ok(&format!("testnet resume {node}"));
    }
    assert_eq!(adding.finish_json(0)["name"], "node4");
    net.wait_for_log_line("node4", "fetched and verified the snapshot");
    net.ok("testnet resume node2");

    transfer_until_snapshot(&net, "node4", next_snapshot(&net));
    net.ok("testnet stop node4");
    let height = transfer_until_snapshot(&net, "node0", next_snapshot(&net) + 10);
    net.start("node4");
    assert_few_bytes_fetched(&net, "node4", "this node is far behind", height);
    net.wait_for_log_line("node4", "the state of the snapshot is already in memory");
    net.assert_goes_on(5);
}

/// Waits until a node has fetched a snapshot, after a line of its log, and checks that it had most chunks of the snapshot at `height` already.
fn assert_few_bytes_fetched(net: &Testnet, node: &str, after: &str, height: u64) {
    let log = net.dir().join(node).join("node.log");
    let fetched = eventually("the node has fetched a snapshot", || {
        let text = fs::read_to_string(&log).map_err(|e| e.to_string())?;
        let after = text.split(after).nth(1).unwrap_or_default();
        let is_fetched = |line: &&str| line.contains("fetched and verified the snapshot");
        let line = after.lines().find(is_fetched).map(str::to_owned);
        line.ok_or(text)
    });
    let bytes: u64 = fetched
        .split("fetched_bytes=")
        .nth(1)
        .and_then(|rest| rest.split_whitespace().next()?.parse().ok())
        .unwrap_or_else(|| panic!("{fetched}"));
    let shown = net.ok(&format!("snapshot show {height} --node node0"));
    assert!(
        bytes < number(&shown, "bytes") / 5,
        "the node fetched {bytes} of {} bytes",
        shown["bytes"]
    );
}

#[test]
fn a_resynced_node_fetches_only_the_damaged_chunk() {
    let net = up();
    let height = transfer_until_snapshot(&net, "node1", 10);
    transfer_until_snapshot(&net, "node0", height);
    // A running node may find the damage itself, and set the snapshot aside.
    net.ok("testnet stop node1");
    let chunks = net.dir().join("node1").join("snapshots").join("chunks");
    let mut chunks = fs::read_dir(chunks).unwrap();
    let chunk = chunks.next().unwrap().unwrap().path();
    let mut bytes = fs::read(&chunk).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&chunk, bytes).unwrap();
    net.ok("testnet resync node1");
    assert_few_bytes_fetched(&net, "node1", "cannot load a snapshot", height);
}

/// Three of four validators must vote, so the chain continues without `node3` only if the resynced node votes.
#[test]
fn a_resynced_node_has_a_correct_state_and_votes() {
    let net = up();
    let first = transfer_until_snapshot(&net, "node0", 10);
    transfer_until_snapshot(&net, "node0", first + 10);
    let before = net.node("node0")["height"].clone();
    turn_backfill_off(&net, "node0");
    let synced = net.ok("testnet resync node0");
    assert_eq!(synced["state"], "running", "{synced}");
    assert!(synced["height"].as_u64() >= before.as_u64(), "{synced}");
    assert_eq!(text(&synced, "root"), text(&synced, "state_root"));
    let aside = net.dir().join("node0").join("ledger.set-aside-1");
    assert!(aside.is_dir(), "the old blocks must not be deleted");
    net.fails("query block 1 --node node0", 3, "pruned");

    // It still has the first snapshot, but not the blocks with its picture. Another node has them.
    let file = net.temp_path("first");
    let exported = net.ok(&format!("snapshot export {first} {}", file.display()));
    assert!(exported["waiting"].is_u64(), "{exported}");

    net.ok("testnet stop node3");
    net.assert_goes_on(3);
}

/// A resynced node begins below the heights at which it has voted. At the last of them, the others may need its vote.
#[test]
fn a_resynced_node_votes_at_the_height_that_waits_for_it() {
    let net = up();
    transfer_until_snapshot(&net, "node1", 10);
    net.transfer("alice", "bob", 1);
    net.ok("testnet stop node3");
    net.ok("testnet pause node2");
    let state = "has voted for a block that cannot become final";
    net.wait_for_node("node1", state, |node| node["stands_still_seconds"].is_u64());
    let before = net.node("node1")["pid"].clone();
    let resync = split_args("testnet resync node1 --json");
    let resync = net.program().start(&resync);
    net.wait_for_node("node1", "has started again", |node| {
        node["pid"].is_u64() && node["pid"] != before
    });
    net.ok("testnet resume node2");
    resync.finish_json(0);
    net.transfer("alice", "bob", 1);
}

#[test]
fn regular_backups_continue_after_a_node_fails_and_replace_old_ones() {
    let net = up();
    let first = transfer_until_snapshot(&net, "node0", 10);
    let folder = net.temp_path("backups");
    let to = folder.to_str().unwrap();
    let line = format!("snapshot export latest --every 10 --keep 2 {to}");
    let mut backup = net.command(&split_args(&line));
    let mut backup = ChildProcess::start(backup.stdout(Stdio::null()));
    let heights = || -> Vec<u64> {
        let files = fs::read_dir(&folder).into_iter().flatten();
        let files = files.map(|file| file.unwrap().path());
        let exports = files.filter(|path| path.extension().is_some_and(|end| end == "tintype"));
        let height = |path: PathBuf| path.file_stem()?.to_str()?.parse().ok();
        exports.filter_map(height).collect()
    };
    eventually("the first snapshot is exported", || {
        let heights = heights();
        let is_exported = heights.iter().any(|height| *height >= first);
        is_exported.then_some(()).ok_or(format!("{heights:?}"))
    });
    net.kill("node0");
    eventually("two later snapshots are exported", || {
        net.transfer("alice", "bob", 1);
        let heights = heights();
        let all_later = heights.iter().all(|height| *height > first + 10);
        (all_later && heights.len() == 2)
            .then_some(())
            .ok_or(format!("{heights:?}"))
    });
    backup.signal(Signal::INT);
    assert_eq!(backup.exit_code(), Some(130));
    let newest = heights().into_iter().max().unwrap();
    let newest = folder.join(format!("{newest}.tintype"));
    let genesis = net.dir().join("genesis.json");
    let [newest, genesis] = [&newest, &genesis].map(|path| path.to_str().unwrap());
    let check = ["picture", "check", newest, "--genesis", genesis];
    assert_eq!(net.json(&check, 0)["ok"], true);
}
