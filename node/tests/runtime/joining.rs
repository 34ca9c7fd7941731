//! A node without a state looks for a snapshot before it creates the genesis state, which may be large. Until then it reports that it has
//! no state.

use super::{
    backfill::newcomer,
    folder::has_no_state,
    sources::{Chain, Source},
};
use harness::{
    free_ports::free_ports,
    in_process::{Net, change_config, folders},
    wait::wait_for,
};
use ledger::{
    genesis::Predecessor,
    hash::{BlockHash, ChainId, StateRoot},
    light::Checkpoint,
    test_chain::{certify, key, keys, validator_set},
    units::Height,
};
use node::{
    config::{Config, NodeDir, SyncMode},
    runtime::{self, NodeError},
};
use snapshot::manifest::Manifest;
use tokio::runtime::Runtime;

#[test]
fn the_genesis_state_is_not_created_while_a_snapshot_may_come() {
    let (_folder, dirs, _) = folders(1);
    // The node waits for some seconds, although it has no peers.
    change_config(&dirs[0], |c| c.sync.mode = SyncMode::Snapshot);
    assert!(has_no_state(&dirs[0]));

    let net = Net::start(&dirs, |_, _| {});
    let status = wait_for("an answer", || net.status(0));
    assert_eq!(status["height"], 0, "{status}");
    assert!(status["state_root"].is_null(), "{status}");
    assert_eq!(status["ready"], false, "{status}");
    assert_eq!(status["validator"], true, "{status}");
    for path in [
        "/v1/roots/0",
        "/v1/roots/1",
        "/v1/blocks/1",
        "/v1/validators",
    ] {
        let answer = net.any_text(0, path);
        assert!(answer.contains("not_ready"), "{path}: {answer}");
    }

    // No peer has a snapshot, so the node starts from the genesis.
    net.reach(0, 2);
    let status = net.status(0).unwrap();
    assert!(status["state_root"].is_string(), "{status}");
    net.stop();
    let found = runtime::recover(dirs[0].clone())
        .unwrap()
        .folder
        .state
        .unwrap();
    assert!(found.height().0 >= 2, "{}", found.height());
}

/// Starts a node with these peers, and waits until its status has a problem that contains `words`.
fn assert_problem(dir: &NodeDir, peers: Vec<String>, words: &str) {
    change_config(dir, |c| c.p2p.peers = peers);
    let net = Net::start(std::slice::from_ref(dir), |_, _| {});
    net.wait_for_problem(0, words);
    net.stop();
}

#[test]
fn a_node_that_cannot_join_reports_the_reason() {
    let (_folder, dirs, _) = folders(2);
    let nobody = format!("/ip4/127.0.0.1/tcp/{}", free_ports(1)[0]);
    assert_problem(&dirs[0], vec![nobody], "reaches no other node");

    let (_other, others, _) = folders(1);
    let net = Net::start(&others, |_, _| {});
    let listening = others[0].config().unwrap().p2p.listen;
    assert_problem(&dirs[1], listening, "another chain");
    net.stop();
}

/// Its state is in a snapshot, which the node has lost. The accounts in the genesis are only those that were added.
#[test]
fn a_chain_that_continues_another_one_never_starts_from_its_genesis() {
    let (_folder, dirs, _) = folders(1);
    let mut genesis = dirs[0].genesis().unwrap();
    genesis.continues = Some(Predecessor {
        chain_id: ChainId([1; 32]),
        height: Height(7),
        block: BlockHash([2; 32]),
        state_root: StateRoot([3; 32]),
        impersonator: None,
    });
    std::fs::write(dirs[0].genesis_file(), genesis.to_json()).unwrap();
    assert_problem(&dirs[0], vec![], "snapshot import");
    assert!(has_no_state(&dirs[0]));
}

/// The only reachable node has one place, and it is taken.
#[test]
fn a_node_that_finds_all_places_taken_reports_it() {
    let (_folder, dirs, _) = folders(2);
    let chain = dirs[0].genesis().unwrap().chain_id();
    let runtime = Runtime::new().unwrap();
    let start = |seed, peers| {
        let mut config = p2p::Config::new(key(seed), chain);
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        config.peers = peers;
        config.limits.connections_max = 1;
        runtime.block_on(p2p::Network::start(config)).unwrap()
    };
    let (full, mut events) = start(1, vec![]);
    let occupant = start(2, full.listening());
    runtime.block_on(async {
        while full.peers().is_empty() {
            events.recv().await.unwrap();
        }
    });
    let address = full.listening()[0].to_string();
    assert_problem(&dirs[0], vec![address], "have no room for another peer");
    drop(occupant);
}

/// A snapshot of the chain's state that a malicious peer has signed. Its only validator is the peer itself.
fn signed_by_malicious_peer(chain: &Chain, height: u64) -> Manifest {
    let honest = chain.manifest(height);
    let keys = keys(66, 1);
    let set = validator_set(&keys);
    let mut certified = honest.certified();
    certified.header.validators = set.hash();
    certified.certificate = certify(&certified.header, &keys);
    let tree = chain.store.load(&honest).unwrap();
    let made = Manifest::of_tree(&tree, certified, set, honest.chunk_bytes_max());
    made.unwrap().0
}

/// A malicious peer offers two false snapshots, and never sends one of them. The node searches for another one for half a minute.
#[test]
fn a_node_that_is_offered_false_snapshots_reports_it_while_it_searches() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    // The newest snapshot is requested first.
    let [shown, withheld] = [20, 10].map(|height| signed_by_malicious_peer(&chain, height));
    chain.store.put_manifest(&shown).unwrap();
    let runtime = Runtime::new().unwrap();
    let to = dir.run_info().unwrap().p2p;
    let source = runtime.block_on(Source::connect(1, &chain, &to, &[]));
    source.offers.add(&shown, false);
    source.offers.add(&withheld, false);
    runtime.spawn(source.serve_except(withheld.id()));
    let why = "could be verified yet: validators with 0 of 1 trusted voting power signed";
    let status = net.wait_for_problem(0, why);
    assert!(status["origin"].is_null(), "it still searches: {status}");
    net.stop();
}

/// The operator trusts a block that no peer has. The node asks for it for a minute.
#[test]
fn a_node_that_waits_for_the_trusted_block_reports_it() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    let mut config = dir.config().unwrap();
    let hash = chain.manifest(10).block();
    config.sync.trust = Some(Checkpoint {
        height: Height(1_000),
        hash,
    });
    dir.write_config(&config).unwrap();
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let runtime = Runtime::new().unwrap();
    let to = dir.run_info().unwrap().p2p;
    let source = runtime.block_on(Source::connect(1, &chain, &to, &[10]));
    runtime.spawn(source.serve(std::sync::mpsc::channel().0));
    let status = net.wait_for_problem(0, "no peer has sent the trusted block 1000:");
    assert!(status["origin"].is_null(), "{status}");
    net.stop();
}

/// Somebody who has stolen old validator keys can sign blocks that the node accepts. Only the trusted block shows that they are false.
#[test]
fn a_node_stops_if_its_chain_does_not_contain_the_trusted_block() {
    let (_folder, dirs, _) = folders(1);
    let net = Net::start(&dirs, |_, _| {});
    net.reach(0, 3);
    net.stop();
    let height = Height(3);
    let hash = BlockHash([7; 32]);
    let trust = |config: &mut Config| config.sync.trust = Some(Checkpoint { height, hash });
    let error = runtime::run(&dirs[0], trust).unwrap_err();
    assert!(
        matches!(
            error,
            NodeError::FalseChain {
                height: Height(3),
                ..
            }
        ),
        "{error}"
    );
}
