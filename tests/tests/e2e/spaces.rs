//! A node can follow single spaces. It stores only their part of the state, and proves that no record of them is missing.

use crate::{
    net::Testnet,
    program::{assert_has, number, text},
    wait::eventually,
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
    let net = Testnet::up_with("--snapshot-interval 10 --entries 20000");
    net.ok("tx space create notes --from alice");
    for (key, value) in [("k1", "one"), ("k2", "two"), ("k3", "three")] {
        put(&net, key, value);
    }
    let added = net.ok("testnet add --space notes");
    assert_eq!(added["spaces"], json!(["notes"]), "{added}");
    // node4 gets its records from snapshots, so it sees a new record only after the next one.
    let put_and_wait = |condition: &str, key: &str, value: &str| {
        let height = put(&net, key, value);
        while net.transfer("alice", "bob", 1).height < height + 10 {}
        let expected = notes(&net, "node0");
        assert!(expected.contains(&(key.to_owned(), value.to_owned())));
        eventually(condition, || {
            let found = notes(&net, "node4");
            (found == expected)
                .then_some(())
                .ok_or_else(|| format!("{found:?}"))
        });
    };
    put_and_wait("node4 has the new record", "k4", "four");
    put_and_wait("node4 has the changed record", "k1", "uno");
    let record = net.ok("query record notes k1 --node node4");
    assert_has(&record, &json!({"value": "uno", "verified": true}));
    let absent = net.fails("query record notes nothing --node node4", 3, "not_found");
    assert_eq!(absent["verified"], true, "{absent}");

    older_snapshots_can_be_queried(&net, number(&record, "height"));
    missing_data_is_not_reported_as_absent(&net);

    // After a crash, and without any peer, node4 still has its records.
    let before = notes(&net, "node4");
    net.kill("node4");
    for node in ["node0", "node1", "node2", "node3"] {
        net.ok(&format!("testnet stop {node}"));
    }
    net.start("node4");
    net.wait_for_success("query space notes --node node4 --json");
    assert_eq!(notes(&net, "node4"), before);
}

/// `node4` proves records and headers from older snapshots, not only from the newest one.
fn older_snapshots_can_be_queried(net: &Testnet, newest: u64) {
    let query = |node: &str, at: u64| format!("query record notes k1 --node {node} --height {at}");
    // It fetches the newest snapshot each time, so it skips some of a fast chain.
    let mut earlier = (1..newest / 10).rev().map(|count| count * 10);
    let older = earlier.find(|at| net.run(&query("node4", *at)).exit_code == Some(0));
    assert!(older.is_some(), "node4 has kept no earlier snapshot");
    let older = older.unwrap();
    let [found, expected] = ["node4", "node0"].map(|node| net.ok(&query(node, older)));
    let expected = json!({"value": expected["value"], "verified": true, "height": older});
    assert_has(&found, &expected);
    let light: Value = net
        .client("node4")
        .get(&format!("/v1/light/{older}"))
        .unwrap();
    assert_eq!(number(&light, "height"), older, "{light}");
    net.fails("query block latest --node node4", 3, "not_followed");
}

/// `node4` answers `not_followed` for records outside its part of the state. It answers `not_found` only if it can prove that.
fn missing_data_is_not_reported_as_absent(net: &Testnet) {
    let mut codes: Vec<String> = (0..20)
        .map(|n| {
            let line = format!("query record generated none{n} --node node4");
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
    net.fails("tx transfer alice bob 1 --node node4", 3, "not_followed");
}

#[test]
fn validators_cannot_follow_single_spaces() {
    let net = Testnet::up();
    net.ok("testnet stop node3");
    let folder = net.dir().join("node3");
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
