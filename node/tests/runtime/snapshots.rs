//! Checks which snapshots are kept when settings change on a running chain or between two starts, and that a start executes only the
//! blocks after the newest complete one.

use harness::{
    in_process::{ALICE, Net, change_config, folders},
    wait::wait_for,
};
use ledger::{
    codec,
    genesis::Parameters,
    keys::SecretKey,
    test_chain,
    transaction::{Operation, Proposal, SignedTransaction},
};
use node::{config::NodeDir, runtime};
use serde_json::{Value, json};
use snapshot::{manifest::Manifest, store::Store};
use std::{collections::BTreeSet, fs, sync::Arc};
use tempfile::TempDir;

/// A chain of one validator that keeps `keep` snapshots. It is not running yet.
pub fn chain(keep: u32) -> (TempDir, NodeDir) {
    let (folder, mut dirs, _) = folders(1);
    let dir = dirs.remove(0);
    set_keep(&dir, keep);
    (folder, dir)
}

fn set_keep(dir: &NodeDir, keep: u32) {
    change_config(dir, |c| c.snapshots.keep = keep);
}

/// The heights of the snapshots that a running node lists, newest first.
pub fn listed(net: &Net) -> Vec<u64> {
    let text = net.text(0, "/v1/snapshots").unwrap();
    let list: Value = serde_json::from_str(&text).unwrap();
    let all = list["snapshots"].as_array().unwrap();
    all.iter().map(|s| s["height"].as_u64().unwrap()).collect()
}

/// The chunks that a stopped node's snapshots need.
fn needed(dir: &NodeDir) -> BTreeSet<String> {
    let store = Store::open(&dir.snapshots()).unwrap();
    let manifests = store.manifests();
    let ids = manifests.iter().flat_map(|m| m.chunk_ids());
    ids.map(|id| id.to_string()).collect()
}

fn names(dir: &NodeDir, folder: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(dir.snapshots().join(folder)).unwrap();
    let name = |entry: fs::DirEntry| entry.file_name().into_string().unwrap();
    entries.map(|entry| name(entry.unwrap())).collect()
}

fn newest(dir: &NodeDir) -> Arc<Manifest> {
    let store = Store::open(&dir.snapshots()).unwrap();
    store.manifests().remove(0)
}

/// The height that a stopped node has after a start, and the number of blocks that the start executes.
fn replayed(dir: &NodeDir) -> (u64, u64) {
    let recovered = runtime::recover(dir.clone()).unwrap();
    (
        recovered.folder.state.unwrap().height().0,
        recovered.replayed,
    )
}

/// Approves other parameters with the only validator's key. Returns the transaction's id.
pub fn approve(net: &Net, dir: &NodeDir, nonce: u64, parameters: Parameters) -> String {
    let key: SecretKey = dir.key().unwrap();
    let operations = vec![Operation::Approve {
        proposal: Proposal::Parameters(parameters),
    }];
    let signed: SignedTransaction = test_chain::signed(
        dir.genesis().unwrap().chain_id(),
        &key,
        nonce,
        1_000_000,
        operations,
    );
    let body = json!({ "transaction": hex::encode(codec::encode(&signed)) });
    let answer: Value = net.post(0, "/v1/transactions", &body).unwrap();
    assert!(answer["code"].is_null(), "{answer}");
    answer["id"].as_str().unwrap().to_owned()
}

fn with_interval(dir: &NodeDir, snapshot_interval: u64) -> Parameters {
    Parameters {
        snapshot_interval,
        ..dir.genesis().unwrap().parameters
    }
}

/// The interval changes from 10 blocks to 4, and then to 25.
#[test]
fn the_interval_can_change_on_a_running_chain() {
    let (_folder, dir) = chain(3);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    wait_for("the first snapshot", || {
        listed(&net).contains(&10).then_some(())
    });
    approve(&net, &dir, 0, with_interval(&dir, 4));
    let is_of_four = |heights: &[u64]| heights.iter().all(|h| h.is_multiple_of(4));
    let heights = wait_for("three snapshots, four blocks apart", || {
        let heights = listed(&net);
        (heights.len() == 3 && is_of_four(&heights) && heights[0] - heights[2] == 8)
            .then_some(heights)
    });
    assert!(heights[2] > 10, "{heights:?}");

    approve(&net, &dir, 1, with_interval(&dir, 25));
    let changed = wait_for("the change is in force", || {
        let heights = listed(&net);
        heights[0].is_multiple_of(25).then_some(heights[0])
    });
    // Snapshots from the shorter interval stay until there are enough newer ones.
    let heights = wait_for("a snapshot 25 blocks later", || {
        let heights = listed(&net);
        // There is one snapshot too many until the old one is removed.
        (heights.contains(&(changed + 25)) && heights.len() == 3).then_some(heights)
    });
    assert_eq!(heights[..2], [changed + 25, changed], "{heights:?}");
    net.stop();
    assert_eq!(names(&dir, "manifests").len(), 3);
    assert_eq!(
        names(&dir, "chunks"),
        needed(&dir),
        "every needed chunk is there, and no other"
    );
    // The next start uses the newest snapshot, whatever the interval was when it was taken.
    let newest = newest(&dir).height().0;
    assert!(
        newest >= changed + 25 && newest.is_multiple_of(25),
        "{newest}"
    );
    let (height, blocks) = replayed(&dir);
    assert_eq!(blocks, height - newest);
}

#[test]
fn damage_on_disk_is_found_before_anybody_asks_for_the_snapshot() {
    let (_folder, dir) = chain(3);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    wait_for("a snapshot", || (!listed(&net).is_empty()).then_some(()));
    let problem = wait_for("the damage is reported", || {
        for chunk in fs::read_dir(dir.snapshots().join("chunks")).unwrap() {
            // The node may have removed the file meanwhile.
            let _ = fs::write(chunk.unwrap().path(), b"damaged");
        }
        let problems = net.status(0)?["problems"].clone();
        problems.as_array()?.last()?.as_str().map(str::to_owned)
    });
    assert!(problem.contains("snapshot"), "{problem}");
    net.stop();
}

#[test]
fn a_changed_number_of_snapshots_applies_from_the_next_start_on() {
    let (_folder, dir) = chain(4);
    let one = std::slice::from_ref(&dir);
    let net = Net::start(one, |_, _| {});
    let before = wait_for("four snapshots", || {
        let heights = listed(&net);
        (heights.len() == 4).then_some(heights)
    });
    net.stop();

    // The chain is idle from now on. At most the block in progress may still come.
    change_config(&dir, |c| c.timing.idle_block_interval_ms = 3_600_000);
    set_keep(&dir, 6);
    let net = Net::start(one, |_, _| {});
    let after = listed(&net);
    net.stop();
    // Up to two more snapshots may have been in progress when the node was stopped.
    assert!(
        after.len() >= 4 && before[..2].iter().all(|h| after.contains(h)),
        "a larger number loses nothing: {before:?}, then {after:?}"
    );

    set_keep(&dir, 2);
    let net = Net::start(one, |_, _| {});
    assert_eq!(
        listed(&net).len(),
        2,
        "a smaller number applies without a new snapshot"
    );
    net.stop();
    assert_eq!(names(&dir, "manifests").len(), 2);
    assert_eq!(
        names(&dir, "chunks"),
        needed(&dir),
        "unneeded chunks are removed"
    );
}

#[test]
fn a_start_executes_only_the_blocks_after_the_newest_complete_snapshot() {
    let (_folder, dir) = chain(3);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    net.reach(0, 45);
    wait_for("the snapshot at height 40", || {
        listed(&net).contains(&40).then_some(())
    });
    net.stop();

    let newest = newest(&dir);
    let (height, blocks) = replayed(&dir);
    assert_eq!(blocks, height - newest.height().0);

    // If the newest snapshot is damaged, the start uses the previous one and executes ten more blocks.
    let file = dir
        .snapshots()
        .join("manifests")
        .join(newest.id().to_string());
    fs::write(file, "damaged").unwrap();
    assert_eq!(replayed(&dir), (height, blocks + 10));

    fs::remove_dir_all(dir.snapshots()).unwrap();
    assert_eq!(replayed(&dir), (height, height), "from the genesis");
}

/// Each node signs and publishes its state root at every snapshot height, and compares the others' roots with its own.
#[test]
fn roots_are_compared_at_every_snapshot_height() {
    let (_folder, dirs, _) = folders(2);
    let net = Net::start(&dirs, |_, _| {});
    for node in [0, 1] {
        wait_for("three roots that agree", || {
            let agreed = net.metric(node, "attestations_agreed_total");
            // Read the height after the metric, since the chain may have gone on in between.
            let height = net.status(node)?["height"].as_u64()?;
            // The other validator also attests once after its start.
            assert!(agreed <= 1 + height / 10, "{agreed} at height {height}");
            (agreed >= 3).then_some(())
        });
    }
    net.stop();
}

/// The chain takes no other snapshot that would write the chunk again.
#[test]
fn damage_on_disk_is_found_before_anybody_asks_for_the_chunk() {
    let (_folder, dir) = chain(3);
    let mut genesis = dir.genesis().unwrap();
    genesis.parameters.snapshot_interval = 1_000_000;
    fs::write(dir.genesis_file(), genesis.to_json()).unwrap();
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    net.reach(0, 1);
    net.take_snapshot(0, &dir);
    let chunk = names(&dir, "chunks").pop_first().unwrap();
    let path = dir.snapshots().join("chunks").join(&chunk);
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&path, bytes).unwrap();
    wait_for("the damaged chunk to be set aside", || {
        names(&dir, "damaged").contains(&chunk).then_some(())
    });
    wait_for("the repair", || (listed(&net).len() == 1).then_some(()));
    net.stop();
    let (height, blocks) = replayed(&dir);
    assert_eq!(blocks, height - newest(&dir).height().0);
}

#[test]
fn a_node_keeps_no_more_snapshots_than_fit_into_their_limit() {
    let (_folder, dir) = chain(100);
    change_config(&dir, |c| c.snapshots.bytes_max = Some(1));
    let net = Net::start(&[dir], |_, _| {});
    net.reach(0, 40);
    wait_for("the removal of old snapshots", || {
        (listed(&net).len() == 1).then_some(())
    });
    net.stop();
}

/// A node keeps 64 states in memory. Older ones at the heights of snapshots are loaded from disk.
#[test]
fn a_state_at_the_height_of_an_old_snapshot_can_be_queried() {
    let (_folder, dir) = chain(100);
    let net = Net::start(&[dir], |_, _| {});
    net.reach(0, 100);
    let account = |height| net.any_text(0, &format!("/v1/accounts/{ALICE}?height={height}"));
    let at_snapshot: Value = serde_json::from_str(&account(20)).unwrap();
    assert_eq!(at_snapshot["height"], 20, "{at_snapshot}");
    assert_eq!(at_snapshot["balance"], 1_000, "{at_snapshot}");
    assert!(account(21).contains("pruned"), "{}", account(21));
    net.stop();
}
