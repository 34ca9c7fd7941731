//! A picture shows the transactions that waited or were in flight in the whole network at one height. These tests take pictures of a
//! backlog, and while a node is down.

use crate::{
    net::{Testnet, program},
    program::{array, assert_has, number, text},
};
use client::paths;
use serde_json::{Value, json};
use std::fs;

fn show(net: &Testnet, height: u64) -> Value {
    let picture = net.ok(&format!("picture show {height}"));
    assert_eq!(picture["verified"], true, "{picture}");
    picture
}

fn take(net: &Testnet) -> u64 {
    number(&net.ok("snapshot take"), "height")
}

/// Waits until this many nodes have reported, and asserts that the picture needs no other report.
fn show_complete(net: &Testnet, height: u64, reports: usize) -> Value {
    net.wait_for_answer("node0", &paths::picture(&height), |picture| {
        array(picture, "parts").len() == reports
    });
    let picture = show(net, height);
    assert_has(&picture, &json!({"complete": true, "missing": []}));
    picture
}

/// Takes a picture, and closes it with the next snapshot. Returns its height.
fn take_and_close(net: &Testnet) -> u64 {
    let height = take(net);
    take(net);
    height
}

#[test]
fn pictures_show_waiting_transactions() {
    let net = Testnet::with_small_blocks();
    net.ok("testnet pause node1");
    let ids = net.submit_backlog();
    net.ok("testnet resume node1");
    let height = net.wait_for_commit(&ids[0]).height;
    let first = show_complete(&net, height, 2);
    let (id, waiting) = (ids.last().unwrap(), array(&first, "waiting"));
    assert!(waiting.contains(&json!(id)), "{first}");
    let from_clients = array(&first, "parts")
        .iter()
        .map(|part| number(part, "from_clients"));
    assert_eq!(from_clients.sum::<u64>(), waiting.len() as u64, "{first}");

    net.wait_for_commit(id);
    let taken = net.ok("snapshot take");
    let list = net.ok("picture list");
    let listed = json!({"height": height, "waiting": waiting.len(), "missing": []});
    assert!(array(&list, "pictures").contains(&listed), "{list}");
    let changes = net.ok(&format!("picture diff {height} {}", taken["height"]));
    assert!(
        array(&changes, "committed").contains(&json!(id)),
        "{changes}"
    );
    assert_eq!(array(&changes, "committed").len(), waiting.len());
    assert_has(&changes, &json!({"dropped": [], "waiting": []}));
    let transaction = net.ok(&format!("query tx {id}"));
    assert!(
        array(&transaction, "pictures").contains(&json!(height)),
        "{transaction}"
    );

    check_offline_proof(&net, id, height);
    check_requested_snapshot(&net, &taken);
}

/// The command that writes an archive, and those that read it.
fn archive_commands(net: &Testnet, height: u64) -> [String; 4] {
    let path = net.temp_path(&height.to_string());
    let file = path.display();
    [
        format!("snapshot export {height} {file}"),
        format!("snapshot verify {file}"),
        format!("picture check {file}"),
        format!("restore {file} --dry-run"),
    ]
}

#[test]
fn pictures_and_archives_name_the_nodes_that_have_not_reported() {
    let net = Testnet::up_with("--validators 2 --followers 1");
    // The chain then continues without node1.
    net.ok("tx validator add node0 --power 10");
    show_complete(&net, take(&net), 3);

    // A follower that is down may hold transactions.
    net.kill("node2");
    let height = take_and_close(&net);
    assert_eq!(show(&net, height)["missing"], json!(["node2"]));
    let [export, ..] = archive_commands(&net, height);
    net.fails(&format!("{export} --require-complete"), 4, "incomplete");
    net.ok("testnet remove node2");
    check_removed_follower(&net);

    net.kill("node1");
    let height = take_and_close(&net);
    assert_eq!(show(&net, height)["missing"], json!(["node1"]));
    for line in archive_commands(&net, height) {
        net.fails(&format!("{line} --require-complete"), 4, "incomplete");
        let output = net.run(&format!("{line} --json"));
        let report: Value = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(
            (output.exit_code, &report["complete"]),
            (Some(0), &false.into()),
            "{output:?}"
        );
        assert!(
            output.stderr.contains("a report of node1 is missing"),
            "{output:?}"
        );
    }

    // After its restart, a validator reports again.
    net.start("node1");
    net.assert_goes_on(2);
    show_complete(&net, take(&net), 2);
}

/// A follower that has left the testnet does not count, while a picture is open and afterwards.
fn check_removed_follower(net: &Testnet) {
    let height = take(net);
    let newest = show_complete(net, height, 2);
    assert_eq!(array(&newest, "silent_followers").len(), 1, "{newest}");
    take(net);
    let earlier = show_complete(net, height, 2);
    assert_eq!(earlier["silent_followers"], newest["silent_followers"]);
    let list = net.ok("picture list");
    let listed = json!({"height": height, "waiting": 0, "missing": []});
    assert!(array(&list, "pictures").contains(&listed), "{list}");

    let lines = archive_commands(net, height).map(|line| line + " --require-complete");
    let reports = lines.each_ref().map(|line| net.ok(line));
    for report in &reports {
        assert_eq!(report["complete"], true, "{report}");
        assert_eq!(array(report, "silent_followers").len(), 1, "{report}");
    }
    assert!(number(&reports[0], "blocks_behind") > 0);

    // Another folder cannot tell whether the follower has left, or is only down.
    let elsewhere = net.temp_path("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    let [from, to] = [net.dir(), &elsewhere].map(|dir| dir.join("genesis.json"));
    fs::copy(from, to).unwrap();
    program(&elsewhere).fails(&lines[1], 4, "incomplete");
}

/// The proof that a transaction waited can be verified offline.
fn check_offline_proof(net: &Testnet, id: &str, height: u64) {
    let proof = net.ok(&format!("picture prove {id} {height}"));
    let file = net.dir().join("proof.json");
    fs::write(&file, proof.to_string()).unwrap();
    let verify = ["verify", "answer", file.to_str().unwrap()];
    let verified = net.json(&verify, 0);
    assert_eq!(verified["verified"], true, "{verified}");
    // Without a genesis, the user can trust the hash of the block that certifies the picture.
    let block = net.ok(&format!("query block {}", proof["height"]));
    let hash = text(&block, "hash");
    let trust = |height: u64| format!("--trust={height}:{hash}");
    let height = number(&proof, "height");
    for (trust, exit_code) in [(trust(height), 0), (trust(height + 1), 4)] {
        net.json(&[&verify[..], &[&trust]].concat(), exit_code);
    }
    let mut forged = proof;
    forged["transaction"] = json!("00".repeat(32));
    fs::write(&file, forged.to_string()).unwrap();
    net.fails_with(&verify, 4, "verification_failed");
}

/// All nodes take a requested snapshot at the same height.
fn check_requested_snapshot(net: &Testnet, taken: &Value) {
    let height = number(taken, "height");
    for node in ["node0", "node1"] {
        let line = format!("snapshot list --node {node}");
        net.wait_for(&format!("{node} has the snapshot"), &line, |list| {
            let newest = &list["snapshots"][0];
            newest["height"] == height && newest["root"] == taken["root"]
        });
    }
    // Only one node takes this one, so it has no picture, and a new network cannot begin from it.
    net.transfer("alice", "bob", 1);
    let local = net.ok("snapshot take --local");
    assert!(number(&local, "height") > height, "{local}");
    let file = net.temp_path("latest.tintype");
    let export = ["snapshot", "export", "latest", file.to_str().unwrap()];
    assert_eq!(number(&net.json(&export, 0), "height"), height);

    let drawing = net.dir().join("picture.svg");
    let height = height.to_string();
    let show = [
        "picture",
        "show",
        &height,
        "--svg",
        drawing.to_str().unwrap(),
    ];
    let shown = net.json(&show, 0);
    assert_eq!(text(&shown, "root"), text(taken, "root"));
    let drawing = fs::read_to_string(drawing).unwrap();
    assert!(
        drawing.contains("node1") && drawing.ends_with("</svg>\n"),
        "{drawing}"
    );
}
