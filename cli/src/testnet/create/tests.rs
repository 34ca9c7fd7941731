//! Tests that a testnet is created completely or not at all, and that existing files are never lost or misinterpreted.

use super::{plan::VALIDATORS, *};
use crate::failure::Exit;
use ledger::genesis::Generated;
use node::config::{Config, Sync, SyncMode, parse_key, write_key};
use std::fs;

fn empty() -> (tempfile::TempDir, Testnet) {
    let folder = tempfile::tempdir().unwrap();
    let testnet = Testnet::at(folder.path());
    (folder, testnet)
}

fn one_validator() -> Plan {
    Plan {
        validators: Some(1),
        ..Plan::default()
    }
}

fn add(testnet: &Testnet, name: Option<&str>) -> Result<crate::testnet::LocalNode> {
    add_node(testnet, name, Sync::default(), Default::default())
}

#[test]
fn a_testnet_is_created_once_and_then_resumed() {
    let (_folder, testnet) = empty();
    assert!(ensure(&testnet, &Plan::default()).unwrap());
    let chain = testnet.genesis().unwrap().chain_id();
    assert!(!ensure(&testnet, &Plan::default()).unwrap());
    assert_eq!(testnet.genesis().unwrap().chain_id(), chain);
    let nodes = testnet.nodes().unwrap();
    assert_eq!(nodes.len(), VALIDATORS);
    for node in &nodes {
        assert_eq!(node.dir.config().unwrap().p2p.peers.len(), VALIDATORS - 1);
    }
    let plan = Plan {
        validators: Some(5),
        ..Plan::default()
    };
    assert_eq!(ensure(&testnet, &plan).unwrap_err().code, "other_testnet");

    let by_snapshot = Sync {
        mode: SyncMode::Snapshot,
        backfill: false,
        trust: format!("7:{}", "ab".repeat(32)).parse().ok(),
        spaces: vec![],
    };
    let added = add_node(&testnet, None, by_snapshot.clone(), Default::default()).unwrap();
    assert_eq!(added.name, "node4");
    assert_eq!(added.dir.config().unwrap().p2p.peers.len(), VALIDATORS);
    assert_eq!(added.dir.config().unwrap().sync, by_snapshot);
    assert_eq!(added.dir.genesis().unwrap().chain_id(), chain);
    assert_eq!(add(&testnet, Some("node4")).unwrap_err().code, "exists");
}

#[test]
fn a_failed_node_leaves_no_folder() {
    let (_folder, testnet) = empty();
    ensure(&testnet, &one_validator()).unwrap();
    let of_no_name = Sync {
        spaces: vec![String::new()],
        ..Sync::default()
    };
    let failure = add_node(&testnet, Some("sp3"), of_no_name, Default::default()).unwrap_err();
    assert_eq!(failure.exit, Exit::Usage, "{failure}");
    assert!(
        failure.message.contains("names of 1 to 64 bytes"),
        "{failure}"
    );
    assert!(!testnet.node_dir("sp3").path().exists());
    // The same if it fails later, here because the peer lists cannot be updated.
    let file = testnet.node_dir("node0").key_file();
    let key = fs::read(&file).unwrap();
    fs::write(&file, "no key").unwrap();
    add(&testnet, Some("sp3")).unwrap_err();
    assert!(!testnet.node_dir("sp3").path().exists());
    fs::write(&file, key).unwrap();
    add(&testnet, Some("sp3")).unwrap();
}

#[test]
fn an_existing_testnet_must_match_the_options() {
    let (_folder, testnet) = empty();
    let of = |entries| Plan {
        entries,
        ..one_validator()
    };
    assert!(ensure(&testnet, &of(Some(1_000))).unwrap());
    let genesis = testnet.genesis().unwrap();
    assert_eq!(genesis.generated, Some(Generated::of(1_000)));
    for same in [None, Some(1_000)] {
        assert!(!ensure(&testnet, &of(same)).unwrap());
    }
    for other in [0, 999] {
        let refused = ensure(&testnet, &of(Some(other))).unwrap_err();
        assert_eq!(refused.code, "other_testnet");
        assert!(
            refused.message.contains("1000 generated records, not"),
            "{refused}"
        );
    }
    let fresh = Plan {
        fresh: true,
        ..of(Some(0))
    };
    assert!(ensure(&testnet, &fresh).unwrap());
    assert_eq!(testnet.genesis().unwrap().generated, None);
}

/// Simulates several `testnet add` commands at the same time.
#[test]
fn nodes_added_concurrently_get_distinct_names_and_ports() {
    let (_folder, testnet) = empty();
    ensure(&testnet, &one_validator()).unwrap();
    let together = std::sync::Barrier::new(6);
    let add_together = || {
        together.wait();
        let _lock = crate::testnet::lock::lock_testnet(&testnet).unwrap();
        add(&testnet, None).unwrap().name
    };
    let mut names = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..6).map(|_| scope.spawn(add_together)).collect();
        let names = threads.into_iter().map(|thread| thread.join().unwrap());
        names.collect::<Vec<_>>()
    });
    names.sort_unstable();
    assert_eq!(
        names,
        ["node1", "node2", "node3", "node4", "node5", "node6"]
    );
    assert_eq!(
        network_config::reserved_ports(&testnet).unwrap().len(),
        2 * 7
    );
    for node in testnet.nodes().unwrap() {
        let peers = node.dir.config().unwrap().p2p.peers;
        assert_eq!(peers.len(), 6, "{} knows all others", node.name);
    }
}

/// The genesis is written last, so without it the creation was interrupted.
#[test]
fn an_interrupted_creation_is_started_again() {
    let (folder, testnet) = empty();
    create_node(&testnet, Config::named("node0"), &random_key()).unwrap();
    let failure = ensure(&testnet, &Plan::default()).unwrap_err();
    assert_eq!(
        failure.code, "genesis_missing",
        "the folder may have the node's only key"
    );
    fs::create_dir(testnet.staging().dir()).unwrap();
    fs::write(folder.path().join("genesis.json.new"), "{").unwrap();
    assert!(ensure(&testnet, &Plan::default()).unwrap());
    assert_eq!(testnet.nodes().unwrap().len(), VALIDATORS);
}

#[test]
fn a_folder_with_other_files_is_not_changed() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("thesis.txt"), "x").unwrap();
    let testnet = Testnet::at(folder.path());
    assert_eq!(
        ensure(&testnet, &Plan::default()).unwrap_err().code,
        "not_a_testnet"
    );
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

/// Everything is checked before anything is deleted. If `--fresh` cannot work, the existing testnet stays.
#[test]
fn a_failed_fresh_start_deletes_nothing() {
    let (folder, testnet) = empty();
    let fresh = Plan {
        fresh: true,
        ..one_validator()
    };
    assert!(ensure(&testnet, &fresh).unwrap());
    let chain = testnet.genesis().unwrap().chain_id();
    let holder = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = holder.local_addr().unwrap().port();
    let no_ports = Plan {
        base_port: Some(taken),
        ..fresh.clone()
    };
    let outside = Plan {
        base_port: Some(u16::MAX),
        ..fresh.clone()
    };
    let interval = Plan {
        parameters: [("snapshot_interval".into(), u64::MAX)].into(),
        ..fresh.clone()
    };
    let cases = [
        (no_ports, "port_taken"),
        (outside, "usage"),
        (interval, "usage"),
    ];
    for (plan, code) in cases {
        assert_eq!(ensure(&testnet, &plan).unwrap_err().code, code);
        let new = Testnet::at(&folder.path().join("new"));
        assert_eq!(needs_creation(&new, &plan).unwrap_err().code, code);
        assert!(!new.dir().exists());
    }
    let stray = folder.path().join("stray");
    fs::create_dir(&stray).unwrap();
    assert_eq!(ensure(&testnet, &fresh).unwrap_err().code, "not_a_testnet");
    assert_eq!(testnet.genesis().unwrap().chain_id(), chain);
    assert_eq!(testnet.nodes().unwrap().len(), 1);

    fs::remove_dir(&stray).unwrap();
    assert!(ensure(&testnet, &fresh).unwrap());
    assert_ne!(testnet.genesis().unwrap().chain_id(), chain);
    assert!(!testnet.staging().dir().exists());
}

#[test]
fn a_node_with_only_a_key_gets_its_missing_files() {
    let (_folder, testnet) = empty();
    ensure(&testnet, &Plan::default()).unwrap();
    let dir = testnet.node_dir("node3");
    let key = fs::read(dir.key_file()).unwrap();
    fs::remove_dir_all(dir.path()).unwrap();
    fs::create_dir(dir.path()).unwrap();
    write_key(&dir.key_file(), &parse_key(&key).unwrap()).unwrap();

    assert!(!ensure(&testnet, &Plan::default()).unwrap());
    let node = testnet.node("node3").unwrap();
    let created = restore_missing_files(&testnet, &node).unwrap();
    assert_eq!(created, ["genesis.json", "tintype.toml"]);
    network_config::update_peers(&testnet).unwrap();
    assert_eq!(dir.genesis().unwrap(), testnet.genesis().unwrap());
    assert_eq!(dir.config().unwrap().p2p.peers.len(), VALIDATORS - 1);
    assert_eq!(
        network_config::reserved_ports(&testnet).unwrap().len(),
        2 * VALIDATORS
    );
    assert!(
        !dir.wal().exists(),
        "the node must know that it lost its voting history"
    );
    assert_eq!(fs::read(dir.key_file()).unwrap(), key);
    assert!(restore_missing_files(&testnet, &node).unwrap().is_empty());
}

#[test]
fn a_node_of_another_chain_is_rejected() {
    let ((_one, a), (_two, b)) = (empty(), empty());
    ensure(&a, &one_validator()).unwrap();
    ensure(&b, &one_validator()).unwrap();
    fs::copy(a.genesis_file(), b.node_dir("node0").genesis_file()).unwrap();
    assert_eq!(
        ensure(&b, &Plan::default()).unwrap_err().code,
        "other_chain"
    );
}

#[test]
fn a_node_cannot_have_the_name_of_a_testnet_file_in_any_case() {
    let (_folder, testnet) = empty();
    ensure(&testnet, &Plan::default()).unwrap();
    for name in ["Keys", "saved", "SENDING", "Launcher.lock"] {
        let failure = add(&testnet, Some(name)).unwrap_err();
        assert_eq!(failure.exit, Exit::Usage, "{name}");
    }
}
