//! A node that started from a snapshot fetches the earlier blocks, and then has the same history as the others. A node without them
//! reports where its history begins.

use harness::{
    in_process::{Net, folders},
    wait::wait_for,
};
use ledger::{
    codec,
    genesis::Parameters,
    store::LogReader,
    test_chain,
    transaction::{Operation, Proposal, SignedTransaction},
    units::Height,
};
use node::{
    audit::verify_ledger,
    config::{Config, NodeDir, SyncMode},
    runtime,
};
use serde_json::json;
use std::fs;

/// Creates a folder beside `dir` for a node that is not a validator and starts from a snapshot.
pub fn newcomer(dir: &NodeDir, backfill: bool) -> NodeDir {
    let new = NodeDir::new(dir.path().with_file_name("newcomer"));
    fs::create_dir(new.path()).unwrap();
    new.create_identity().unwrap();
    fs::copy(dir.genesis_file(), new.genesis_file()).unwrap();
    let mut config = Config::named("newcomer");
    config.p2p.peers = dir.config().unwrap().p2p.listen;
    config.sync.mode = SyncMode::Snapshot;
    config.sync.backfill = backfill;
    config.timing.idle_block_interval_ms = 20;
    new.write_config(&config).unwrap();
    new
}

/// The only validator's first transaction, in hex. Its kind does not matter.
fn first_transaction(dir: &NodeDir) -> String {
    let key = dir.key().unwrap();
    let genesis = dir.genesis().unwrap();
    let parameters = Parameters {
        operations_max: 7,
        ..genesis.parameters
    };
    let operations = vec![Operation::Approve {
        proposal: Proposal::Parameters(parameters),
    }];
    let signed: SignedTransaction =
        test_chain::signed(genesis.chain_id(), &key, 0, 1_000_000, operations);
    hex::encode(codec::encode(&signed))
}

/// Sends a transaction of the only validator as soon as the node accepts it, and returns its id.
pub fn send(net: &Net, dir: &NodeDir) -> String {
    let body = json!({ "transaction": first_transaction(dir) });
    // The node answers before it has a state, but accepts no transactions until then.
    let answer = wait_for("the node accepts a transaction", || {
        net.post(0, "/v1/transactions", &body)
    });
    answer["id"].as_str().unwrap().to_owned()
}

/// A node's blocks below `to`.
fn payloads(dir: &NodeDir, to: u64) -> Vec<(u64, Vec<u8>)> {
    let (log, _) = LogReader::open(&dir.ledger()).unwrap();
    let records = log.iter_from(Height(1)).map(Result::unwrap);
    let records = records.take_while(|record| record.height.0 < to);
    records.map(|r| (r.height.0, r.payload)).collect()
}

#[test]
fn a_node_that_started_from_a_snapshot_fetches_the_earlier_blocks() {
    let (_folder, mut dirs, _) = folders(1);
    let net = Net::start(&dirs, |_, _| {});
    let id = send(&net, &dirs[0]);
    wait_for("the transaction is final", || {
        let found = net.document(0, &format!("/v1/transactions/{id}"));
        (found["status"] == "committed").then_some(())
    });
    net.reach(0, 45);
    wait_for("a snapshot", || {
        (net.document(0, "/v1/snapshots")["snapshots"][0]["height"].as_u64()? >= 40).then_some(())
    });
    net.stop();

    dirs.push(newcomer(&dirs[0], true));
    let net = Net::start(&dirs, |_, _| {});
    let status = wait_for("the newcomer has all blocks", || {
        let status = net.status(1)?;
        (status["backfill"]["earliest"] == 1).then_some(status)
    });
    assert_eq!(status["backfill"]["target"], 1, "{status}");
    assert_eq!(status["earliest_block"], 1, "{status}");
    assert_eq!(net.status(0).unwrap()["backfill"], status["backfill"]);
    for path in ["/v1/blocks/1".to_owned(), format!("/v1/transactions/{id}")] {
        let (here, mut there) = (net.document(1, &path), net.document(0, &path));
        // Only a node that has executed a block knows these.
        let fields = there.as_object_mut().unwrap();
        fields.retain(|name, _| !["fee", "movements"].contains(&name.as_str()));
        assert_eq!(here, there, "{path}");
    }
    let metrics = net.text(1, "/metrics").unwrap();
    assert!(metrics.contains("tintype_earliest_block 1\n"), "{metrics}");
    net.stop();

    // The node has started from a snapshot, but its whole history must be correct.
    let first_snapshot = 40;
    let (theirs, ours) = (
        payloads(&dirs[0], first_snapshot),
        payloads(&dirs[1], first_snapshot),
    );
    assert_eq!(ours.len(), 39);
    let of = |payload: &[u8]| ledger::block::CommittedBlock::from_log(payload).unwrap();
    for ((height, ours), (_, theirs)) in ours.iter().zip(&theirs) {
        assert_eq!(of(ours).block, of(theirs).block, "{height}");
    }
    let report = verify_ledger(&dirs[1], &|_, _| {}).unwrap();
    assert!(report.fault.is_none(), "{:?}", report.fault);
    assert_eq!(
        (report.from, report.executed_from),
        (Height(1), Some(Height(1)))
    );
    assert!(report.unchecked.is_empty(), "{:?}", report.unchecked);

    // This also works after a restart without the index, which is rebuilt from the whole log.
    fs::remove_dir_all(dirs[1].index()).unwrap();
    runtime::recover(dirs[1].clone()).unwrap();
    // Alone, or it could fetch a newer snapshot and begin its blocks there.
    let net = Net::start(&dirs[1..], |_, _| {});
    let found = net.document(0, &format!("/v1/transactions/{id}"));
    assert_eq!(found["status"], "committed", "{found}");
    net.stop();
}

#[test]
fn a_node_without_older_blocks_reports_where_its_history_begins() {
    let (_folder, mut dirs, _) = folders(1);
    let net = Net::start(&dirs, |_, _| {});
    net.reach(0, 25);
    net.stop();
    dirs.push(newcomer(&dirs[0], false));
    let net = Net::start(&dirs, |_, _| {});
    let earliest = wait_for("the newcomer follows", || {
        net.status(1)?["earliest_block"].as_u64()
    });
    assert!(earliest > 10, "{earliest}");
    for path in ["/v1/blocks/1", "/v1/roots/1"] {
        let answer = net.document(1, path);
        assert_eq!(answer["error"]["code"], "pruned", "{path}: {answer}");
        let message = answer["error"]["message"].as_str().unwrap();
        assert!(
            message.contains(&format!("before height {earliest}")),
            "{path}: {message}"
        );
    }
    net.stop();
}

/// A client that got no answer sends its transaction again to a node that does not have its block. If it were told that the transaction
/// has failed, it would sign another one and pay twice.
#[test]
fn a_transaction_from_before_the_history_is_not_reported_as_failed() {
    let (_folder, mut dirs, _) = folders(1);
    let net = Net::start(&dirs, |_, _| {});
    let id = send(&net, &dirs[0]);
    net.reach(0, 25);
    net.stop();
    dirs.push(newcomer(&dirs[0], false));
    let net = Net::start(&dirs, |_, _| {});
    wait_for("the newcomer follows", || {
        net.status(1)?["earliest_block"].as_u64()
    });
    let again = json!([first_transaction(&dirs[0])]);
    let answer = |node| net.post(node, "/v1/transactions", &again).unwrap()[0].clone();
    let answers = [answer(0), answer(1)];
    assert_eq!(answers[0]["status"], "committed", "{answers:?}");
    assert_eq!(answers[1]["status"], "unknown", "{answers:?}");
    assert_eq!(answers[1]["code"], "not_found", "{answers:?}");
    let later = net.document(1, &format!("/v1/transactions/{id}"));
    assert_eq!(later["error"]["code"], "not_found", "{later}");
    net.stop();
}
