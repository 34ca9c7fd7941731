//! Upgrades of a running chain from protocol 5 to 6, and a chain whose genesis lies ahead.

use crate::{
    by_hand::StandaloneNode,
    net::Testnet,
    program::{assert_has, number, text},
    wait::eventually,
};
use client::Client;
use ledger::{genesis::Genesis, protocol::NEWEST};
use serde_json::{Value, json};
use std::{fs, net::TcpListener, time::Duration};

fn old_chain() -> Testnet {
    Testnet::up_with("--protocol 5 --snapshot-interval 5")
}

fn protocol_of_block(net: &Testnet, height: u64) -> u32 {
    let block = client::light_block(&net.client("node0"), &height.to_string());
    block.unwrap().header.protocol_version
}

/// Writes a new record of 3,000 bytes, and returns what that cost.
fn deposit(net: &Testnet, key: &str) -> u64 {
    let balance = || number(&net.ok("query account alice --node node0"), "balance");
    let before = balance();
    net.ok(&format!(
        "tx put notes {key} {} --node node0",
        "x".repeat(3000)
    ));
    before - balance()
}

/// Waits until a node reports these values for the validators node0, node1 and so on.
fn wait_for_column(net: &Testnet, node: &str, field: &str, expected: &Value) {
    eventually(&format!("{node} shows {field} {expected}"), || {
        let output = net.run(&format!("query upgrade --node {node} --json"));
        let upgrade: Value = serde_json::from_str(&output.stdout).unwrap();
        let validators = upgrade["validators"].as_array().into_iter().flatten();
        let found: Value = validators.map(|v| v[field].clone()).collect();
        (found == *expected).then_some(()).ok_or(output.stdout)
    });
}

/// Waits until a node has a problem with these words. Returns all its problems.
fn wait_for_problem(url: &str, words: &str) -> Vec<String> {
    eventually(&format!("the node says {words:?}"), || {
        let status = Client::new(url, url)
            .status(Duration::from_secs(10))
            .map_err(|e| e.to_string())?;
        match !status.ready && status.problems.iter().any(|p| p.contains(words)) {
            true => Ok(status.problems),
            false => Err(format!("{status:?}")),
        }
    })
}

fn fork_of(net: &Testnet) -> Testnet {
    net.ok("snapshot take --node node0");
    let fork = Testnet::empty();
    fork.ok(&format!(
        "testnet --detach --validators 1 --fork {}",
        net.client("node0").url()
    ));
    fork
}

/// Upgrades a fork, and takes it back with a saved copy.
fn rehearse(net: &Testnet) {
    let rehearsal = fork_of(net);
    assert_eq!(rehearsal.ok("query upgrade")["protocol"], 5);
    rehearsal.ok("testnet save before");
    assert_eq!(rehearsal.ok("tx upgrade")["protocol"], NEWEST);
    rehearsal.ok("snapshot take");
    rehearsal.ok("testnet load before");
    let loaded = rehearsal.ok("query upgrade");
    assert_eq!(
        (&loaded["protocol"], &loaded["validators"][0]["approved"]),
        (&json!(5), &json!(false))
    );
}

#[test]
fn everything_crosses_the_switch() {
    let net = Testnet::up_with("--validators 1 --protocol 5 --snapshot-interval 5");
    let chain = net.status()["chain_id"].clone();
    net.ok("testnet add --validator");
    net.ok("tx space create notes --node node0");
    net.ok("testnet add follower --space notes");
    assert_eq!(deposit(&net, "old"), 1);
    let before = net.transfer("bob", "carol", 5);
    let signed = net.temp_path("signed");
    fs::write(
        &signed,
        net.ok("tx transfer dave bob 7 --sign-only --valid-for 9999")
            .to_string(),
    )
    .unwrap();

    rehearse(&net);
    assert_eq!(net.ok("tx upgrade 6 --dry-run")["status"], "would_commit");
    assert_eq!(net.ok("query upgrade")["protocol"], 5);

    let height = number(&net.ok("tx upgrade 6"), "height");
    for node in 0..2 {
        net.wait_for_success(&format!("query block {height} --node node{node}"));
    }
    let roots = net.ok(&format!("verify roots --no-strict --height {height}"));
    let nodes = roots["nodes"].as_array().unwrap().iter();
    // The follower has this root only if a snapshot falls on the switch.
    let equal = nodes.filter(|node| node["name"] != "follower" && node["root"] == roots["root"]);
    assert!(roots["agree"] == true && equal.count() == 2, "{roots}");
    assert_eq!(
        [height - 1, height].map(|h| protocol_of_block(&net, h)),
        [5, 6]
    );
    assert!(
        net.run(&format!("query block {height}"))
            .stdout
            .contains("approve protocol 6")
    );
    assert_eq!(deposit(&net, "new"), 3);
    assert_eq!(
        net.ok(&format!("tx send {}", signed.display()))["status"],
        "committed"
    );
    net.assert_still_committed(&[before]);
    net.fails("tx upgrade 6", 3, "nothing_to_change");
    net.ok("tx parameter operations_max 63");
    for node in ["node0", "node1"] {
        assert_eq!(net.ok(&format!("query history {node}"))["verified"], true);
    }
    assert_eq!(fork_of(&net).ok("query upgrade")["protocol"], 6);
    net.advance_to(net.height() + 5);
    net.wait_for_success("query record notes new --node follower");

    net.ok("testnet stop follower");
    net.ok("testnet add joined --sync snapshot");
    net.ok("testnet add replayed --sync blocks");
    net.kill("node1");
    net.start("node1");
    assert_eq!(deposit(&net, "last"), 3);
    net.assert_agreement(net.transfer("bob", "carol", 1).height, 4);
    for node in ["node0", "joined"] {
        assert_eq!(net.ok(&format!("verify ledger {node}"))["ok"], true);
    }
    net.ok("verify chain");
    assert_eq!(net.status()["chain_id"], chain);
}

#[test]
fn approvals_spread_survive_a_crash_of_all_nodes_and_lapse() {
    let net = old_chain();
    wait_for_column(&net, "node0", "supports", &Value::from(vec![NEWEST; 4]));
    net.fails("tx upgrade --from alice", 3, "not_a_validator");
    net.fails("tx upgrade 99 --force", 3, "unsupported_protocol");
    net.ok("tx upgrade --from node3 --valid-for 8 --node node0");
    let own = net.dir().join("node0");
    let first = net.json(&["tx", "upgrade", "--dir", own.to_str().unwrap()], 0);
    assert_has(&first, &json!({"status": "pending", "height": null}));
    net.advance_to(net.height() + 9);
    net.ok("tx upgrade --from node1");
    let two = json!([true, true, false, false]);
    wait_for_column(&net, "node2", "approved", &two);

    let upgrade = net.ok("query upgrade --node node2");
    let id = text(&upgrade["validators"][0]["approvals"][0], "id");
    assert_eq!(
        net.ok(&format!("query tx {id} --node node2"))["status"],
        "pending"
    );

    let http = text(&net.node("node3"), "http").replace("http://", "");
    net.kill_all();
    // The last threads of a killed process can hold its sockets a moment longer.
    eventually("the port is free", || {
        TcpListener::bind(&http)
            .map(drop)
            .map_err(|e| e.to_string())
    });
    let file = net.dir().join("node3/approvals.json");
    fs::write(&file, r#"{"format": 2}"#).unwrap();
    let refused = net
        .program()
        .run(&["node", "--dir", net.dir().join("node3").to_str().unwrap()]);
    assert!(
        refused.stderr.contains("approvals.json") && refused.stderr.contains("newer"),
        "{refused:?}"
    );
    assert_eq!(fs::read_to_string(&file).unwrap(), r#"{"format": 2}"#);
    fs::write(&file, "damaged").unwrap();
    net.ok("testnet --detach");
    wait_for_column(&net, "node3", "approved", &two);
    let height = net.transfer("alice", "bob", 1).height;
    net.assert_agreement(height, 4);
    assert_eq!(protocol_of_block(&net, height), 5);

    let signed = net.temp_path("approval");
    let approval = net.ok("tx upgrade --from node2 --sign-only");
    fs::write(&signed, approval.to_string()).unwrap();
    let switched = net.ok(&format!("tx send {} --node node3", signed.display()));
    let found = net.ok(&format!("query tx {} --node node3", text(&approval, "id")));
    assert_eq!(number(&found, "height"), number(&switched, "height"));
}

#[test]
fn a_program_without_the_rules_stops_at_the_switch_and_continues_once_replaced() {
    let net = old_chain();
    net.ok("testnet stop node3");
    let refused = net.fails("tx upgrade 6", 3, "unsupported_protocol");
    assert!(text(&refused["error"], "message").contains("node3 is not connected"));
    let folder = net.dir().join("node3");
    let mut old = StandaloneNode::start(
        net.program(),
        folder.to_str().unwrap(),
        &["--protocol-max", "5"],
    );
    wait_for_column(
        &net,
        "node0",
        "supports",
        &json!([NEWEST, NEWEST, NEWEST, 5]),
    );
    let refused = net.fails("tx upgrade 6", 3, "unsupported_protocol");
    assert!(text(&refused["error"], "message").contains("node3 supports only 5"));

    let height = number(&net.ok("tx upgrade 6 --force"), "height");
    let problems = wait_for_problem(
        &old.url(),
        &format!("block {height} needs protocol version 6"),
    );
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(net.node("node3")["height"], height - 1);
    net.transfer("alice", "bob", 1);
    assert_eq!(old.stop(), Some(0));
    let log = fs::read_to_string(folder.join("node.log")).unwrap();
    let is_accusation = |line: &&str| {
        line.contains("fault of a peer") || line.contains("ALARM") && !line.contains("was upgraded")
    };
    assert_eq!(log.lines().find(is_accusation), None);

    net.start("node3");
    net.assert_votes("node3");
    assert_eq!(net.ok("verify ledger node3")["ok"], true);
}

#[test]
fn a_node_waits_for_the_genesis_time_and_says_so() {
    let net = Testnet::empty();
    let folder = net.temp_path("alone");
    let dir = folder.to_str().unwrap();
    net.ok(&format!(
        "init --dir {dir} --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0"
    ));
    net.ok(&format!("genesis {dir} --open --out {dir}.json"));
    let file = folder.join("genesis.json");
    let mut genesis = Genesis::from_json(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(genesis.protocol_version, NEWEST);
    let mut start_with_genesis_in = |ms: u64| {
        genesis.time.0 = cli::testnet::create::now().0 + ms;
        fs::write(&file, genesis.to_json()).unwrap();
        let _ = fs::remove_file(folder.join("run.json"));
        StandaloneNode::start(net.program(), dir, &[])
    };
    let mut node = start_with_genesis_in(2 * 3_600_000);
    wait_for_problem(&node.url(), "waiting for the genesis time");
    assert_eq!(node.stop(), Some(0));

    // A block of the first genesis would keep the node from starting with another one.
    let node = start_with_genesis_in(2_500);
    let client = Client::new("alone", &node.url());
    let first = eventually("the chain begins", || {
        client::light_block(&client, "1").map_err(|e| e.to_string())
    });
    assert!(first.header.time > genesis.time);
    assert_eq!(
        net.ok(&format!("query validators --dir {dir}"))["verified"],
        true
    );
}
