//! A node can follow single spaces. It stores only their part of the state, and proves that no record of them is missing.

use crate::{
    net::Testnet,
    program::{assert_has, number, text},
};
use serde_json::{Value, json};
use std::fs;

/// Lists the keys and values in the space `notes`. Asserts that the node proves the list complete.
fn notes(net: &Testnet, node: &str) -> Vec<(String, String)> {
    let list = net.ok(&format!("query space notes --all --node {node}"));
    assert_has(&list, &json!({"verified": true, "complete": true}));
    let records = list["records"].as_array().unwrap().iter();
    let key_and_value = |r: &Value| (text(r, "key").to_owned(), text(r, "value").to_owned());
    records.map(key_and_value).collect()
}

/// Writes a record to the space `notes`. Returns the height of the block.
fn put(net: &Testnet, key: &str, value: &str) -> u64 {
    let document = net.ok(&format!("tx put notes {key} {value} --from alice"));
    number(&document, "height")
}

#[test]
fn a_node_can_follow_one_space_and_prove_that_it_is_complete() {
    let net = Testnet::up_with("--validators 1 --snapshot-interval 10 --entries 20000");
    net.ok("tx space create notes --from alice");
    for (key, value) in [("k1", "one"), ("k2", "two"), ("k3", "three")] {
        put(&net, key, value);
    }
    let added = net.ok("testnet add --space notes");
    assert_eq!(added["spaces"], json!(["notes"]), "{added}");
    // node1 gets its records from snapshots, so it sees a new record only after the next one.
    let put_and_wait = |key: &str, value: &str| {
        put(&net, key, value);
        let height = net.advance_to_snapshot(&["node0"]);
        net.wait_for_status("node1", |status| status["height"].as_u64() >= Some(height));
        let expected = notes(&net, "node0");
        assert!(expected.contains(&(key.to_owned(), value.to_owned())));
        assert_eq!(notes(&net, "node1"), expected);
    };
    put_and_wait("k4", "four");
    put_and_wait("k1", "uno");
    let record = net.ok("query record notes k1 --node node1");
    assert_has(&record, &json!({"value": "uno", "verified": true}));
    let absent = net.fails("query record notes nothing --node node1", 3, "not_found");
    assert_eq!(absent["verified"], true, "{absent}");

    older_snapshots_can_be_queried(&net, number(&record, "height"));
    missing_data_is_not_reported_as_absent(&net);

    // After a crash, and without any peer, node1 still has its records.
    let before = notes(&net, "node1");
    net.kill("node1");
    net.ok("testnet stop node0");
    net.start("node1");
    net.wait_for_success("query space notes --node node1 --json");
    assert_eq!(notes(&net, "node1"), before);
    validators_cannot_follow_single_spaces(&net);
}

/// `node1` proves records and headers from older snapshots, not only from the newest one.
fn older_snapshots_can_be_queried(net: &Testnet, newest: u64) {
    let query = |node: &str, at: u64| format!("query record notes k1 --node {node} --height {at}");
    // It fetches the newest snapshot each time, so it skips some of a fast chain.
    let mut earlier = (1..newest / 10).rev().map(|count| count * 10);
    let older = earlier.find(|at| net.run(&query("node1", *at)).exit_code == Some(0));
    assert!(older.is_some(), "node1 has kept no earlier snapshot");
    let older = older.unwrap();
    let [found, expected] = ["node1", "node0"].map(|node| net.ok(&query(node, older)));
    let expected = json!({"value": expected["value"], "verified": true, "height": older});
    assert_has(&found, &expected);
    let light: Value = net
        .client("node1")
        .get(&format!("/v1/light/{older}"))
        .unwrap();
    assert_eq!(number(&light, "height"), older, "{light}");
    net.fails("query block latest --node node1", 3, "not_followed");
}

/// `node1` answers `not_followed` for records outside its part of the state. It answers `not_found` only if it can prove that.
fn missing_data_is_not_reported_as_absent(net: &Testnet) {
    let mut codes: Vec<String> = (0..20)
        .map(|n| {
            let line = format!("query record generated none{n} --node node1");
            let output = net.run(&format!("{line} --json"));
            let document: Value = serde_json::from_str(&output.stdout).unwrap();
            text(&document["error"], "code").to_owned()
        })
        .collect();
    codes.sort();
    codes.dedup();
    assert!(codes.contains(&"not_followed".to_owned()), "{codes:?}");
    assert!(
        codes.len() <= 2
            && codes
                .iter()
                .all(|c| c == "not_followed" || c == "not_found"),
        "{codes:?}"
    );
    net.fails("tx transfer alice bob 1 --node node1", 3, "not_followed");
}

/// `node0` must be stopped.
fn validators_cannot_follow_single_spaces(net: &Testnet) {
    let folder = net.dir().join("node0");
    // Another test may have taken the port of the stopped node.
    let config = fs::read_to_string(folder.join("tintype.toml")).unwrap();
    let address = |line: &str| match line.starts_with("address = ") {
        true => "address = \"127.0.0.1:0\"\n".to_owned(),
        false => format!("{line}\n"),
    };
    let config: String = config.lines().map(address).collect();
    fs::write(folder.join("tintype.toml"), config).unwrap();
    let folder = folder.to_str().unwrap();
    let node = ["node", "--dir", folder, "--space", "notes", "--json"];
    let output = net.program().run(&node);
    assert_eq!(output.exit_code, Some(1), "{output:?}");
    assert!(
        output.stdout.contains("needs the whole state") || output.stdout.contains("whole chain"),
        "{output:?}"
    );
    let both = net.run("testnet add --space notes --validator");
    assert_eq!(both.exit_code, Some(2), "{both:?}");
}
