//! A node says which operation of a transaction has failed.

use harness::{
    in_process::{ALICE, Net, folders},
    wait::wait_for,
};
use ledger::{codec, genesis::GenesisAccount, test_chain, transaction::Operation, units::Amount};
use node::config::NodeDir;
use serde_json::{Value, json};

/// A chain whose validator has a balance of 100.
fn chain(snapshot_interval: u64) -> (tempfile::TempDir, Vec<NodeDir>) {
    let (folder, dirs, keys) = folders(1);
    let mut genesis = dirs[0].genesis().unwrap();
    genesis.parameters.snapshot_interval = snapshot_interval;
    genesis.accounts.push(GenesisAccount {
        name: "sender".into(),
        address: keys[0].address(),
        balance: Amount(100),
    });
    std::fs::write(dirs[0].genesis_file(), json!(genesis).to_string()).unwrap();
    (folder, dirs)
}

fn transfers(dir: &NodeDir, nonce: u64, amounts: &[u64]) -> Value {
    let key = dir.key().unwrap();
    let transfer = |amount: &u64| Operation::Transfer {
        to: ALICE,
        amount: Amount(*amount),
    };
    let operations = amounts.iter().map(transfer).collect();
    json!(hex::encode(codec::encode(&test_chain::signed(
        dir.genesis().unwrap().chain_id(),
        &key,
        nonce,
        1_000_000,
        operations
    ))))
}

fn failure(answer: &Value) -> (Option<u64>, &str) {
    let message = answer["message"].as_str().unwrap();
    (answer["failed_operation"].as_u64(), message)
}

fn start(dirs: &[NodeDir]) -> Net {
    let net = Net::start(dirs, |_, _| {});
    net.reach(0, 1);
    wait_for("readiness", || net.text(0, "/ready"));
    net
}

#[test]
fn every_answer_names_the_failed_operation_as_long_as_the_node_knows_it() {
    let (_folder, dirs) = chain(100_000);
    let net = start(&dirs);
    let batch = transfers(&dirs[0], 0, &[30, 80, 1]);
    let parts =
        "operation 2 of 3: balance is 100, needs 110: 80 to transfer, 30 for the operations before";
    let second = (Some(1), parts);
    let dry_run = net.post(0, "/v1/transactions?dry_run=true", &batch);
    assert_eq!(failure(&dry_run.unwrap()), second);

    let send = |transaction: &Value, expected: (Option<u64>, &str)| {
        let sent = net.post(0, "/v1/transactions", transaction).unwrap();
        let path = format!("/v1/transactions/{}", sent["id"].as_str().unwrap());
        assert_eq!(
            failure(&net.document(0, &format!("{path}?wait=60"))),
            expected
        );
        path
    };
    let of_batch = send(&batch, second);
    let only = (Some(0), "balance is 100, needs 101");
    let of_single = send(&transfers(&dirs[0], 1, &[101]), only);
    send(&transfers(&dirs[0], 2, &[1, 2]), (None, "applied"));
    let resent = net.post(0, "/v1/transactions", &batch).unwrap();
    assert_eq!(resent["failed_operation"], 1, "{resent}");
    let description = net.document(0, "/openapi.json");
    for name in ["TransactionAnswer", "DryRun"] {
        let schema = description["components"]["schemas"][name].to_string();
        assert!(schema.contains("\"failed_operation\""), "{schema}");
    }
    net.stop();

    let replayed = start(&dirs);
    assert_eq!(failure(&replayed.document(0, &of_batch)), second);
    replayed.take_snapshot(0, &dirs[0]);
    replayed.stop();

    let from_snapshot = start(&dirs);
    let unknown = (None, parts.trim_start_matches("operation 2 of 3: "));
    assert_eq!(failure(&from_snapshot.document(0, &of_batch)), unknown);
    assert_eq!(failure(&from_snapshot.document(0, &of_single)), only);
    from_snapshot.stop();
}
