//! A transaction that a node has accepted survives a crash of the node.

use super::snapshots::approve;
use harness::{
    in_process::{Net, folders},
    wait::wait_for,
};
use ledger::genesis::Parameters;
use serde_json::Value;
use std::fs;

fn status(net: &Net, node: usize, id: &str) -> Option<String> {
    let text = net.text(node, &format!("/v1/transactions/{id}"))?;
    let answer: Value = serde_json::from_str(&text).ok()?;
    Some(answer["status"].as_str()?.to_owned())
}

/// One of two validators cannot create blocks alone, so accepted transactions wait.
#[test]
fn an_accepted_transaction_survives_its_node_and_reaches_the_others() {
    let (_folder, dirs, _) = folders(2);
    let alone = Net::start(&dirs[..1], |_, _| {});
    wait_for("a node that accepts transactions", || {
        let status = alone.status(0)?;
        (!status["state_root"].is_null()).then_some(())
    });
    let id = approve(&alone, &dirs[0], 0, Parameters::default());
    // A killed process leaves the file as it is when the client gets its answer.
    let left = fs::read(dirs[0].accepted()).unwrap();
    assert_eq!(status(&alone, 0, &id).as_deref(), Some("pending"));
    alone.stop();
    fs::write(dirs[0].accepted(), left).unwrap();

    let both = Net::start(&dirs, |_, _| {});
    wait_for("its block on the other node", || {
        (status(&both, 1, &id)? == "committed").then_some(())
    });
    both.stop();
}
