//! Output for people, and errors. Each error has a code and an exit code. Its message gives the cause, and its help says what to do.

use crate::{
    free_ports::free_ports,
    net::Testnet,
    program::{split_args, text},
};
use serde_json::Value;

/// Asserts that the output has this error code, a message that contains `part`, and a help text.
fn assert_error(document: &Value, code: &str, part: &str) {
    let error = &document["error"];
    assert_eq!(error["code"], code, "{document}");
    let message = text(error, "message");
    assert!(message.contains(part), "{part:?} is not in {message:?}");
    assert!(!text(error, "help").is_empty(), "no help: {document}");
}

/// Commands that fail: each with its exit code, its error code, and a part of its message. `{large}` stands for a value that is too large,
/// `{version}` for the version of the record `hello`, and `{closed}` for an address without a node.
const FAILING_COMMANDS: [(&str, i32, &str, &str); 21] = [
    // These come first, because they need Alice's nonce. Each committed transaction increases it, even if the transaction fails.
    (
        "tx transfer alice bob 1 --nonce 0",
        3,
        "stale_nonce",
        "next is 2",
    ),
    (
        "tx transfer alice bob 1 --nonce 900",
        3,
        "future_nonce",
        "next, 2",
    ),
    (
        "tx transfer erin bob 1",
        3,
        "unknown_account",
        "does not exist",
    ),
    ("tx transfer mallory bob 1", 3, "not_found", "mallory"),
    ("tx transfer alice mallory 1", 3, "not_found", "mallory"),
    (
        "tx transfer alice bob 1000001",
        3,
        "insufficient_balance",
        // The balance is reduced by the deposits for a space and a record.
        "999998",
    ),
    (
        "tx transfer alice bob 1 --valid-for 0",
        3,
        "expired",
        "valid",
    ),
    (
        "tx put notes hello again --if-version 9",
        3,
        "version_mismatch",
        "{version}",
    ),
    (
        "tx put notes new x --if-version 9",
        3,
        "version_mismatch",
        "version 0",
    ),
    (
        "tx put notes hello mine --from bob",
        3,
        "not_a_writer",
        "may not write",
    ),
    (
        "tx put nothing hello x",
        3,
        "space_not_found",
        "space does not exist",
    ),
    (
        "tx delete notes nothing",
        3,
        "record_not_found",
        "record does not exist",
    ),
    ("tx put notes big {large}", 3, "out_of_bounds", "65536"),
    (
        "tx transfer alice bob 1 --node http://{closed}",
        5,
        "unreachable",
        "{closed}",
    ),
    (
        "tx transfer alice bob 1 --node node1",
        5,
        "not_running",
        "node1",
    ),
    (
        "tx transfer alice bob 1 --node node9",
        3,
        "not_found",
        "node9",
    ),
    ("query block 99999", 3, "future_height", "99999"),
    ("query record notes nothing", 3, "not_found", "nothing"),
    ("query tx 0123456789", 3, "not_found", "0123456789"),
    ("verify roots --height 99999", 3, "not_found", "99999"),
    ("tx transfer alice bob", 2, "usage", "AMOUNT"),
];

#[test]
fn errors_explain_the_cause_and_what_to_do() {
    let net = Testnet::up_with("--validators 1 --followers 1");
    net.ok("tx space create notes");
    net.ok("tx put notes hello world");
    net.ok("keys add erin");
    net.ok("testnet stop node1");
    let version = net.ok("query record notes hello")["version"].to_string();
    let large = "x".repeat(70_000);
    let closed = format!("127.0.0.1:{}", free_ports(1)[0]);
    for (line, exit_code, error_code, part) in FAILING_COMMANDS {
        let line = line.replace("{large}", &large).replace("{closed}", &closed);
        let part = part
            .replace("{version}", &version)
            .replace("{closed}", &closed);
        let document = net.json(&split_args(&line), exit_code);
        assert_error(&document, error_code, &part);
    }
    transactions_for_another_chain_are_rejected(&net);
    // The failed commands changed nothing: Alice has paid only the deposits for the space and the record.
    assert_eq!(net.ok("query account alice")["balance"], 999_998);
    assert_eq!(net.ok("query record notes hello")["value"], "world");
}

#[test]
fn output_without_json_is_a_table_or_a_two_line_error() {
    let net = Testnet::up_with("--validators 1");
    let table = net.run("testnet status");
    let lines: Vec<&str> = table.stdout.lines().collect();
    let [header, node0, verdict, tolerance] = lines.as_slice() else {
        panic!("{table:?}");
    };
    assert!(verdict.starts_with("node0 agrees"), "{verdict}");
    assert!(tolerance.starts_with("fault tolerance: "), "{tolerance}");
    let columns: Vec<&str> = header.split_whitespace().collect();
    let expected = "NODE STATE HTTP PEERS HEIGHT TXS-IN-BLOCK STATE-ROOT SNAPSHOT AGREEMENT";
    assert_eq!(columns.join(" "), expected);
    assert!(
        node0.starts_with("node0  running  http://127.0.0.1:"),
        "{node0}"
    );
    assert!(
        !table.stdout.contains('\u{1b}'),
        "colors in a pipe: {table:?}"
    );

    let failed = net.run("tx transfer alice bob 1000001");
    assert_eq!((failed.exit_code, failed.stdout.as_str()), (Some(3), ""));
    let lines: Vec<&str> = failed.stderr.lines().collect();
    let has_two_lines = lines.len() == 2;
    assert!(
        has_two_lines && lines[0].starts_with("error: "),
        "{failed:?}"
    );
    assert!(
        has_two_lines && lines[1].starts_with("help: "),
        "{failed:?}"
    );
    live_output_ends_when_its_reader_is_gone(&net);
}

fn live_output_ends_when_its_reader_is_gone(net: &Testnet) {
    for line in [
        "testnet status --watch",
        "testnet status --watch --json",
        "testnet logs node0 --follow",
    ] {
        let exit_code = net.pipe_to_head(&split_args(line));
        assert_eq!(exit_code, Some(0), "{line}");
    }
}

/// A transaction that is signed for one chain is rejected by a node of another.
fn transactions_for_another_chain_are_rejected(net: &Testnet) {
    let url = net.node("node0")["http"].as_str().unwrap().to_owned();
    let dir = net.temp_path("other");
    let other = crate::net::program(&dir);
    let node = net.temp_path("other-node");
    let node = node.to_str().unwrap();
    other.json(&["init", "--dir", node], 0);
    let key = other.json(&["keys", "add", "alice"], 0);
    let account = format!("alice={}=5", text(&key, "address"));
    let genesis = dir.join("genesis.json");
    let out = genesis.to_str().unwrap();
    other.json(&["genesis", node, "--account", &account, "--out", out], 0);
    let line = format!("tx transfer alice {} 1 --node {url}", text(&key, "address"));
    let document = other.fails(&line, 3, "wrong_chain");
    let chain = net.status()["chain_id"].as_str().unwrap()[..12].to_owned();
    assert_error(&document, "wrong_chain", &chain);
}
