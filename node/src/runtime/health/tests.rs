//! Checks what a node reports about itself, in its status and by alarms.

use super::*;
use crate::{
    config::{Config, NodeDir, SyncMode},
    handle::Event,
    replica::{
        ConsensusStep, NotVoting, Start, VotingStart,
        evidence::{Conflict, Equivocation},
        message::SignedVote,
    },
    runtime::{
        monitoring::diagnostics::Diagnostics, serve::OpenNode, services::peer_heads::check_head,
        storage::recovery::recover, sync::catch_up,
    },
};
use ledger::{
    block::CertifiedHeader,
    certificate::{SignedContent, Vote, VoteKind},
    envelope::{Attestation, AttestedRoot},
    genesis::{Genesis, PROTOCOL_VERSION},
    hash::{ChainId, StateRoot},
    keys::{SecretKey, Signature},
    units::{Height, Power, Round},
};
use node_folder::test_chain::Chain;
use node_sync::planner::Stage;
use p2p::{Network, Peer, SnapshotOffer};
use std::time::Instant;
use tempfile::TempDir;
use tokio::sync::{broadcast, mpsc, watch};

/// The last block that the node has.
const HEIGHT: u64 = 3;

/// A node with the first blocks of a chain of four validators. It has been connected to one peer for a minute, and its replica does not
/// run.
struct Node {
    _folder: TempDir,
    services: Arc<Services>,
    events: broadcast::Receiver<Arc<Event>>,
    peer: Peer,
    _networks: [(Network, mpsc::Receiver<p2p::Event>); 2],
}

async fn network(
    key: SecretKey,
    genesis: &Genesis,
    peers: Vec<p2p::Multiaddr>,
) -> (Network, mpsc::Receiver<p2p::Event>) {
    let mut config = p2p::Config::new(key, genesis.chain_id());
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
    config.peers = peers;
    Network::start(config).await.unwrap()
}

async fn node() -> Node {
    let folder = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(folder.path());
    let key = dir.create_identity().unwrap();
    dir.write_config(&Config::named("own")).unwrap();
    Chain::new(HEIGHT).write(&dir, 1);
    let mut recovered = recover(dir.clone()).unwrap();
    recovered.config.timing.idle_block_interval_ms = 0;
    let genesis = &recovered.genesis;
    let (own, mut own_events) = network(key, genesis, vec![]).await;
    let other = SecretKey::from_seed([99; 32]);
    let other = network(other, genesis, own.listening()).await;
    let peer = loop {
        if let Some(p2p::Event::Connected { peer }) = own_events.recv().await {
            break peer;
        }
    };
    let (opened, ..) = OpenNode::open(recovered, (&own, Default::default()), None, None).unwrap();
    let mut services = opened.services;
    services.replica.set_running();
    let started = Instant::now() - Duration::from_secs(60);
    Arc::get_mut(&mut services).unwrap().monitor.diagnostics =
        Diagnostics::open(dir.went_back(), started);
    Node {
        _folder: folder,
        events: services.events.subscribe(),
        services,
        peer,
        _networks: [(own, own_events), other],
    }
}

impl Node {
    fn health(&self) -> Health<'_> {
        Health::of(&self.services)
    }

    /// The peer proves that it has later blocks. It has the blocks from `earliest` on, and a snapshot of the last one.
    fn report_later_block(&self, earliest: u64) {
        let later = Chain::new(HEIGHT + 2).blocks.pop().unwrap();
        let head = CertifiedHeader {
            header: later.block.header,
            certificate: later.certificate,
        };
        let height = head.header.height;
        let status = p2p::Status {
            chain: self.services.id.chain_id,
            version: PROTOCOL_VERSION,
            height,
            earliest_block: Height(earliest),
            head: None,
            snapshots: vec![SnapshotOffer {
                height,
                manifest: Default::default(),
                root: head.header.state_root,
                bytes: 1,
                chunks: 1,
            }],
            evidence: None,
        };
        let (id, chain) = (&self.services.id, &self.services.chain);
        let heads = &self.services.peers.heads;
        assert!(check_head(chain, &id.chain_id, &head));
        chain.record_certified(&head);
        heads.record(self.peer, status);
    }

    /// A peer shows evidence of double signing.
    fn store_evidence(&self, evidence: &[u8]) -> Result<(), replica::evidence::InvalidEvidence> {
        let Services { id, chain, .. } = &*self.services;
        let (folder, alarms) = (
            &self.services.monitor.evidence,
            &self.services.monitor.alarms,
        );
        folder.store_from_peer(evidence, Height::GENESIS, chain, id.chain_id, alarms)
    }

    /// Publishes what the replica's thread reports when no block has become final for a long time.
    fn wait_for(&self, waiting: Option<WaitingFor>) {
        self.services.replica.set_waiting_for(waiting);
        self.health().check();
    }

    /// The names of the alarms since the last call.
    fn alarms(&mut self) -> Vec<String> {
        let mut alarms = Vec::new();
        while let Ok(event) = self.events.try_recv() {
            if let Event::Alarm(alarm) = &*event {
                alarms.push(alarm.alarm.clone());
            }
        }
        alarms
    }
}

/// What the height after the last block waits for, if one validator is missing.
fn waiting(node: &Node) -> WaitingFor {
    let one = &node.services.id.genesis.validators[0];
    WaitingFor {
        height: Height(HEIGHT + 1),
        round: Round(3),
        step: ConsensusStep::Prevotes,
        missing: vec![one.public_key.address()],
        power_present: Power(2),
        power_needed: Power(3),
    }
}

fn messages(health: &Health<'_>) -> String {
    let problems = health.diagnosis().problems.into_iter();
    problems.map(|problem| problem.message).collect()
}

/// The chain stands still for a moment, and soon after that for good. That is too soon for a second alarm, which must come later.
#[tokio::test]
async fn the_alarm_is_raised_as_long_as_the_chain_stands_still() {
    let mut node = node().await;
    let waiting = Some(waiting(&node));
    node.wait_for(waiting.clone());
    assert_eq!(node.alarms(), ["stands_still"]);
    node.wait_for(None);
    node.wait_for(waiting.clone());
    assert_eq!(node.alarms(), [""; 0]);
    node.services.monitor.alarms.forget_recent();
    node.wait_for(waiting);
    assert_eq!(node.alarms(), ["stands_still"]);
    assert_eq!(
        node.services.monitor.alarms.totals().values().sum::<u64>(),
        2
    );
}

/// For a minute, one block a second comes without this validator's vote.
#[tokio::test]
async fn a_validator_whose_votes_do_not_count_reports_it() {
    let mut node = node().await;
    let chain = Chain::new(2);
    let [parent, block] = &chain.blocks[..] else {
        panic!("two blocks");
    };
    let begun = Instant::now();
    node.services.replica.set_voting(true);
    for second in 0..60 {
        let now = begun + Duration::from_secs(second);
        let votes = &node.services.monitor.vote_inclusion;
        votes.record(&parent.block.header, None, true, now);
        votes.record(&block.block.header, Some(&parent.certificate), true, now);
    }
    node.health().check();
    assert_eq!(node.alarms(), ["votes_missing"]);
    let problems = messages(&node.health());
    assert!(
        problems.contains("this validator's votes do not count"),
        "{problems}"
    );

    // It is only slow if another validator gets its votes.
    assert!(node.services.monitor.vote_inclusion.is_in_doubt());
    node.services.monitor.vote_inclusion.record_heard();
    assert_eq!(node.health().diagnosis().problems, []);
}

#[tokio::test]
async fn a_wiped_validator_that_cannot_vote_reports_what_it_needs() {
    let mut node = node().await;
    let why = NotVoting::Learning {
        power_present: Power(2),
        power_needed: Power(3),
    };
    node.services.replica.set_not_voting(Some(why));
    node.health().check();
    assert_eq!(node.alarms(), [""; 0], "it may vote in a moment");
    let begun = Instant::now() - NOT_VOTING_MIN;
    *lock(&node.services.monitor.diagnostics.not_voting_since) = Some(begun);
    node.health().check();
    assert_eq!(node.alarms(), ["not_voting"]);
    let problems = messages(&node.health());
    assert!(problems.contains("3 is needed"), "{problems}");

    node.services.replica.set_not_voting(None);
    assert_eq!(node.health().diagnosis().problems, []);
}

/// The replica's thread updates this only twice a second. The status must not show it when the height is over.
#[tokio::test]
async fn a_height_that_is_over_is_not_reported_as_a_problem() {
    let node = node().await;
    let over = WaitingFor {
        height: Height(HEIGHT),
        ..waiting(&node)
    };
    node.wait_for(Some(over));
    assert_eq!(node.health().diagnosis().problems, []);
}

/// Getting a large state can take a minute. That does not mean that blocks are missing.
#[tokio::test]
async fn a_node_that_has_just_loaded_its_state_does_not_miss_blocks() {
    let node = node().await;
    let chain = &node.services.chain;
    chain.age(Duration::from_secs(60));
    assert!(chain.stalled().is_some());
    chain.start_from(&Start {
        state: chain.newest_state().unwrap(),
        head: chain.head(),
        wal: Vec::new(),
        voting: VotingStart::Always,
        restored: Vec::new(),
    });
    assert_eq!(chain.stalled(), None);
}

/// The validators continue without this node. It must not report them as missing.
#[tokio::test]
async fn a_node_that_gets_no_blocks_reports_it_and_blames_no_validator() {
    let mut node = node().await;
    let waiting = Some(waiting(&node));
    node.services.chain.age(Duration::from_secs(60));
    node.wait_for(waiting.clone());
    let problems = messages(&node.health());
    assert!(
        problems.contains("waits for prevotes of node"),
        "{problems}"
    );
    assert_eq!(node.alarms(), ["stands_still"]);

    node.report_later_block(1);
    node.wait_for(waiting);
    let problems = messages(&node.health());
    assert!(problems.contains("no peer sends block 4"), "{problems}");
    assert!(!problems.contains("waits for"), "{problems}");
    assert_eq!(node.alarms(), ["cannot_follow"]);
}

/// The chain's blocks are from 1970. No peer has the next block any more, and the validators that the node knows are no longer trusted.
#[tokio::test]
async fn a_node_that_was_offline_for_too_long_asks_for_a_trusted_block() {
    let mut node = node().await;
    node.report_later_block(HEIGHT + 2);
    let (_stop, stopping) = watch::channel(false);
    let mut config = Config::named("own");
    config.sync.mode = SyncMode::Snapshot;
    let stage = Stage::Starting { has_fetched: false };
    let end = catch_up::run(&node.services, &config, stage, stopping).await;
    assert!(matches!(end, Ok(catch_up::SyncEnd::ExecuteBlocks(_))));
    node.wait_for(Some(waiting(&node)));
    let problems = messages(&node.health());
    for words in ["no peer has block 4 any more", "--trust HEIGHT:HASH"] {
        assert!(problems.contains(words), "{problems}");
    }
    assert!(!problems.contains("waits for"), "{problems}");
    assert_eq!(node.alarms(), ["cannot_follow"]);
}

#[tokio::test]
async fn a_validator_with_another_root_is_a_problem_until_it_agrees() {
    let node = node().await;
    let (services, chain) = (&node.services, &node.services.chain);
    let validator = services.id.genesis.validators[0].public_key;
    for (height, attested, problems) in [(2, 9, 1), (3, 1, 0)] {
        let (height, root) = (Height(height), StateRoot([attested; 32]));
        chain.record_own_root(height, StateRoot([1; 32]), &services.monitor.alarms);
        let attestation = Attestation {
            claim: AttestedRoot { height, root },
            node: validator,
            signature: Signature([0; 64]),
        };
        chain.record_attestation(attestation, &services.monitor.alarms);
        let mut found = node.health().diagnosis().problems;
        found.retain(|one| one.kind == ProblemKind::RootDiffers);
        assert_eq!(found.len(), problems, "{found:?}");
        assert!(
            found
                .iter()
                .all(|one| one.validator == Some(validator.address()))
        );
    }
}

/// If a key is used on two machines, often only one of them notices it. The others learn it from that one.
#[tokio::test]
async fn a_peers_proof_of_double_signing_is_checked_and_passed_on() {
    let mut node = node().await;
    let validator = SecretKey::from_seed([1; 32]);
    let chain = node.services.id.chain_id;
    let proof = |second: &SecretKey| {
        let proof = double_vote(chain, &validator, second);
        serde_json::to_vec(&proof).unwrap()
    };
    let forged = proof(&SecretKey::from_seed([9; 32]));
    assert!(node.store_evidence(&forged).is_err());
    assert!(node.store_evidence(b"nonsense").is_err());
    assert_eq!(node.services.monitor.evidence.newest(), None);

    let proof = proof(&validator);
    for _ in 0..2 {
        assert_eq!(node.store_evidence(&proof), Ok(()));
    }
    assert_eq!(node.alarms(), ["equivocation"]);
    let shown = node.services.monitor.evidence.newest();
    assert_eq!(shown, Some(proof));
    let problems = messages(&node.health());
    assert!(problems.contains("two conflicting messages"), "{problems}");
}

fn double_vote(chain: ChainId, validator: &SecretKey, second: &SecretKey) -> Equivocation {
    let vote = |block, key: &SecretKey| {
        let vote = Vote {
            kind: VoteKind::Precommit,
            height: Height(HEIGHT),
            round: Round(0),
            block,
            validator: validator.address(),
        };
        let signature = vote.sign(&chain, key);
        SignedVote { vote, signature }
    };
    Equivocation {
        chain,
        validator: validator.address(),
        public_key: validator.public_key(),
        height: Height(HEIGHT),
        conflicts: vec![Conflict::Votes {
            first: vote(None, validator),
            second: vote(Some(Default::default()), second),
        }],
    }
}
