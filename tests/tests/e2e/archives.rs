//! Snapshot files can be exported, verified offline, compared and imported. New nodes, and nodes that were offline, sync although a peer
//! stalls, and fetch only what they lack.

use crate::{
    net::Testnet,
    process::ChildProcess,
    program::{array, assert_has, number, split_args, text, with_json},
    wait::{eventually, wait_for},
};
use harness::in_process::change_config;
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{fs, path::PathBuf, process::Stdio};

/// From its next start on, the node does not fetch the blocks that it has lost.
fn turn_backfill_off(net: &Testnet, node: &str) {
    change_config(&net.node_dir(node), |config| config.sync.backfill = false);
}

/// Starts a validator and a follower with 5000 records. They take a snapshot every ten blocks.
fn up() -> Testnet {
    Testnet::up_with("--validators 1 --followers 1 --snapshot-interval 10 --entries 5000")
}

#[test]
fn exported_snapshots_can_be_verified_compared_and_imported() {
    let net = up();
    net.advance_to(10);
    net.wait_for_snapshot("node0", 10);
    let [old, new] = ["old.tintype", "new.tintype"].map(|name| {
        let path = net.temp_path(name);
        path.to_str().unwrap().to_owned()
    });
    let export = |height: &str, file: &str| {
        let args = ["snapshot", "export", height, file, "--node", "node0"];
        net.json(&args, 0)
    };
    export("10", &old);
    net.advance_to(20);
    net.wait_for_snapshot("node0", 20);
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

/// After `node1` has lost its data, it imports the valid file but not the damaged one.
fn a_wiped_node_starts_from_the_file(net: &Testnet, valid: &str, damaged: &str, root: &Value) {
    let import =
        |file: &str, exit_code: i32| net.json(&["snapshot", "import", file, "node1"], exit_code);
    assert_eq!(import(valid, 1)["error"]["code"], "node_running");
    net.ok("testnet stop node1");
    turn_backfill_off(net, "node1");
    let settings_file = net.dir().join("node1/tintype.toml");
    let settings = fs::read(&settings_file).unwrap();
    net.wipe("node1");
    assert_eq!(import(damaged, 4)["error"]["code"], "verification_failed");
    let imported = import(valid, 0);
    assert_eq!(imported["root"], *root);
    fs::write(settings_file, settings).unwrap();
    net.start("node1");
    net.assert_goes_on(2);
    let list = net.ok("snapshot list --node node1");
    let mut snapshots = array(&list, "snapshots").iter();
    assert!(snapshots.any(|s| s["height"] == 20), "{list}");
    let pruned = net.fails("query block 20 --node node1", 3, "pruned");
    assert!(
        text(&pruned["error"], "message").contains("21"),
        "the node's blocks must begin after its snapshot: {pruned}"
    );
    let bob = net.ok("query account bob --height 20 --node node1");
    assert_eq!(
        bob["verified"], true,
        "node1 must prove its answer although it lacks block 20: {bob}"
    );
}

/// The first peer that offers a snapshot to the new node stops answering before it has sent it.
#[test]
fn nodes_sync_although_a_peer_stalls_and_later_fetch_only_changes() {
    let net = up();
    net.advance_to_snapshot(&["node0", "node1"]);
    // Only node1 can offer the snapshot, and it would need most of a minute to send it.
    net.ok("testnet link node1 --rate 80kbit");
    net.ok("testnet pause node0");
    let add = split_args("testnet add --sync snapshot");
    let adding = net.program().start(&with_json(&add));
    net.wait_for_log_line("node2", "fetching a snapshot");
    net.ok("testnet pause node1");
    net.ok("testnet resume node0");
    assert_eq!(adding.finish_json(0)["name"], "node2");
    net.wait_for_log_line("node2", "fetched and verified the snapshot");
    net.ok("testnet resume node1");
    net.ok("testnet heal");

    net.advance_to_snapshot(&["node2"]);
    net.ok("testnet stop node2");
    net.advance_to_snapshot(&["node0"]);
    let height = net.advance_to_snapshot(&["node0"]);
    net.start("node2");
    assert_few_bytes_fetched(&net, "node2", "this node is far behind", height);
    net.wait_for_log_line("node2", "the state of the snapshot is already in memory");
    net.assert_goes_on(3);
}

/// Waits until a node has fetched a snapshot, after a line of its log, and checks that it had most chunks of the snapshot at `height` already.
fn assert_few_bytes_fetched(net: &Testnet, node: &str, after: &str, height: u64) {
    let log = net.dir().join(node).join("node.log");
    let fetched = eventually("the node has fetched a snapshot", || {
        let text = fs::read_to_string(&log).map_err(|e| e.to_string())?;
        let after = text.split_once(after).unwrap_or_default().1;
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
    let height = net.advance_to_snapshot(&["node0", "node1"]);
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

/// A resynced node begins below the heights at which it has voted. At the last of them, the others
/// need its vote, because a quorum is three of three validators.
#[test]
fn a_resynced_node_has_a_correct_state_and_votes_at_the_height_that_waits_for_it() {
    let net = Testnet::up_with("--validators 3 --snapshot-interval 10");
    let first = net.advance_to_snapshot(&["node0", "node1"]);
    net.advance_to_snapshot(&["node0"]);
    let before = net.transfer("alice", "bob", 1).height;
    net.ok("testnet pause node2");
    // It has voted for a block that cannot become final.
    net.wait_for_status("node0", |status| status["stands_still_seconds"].is_u64());
    turn_backfill_off(&net, "node0");
    let pid = || net.node_dir("node0").running().map(|info| info.pid);
    let old = pid();
    let resync = split_args("testnet resync node0 --json");
    let resync = net.program().start(&resync);
    wait_for("node0 to start again", || {
        pid().filter(|new| Some(*new) != old)
    });
    net.ok("testnet resume node2");
    let synced = resync.finish_json(0);
    assert_eq!(synced["state"], "running", "{synced}");
    assert!(number(&synced, "height") >= before, "{synced}");
    assert_eq!(text(&synced, "root"), text(&synced, "state_root"));
    net.assert_goes_on(3);
    let aside = net.dir().join("node0").join("ledger.set-aside-1");
    assert!(aside.is_dir(), "the old blocks must not be deleted");
    net.fails("query block 1 --node node0", 3, "pruned");

    // It still has the first snapshot, but not the blocks with its picture. Another node has them.
    let file = net.temp_path("first");
    let exported = net.ok(&format!("snapshot export {first} {}", file.display()));
    assert!(exported["waiting"].is_u64(), "{exported}");
}

#[test]
fn regular_backups_continue_after_a_node_fails_and_replace_old_ones() {
    let net = Testnet::up_with("--snapshot-interval 10");
    let first = net.advance_to_snapshot(&["node0"]);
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
        net.ok("tx transfer alice bob 1");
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
