//! Connects network cores as their links say, and checks who gets which message, and how often.

use super::{
    repair::{STUCK_AFTER, STUCK_PAUSE_MAX},
    *,
};
use crate::{NetworkCore, NetworkEffect, NetworkInput, PeerLink, Transmission, peers::tests::link};
use ledger::{
    certificate::{BlockProposal, CommitSignature, Vote, VoteKind},
    codec,
    hash::{BlockHash, ChainId},
    keys::Signature,
    test_chain::{header, key, keys, validator_set},
    units::Round,
    validators::VALIDATORS_MAX,
};
use replica::{
    NetworkCommand,
    message::{CompactBlock, SignedProposal},
};
use std::collections::VecDeque;

const BLOCK: BlockHash = BlockHash([9; 32]);

fn public(node: u8) -> PublicKey {
    key(node).public_key()
}

/// Nodes 1 to 4 are the validators. Cores do not verify, so signatures are left blank.
fn sets() -> ValidatorSets {
    let set = validator_set(&keys(1, 4));
    ValidatorSets {
        current: set.clone(),
        next: set.clone(),
        after_next: set,
    }
}

fn vote(node: u8, block: Option<BlockHash>) -> Message {
    let vote = Vote {
        kind: VoteKind::Precommit,
        height: Height(1),
        round: Round(0),
        block,
        validator: key(node).address(),
    };
    let signature = Signature([0; 64]);
    Message::Vote(SignedVote { vote, signature })
}

fn proposal() -> Message {
    let proposal = BlockProposal {
        height: Height(1),
        round: Round(0),
        block: BLOCK,
        proof_of_lock: None,
        proposer: key(1).address(),
    };
    let compact = CompactBlock {
        header: header(ChainId([1; 32]), 1, &keys(1, 4)),
        transactions: Vec::new(),
        parent_certificate: None,
    };
    let signature = Signature([0; 64]);
    let signed = SignedProposal {
        proposal,
        signature,
    };
    Message::Proposal(signed, Box::new(compact))
}

fn certificate() -> Certificate {
    let signed = |node| CommitSignature {
        validator: key(node).address(),
        signature: Signature([0; 64]),
    };
    Certificate {
        height: Height(1),
        round: Round(0),
        block: BLOCK,
        signatures: [1, 2, 3].map(signed).into(),
    }
}

#[derive(Default)]
struct Routers {
    cores: BTreeMap<u8, NetworkCore>,
    links: BTreeMap<u8, Vec<PeerLink>>,
    effects: VecDeque<(u8, NetworkEffect)>,
    /// Each copy that has arrived at a node.
    arrived: Vec<(u8, Message)>,
    greetings: usize,
    now: Duration,
}

impl Routers {
    fn new(links: &[(u8, u8)]) -> Self {
        let mut routers = Self::default();
        links.iter().for_each(|(a, b)| routers.connect(*a, *b));
        routers
    }

    fn all_validators() -> Self {
        Self::new(&[(1, 2), (1, 3), (1, 4), (2, 3), (2, 4), (3, 4)])
    }

    fn connect(&mut self, a: u8, b: u8) {
        self.add_link(a, b);
        self.add_link(b, a);
        self.finish_greetings();
    }

    fn finish_greetings(&mut self) {
        self.settle();
        while self
            .cores
            .values()
            .any(|core| core.router.has_due_greetings)
        {
            self.wait(GREETING_PAUSE);
        }
    }

    fn add_link(&mut self, node: u8, peer: u8) {
        if let std::collections::btree_map::Entry::Vacant(entry) = self.cores.entry(node) {
            entry.insert(NetworkCore::new(key(node), ChainId([1; 32])));
            let begin = NetworkInput::Begin {
                height: Height(0),
                sets: sets(),
                incarnation: 1,
            };
            self.step(node, begin);
        }
        let number = self.links.values().map(Vec::len).sum::<usize>() as u64;
        let links = self.links.entry(node).or_default();
        links.push(PeerLink {
            stream: Some(number),
            ..link(peer)
        });
        self.step(node, NetworkInput::Peers(self.links[&node].clone()));
    }

    fn step(&mut self, node: u8, input: NetworkInput) {
        let effects = self.cores.get_mut(&node).unwrap().step(input, self.now);
        self.effects
            .extend(effects.into_iter().map(|effect| (node, effect)));
    }

    fn broadcast(&mut self, node: u8, message: &Message) {
        self.step(
            node,
            NetworkInput::Command(NetworkCommand::Broadcast(message.clone())),
        );
        self.settle();
    }

    /// A message that its signer sends to one node only.
    fn whisper(&mut self, from: u8, to: u8, message: &Message) {
        self.deliver(from, to, &Packet::Message(message.clone()));
        self.settle();
    }

    fn commit(&mut self, node: u8) {
        self.step(node, NetworkInput::Committed(certificate(), sets()));
        self.settle();
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        for node in Vec::from_iter(self.cores.keys().copied()) {
            self.step(node, NetworkInput::Tick);
        }
        self.settle();
    }

    fn settle(&mut self) {
        let number = |key: &PublicKey| (1..).find(|node| public(*node) == *key).unwrap();
        while let Some((from, effect)) = self.effects.pop_front() {
            match effect {
                NetworkEffect::Route(Route::Direct(peers, packets)) => {
                    for to in peers.iter().map(number) {
                        packets
                            .iter()
                            .for_each(|packet| self.deliver(from, to, packet));
                    }
                }
                NetworkEffect::Route(Route::Greeting(to, needs)) => {
                    self.ask(from, number(&to), &needs)
                }
                NetworkEffect::Transmit(to, Transmission::Packet(packet)) => {
                    self.deliver(from, number(&to), &packet);
                }
                NetworkEffect::Transmit(to, Transmission::Probe(probe)) => {
                    self.step(from, NetworkInput::Acknowledged { from: to, probe });
                }
                _ => {}
            }
        }
    }

    fn ask(&mut self, from: u8, to: u8, needs: &Needs) {
        self.greetings += 1;
        let links = self.links.get_mut(&to).unwrap();
        let link = links.iter_mut().find(|link| link.key == public(from));
        link.unwrap().needs = Some(Needs::decode(&needs.encode()).unwrap().into());
        self.step(to, NetworkInput::Peers(self.links[&to].clone()));
    }

    fn deliver(&mut self, from: u8, to: u8, packet: &Packet) {
        let packet = Packet::decode(&codec::encode(packet)).unwrap();
        if let Packet::Message(message) = &packet {
            // A node's filter passes the first copy.
            let is_copy = self.arrived.contains(&(to, message.clone()));
            self.arrived.push((to, message.clone()));
            if is_copy {
                return;
            }
        }
        self.step(
            to,
            NetworkInput::Packet {
                from: public(from),
                packet,
            },
        );
    }

    fn receivers(&self, message: &Message) -> Vec<u8> {
        let copies = self
            .arrived
            .iter()
            .filter(|(_, arrived)| arrived == message);
        let mut nodes: Vec<u8> = copies.map(|(node, _)| *node).collect();
        nodes.sort_unstable();
        nodes
    }
}

#[test]
fn a_vote_reaches_each_validator_once_and_nobody_else() {
    let mut routers = Routers::all_validators();
    routers.connect(1, 5);
    routers.connect(2, 5);
    routers.broadcast(1, &vote(1, None));
    assert_eq!(routers.receivers(&vote(1, None)), [2, 3, 4]);
}

#[test]
fn a_proposal_with_too_many_signatures_does_not_decode() {
    let Message::Proposal(signed, mut block) = proposal() else {
        unreachable!()
    };
    let signature = certificate().signatures.remove(0);
    for (count, fits) in [(VALIDATORS_MAX, true), (VALIDATORS_MAX + 1, false)] {
        block.parent_certificate = Some(Certificate {
            signatures: vec![signature; count],
            ..certificate()
        });
        let packet = Packet::Message(Message::Proposal(signed, block.clone()));
        assert_eq!(Packet::decode(&codec::encode(&packet)).is_ok(), fits);
    }
}

#[test]
fn a_validator_that_is_down_causes_no_relays() {
    let mut routers = Routers::new(&[(1, 2), (1, 3), (2, 3)]);
    routers.broadcast(1, &vote(1, None));
    assert_eq!(routers.receivers(&vote(1, None)), [2, 3]);
    assert_eq!(routers.cores[&2].attestation_receivers(&public(1)), []);
}

#[test]
fn votes_cross_missing_links_also_through_nodes_without_a_vote() {
    let mut routers = Routers::new(&[(1, 2), (2, 3), (3, 5), (5, 6), (6, 4)]);
    routers.broadcast(1, &vote(1, None));
    routers.broadcast(4, &vote(4, None));
    assert_eq!(routers.receivers(&vote(1, None)), [2, 3, 4, 5, 6]);
    assert_eq!(routers.receivers(&vote(4, None)), [1, 2, 3, 5, 6]);
    for (relay, next) in [(2, 3), (3, 5), (5, 6), (6, 4)] {
        let receivers = routers.cores[&relay].attestation_receivers(&public(1));
        assert!(
            receivers
                .iter()
                .any(|one| one.address() == key(next).address()),
            "{relay}"
        );
    }
}

#[test]
fn a_new_link_gets_what_was_sent_before() {
    let mut routers = Routers::new(&[(1, 2)]);
    routers.broadcast(1, &proposal());
    routers.connect(1, 3);
    assert_eq!(routers.receivers(&proposal()), [2, 3]);
}

#[test]
fn a_stuck_validator_gets_the_votes_and_the_block_that_it_was_denied() {
    let mut routers = Routers::all_validators();
    routers.whisper(1, 2, &vote(1, None));
    routers.broadcast(3, &vote(3, None));
    routers.wait(STUCK_AFTER / 2);
    assert_eq!(routers.receivers(&vote(1, None)), [2]);
    (0..2).for_each(|_| routers.wait(STUCK_PAUSE_MAX));
    let receivers = routers.receivers(&vote(1, None));
    assert!(receivers.contains(&3) && receivers.contains(&4));

    routers.whisper(1, 2, &proposal());
    routers.commit(2);
    (0..2).for_each(|_| routers.wait(STUCK_PAUSE_MAX));
    assert!(routers.receivers(&proposal()).contains(&3));
}

#[test]
fn a_proposal_is_not_sent_again_while_it_may_still_wait_on_a_link() {
    let mut routers = Routers::all_validators();
    let command = NetworkCommand::Broadcast(proposal());
    routers.step(1, NetworkInput::Command(command));
    routers.effects.clear();
    (2..=4).for_each(|node| routers.broadcast(node, &vote(node, None)));
    routers.wait(STUCK_AFTER);
    assert!(routers.receivers(&proposal()).is_empty());
    (0..3).for_each(|_| routers.wait(STUCK_PAUSE_MAX));
    assert!(routers.receivers(&proposal()).contains(&3));
}

#[test]
fn a_stuck_validator_gets_a_block_that_it_has_when_it_is_proposed_again() {
    let mut routers = Routers::all_validators();
    let mut again = proposal();
    if let Message::Proposal(SignedProposal { proposal, .. }, _) = &mut again {
        (proposal.round, proposal.proof_of_lock) = (Round(4), Some(Round(0)));
    }
    routers.broadcast(1, &proposal());
    routers.whisper(1, 2, &again);
    (0..3).for_each(|_| routers.wait(STUCK_PAUSE_MAX));
    assert!(routers.receivers(&again).contains(&3));
    assert_eq!(routers.receivers(&proposal()), [2, 3, 4]);
}

#[test]
fn a_second_vote_becomes_known_although_it_delays_nothing() {
    for is_late in [false, true] {
        let mut routers = Routers::all_validators();
        (2..=4).for_each(|node| routers.broadcast(node, &vote(node, Some(BLOCK))));
        routers.whisper(1, 3, &vote(1, Some(BLOCK)));
        if is_late {
            routers.commit(2);
        }
        routers.whisper(1, 2, &vote(1, None));
        if !is_late {
            routers.commit(2);
        }
        routers.commit(3);
        assert!(routers.receivers(&vote(1, None)).contains(&3));
        assert_eq!(routers.receivers(&vote(1, Some(BLOCK))), [3]);
    }
}

#[test]
fn strangers_get_votes_only_while_they_are_few_and_not_again_at_once() {
    let mut routers = Routers::new(&[(1, 2)]);
    let greedy = Needs {
        signers: [(key(1).address(), 0)].into(),
        ..Needs::default()
    };
    (10..18).for_each(|stranger| routers.connect(1, stranger));
    (10..18).for_each(|stranger| routers.ask(stranger, 1, &greedy));
    routers.finish_greetings();
    routers.broadcast(1, &vote(1, None));
    let copies = |routers: &Routers, node| {
        let receivers = routers.receivers(&vote(1, None));
        receivers.iter().filter(|to| **to == node).count()
    };
    assert_eq!([2, 10, 17].map(|node| copies(&routers, node)), [1; 3]);
    routers.connect(1, 18);
    routers.ask(18, 1, &greedy);
    let stuck = Packet::Holds(crate::HeldSummary {
        height: Height(1),
        ..Default::default()
    });
    for stranger in [10, 10, 10, 18] {
        routers.deliver(stranger, 1, &stuck);
    }
    routers.settle();
    assert_eq!([10, 18].map(|node| copies(&routers, node)), [2, 0]);
    // The ninth may be the only relay, so it gets its turn while the height is stuck.
    routers.broadcast(1, &proposal());
    for _ in 0..8 {
        routers.wait(STUCK_PAUSE_MAX);
        routers.ask(18, 1, &greedy);
        routers.deliver(18, 1, &stuck);
        routers.settle();
    }
    assert!(copies(&routers, 18) > 0);
}

#[test]
fn a_validator_that_is_still_dialling_asks_for_no_votes_and_recruits_no_relays() {
    let mut routers = Routers::default();
    let mut greetings = Vec::new();
    for (a, b) in [(1, 2), (1, 3), (1, 4), (2, 3), (2, 4), (3, 4)] {
        routers.add_link(a, b);
        routers.add_link(b, a);
        routers.wait(GREETING_PAUSE);
        greetings.push(routers.greetings);
    }
    routers.finish_greetings();
    assert_eq!(greetings, [0, 0, 3, 3, 6, 12]);
    assert_eq!(routers.greetings, 4 * 3);
}

#[test]
fn sentries_ask_only_the_sentry_of_each_validator() {
    let mut routers = Routers::new(&[(1, 5), (2, 6), (3, 7), (4, 8)]);
    for (a, b) in [(5, 6), (5, 7), (5, 8), (6, 7), (6, 8), (7, 8)] {
        routers.connect(a, b);
    }
    routers.broadcast(1, &vote(1, None));
    assert_eq!(routers.receivers(&vote(1, None)), [2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn a_stuck_validator_asks_ever_less_often_and_only_rarely_for_votes_that_it_holds() {
    let mut routers = Routers::all_validators();
    routers.broadcast(1, &proposal());
    routers.broadcast(1, &vote(1, None));
    let (mut pauses, mut copies) = (Vec::new(), Vec::new());
    for _ in 0..5 {
        let pause = routers.cores[&2].router.stuck.due.unwrap() - routers.now;
        pauses.push(pause.as_millis());
        routers.wait(pause);
        copies.push(routers.receivers(&vote(1, None)).len());
    }
    assert_eq!(pauses, [250, 500, 1000, 2000, 2000]);
    assert_eq!(routers.receivers(&proposal()), [2, 3, 4]);
    assert_eq!(copies[..3], [3; 3]);
    assert!(copies[3] > 3 && copies[4] == copies[3], "{copies:?}");
}

#[test]
fn two_validators_that_claim_a_link_do_not_keep_sentries_from_asking_each_other() {
    let mut routers = Routers::new(&[(1, 5), (5, 6), (6, 4), (2, 5), (3, 5)]);
    for faulty in [2, 3] {
        routers.ask(faulty, 5, &Needs::default());
    }
    routers.finish_greetings();
    routers.broadcast(4, &vote(4, None));
    assert!(routers.receivers(&vote(4, None)).contains(&1));
}
