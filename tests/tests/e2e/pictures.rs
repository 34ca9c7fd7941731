//! A picture shows the transactions that waited or were in flight in the whole network at one height. These tests take pictures under load,
//! and while a node is down.

use crate::{
    load::Load,
    net::Testnet,
    program::{array, number, text},
};
use serde_json::{Value, json};
use std::fs;

/// Waits until the newest picture fulfills a condition. Returns the picture.
fn wait_for_picture(net: &Testnet, condition: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    net.wait_for(condition, "picture show", |picture| {
        assert_eq!(picture["verified"], true, "{picture}");
        is_wanted(picture)
    })
}

#[test]
fn pictures_show_waiting_transactions() {
    let net = Testnet::up_with("--snapshot-interval 2");
    let load = Load::start(&net);
    load.wait_for(10);
    let first = wait_for_picture(
        &net,
        "a complete picture shows a waiting transaction",
        |picture| picture["complete"] == true && !array(picture, "waiting").is_empty(),
    );
    let (height, waiting) = (number(&first, "height"), array(&first, "waiting"));
    assert_eq!(array(&first, "parts").len(), 4, "{first}");
    let id = waiting[0].as_str().unwrap();
    let from_clients = array(&first, "parts")
        .iter()
        .map(|part| number(part, "from_clients"));
    assert_eq!(from_clients.sum::<u64>(), waiting.len() as u64, "{first}");

    // At a later height, each of these transactions is committed, dropped or still waiting.
    load.wait_for(20);
    let later = number(&net.ok("picture show"), "height");
    let changes = net.ok(&format!("picture diff {height} {later}"));
    assert!(
        array(&changes, "committed").contains(&json!(id)),
        "{changes}"
    );
    let statuses = ["committed", "dropped", "waiting"];
    let total: usize = statuses
        .iter()
        .map(|status| array(&changes, status).len())
        .sum();
    assert_eq!(total, waiting.len(), "{changes}");
    let transaction = net.ok(&format!("query tx {id}"));
    assert!(
        array(&transaction, "pictures").contains(&json!(height)),
        "{transaction}"
    );

    check_offline_proof(&net, id, height);
    load.finish();
}

/// After its restart, a node contributes again.
#[test]
fn pictures_name_the_nodes_that_have_not_reported() {
    let net = Testnet::up_with("--snapshot-interval 2");
    let load = Load::start(&net);
    load.wait_for(20);
    net.ok("testnet kill node2");
    wait_for_picture(&net, "a picture reports node2 as missing", |picture| {
        picture["missing"] == json!(["node2"])
    });
    net.ok("testnet start node2");
    wait_for_picture(&net, "a picture is complete again", |picture| {
        picture["complete"] == true
    });

    // So it does with a follower that has reported before, until that has left.
    net.ok("testnet add");
    wait_for_picture(&net, "a picture has a report of node4", |picture| {
        picture["complete"] == true && array(picture, "parts").len() == 5
    });
    net.ok("testnet kill node4");
    wait_for_picture(&net, "a picture reports node4 as missing", |picture| {
        picture["missing"] == json!(["node4"])
    });
    net.ok("testnet remove node4");
    let without = wait_for_picture(&net, "a picture has no report of node4", |picture| {
        picture["complete"] == true && array(picture, "silent_followers").len() == 1
    });
    let height = number(&without, "height");
    wait_for_picture(&net, "there is a later picture", |picture| {
        number(picture, "height") > height
    });
    let earlier = net.ok(&format!("picture show {height}"));
    assert_eq!(earlier["missing"], json!([]), "{earlier}");
    assert_eq!(earlier["silent_followers"], without["silent_followers"]);
    assert_eq!(earlier["verified"], true, "{earlier}");
    let list = net.ok("picture list");
    let listed = json!({
        "height": height,
        "waiting": array(&earlier, "waiting").len(),
        "missing": [],
    });
    assert!(array(&list, "pictures").contains(&listed), "{list}");
    load.finish();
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

#[test]
fn all_nodes_take_a_requested_snapshot_at_the_same_height() {
    let net = Testnet::up_with("--snapshot-interval 1000000");
    let taken = net.ok("snapshot take");
    let height = number(&taken, "height");
    for node in ["node0", "node1", "node2", "node3"] {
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
    assert_eq!(text(&shown, "root"), text(&taken, "root"));
    let drawing = fs::read_to_string(drawing).unwrap();
    assert!(
        drawing.contains("node3") && drawing.ends_with("</svg>\n"),
        "{drawing}"
    );
}
