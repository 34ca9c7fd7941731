//! Networks can be restored from a snapshot file, forked from a running node, and reset to a saved state.

use crate::{
    net::{CommittedTransaction, Testnet},
    process::ChildProcess,
    program::{array, assert_has, number, text},
};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{
    fs,
    process::{Command, Stdio},
};

#[test]
fn a_lost_network_is_restored_with_its_waiting_transactions() {
    let old = Testnet::with_small_blocks();
    old.ok("testnet pause node1");
    let mut ids = old.submit_backlog();
    // What a node has accepted before a crash is in the picture, too.
    old.kill("node0");
    old.start("node0");
    ids.extend(old.submit(&[vec![old.empty_transfer()]]));
    old.ok("testnet resume node1");
    let sent: Vec<_> = ids.iter().map(|id| old.wait_for_commit(id)).collect();
    let height = sent[0].height;
    let waiting: Vec<_> = sent.iter().filter(|t| t.height > height).cloned().collect();
    assert!(waiting.len() > 1, "{sent:?}");
    old.wait_for_snapshot("node0", height);
    let file = old.temp_path("archive");
    let file = file.to_str().unwrap();
    let exported = old.ok(&format!("snapshot export {height} {file}"));
    assert_eq!(exported["waiting"], waiting.len(), "{exported}");
    let check = old.json(&["picture", "check", file], 0);
    assert_has(&check, &json!({"ok": true, "waiting": waiting.len()}));
    old.kill_all();
    a_dry_run_lists_what_waited(file, &waiting);
    a_damaged_picture_does_not_prevent_a_restore(file);
    the_simulator_shows_what_can_happen_next(file);

    let new = Testnet::empty();
    // One of the old validators goes on with its key.
    let key = old.dir().join("node1").join("key");
    let restore = ["restore", file, "--validators", "2", "--validator-key"];
    let restored = new.json(&[&restore[..], &[key.to_str().unwrap()]].concat(), 0);
    let new_key = fs::read(new.dir().join("node0").join("key")).unwrap();
    assert_eq!(new_key, fs::read(&key).unwrap());
    assert_ne!(restored["chain_id"], restored["continues"]["chain_id"]);
    let last = height + number(&restored, "blocks");
    assert_eq!(restored["continues"]["height"], last, "{restored}");
    assert_eq!(restored["known_until"], last, "{restored}");
    fs::create_dir_all(new.dir().join("keys")).unwrap();
    for key in ["keys/alice", "keys/bob"] {
        fs::copy(old.dir().join(key), new.dir().join(key)).unwrap();
    }
    assert_eq!(new.ok("query account alice")["nonce"], sent.len());
    new.assert_still_committed(&waiting);
    let transfer = new.transfer("alice", "bob", 1);
    assert!(transfer.height > last);
    new.assert_agreement(transfer.height, 2);
    // New nodes can join the restored network.
    new.ok("testnet add");
    // The first target checks the very first header against the genesis, the second one skips to the latest block.
    for target in [format!(" --height {}", last + 1), String::new()] {
        let verified = new.ok(&format!("verify chain{target}"));
        assert_eq!(verified["forked"], Value::Null, "{verified}");
    }
    new.json(&["restore", file], 1);
}

/// Every accepted transaction is either in the state or in the picture.
fn a_dry_run_lists_what_waited(file: &str, waiting: &[CommittedTransaction]) {
    let new = Testnet::empty();
    let dry_run = new.json(&["restore", file, "--dry-run"], 0);
    assert!(!new.dir().exists(), "a dry run must not create the folder");
    assert_eq!(dry_run["carried"], waiting.len(), "{dry_run}");
    let listed = array(&dry_run, "transactions");
    assert_eq!(listed.len(), waiting.len(), "{dry_run}");
    for transaction in waiting {
        assert!(
            listed.iter().any(|t| t["id"] == transaction.id),
            "{dry_run}"
        );
    }
}

fn a_damaged_picture_does_not_prevent_a_restore(file: &str) {
    let (new, bytes) = (Testnet::empty(), fs::read(file).unwrap());
    let damaged = new.temp_path("damaged");
    fs::write(&damaged, &bytes[..bytes.len() - 100]).unwrap();
    let restore = format!("restore {}", damaged.display());
    new.fails(&format!("{restore} --dry-run"), 4, "verification_failed");
    let restored = new.ok(&format!("{restore} --in-flight drop --validators 1"));
    assert_eq!(number(&restored, "carried"), 0, "{restored}");
}

fn the_simulator_shows_what_can_happen_next(file: &str) {
    let simulated = Command::new(env!("CARGO_BIN_EXE_simulate"))
        .args(["--from", file, "--seeds", "2", "--heights", "5"])
        .output()
        .unwrap();
    assert!(simulated.status.success(), "{simulated:?}");
}

#[test]
fn a_validator_key_is_accepted_once() {
    let net = Testnet::empty();
    net.ok("keys add mine");
    let key = net.dir().join("keys").join("mine");
    let key = ["--validator-key", key.to_str().unwrap()];
    let restore = ["restore", "state.tintype", "--dry-run"];
    let refused = net.json(&[&restore[..], &key, &key].concat(), 2);
    let message = text(&refused["error"], "message");
    assert!(
        message.starts_with("two validators cannot have the key"),
        "{refused}"
    );
}

#[test]
fn testnets_can_be_saved_loaded_and_forked() {
    let net = Testnet::up_with("--validators 2");
    net.transfer("alice", "bob", 10);
    let balance = |net: &Testnet| number(&net.ok("query account bob"), "balance");
    let before = balance(&net);
    let address = text(&net.node("node0"), "http").to_owned();
    let saved = net.ok("testnet save before");
    net.fails("testnet save before", 1, "exists");
    net.transfer("alice", "bob", 10);
    assert_eq!(balance(&net), before + 10);
    // It ran when the copy was saved, so it comes back too.
    net.kill("node1");
    let loaded = net.ok("testnet load before");
    assert_has(
        &loaded,
        &json!({"height": saved["height"], "root": saved["root"]}),
    );
    let nodes = net.ok("testnet status")["nodes"].clone();
    let mut nodes = nodes.as_array().unwrap().iter();
    assert!(
        nodes.all(|node| node["ready"] == true),
        "`load` returns when all nodes can answer"
    );
    assert_eq!(balance(&net), before);
    assert_eq!(text(&net.node("node0"), "http"), address);
    net.assert_goes_on(2);
    net.fails("testnet load other", 3, "not_found");
    assert_eq!(net.ok("testnet saved")["saved"][0]["name"], "before");

    net.ok("snapshot take");
    let fork = Testnet::empty();
    fork.ok(&format!("testnet --detach --validators 2 --fork {address}"));
    let bob = net.ok("query account bob");
    let forked = fork.ok(&format!("query account {}", text(&bob, "address")));
    assert_eq!(forked["balance"], bob["balance"], "{forked}");
    fork.transfer("alice", "bob", 5);
    drop(fork);

    // A validator that is not part of the testnet would not go back with the others.
    net.ok("testnet add far --validator");
    net.ok("testnet stop far");
    fs::rename(net.dir().join("far"), net.temp_path("far")).unwrap();
    net.fails("testnet load before", 1, "foreign_validator");
}

#[test]
fn ctrl_c_does_not_leave_a_testnet_stopped() {
    let net = Testnet::up_with("--validators 2");
    let processes = net.processes();
    let mut save = net.command(&["testnet", "save", "copy"]);
    let mut save = ChildProcess::start(save.stdout(Stdio::null()));
    net.wait_for_exit(&processes[..1]);
    save.signal(Signal::INT);
    save.exit_code();
    net.assert_goes_on(2);
    assert_eq!(net.ok("testnet saved")["saved"][0]["name"], "copy");
}

#[test]
fn an_impersonating_fork_can_send_as_any_account() {
    // The records are in several chunks, which the fork does not load.
    let net = Testnet::up_with("--validators 1 --entries 10000");
    net.ok("snapshot take");
    let dave = text(&net.ok("query account dave"), "address").to_owned();
    let address = text(&net.node("node0"), "http").to_owned();
    let fork = Testnet::empty();
    let options = "--detach --validators 1 --impersonate";
    fork.ok(&format!("testnet {options} --fork {address}"));
    // This dave is the one of the real network, whose key the fork does not have.
    let balance = || number(&fork.ok(&format!("query account {dave}")), "balance");
    let before = balance();
    fork.ok(&format!("tx transfer {dave} bob 7"));
    assert_eq!(balance(), before - 7);
    fork.ok(&format!("tx space create loft --from {dave}"));
    // Keys that the fork has sign for themselves.
    fork.transfer("alice", "bob", 1);
    // Nobody can do this on the real network.
    net.fails(
        &format!("tx transfer {} bob 7", "ab".repeat(32)),
        3,
        "not_found",
    );
}
