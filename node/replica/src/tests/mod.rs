//! Checks how one replica handles messages: with wrong clocks, crashes between two records, proposers that propose too much, and a state
//! that has diverged.

mod certificates;
mod fetching;
mod followers;
mod heads;
mod late;
mod pause;
mod proposers;
mod receipts;
mod refused;
mod signer;
mod starting;
mod validation;

use super::{
    message::{CompactBlock, Message, SignedVote, VoteSet, WalRecord},
    *,
};
use crate::Alarm;
use ledger::{
    block::{Block, CommittedBlock, Header},
    certificate::{BlockProposal, Certificate, SignedContent, Vote, VoteKind},
    codec,
    genesis::Genesis,
    hash::BlockHash,
    keys::{PublicKey, SecretKey},
    test_chain,
    units::{Power, TimestampMs},
};
use std::{sync::Arc, time::Duration};

const NOW: Now = Now {
    unix: TimestampMs(1_000_000),
};
const FIRST: Height = Height(1);

/// Stores everything in memory, like a disk that never fails.
#[derive(Default)]
struct MemoryJournal {
    records: Vec<WalRecord>,
    /// How many of them are synced.
    durable: usize,
    blocks: Vec<CommittedBlock>,
}

impl Journal for MemoryJournal {
    fn append(&mut self, _: Height, record: &[u8]) -> Result<(), JournalError> {
        let record = codec::decode(record, codec::ENCODED_BYTES_MAX);
        self.records.push(record.unwrap());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), JournalError> {
        self.durable = self.records.len();
        Ok(())
    }

    fn allow_voting_from(&mut self, _: Height) -> Result<(), JournalError> {
        Ok(())
    }

    fn commit(&mut self, block: &CommittedBlock) -> Result<(), JournalError> {
        self.blocks.push(block.clone());
        Ok(())
    }
}

struct Node {
    replica: Replica,
    journal: MemoryJournal,
    /// The effects since the last call.
    effects: Vec<Effect>,
}

fn alice() -> SecretKey {
    SecretKey::from_seed([50; 32])
}

fn genesis(balance: u64) -> Genesis {
    let validators: Vec<_> = (1..=4).map(test_chain::key).collect();
    let accounts = vec![test_chain::alice(&alice(), balance)];
    test_chain::genesis("replica", &validators, accounts)
}

/// The validators' keys, in the order in which they propose at the first height.
fn keys() -> [SecretKey; 4] {
    let set = genesis(5).validator_set().unwrap();
    let of = |round| {
        let proposer = set.proposer(FIRST, Round(round)).address;
        let mut all = (1..=4).map(|n| SecretKey::from_seed([n; 32]));
        all.find(|key| key.address() == proposer).unwrap()
    };
    [of(0), of(1), of(2), of(3)]
}

fn config(key: &SecretKey) -> Config {
    Config {
        key: key.clone(),
        chain: genesis(5).chain_id(),
        genesis_time: genesis(5).time,
        signer: None,
        asks_peers_first: false,
        protocol_max: ledger::protocol::NEWEST,
        timeouts: Timeouts::default(),
        idle: Duration::from_secs(1),
        mempool: mempool::Limits::default(),
        signatures: signature_cache::SignatureCache::new(genesis(5).chain_id()),
    }
}

impl Node {
    fn start(key: &SecretKey) -> Self {
        Self::start_with(key, State::genesis(&genesis(5)).unwrap(), vec![])
    }

    fn start_with(key: &SecretKey, state: State, wal: Vec<WalRecord>) -> Self {
        Self::start_as(key, state, wal, VotingStart::Always)
    }

    fn start_as(key: &SecretKey, state: State, wal: Vec<WalRecord>, voting: VotingStart) -> Self {
        Self::start_by(config(key), state, wal, voting)
    }

    fn start_by(config: Config, state: State, wal: Vec<WalRecord>, voting: VotingStart) -> Self {
        let start = Start {
            state,
            head: None,
            wal,
            voting,
            restored: vec![],
        };
        let mut journal = MemoryJournal::default();
        let (replica, effects) = Replica::start(config, start, NOW, &mut journal).unwrap();
        Self {
            replica,
            journal,
            effects,
        }
    }

    fn is_pausing(&self) -> bool {
        self.replica.phase == HeightPhase::Pausing
    }

    fn step(&mut self, input: Input, now: Now) {
        let effects = self.replica.step(input, now, &mut self.journal).unwrap();
        self.effects.extend(effects);
    }

    fn receive(&mut self, message: &Message, now: Now) {
        let from = SecretKey::from_seed([77; 32]).public_key();
        let message = message.clone();
        self.step(Input::Message { from, message }, now);
    }

    /// A peer reports that it has committed a height.
    fn claim(&mut self, peer: PublicKey, height: u64) {
        let height = Height(height);
        let block = BlockHash([1; 32]);
        let input = Input::PeerHead(PeerHead {
            peer,
            height,
            block,
            proven: true,
        });
        self.step(input, NOW);
    }

    /// The messages sent since the last call.
    fn take_messages(&mut self) -> Vec<Message> {
        let effects = std::mem::take(&mut self.effects);
        let messages = effects.into_iter().filter_map(|effect| match effect {
            Effect::Network(NetworkCommand::Broadcast(message)) => Some(message),
            _ => None,
        });
        messages.collect()
    }

    /// The votes since the last call.
    fn votes(&mut self) -> Vec<(VoteKind, Option<BlockHash>)> {
        let votes = self.take_messages().into_iter().filter_map(|m| match m {
            Message::Vote(v) => Some((v.vote.kind, v.vote.block)),
            _ => None,
        });
        votes.collect()
    }
}

/// The first proposer's proposal.
fn proposal(key: &SecretKey) -> (Message, BlockHash) {
    let messages = Node::start(key).take_messages();
    let found = messages.into_iter().find_map(|m| match &m {
        Message::Proposal(p, _) => Some((m.clone(), p.proposal.block)),
        _ => None,
    });
    found.unwrap()
}

/// A proposal like another one, but by `key`, in another round and at another time.
fn proposed_by(key: &SecretKey, template: &Message, round: u32, time: u64) -> (Message, BlockHash) {
    let Message::Proposal(_, compact) = template else {
        panic!("a proposal");
    };
    let mut compact: CompactBlock = compact.as_ref().clone();
    compact.header.round = Round(round);
    compact.header.time = TimestampMs(time);
    compact.header.proposer = key.address();
    let block = compact.header.hash();
    (proposal_of(key, compact, round, None), block)
}

/// A proposal of any block in any round.
fn proposal_of(key: &SecretKey, block: CompactBlock, round: u32, lock: Option<u32>) -> Message {
    let proposal = BlockProposal {
        height: FIRST,
        round: Round(round),
        block: block.header.hash(),
        proof_of_lock: lock.map(Round),
        proposer: key.address(),
    };
    let signed = SignedProposal {
        proposal,
        signature: proposal.sign(&genesis(5).chain_id(), key),
    };
    Message::Proposal(signed, Box::new(block))
}

fn prevote(key: &SecretKey, round: u32, block: Option<BlockHash>) -> Message {
    let vote = Vote {
        kind: VoteKind::Prevote,
        height: FIRST,
        round: Round(round),
        block,
        validator: key.address(),
    };
    let signature = vote.sign(&genesis(5).chain_id(), key);
    Message::Vote(SignedVote { vote, signature })
}

/// A clock that is a minute slow.
const LATE: Now = Now {
    unix: TimestampMs(NOW.unix.0 - 60_000),
};

#[test]
fn a_node_with_a_slow_clock_votes_only_after_a_quorum_has_accepted_the_block() {
    let [first, second, third, slow] = keys();
    let (message, block) = proposal(&first);
    let mut node = Node::start(&slow);
    node.receive(&message, LATE);
    node.receive(&prevote(&first, 0, Some(block)), LATE);
    node.receive(&prevote(&second, 0, Some(block)), LATE);
    assert_eq!(node.votes(), []);
    node.receive(&prevote(&third, 0, Some(block)), LATE);
    let voted = node.votes();
    assert!(
        voted.contains(&(VoteKind::Precommit, Some(block))),
        "{voted:?}"
    );
}

#[test]
fn a_block_that_was_too_early_is_validated_when_it_is_proposed_again() {
    let [first, .., slow] = keys();
    let (message, block) = proposal(&first);
    let mut node = Node::start(&slow);
    node.receive(&message, LATE);
    assert_eq!(node.votes(), []);
    node.receive(&message, NOW);
    assert_eq!(node.votes(), [(VoteKind::Prevote, Some(block))]);
}

#[test]
fn a_crash_between_a_block_and_its_validation_costs_no_vote() {
    let [first, .., last] = keys();
    let (message, block) = proposal(&first);
    let mut node = Node::start(&last);
    node.receive(&message, NOW);
    let is_block = |record: &WalRecord| matches!(record, WalRecord::Block(_));
    let at = node.journal.records.iter().position(is_block).unwrap();
    let left = node.journal.records[..=at].to_vec();
    let state = State::genesis(&genesis(5)).unwrap();
    let mut again = Node::start_with(&last, state, left);
    assert_eq!(again.votes(), [(VoteKind::Prevote, Some(block))]);
}

#[test]
fn a_proposer_that_proposes_too_much_does_not_affect_others_turns() {
    let [greedy, honest, third, last] = keys();
    let (template, _) = proposal(&greedy);
    let mut node = Node::start(&last);
    for time in 0..40 {
        for round in [0, 4, 8, 12, 1 << 20] {
            let (message, _) = proposed_by(&greedy, &template, round, NOW.unix.0 + time);
            node.receive(&message, NOW);
        }
    }
    // More than a third of the validators are in the next round, so this node follows.
    node.receive(&prevote(&third, 1, None), NOW);
    node.receive(&prevote(&honest, 1, None), NOW);
    node.votes();
    let (message, block) = proposed_by(&honest, &template, 1, NOW.unix.0);
    node.receive(&message, NOW);
    assert_eq!(node.votes(), [(VoteKind::Prevote, Some(block))]);
}

#[test]
fn transactions_that_do_not_match_the_header_are_not_fetched() {
    let [first, .., last] = keys();
    let (message, block) = proposal(&first);
    let Message::Proposal(signed, compact) = &message else {
        panic!("a proposal");
    };
    let mut forged = compact.clone();
    forged.transactions.push(TxId([7; 32]));
    let mut node = Node::start(&last);
    node.receive(&Message::Proposal(*signed, forged), NOW);
    let fetches = |e: &Effect| matches!(e, Effect::Network(NetworkCommand::FetchProposed(_)));
    assert!(!node.effects.iter().any(fetches));
    node.receive(&message, NOW);
    assert_eq!(node.votes(), [(VoteKind::Prevote, Some(block))]);
}

/// Three replicas, including the first proposer, that have committed the first block.
fn after_the_first_block() -> Vec<Node> {
    let mut nodes: Vec<Node> = keys()[..3].iter().map(Node::start).collect();
    for _ in 0..100 {
        let messages: Vec<Message> = nodes.iter_mut().flat_map(Node::take_messages).collect();
        for message in &messages {
            for node in &mut nodes {
                node.receive(message, NOW);
            }
        }
        if nodes.iter().all(|node| !node.journal.blocks.is_empty()) {
            return nodes;
        }
    }
    panic!("three of four commit nothing");
}

/// The first block, its certificate, and a node that has it.
fn committed() -> (Arc<Block>, Certificate, PublicKey) {
    let nodes = after_the_first_block();
    let done = nodes[1].journal.blocks[0].clone();
    let block = Arc::new(done.block.from_own_log());
    (block, done.certificate, keys()[1].public_key())
}

#[test]
fn a_conflicting_vote_after_the_end_of_a_height_is_detected() {
    let mut nodes = after_the_first_block();
    let [first, _, third, fourth] = keys();
    let reported = |node: &mut Node, message: &Message| -> Vec<Address> {
        node.receive(message, NOW);
        let validator = |effect: Effect| match effect {
            Effect::Evidence(evidence) if evidence.verify().is_ok() => Some(evidence.validator),
            _ => None,
        };
        std::mem::take(&mut node.effects)
            .into_iter()
            .filter_map(validator)
            .collect()
    };
    let node = &mut nodes[0];
    let (_, block) = proposal(&first);
    assert_eq!(
        reported(node, &prevote(&third, 0, Some(block))),
        [],
        "the same vote again"
    );
    assert_eq!(
        reported(node, &prevote(&fourth, 0, None)),
        [],
        "its first vote"
    );
    assert_eq!(reported(node, &prevote(&third, 0, None)), [third.address()]);
    // This node's own key is used on another machine.
    assert_eq!(reported(node, &prevote(&first, 0, None)), [first.address()]);
}

#[test]
fn a_replica_that_has_diverged_signs_nothing() {
    let [.., last] = keys();
    let spoilt = State::genesis(&genesis(6)).unwrap();
    let mut node = Node::start_with(&last, spoilt, vec![]);
    let (block, certificate, peer) = committed();
    let blocks = vec![(block, certificate)];
    let timers = |node: &Node| -> Vec<Timer> {
        let timer = |e: &Effect| match e {
            Effect::SetTimer(timer, _) => Some(*timer),
            _ => None,
        };
        node.effects.iter().filter_map(timer).collect()
    };
    let before = timers(&node);
    assert!(!before.is_empty() && node.replica.is_voting());
    node.claim(peer, 9);
    node.step(Input::Blocks { peer, blocks }, NOW);
    let alarmed = |e: &Effect| matches!(e, Effect::Alarm(Alarm::Diverged { reason, .. }) if reason.contains("root"));
    assert!(node.effects.iter().any(alarmed), "{:?}", node.effects);
    let keeps_state = |e: &Effect| matches!(e, Effect::Diverged(own) if own.height() == Height(1));
    assert!(node.effects.iter().any(keeps_state), "{:?}", node.effects);
    assert!(!node.replica.is_voting());
    let [first, second, third, _] = keys();
    let (message, block) = proposal(&first);
    node.receive(&message, NOW);
    for key in [first, second, third] {
        node.receive(&prevote(&key, 0, Some(block)), NOW);
    }
    for timer in before {
        node.step(Input::Timer(timer), NOW);
    }
    assert_eq!(node.take_messages(), []);
}

/// Whichever machine signs first, this node's log contains only its own votes.
#[test]
fn a_validator_whose_key_is_also_used_elsewhere_can_restart_from_its_log() {
    let [first, .., last] = keys();
    let (message, block) = proposal(&first);
    let elsewhere = [
        prevote(&last, 0, None),
        prevote(&last, 0, Some(BlockHash([7; 32]))),
        prevote(&last, 1, None),
    ];
    for votes_arrive_first in [true, false] {
        let mut node = Node::start(&last);
        let receive_votes =
            |node: &mut Node| elsewhere.iter().for_each(|vote| node.receive(vote, NOW));
        if votes_arrive_first {
            receive_votes(&mut node);
        }
        node.receive(&message, NOW);
        if !votes_arrive_first {
            receive_votes(&mut node);
        }
        let voted = node.votes();
        assert_eq!(voted, [(VoteKind::Prevote, Some(block))]);
        let state = State::genesis(&genesis(5)).unwrap();
        let mut again = Node::start_with(&last, state, node.journal.records.clone());
        let differs = |vote: &(VoteKind, Option<BlockHash>)| !voted.contains(vote);
        assert!(
            !again.votes().iter().any(differs),
            "it votes differently than before"
        );
    }
}

#[test]
fn votes_of_another_machine_in_a_set_do_not_prevent_a_restart() {
    let [first, second, third, last] = keys();
    let single = [&last, &second, &third].map(|key| match prevote(key, 1, None) {
        Message::Vote(vote) => vote,
        other => panic!("{other:?} is not a vote"),
    });
    let mut node = Node::start(&last);
    node.receive(&Message::RoundSkipped(VoteSet(single.to_vec())), NOW);
    let (template, _) = proposal(&first);
    let (message, block) = proposed_by(&second, &template, 1, NOW.unix.0);
    node.receive(&message, NOW);
    let voted = node.votes();
    assert!(
        voted.contains(&(VoteKind::Prevote, Some(block))),
        "{voted:?}"
    );
    let state = State::genesis(&genesis(5)).unwrap();
    Node::start_with(&last, state, node.journal.records.clone());
}
