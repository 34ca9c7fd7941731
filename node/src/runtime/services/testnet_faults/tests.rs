//! Which rules a node derives from the faults of its testnet, and which nodes read them.

use super::*;
use crate::config::{write_faults, write_testnet_nodes};
use api_types::NetworkNode;
use ledger::keys::SecretKey;
use p2p::{
    LinkCut::{Both, Incoming},
    LinkShape,
};
use serde_json::{Value, json};

fn nodes() -> [NetworkNode; 4] {
    ["a", "b", "c", "d"].map(|name| NetworkNode {
        name: name.into(),
        http: "http://127.0.0.1:8000".into(),
        public_key: Some(SecretKey::from_seed([name.as_bytes()[0]; 32]).public_key()),
        address: None,
        connected: None,
        sentry: None,
    })
}

fn parse(faults: &Value) -> Vec<TestnetFault> {
    serde_json::from_value(faults.clone()).unwrap()
}

/// The links from node a to b, c, d and a node outside the testnet.
fn links_of_a(faults: &Value) -> [LinkShape; 4] {
    let rules = shaping::rules_for("a", &nodes(), &parse(faults));
    let peers = rules.peers;
    [peers[1].1, peers[2].1, peers[3].1, rules.other_peers]
}

#[test]
fn a_partition_cuts_the_links_between_its_groups() {
    for (groups, one_way, cuts) in [
        (
            json!([["a", "b"], ["c"]]),
            false,
            [None, Some(Both), Some(Both), Some(Both)],
        ),
        (
            json!([["b"], ["c"]]),
            false,
            [Some(Both), Some(Both), None, None],
        ),
        (
            json!([["b"], ["c"]]),
            true,
            [Some(Incoming), None, None, None],
        ),
        (json!([["a"]]), true, [None, None, None, Some(Both)]),
    ] {
        let faults = json!([{"kind": "partition", "groups": groups, "one_way": one_way}]);
        assert_eq!(links_of_a(&faults).map(|link| link.cut), cuts, "{faults}");
    }
}

#[test]
fn the_most_specific_limit_applies() {
    let faults = json!([
        {"kind": "link", "nodes": ["a", "b"], "delay_ms": 0, "rate_bits_per_second": 9},
        {"kind": "link", "nodes": [], "delay_ms": 50, "rate_bits_per_second": 5},
        {"kind": "link", "nodes": ["c"], "delay_ms": 20, "rate_bits_per_second": 1},
    ]);
    let links = links_of_a(&faults);
    assert_eq!(links.map(|link| link.delay.as_millis()), [0, 20, 50, 50]);
    assert_eq!(
        links.map(|link| link.bits_per_second.unwrap().get()),
        [9, 5, 5, 5]
    );
    let uplink = |name| shaping::rules_for(name, &nodes(), &parse(&faults)).uplink_bits_per_second;
    assert_eq!(uplink("a"), None);
    assert_eq!(uplink("c").unwrap().get(), 1);
}

#[test]
fn only_a_listed_node_inside_a_testnet_reads_faults() {
    let testnet = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(testnet.path().join("a"));
    let genesis = testnet.path().join("genesis.json");
    let faults = parse(&json!([{"kind": "partition", "groups": [["a"]]}]));
    fs::create_dir(dir.path()).unwrap();
    fs::write(&genesis, "").unwrap();
    write_faults(testnet.path(), &faults).unwrap();
    let active = || Some(InjectedFaults::open(&dir, nodes()[0].public_key?)?.active());

    assert_eq!(active(), None);
    write_testnet_nodes(&dir.testnet_file(), &nodes()[1..]).unwrap();
    assert_eq!(active(), None);
    write_testnet_nodes(&dir.testnet_file(), &nodes()).unwrap();
    assert_eq!(active(), Some(faults));
    fs::remove_file(genesis).unwrap();
    assert_eq!(active(), None);
}
