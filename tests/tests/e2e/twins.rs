//! A validator key that two machines use.

use crate::{by_hand::StandaloneNode, copies::copy, net::program, wait::eventually};
use client::{Client, paths};
use harness::in_process::folders;
use ledger::units::{Height, Round};
use node::config::NodeDir;
use serde_json::Value;
use std::fs;

fn start(dir: &NodeDir) -> StandaloneNode {
    StandaloneNode::start(&program(dir.path()), dir.path().to_str().unwrap(), &[])
}

fn wait_for_status(dir: &NodeDir, condition: &str, is_wanted: impl Fn(&Value) -> bool) {
    eventually(condition, || {
        let url = dir.running().ok_or("the node does not run")?.http;
        let status = Client::new("node", &url).get(paths::STATUS);
        let status: Value = status.map_err(|e| e.to_string())?;
        is_wanted(&status).then_some(()).ok_or(status.to_string())
    });
}

fn wait_for_problem(dir: &NodeDir, words: &str) {
    wait_for_status(dir, &format!("the node says {words:?}"), |status| {
        status["problems"].to_string().contains(words)
    });
}

/// The third of three validators starts last, so the first round cannot end before. Its proposer
/// runs on two machines, and each votes for a block with its own time. Only the witness sees both
/// votes, and must pass the evidence on.
#[test]
fn all_nodes_detect_a_validator_key_on_two_machines() {
    let (root, mut dirs, keys) = folders(3);
    let validators = dirs[0].genesis().unwrap().validator_set().unwrap();
    let proposer = validators.proposer(Height(1), Round(0)).public_key;
    let original = dirs.remove(keys.iter().position(|key| *key == proposer).unwrap());
    let (witness, third) = (&dirs[0], &dirs[1]);
    let twin = NodeDir::new(root.path().join("twin"));
    copy(original.path(), twin.path());

    let _witness = start(witness);
    let mut first = start(&original);
    wait_for_problem(witness, "voting power so far: 2 of 3");
    first.stop();
    let mut second = start(&twin);
    let advice = "Stop one of the two machines";
    wait_for_problem(witness, advice);
    second.stop();

    let _others = [&original, third].map(start);
    wait_for_problem(
        &original,
        "this node's own key signed two conflicting messages",
    );
    for dir in [&original, witness, third] {
        wait_for_problem(dir, advice);
        assert!(fs::read_dir(dir.evidence()).unwrap().count() > 0);
        wait_for_status(dir, "the chain continues", |status| {
            status["height"].as_u64() >= Some(3)
        });
    }
}
