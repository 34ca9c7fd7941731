//! A node says which operation of a transaction has failed.

use super::net::{ALICE, Net, folders, wait_for};
use ledger::{
    codec,
    genesis::GenesisAccount,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use node::config::NodeDir;
use serde_json::{Value, json};

/// A chain whose validator has a balance of 100.
fn chain(root: &std::path::Path, snapshot_interval: u64) -> Vec<NodeDir> {
    let (dirs, keys) = folders(root, 1);
    let mut genesis = dirs[0].genesis().unwrap();
    genesis.parameters.snapshot_interval = snapshot_interval;
    genesis.accounts.push(GenesisAccount {
        name: "sender".into(),
        address: keys[0].address(),
        balance: Amount(100),
    });
    std::fs::write(dirs[0].genesis_file(), json!(genesis).to_string()).unwrap();
    dirs
}

fn transfers(dir: &NodeDir, nonce: u64, amounts: &[u64]) -> Value {
    let key = dir.key().unwrap();
    let transfer = |amount: &u64| Operation::Transfer {
        to: ALICE,
        amount: Amount(*amount),
    };
    let transaction = Transaction {
        chain: dir.genesis().unwrap().chain_id(),
        sender: key.public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(1_000_000),
        operations: amounts.iter().map(transfer).collect(),
    };
    json!(hex::encode(codec::encode(&transaction.sign(&key))))
}

fn get(net: &Net, path: &str) -> Value {
    serde_json::from_str(&net.any_text(0, path)).unwrap()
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
    let folder = tempfile::tempdir().unwrap();
    let dirs = chain(folder.path(), 100_000);
    let net = start(&dirs);
    let batch = transfers(&dirs[0], 0, &[30, 80, 1]);
    let second = (Some(1), "operation 2 of 3: balance is 70, needs 80");
    let dry_run = net.post(0, "/v1/transactions?dry_run=true", &batch);
    assert_eq!(failure(&dry_run.unwrap()), second);

    let send = |transaction: &Value, expected: (Option<u64>, &str)| {
        let sent = net.post(0, "/v1/transactions", transaction).unwrap();
        let path = format!("/v1/transactions/{}", sent["id"].as_str().unwrap());
        assert_eq!(failure(&get(&net, &format!("{path}?wait=60"))), expected);
        path
    };
    let of_batch = send(&batch, second);
    let only = (Some(0), "balance is 100, needs 101");
    let of_single = send(&transfers(&dirs[0], 1, &[101]), only);
    send(&transfers(&dirs[0], 2, &[1, 2]), (None, "applied"));
    let resent = net.post(0, "/v1/transactions", &batch).unwrap();
    assert_eq!(resent["failed_operation"], 1, "{resent}");
    let description = get(&net, "/openapi.json");
    for name in ["TransactionAnswer", "DryRun"] {
        let schema = description["components"]["schemas"][name].to_string();
        assert!(schema.contains("\"failed_operation\""), "{schema}");
    }
    net.stop();

    let replayed = start(&dirs);
    assert_eq!(failure(&get(&replayed, &of_batch)), second);
    replayed.take_snapshot(0, &dirs[0]);
    replayed.stop();

    let from_snapshot = start(&dirs);
    let unknown = (None, "balance is 70, less than the amount");
    assert_eq!(failure(&get(&from_snapshot, &of_batch)), unknown);
    assert_eq!(failure(&get(&from_snapshot, &of_single)), only);
    from_snapshot.stop();
}
