//! Checks what a node reports about itself, in its status and by alarms.

use super::*;
use crate::{
    audit::tests::chain::Chain,
    config::{Config, NodeDir},
    handle::Event,
    replica::{
        ConsensusStep, NotVoting, Start, VotingStart,
        evidence::{Conflict, Equivocation},
        message::SignedVote,
    },
    runtime::{
        chain_view::{ChainView, ChainViewInit},
        identity::Identity,
        monitoring::diagnostics::Diagnostics,
        network::peer_heads::{PeerHeads, check_head},
        recovery::recover,
        replica_thread::{ReplicaHandle, evidence::EvidenceFolder},
        snapshots::SnapshotService,
        sync::{BannedPeers, SyncStatus, catch_up},
    },
};
use ledger::{
    block::CertifiedHeader,
    certificate::{SignedContent, Vote, VoteKind},
    envelope::AttestedRoot,
    genesis::{Genesis, PROTOCOL_VERSION},
    hash::{ChainId, StateRoot},
    keys::SecretKey,
    units::{Height, Power, Round},
};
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
    health: Arc<Health>,
    events: broadcast::Receiver<Event>,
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

fn health(context: SyncContext, alarms: Alarms, dir: &NodeDir) -> Arc<Health> {
    let (own, validators) = (
        context.id.public_key.address(),
        context.chain.next_validators(),
    );
    let absence = AbsenceWatch::open(dir.outages(), own, &validators, &context.jobs);
    let evidence = EvidenceFolder::new(&dir.evidence(), &context.jobs);
    Health::new(
        &Arc::new(context),
        &Arc::new(alarms),
        &Arc::new(absence),
        &Arc::new(Instruments::new("0")),
        &Arc::new(VoteInclusion::new(own)),
        &Arc::new(evidence),
    )
}

async fn node() -> Node {
    let folder = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(folder.path());
    let key = dir.create_identity().unwrap();
    dir.write_config(&Config::named("own")).unwrap();
    Chain::new(HEIGHT).write(&dir, 1);
    let recovered = recover(dir.clone()).unwrap();
    let genesis = recovered.genesis;
    let (own, mut own_events) = network(key.clone(), &genesis, vec![]).await;
    let other = SecretKey::from_seed([99; 32]);
    let other = network(other, &genesis, own.listening()).await;
    let peer = loop {
        if let Some(p2p::Event::Connected { peer }) = own_events.recv().await {
            break peer;
        }
    };
    let (sender, events) = broadcast::channel(64);
    let written = folder.path().join("written.json");
    let (snapshots, jobs) = (recovered.snapshots, recovered.jobs);
    let (snapshots, _) = SnapshotService::start(
        snapshots,
        written,
        Default::default(),
        None,
        sender.clone(),
        &jobs,
    )
    .unwrap();
    let init = ChainViewInit {
        history: None,
        blocks: recovered.blocks,
        index: recovered.index,
        state: recovered.folder.state,
        head: recovered.folder.head,
        failed_operations: recovered.failed_operations,
        idle: Duration::ZERO,
    };
    let chain = ChainView::new(&genesis, &dir.validators(), init, &jobs).unwrap();
    let (replica, _) = ReplicaHandle::new();
    replica.set_running();
    let alarms = Alarms::new(&key.public_key(), &genesis, sender.clone());
    let started = Instant::now() - Duration::from_secs(60);
    let context = SyncContext {
        id: Arc::new(Identity::new("own".into(), key.public_key(), genesis)),
        network: own.clone(),
        chain: Arc::new(chain),
        replica,
        heads: Arc::new(PeerHeads::default()),
        snapshots,
        status: Arc::new(SyncStatus::new(sender)),
        diagnostics: Arc::new(Diagnostics::open(dir.went_back(), started)),
        disk: Default::default(),
        jobs,
        banned_peers: BannedPeers::default(),
    };
    Node {
        _folder: folder,
        health: health(context, alarms, &dir),
        events,
        peer,
        _networks: [(own, own_events), other],
    }
}

impl Node {
    /// The peer proves that it has later blocks. It has the blocks from `earliest` on, and a snapshot of the last one.
    fn report_later_block(&self, earliest: u64) {
        let later = Chain::new(HEIGHT + 2).blocks.pop().unwrap();
        let head = CertifiedHeader {
            header: later.block.header,
            certificate: later.certificate,
        };
        let height = head.header.height;
        let status = p2p::Status {
            chain: self.health.context.id.chain_id,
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
        let SyncContext {
            id, chain, heads, ..
        } = &*self.health.context;
        assert!(check_head(chain, &id.chain_id, &head));
        chain.record_certified(height);
        heads.record(self.peer, status);
    }

    /// A peer shows evidence of double signing.
    fn store_evidence(
        &self,
        evidence: &[u8],
    ) -> Result<(), crate::replica::evidence::InvalidEvidence> {
        let SyncContext { id, chain, .. } = &*self.health.context;
        let (folder, alarms) = (&self.health.evidence, &self.health.alarms);
        folder.store_from_peer(evidence, Height::GENESIS, chain, id.chain_id, alarms)
    }

    /// Publishes what the replica's thread reports when no block has become final for a long time.
    fn wait_for(&self, waiting: Option<WaitingFor>) {
        self.health.context.replica.set_waiting_for(waiting);
        self.health.check();
    }

    /// The names of the alarms since the last call.
    fn alarms(&mut self) -> Vec<String> {
        let mut alarms = Vec::new();
        while let Ok(event) = self.events.try_recv() {
            if let Event::Alarm(alarm) = event {
                alarms.push(alarm.alarm);
            }
        }
        alarms
    }
}

/// What the height after the last block waits for, if one validator is missing.
fn waiting(node: &Node) -> WaitingFor {
    let one = &node.health.context.id.genesis.validators[0];
    WaitingFor {
        height: Height(HEIGHT + 1),
        round: Round(3),
        step: ConsensusStep::Prevotes,
        missing: vec![one.public_key.address()],
        power_present: Power(2),
        power_needed: Power(3),
    }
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
    node.health.alarms.forget_recent();
    node.wait_for(waiting);
    assert_eq!(node.alarms(), ["stands_still"]);
    assert_eq!(node.health.alarms.totals().values().sum::<u64>(), 2);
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
    node.health.context.replica.set_voting(true);
    for second in 0..60 {
        let now = begun + Duration::from_secs(second);
        let votes = &node.health.vote_inclusion;
        votes.record(&parent.block.header, None, true, now);
        votes.record(&block.block.header, Some(&parent.certificate), true, now);
    }
    node.health.check();
    assert_eq!(node.alarms(), ["votes_missing"]);
    let problems = node.health.problems().concat();
    assert!(
        problems.contains("this validator's votes do not count"),
        "{problems}"
    );
}

#[tokio::test]
async fn a_wiped_validator_that_cannot_vote_reports_what_it_needs() {
    let mut node = node().await;
    let why = NotVoting::Learning {
        power_present: Power(2),
        power_needed: Power(3),
    };
    node.health.context.replica.set_not_voting(Some(why));
    node.health.check();
    assert_eq!(node.alarms(), [""; 0], "it may vote in a moment");
    let begun = Instant::now() - NOT_VOTING_MIN;
    *lock(&node.health.not_voting_since) = Some(begun);
    node.health.check();
    assert_eq!(node.alarms(), ["not_voting"]);
    let problems = node.health.problems().concat();
    assert!(problems.contains("3 is needed"), "{problems}");

    node.health.context.replica.set_not_voting(None);
    assert_eq!(node.health.problems(), [""; 0]);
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
    assert_eq!(node.health.problems(), [""; 0]);
}

/// Getting a large state can take a minute. That does not mean that blocks are missing.
#[tokio::test]
async fn a_node_that_has_just_loaded_its_state_does_not_miss_blocks() {
    let node = node().await;
    let chain = &node.health.context.chain;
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
    node.health.context.chain.age(Duration::from_secs(60));
    node.wait_for(waiting.clone());
    let problems = node.health.problems().concat();
    assert!(
        problems.contains("waits for prevotes of node"),
        "{problems}"
    );
    assert_eq!(node.alarms(), ["stands_still"]);

    node.report_later_block(1);
    node.wait_for(waiting);
    let problems = node.health.problems().concat();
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
    let sync = crate::config::Sync::default();
    let has_newer = catch_up::before_start(&node.health.context, &sync, 1, stopping).await;
    assert!(!has_newer.unwrap());
    node.wait_for(Some(waiting(&node)));
    let problems = node.health.problems().concat();
    for words in ["no peer has block 4 any more", "--trust HEIGHT:HASH"] {
        assert!(problems.contains(words), "{problems}");
    }
    assert!(!problems.contains("waits for"), "{problems}");
    assert_eq!(node.alarms(), ["cannot_follow"]);
}

#[tokio::test]
async fn a_validator_with_another_root_is_a_problem_until_it_agrees() {
    let node = node().await;
    let (health, chain) = (&node.health, &node.health.context.chain);
    let validator = health.context.id.genesis.validators[0].public_key;
    for (height, attested, problems) in [(2, 9, 1), (3, 1, 0)] {
        let (height, root) = (Height(height), StateRoot([attested; 32]));
        chain.record_own_root(height, StateRoot([1; 32]), &health.alarms);
        chain.record_attestation(validator, AttestedRoot { height, root }, &health.alarms);
        let found = health.problems().concat();
        assert_eq!(found.matches(ANOTHER_ROOT).count(), problems, "{found}");
    }
}

/// If a key is used on two machines, often only one of them notices it. The others learn it from that one.
#[tokio::test]
async fn a_peers_proof_of_double_signing_is_checked_and_passed_on() {
    let mut node = node().await;
    let validator = SecretKey::from_seed([1; 32]);
    let chain = node.health.context.id.chain_id;
    let proof = |second: &SecretKey| {
        let proof = double_vote(chain, &validator, second);
        serde_json::to_vec(&proof).unwrap()
    };
    let forged = proof(&SecretKey::from_seed([9; 32]));
    assert!(node.store_evidence(&forged).is_err());
    assert!(node.store_evidence(b"nonsense").is_err());
    assert_eq!(node.health.evidence.newest(), None);

    let proof = proof(&validator);
    for _ in 0..2 {
        assert_eq!(node.store_evidence(&proof), Ok(()));
    }
    assert_eq!(node.alarms(), ["equivocation"]);
    let shown = node.health.evidence.newest();
    assert_eq!(shown, Some(proof));
    let problems = node.health.problems().concat();
    assert!(problems.contains("two conflicting messages"), "{problems}");
}

/// Two votes of a validator. The second one is signed by `second`.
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
