//! Networks can be restored from a snapshot file, forked from a running node, and reset to a saved state.

use crate::{
    load::Load,
    net::Testnet,
    process::ChildProcess,
    program::{assert_has, number, text},
    wait::eventually,
};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{
    fs,
    process::{Command, Stdio},
};

const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];

/// Sums the nonces of all accounts. This is the number of their committed transactions.
fn committed_count(net: &Testnet, options: &str) -> u64 {
    let nonce = |name| number(&net.ok(&format!("query account {name}{options}")), "nonce");
    ACCOUNTS.into_iter().map(nonce).sum()
}

/// Lets commands on the testnet `to` sign with the keys of `from`.
fn copy_keys(from: &Testnet, to: &Testnet) {
    let keys = to.dir().join("keys");
    fs::create_dir_all(&keys).unwrap();
    for name in ACCOUNTS {
        fs::copy(from.dir().join("keys").join(name), keys.join(name)).unwrap();
    }
}

#[test]
fn a_lost_network_is_restored_with_its_waiting_transactions() {
    let old = Testnet::up_with("--snapshot-interval 1000000");
    let load = Load::start(&old);
    load.wait_for(20);
    // Not every snapshot has a waiting transaction, so the test takes snapshots until one does.
    let file = old.temp_path("archive");
    let file = file.to_str().unwrap();
    let (height, check) = eventually("a snapshot has a waiting transaction", || {
        let height = number(&old.ok("snapshot take"), "height");
        old.ok(&format!("snapshot export {height} {file} --force"));
        let check = old.json(&["picture", "check", file], 0);
        assert_eq!(check["ok"], true, "{check}");
        match number(&check, "waiting") {
            0 => Err(check.to_string()),
            _ => Ok((height, check)),
        }
    });
    let before = committed_count(&old, &format!(" --height {height}"));
    old.kill_all();
    let mut acknowledged = load.finish();
    let in_snapshot = acknowledged.iter().filter(|t| t.height <= height);
    assert!(before >= in_snapshot.count() as u64);

    let new = Testnet::empty();
    let dry_run = new.json(&["restore", file, "--dry-run"], 0);
    assert_eq!(
        number(&dry_run, "carried"),
        number(&check, "waiting"),
        "{dry_run}"
    );
    assert!(!new.dir().exists(), "a dry run must not create the folder");
    // One of the old validators goes on with its key.
    let key = old.dir().join("node2").join("key");
    let restore = ["restore", file, "--validators", "3", "--validator-key"];
    let restored = new.json(&[&restore[..], &[key.to_str().unwrap()]].concat(), 0);
    let new_key = fs::read(new.dir().join("node0").join("key")).unwrap();
    assert_eq!(new_key, fs::read(&key).unwrap());
    assert_ne!(restored["chain_id"], restored["continues"]["chain_id"]);
    let last = height + number(&restored, "blocks");
    assert_eq!(restored["continues"]["height"], last, "{restored}");
    assert_eq!(restored["known_until"], last, "{restored}");
    copy_keys(&old, &new);
    // The deciding blocks can have later transactions, too.
    assert!(committed_count(&new, "") >= before + number(&restored, "carried"));
    acknowledged.retain(|t| (height + 1..=last).contains(&t.height));
    new.assert_still_committed(&acknowledged);
    let transfer = new.transfer("alice", "bob", 1);
    assert!(transfer.height > height);
    new.assert_agreement(transfer.height, 3);
    // New nodes can join the restored network.
    new.ok("testnet add");
    // The first target checks the very first header against the genesis, the second one skips to the latest block.
    for target in [format!(" --height {}", last + 1), String::new()] {
        let verified = new.ok(&format!("verify chain{target}"));
        assert_eq!(verified["forked"], Value::Null, "{verified}");
    }
    new.json(&["restore", file], 1);
}

/// Also if the node that accepted it was killed meanwhile.
#[test]
fn every_accepted_transaction_is_in_the_state_or_in_the_picture() {
    let net = Testnet::up_with("--snapshot-interval 1000000");
    let load = Load::start(&net);
    load.wait_for(10);
    let send = |_| {
        let sent = net.ok("tx transfer faucet bob 1 --no-wait --node node1");
        text(&sent, "id").to_owned()
    };
    let mut accepted: Vec<String> = (0..30).map(send).collect();
    net.kill("node1");
    net.start("node1");
    net.wait_for_node("node1", "follows the chain", |node| node["ready"] == true);
    accepted.extend((0..30).map(send));
    let height = number(&net.ok("snapshot take"), "height");
    let file = net.temp_path("archive");
    let file = file.to_str().unwrap();
    let export = ["snapshot", "export", &height.to_string(), file];
    let exported = net.json(&export, 0);
    load.finish();
    let restored = net.json(&["restore", file, "--dry-run"], 0);
    let carried = restored["transactions"].as_array().unwrap();
    assert_eq!(number(&exported, "waiting"), carried.len() as u64);
    for id in accepted {
        let found = net.ok(&format!("query tx {id}"));
        let is_in_state = found["height"].as_u64().is_some_and(|at| at <= height);
        let is_carried = carried.iter().any(|waiting| waiting["id"] == *id);
        assert!(is_in_state != is_carried, "{found}: {restored}");
    }
    // The simulator shows what can happen next.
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
fn a_damaged_picture_does_not_prevent_a_restore() {
    let old = Testnet::up();
    let height = number(&old.ok("snapshot take"), "height").to_string();
    let file = old.temp_path("archive");
    let name = file.to_str().unwrap();
    old.json(&["snapshot", "export", &height, name], 0);
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() - 100]).unwrap();
    let new = Testnet::empty();
    new.fails_with(&["restore", name, "--dry-run"], 4, "verification_failed");
    let restored = new.json(&["restore", name, "--in-flight", "drop"], 0);
    assert_eq!(number(&restored, "carried"), 0, "{restored}");
}

#[test]
fn testnets_can_be_saved_loaded_and_forked() {
    let net = Testnet::up();
    net.transfer("alice", "bob", 10);
    let balance = |net: &Testnet| number(&net.ok("query account bob"), "balance");
    let before = balance(&net);
    let address = text(&net.node("node0"), "http").to_owned();
    let saved = net.ok("testnet save before");
    net.fails("testnet save before", 1, "exists");
    net.transfer("alice", "bob", 10);
    assert_eq!(balance(&net), before + 10);
    // It ran when the copy was saved, so it comes back too.
    net.kill("node3");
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
    net.assert_goes_on(4);
    net.fails("testnet load other", 3, "not_found");
    assert_eq!(net.ok("testnet saved")["saved"][0]["name"], "before");

    // A validator that is not part of the testnet would not go back with the others.
    net.ok("testnet add far --validator");
    net.ok("testnet stop far");
    fs::rename(net.dir().join("far"), net.temp_path("far")).unwrap();
    net.fails("testnet load before", 1, "foreign_validator");

    net.ok("snapshot take");
    let fork = Testnet::empty();
    fork.ok(&format!("testnet --detach --validators 2 --fork {address}"));
    let bob = net.ok("query account bob");
    let forked = fork.ok(&format!("query account {}", text(&bob, "address")));
    assert_eq!(forked["balance"], bob["balance"], "{forked}");
    fork.transfer("alice", "bob", 5);
}

#[test]
fn ctrl_c_does_not_leave_a_testnet_stopped() {
    let net = Testnet::up();
    let processes = net.processes();
    let mut save = net.command(&["testnet", "save", "copy"]);
    let mut save = ChildProcess::start(save.stdout(Stdio::null()));
    net.wait_for_exit(&processes[..1]);
    save.signal(Signal::INT);
    save.exit_code();
    net.assert_goes_on(4);
    assert_eq!(net.ok("testnet saved")["saved"][0]["name"], "copy");
}

#[test]
fn an_impersonating_fork_can_send_as_any_account() {
    // The records are in several chunks, which the fork does not load.
    let net = Testnet::up_with("--validators 2 --entries 10000");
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
