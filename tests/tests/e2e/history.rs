//! What transactions did, who sent what, and the ways to prepare and send transactions.

use crate::{
    net::Testnet,
    program::{assert_has, number, split_args, text},
};
use serde_json::{Value, json};
use std::fs;

fn ids(history: &Value) -> Vec<&str> {
    let transactions = history["transactions"].as_array().unwrap();
    transactions.iter().map(|t| text(t, "id")).collect()
}

#[test]
fn everything_that_happened_can_be_read_and_verified() {
    let net = Testnet::up_with("--validators 1 --accounts 5");
    let transfer = net.transfer("alice", "bob", 5);
    net.ok("tx space create notes --writer bob");
    let put = net.ok("tx put notes greeting hello --from bob");

    let history = net.ok("query history alice");
    assert_has(&history, &json!({"verified": true, "sent_complete": true}));
    assert_eq!(ids(&history).last(), Some(&transfer.id.as_str()));
    let operation = &history["transactions"][1]["operations"][0];
    assert_has(operation, &json!({"kind": "transfer", "amount": 5}));
    assert_eq!(ids(&net.ok("query history account5")), Vec::<&str>::new());
    let record = net.ok("query history --space notes --key greeting");
    assert_eq!(ids(&record), [text(&put, "id")]);
    let page = net.ok("query history alice --limit 1");
    let next = net.ok(&format!(
        "query history alice --before {}",
        text(&page, "next")
    ));
    assert_eq!(ids(&next), [transfer.id.as_str()]);

    let shown = net.ok(&format!("query tx {}", text(&put, "id")));
    assert_eq!(shown["operations"][0]["value"], "hello", "{shown}");
    let block = net.ok(&format!("query block {}", transfer.height));
    assert_eq!(
        block["transactions_detail"][0]["id"], transfer.id,
        "{block}"
    );
    let accounts = net.ok("query accounts");
    let alice = &accounts["accounts"][1];
    assert_eq!(
        (&alice["name"], number(alice, "nonce")),
        (&json!("alice"), 2),
        "{accounts}"
    );
    let spaces = net.ok("query spaces");
    assert_eq!(spaces["spaces"][0]["records"], 1, "{spaces}");
}

#[test]
fn transactions_can_be_tried_signed_and_sent_together() {
    let net = Testnet::up_with("--validators 2");
    let balance = |name: &str| number(&net.ok(&format!("query account {name}")), "balance");
    let tried = net.ok("tx transfer alice bob 10 --dry-run");
    assert_eq!(tried["status"], "would_commit", "{tried}");
    let refused = net.json(&split_args("tx transfer alice bob 9000000 --dry-run"), 3);
    assert_eq!(refused["code"], "insufficient_balance", "{refused}");
    assert_eq!(balance("bob"), 1_000_000, "nothing was sent");

    let signed = net.ok("tx transfer alice bob 10 --sign-only");
    let with_same_nonce = net.ok("tx transfer alice bob 11 --sign-only");
    let file = net.temp_path("signed");
    fs::write(&file, signed.to_string()).unwrap();
    let file = file.to_str().unwrap();
    for _ in 0..2 {
        let sent = net.json(&["tx", "send", file], 0);
        assert_eq!(sent["id"], signed["id"], "{sent}");
    }
    assert_eq!(balance("bob"), 1_000_010, "it was applied once");
    // The reason why a transaction was refused can still be queried later, although only one node knows it.
    fs::write(file, with_same_nonce.to_string()).unwrap();
    let send = ["tx", "send", file, "--node", "node1"];
    net.json(&send, 3);
    let query = format!("query tx {}", text(&with_same_nonce, "id"));
    let refused = net.ok(&query);
    assert_eq!(refused["status"], "failed", "{refused}");
    assert_eq!(refused["code"], "stale_nonce", "{refused}");
    assert_eq!(refused["replaced_by"], signed["id"], "{refused}");

    let operations = json!([
        {"kind": "create_space", "space": "notes"},
        {"kind": "put", "space": "notes", "key": "k", "value_hex": "00ff"},
        {"kind": "transfer", "to": "carol", "amount": 3},
    ]);
    fs::write(file, operations.to_string()).unwrap();
    net.json(&["tx", "batch", file], 0);
    assert_eq!(net.ok("query record notes k")["value_hex"], "00ff");
    assert_eq!(balance("carol"), 1_000_003);
    net.json(&["tx", "put", "notes", "file", "--value-file", file], 0);
    let stored = net.ok("query record notes file");
    assert_eq!(stored["value"], operations.to_string());
    net.ok("testnet fund dave 7");
    assert_eq!(balance("dave"), 1_000_007);
}
