//! The commands of the tour, with `--json`. Each does what the tour says, and its output has all documented fields.

use crate::{
    net::{CommittedTransaction, Testnet},
    program::{array, assert_fields, assert_has, number, split_args, text},
};
use serde_json::{Value, json};

const TX_FIELDS: &str = "id status code message height block_hash state_root elapsed_ms";

#[test]
fn the_commands_of_the_readme_work() {
    let net = Testnet::empty();
    let up = net.ok("testnet --detach");
    check_status(&up);

    let sent = net.ok("tx transfer alice bob 5");
    assert_fields(&sent, TX_FIELDS);
    assert_eq!(sent["code"], Value::Null, "{sent}");
    check_accounts(&net, &sent);
    check_records(&net);
    check_blocks(&net, &CommittedTransaction::from_json(&sent));
    check_keys(&net);
    check_light_client(&net, &CommittedTransaction::from_json(&sent));

    net.assert_goes_on(4);
    let roots = net.ok("verify roots");
    assert_fields(&roots, "height agree root nodes");
    assert_fields(&roots["nodes"][0], "name root");
    assert_fields(&net.ok("snapshot list"), "snapshots");
    assert_eq!(net.ok("doctor")["ok"], true);

    paused_nodes_are_shown_and_catch_up(&net);

    net.kill("node3");
    assert_eq!(net.node("node3")["state"], "stopped");
    net.fails("testnet stop node3", 1, "not_running");
    net.fails("testnet resume node3", 1, "not_running");
    net.fails("tx transfer alice bob 1 --node node3", 5, "not_running");
    let committed = net.transfer("alice", "bob", 1);
    net.start("node3");
    net.assert_agreement(committed.height, 4);

    net.ok("testnet down");
    let processes = net.processes();
    assert!(processes.is_empty(), "these nodes still run: {processes:?}");
    let ledger = net.ok("verify ledger node0");
    assert_fields(&ledger, "blocks from to ok error");
    assert_has(&ledger, &json!({"ok": true, "from": 1}));
    net.fails("tx transfer alice bob 1", 5, "unreachable");
    let down = net.status();
    assert_eq!(down["agreement"], Value::Null, "{down}");
    assert_eq!(down["nodes"][0]["state"], "stopped", "{down}");
}

#[test]
fn bench_reports_its_figures_and_loses_no_transaction() {
    let net = Testnet::up_with("--validators 2");
    let output = net.run("bench --seconds 1 --rate 10 --accounts 8");
    let warns = output.stderr.contains("this binary is not optimised");
    assert_eq!(warns, cfg!(debug_assertions), "{output:?}");

    let report = net.ok("bench --seconds 2 --rate 20 --accounts 8");
    assert_fields(
        &report,
        "offered_per_second submitted committed lost seconds committed_per_second latency_ms ceiling_per_second \
         fraction_of_ceiling validators roots_equal",
    );
    assert_fields(&report["latency_ms"], "p50 p90 p99");
    // A busy machine may submit fewer than 40 transactions in the two seconds, but never more.
    let submitted = number(&report, "submitted");
    assert!((1..=40).contains(&submitted), "{report}");
    assert_eq!(report["lost"], 0, "{report}");
    assert_eq!(report["committed"], report["submitted"], "{report}");
    assert_eq!(report["validators"], 2, "{report}");
}

#[test]
fn the_random_load_creates_only_the_accounts_that_are_missing() {
    let net = Testnet::up_with("--validators 1");
    let faucet = || number(&net.ok("query account faucet"), "balance");
    let cost = |options: &str| {
        let before = faucet();
        let report = net.ok(&format!("bench --random --seconds 1 {options}"));
        assert_has(&report, &json!({"lost": 0, "balances_right": true}));
        assert_eq!(report["refused"], json!({}), "{report}");
        before - faucet()
    };
    // An account costs its deposit and a reserve of 1,000, and each planned transfer one more.
    assert_eq!(cost("--accounts 500 --rate 10"), 500 * 1001 + 10);
    assert_eq!(cost("--accounts 2000 --rate 10") / 1001, 1500);
    // So many take part that they are read as a list.
    assert_eq!(cost("--accounts 2000 --rate-max 2000 --in-flight 100"), 0);
}

fn check_status(status: &Value) {
    assert_fields(status, "chain_id dir agreement nodes");
    assert_fields(&status["agreement"], "height root agree nodes");
    let nodes = status["nodes"].as_array().unwrap();
    let names: Vec<&str> = nodes.iter().map(|node| text(node, "name")).collect();
    assert_eq!(names, ["node0", "node1", "node2", "node3"]);
    for node in nodes {
        assert_fields(
            node,
            "name pid state validator http p2p peers height block_hash state_root snapshot sync",
        );
        assert_eq!(node["state"], "running", "{node}");
        assert_eq!(node["validator"], true, "{node}");
    }
}

fn check_accounts(net: &Testnet, sent: &Value) {
    let bob = net.ok("query account bob");
    assert_fields(
        &bob,
        "name address balance nonce height state_root verified",
    );
    assert_has(&bob, &json!({"balance": 1_000_005, "verified": true}));
    let before = number(sent, "height") - 1;
    let earlier = net.ok(&format!("query account bob --height {before}"));
    assert_eq!(earlier["balance"], 1_000_000, "{earlier}");
    let address = text(&bob, "address");
    let by_prefix = net.ok(&format!("query account {}", &address[..8]));
    assert_eq!(by_prefix["address"], bob["address"]);
    net.fails("query account nobody", 3, "not_found");
    net.fails(&format!("query account {}", "0".repeat(64)), 3, "not_found");
}

fn check_records(net: &Testnet) {
    net.ok("tx space create notes --from alice --writer bob");
    net.ok("tx put notes hello world --from alice");
    let record = net.ok("query record notes hello");
    assert_fields(
        &record,
        "space key value version writer written_at height state_root verified",
    );
    assert_eq!(record["value"], "world", "{record}");
    assert_eq!(record["verified"], true, "{record}");
    let refused = net.fails(
        "tx put notes hello again --from alice --if-version 7",
        3,
        "version_mismatch",
    );
    assert_fields(&refused, TX_FIELDS);
    let version = number(&record, "version");
    let message = text(&refused["error"], "message");
    assert!(message.ends_with(&format!(" {version}")), "{message}");
    net.ok(&format!(
        "tx put notes hello again --from bob --if-version {version}"
    ));
    net.ok("tx delete notes hello --from alice");
    let absent = net.fails("query record notes hello", 3, "not_found");
    assert_eq!(absent["verified"], true, "{absent}");
    check_spaces(net, number(&record, "height"));
}

/// `query space` proves that its list of records is complete, now and at an earlier height with another record.
fn check_spaces(net: &Testnet, height: u64) {
    for key in ["one", "two", "three"] {
        net.ok(&format!("tx put notes {key} v-{key} --from bob"));
    }
    let space = net.ok("query space notes");
    assert_fields(
        &space,
        "space owner writers changes height state_root verified",
    );
    assert_has(&space, &json!({"changes": 6, "verified": true}));
    let keys = |line: &str| {
        let list = net.ok(line);
        assert_fields(&list, "space records height state_root verified complete");
        assert_has(&list, &json!({"verified": true, "complete": true}));
        let records = list["records"].as_array().unwrap();
        let keys = records.iter().map(|r| text(r, "key").to_owned());
        keys.collect::<Vec<_>>()
    };
    assert_eq!(keys("query space notes --all"), ["one", "three", "two"]);
    let earlier = format!("query space notes --all --height {height}");
    assert_eq!(keys(&earlier), ["hello"]);
    let nothing = net.fails("query space nothing --all", 3, "not_found");
    assert_eq!(nothing["verified"], true, "{nothing}");
}

/// `verify chain` starts from the genesis, or from a trusted block hash. It fails if the hash is wrong or the trusting period is over.
fn check_light_client(net: &Testnet, sent: &CommittedTransaction) {
    let report = net.ok("verify chain");
    assert_fields(
        &report,
        "from to hash headers_checked validator_set_changes verified",
    );
    assert_has(&report, &json!({"from": 0, "verified": true}));
    let nodes = report["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 4, "{report}");
    let trust = format!("{}:{}", sent.height, sent.block_hash);
    let report = net.ok(&format!("verify chain --trust {trust}"));
    assert_eq!(report["from"], sent.height, "{report}");
    let wrong = format!("verify chain --trust {}:{}", sent.height, "ab".repeat(32));
    net.fails(&wrong, 4, "verification_failed");
    net.fails("verify chain --trusting-period 0s", 4, "trust_expired");
}

fn check_blocks(net: &Testnet, sent: &CommittedTransaction) {
    let block = net.ok(&format!("query block {}", sent.height));
    assert_fields(
        &block,
        "height hash parent time proposer state_root transactions certificate",
    );
    assert_eq!(block["transactions"], Value::from(vec![sent.id.as_str()]));
    for name in [&sent.block_hash, &sent.block_hash[..8]] {
        assert_eq!(
            net.ok(&format!("query block {name}")),
            block,
            "found by {name}"
        );
    }
    for id in [&sent.id, &sent.id[..8]] {
        let found = net.ok(&format!("query tx {id}"));
        assert_fields(&found, TX_FIELDS);
        assert_eq!(CommittedTransaction::from_json(&found), *sent);
        assert_eq!(found["index"], 0, "{found}");
    }
    assert!(number(&net.ok("query block latest"), "height") >= sent.height);
    let validators = net.ok("query validators");
    assert_fields(&validators, "height validators");
    assert_eq!(validators["verified"], true, "{validators}");
    let list = validators["validators"].as_array().unwrap();
    assert_eq!(list.len(), 4, "{validators}");
    assert_fields(&list[0], "name address public_key power");
}

fn check_keys(net: &Testnet) {
    let made = net.ok("keys add erin");
    assert_fields(&made, "name address public_key");
    net.fails("tx transfer erin bob 1", 3, "unknown_account");
    net.transfer("alice", "erin", 3);
    net.transfer("erin", "bob", 2);
    assert_eq!(net.ok("query account erin")["balance"], 1);
}

#[test]
fn followers_accept_transactions_and_can_become_validators() {
    let net = Testnet::up_with("--validators 2");
    let added = net.ok("testnet add --sync blocks");
    assert_has(&added, &json!({"name": "node2", "validator": false}));
    let sent = CommittedTransaction::from_json(&net.ok("tx transfer alice bob 5 --node node2"));
    net.assert_agreement(sent.height, 3);

    net.ok("tx validator add node2");
    net.wait_for_status("node2", |status| status["validator"] == true);
    net.fails("tx validator add node2", 3, "nothing_to_change");
    net.fails("keys add node2", 1, "exists");
    net.fails("testnet add alice", 1, "exists");
    // A quorum is three of three validators, so the next block needs the vote of node2.
    net.transfer("alice", "bob", 5);
    // The validators that remain after each change must approve the next one.
    for (node, remaining) in [("node2", 2), ("node1", 1)] {
        net.ok(&format!("tx validator remove {node}"));
        let list = net.ok("query validators");
        assert_eq!(array(&list, "validators").len(), remaining, "{list}");
    }
    net.assert_goes_on(3);
    // Half of the genesis validators remain. The light client can still verify the chain from the genesis.
    let report = net.ok("verify chain");
    assert!(number(&report, "validator_set_changes") >= 1, "{report}");
    let bob = net.ok("query account bob");
    assert_eq!(bob["verified"], true, "{bob}");
}

fn paused_nodes_are_shown_and_catch_up(net: &Testnet) {
    assert_eq!(net.ok("testnet pause node2")["state"], "paused");
    assert_eq!(net.node("node2")["state"], "paused");
    let sent = net.transfer("alice", "bob", 1);
    assert_eq!(net.ok("testnet resume node2")["state"], "running");
    net.assert_agreement(sent.height, 4);

    let log = net.ok("testnet logs node2 --lines 5");
    assert_eq!(log["lines"].as_array().map(Vec::len), Some(5), "{log}");
    let escaped = log.to_string().contains("\\u001b");
    assert!(!escaped, "colors in a log file: {log}");
    net.fails("testnet logs node9", 3, "not_found");
}

#[test]
fn concurrent_transfers_from_one_account_all_succeed() {
    let net = Testnet::up_with("--validators 2");
    let transfers: Vec<_> = (0..8)
        .map(|index| {
            let line = format!("tx transfer alice bob 1 --node node{} --json", index % 2);
            net.program().start(&split_args(&line))
        })
        .collect();
    let mut ids: Vec<String> = transfers
        .into_iter()
        .map(|running| CommittedTransaction::from_json(&running.finish_json(0)).id)
        .collect();
    ids.sort();
    ids.dedup();
    assert_eq!(ids.len(), 8, "{ids:?}");
    assert_eq!(net.ok("query account alice")["nonce"], 8);
    assert_eq!(net.ok("query account bob")["balance"], 1_000_008);
    concurrent_transfers_that_do_not_wait_all_arrive(&net);
}

/// A command that does not wait cannot sign again if its nonce is taken, so each must get another one from the start.
fn concurrent_transfers_that_do_not_wait_all_arrive(net: &Testnet) {
    const TRANSFERS: u64 = 40;
    let transfer = |index| {
        let line = format!(
            "tx transfer carol dave 1 --no-wait --node node{} --json",
            index % 2
        );
        net.program().start(&split_args(&line))
    };
    let running: Vec<_> = (0..TRANSFERS).map(transfer).collect();
    for command in running {
        command.finish_json(0);
    }
    net.wait_for("all transfers arrive", "query account dave", |dave| {
        dave["balance"] == 1_000_000 + TRANSFERS
    });
}
