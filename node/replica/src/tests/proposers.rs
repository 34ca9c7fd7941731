//! Checks that a malicious proposer cannot harm the others for longer than its own turn, in whatever order it proposes blocks, and
//! however large, expensive or far in the future they are.

use super::*;
use ledger::{
    block::transaction_ids_hash, test_chain, transaction::Operation, untrusted::Untrusted,
};

/// Delivers every message to every node. If there are no messages, all timers expire.
fn play(nodes: &mut [Node], turns: usize, now: Now) {
    let mut timers: Vec<Vec<Timer>> = nodes.iter().map(|_| vec![]).collect();
    for _ in 0..turns {
        let mut messages = vec![];
        for (node, timers) in nodes.iter_mut().zip(&mut timers) {
            for effect in std::mem::take(&mut node.effects) {
                match effect {
                    Effect::Network(NetworkCommand::Broadcast(message)) => messages.push(message),
                    Effect::SetTimer(Timer::Announce, _) => {}
                    Effect::SetTimer(timer, _) => timers.push(timer),
                    _ => {}
                }
            }
        }
        if messages.is_empty() {
            for (node, timers) in nodes.iter_mut().zip(&mut timers) {
                for timer in std::mem::take(timers) {
                    node.step(Input::Timer(timer), now);
                }
            }
        }
        for message in &messages {
            for node in nodes.iter_mut() {
                node.receive(message, now);
            }
        }
    }
}

fn heights(nodes: &[Node]) -> Vec<u64> {
    let heights = nodes.iter().map(|n| n.replica.state().height().0);
    heights.collect()
}

fn block_of(message: &Message) -> CompactBlock {
    match message {
        Message::Proposal(_, block) => block.as_ref().clone(),
        _ => panic!("a proposal"),
    }
}

/// Three blocks of the first proposer for its first round. It also proposes one of them for a later round first, so a node that receives
/// the messages in this order has no room for the third block.
fn too_many(proposer: &SecretKey) -> ([Message; 4], BlockHash) {
    let (template, _) = proposal(proposer);
    let at = |time| proposed_by(proposer, &template, 0, NOW.unix.0 + time);
    let (first, _) = at(2);
    let (second, _) = at(1);
    let (third, block) = at(0);
    let later = proposal_of(proposer, block_of(&first), 4, None);
    ([later, first, second, third], block)
}

#[test]
fn proposals_in_two_orders_and_one_vote_do_not_stop_the_chain() {
    let [malicious, second, third, fourth] = keys();
    let (messages, block) = too_many(&malicious);
    for victim_hears_all in [true, false] {
        let mut nodes = [&second, &third, &fourth].map(Node::start);
        let [victim, others @ ..] = &mut nodes;
        let vote = prevote(&malicious, 0, Some(block));
        for node in others {
            node.receive(&messages[3], NOW);
            node.receive(&vote, NOW);
        }
        for message in &messages[..3] {
            victim.receive(message, NOW);
        }
        if victim_hears_all {
            victim.receive(&messages[3], NOW);
            victim.receive(&vote, NOW);
        }
        play(&mut nodes, 400, NOW);
        let heights = heights(&nodes);
        assert!(heights.iter().all(|h| *h > 2), "{heights:?}");
    }
}

#[test]
fn a_block_that_had_no_room_is_validated_when_a_quorum_wants_it() {
    let [malicious, second, third, last] = keys();
    let (messages, block) = too_many(&malicious);
    let mut node = Node::start(&last);
    for message in &messages {
        node.receive(message, NOW);
    }
    assert_eq!(node.votes().len(), 1, "for the first");
    for key in [&malicious, &second, &third] {
        node.receive(&prevote(key, 0, Some(block)), NOW);
    }
    assert_eq!(node.votes(), [(VoteKind::Precommit, Some(block))]);
}

/// This validator has proposed invalid blocks, and then failed twice.
#[test]
fn a_block_of_a_proposer_of_invalid_ones_needs_a_quorum() {
    let keys = keys();
    let [malicious, second, third, last] = &keys;
    let (message, block) = proposal(malicious);
    let mut node = Node::start(last);
    let set = node.replica.state.next_validators().clone();
    let proposers = &mut node.replica.proposers;
    let is_its_turn = |height: &u64| {
        let proposer = set.proposer(Height(*height), Round(0));
        proposer.address == malicious.address()
    };
    for height in (10..).filter(is_its_turn).take(2) {
        proposers.record_invalid_block(malicious.address());
        let failed = Header {
            round: Round(1),
            ..test_chain::header(genesis(5).chain_id(), height, &keys)
        };
        proposers.committed(&failed, &set);
    }
    node.receive(&message, NOW);
    assert_eq!(node.votes(), []);
    for key in [malicious, second, third] {
        node.receive(&prevote(key, 0, Some(block)), NOW);
    }
    assert!(node.votes().contains(&(VoteKind::Prevote, Some(block))));
}

#[test]
fn a_block_from_the_future_needs_a_real_lock_and_not_a_claimed_one() {
    let [malicious, second, third, last] = keys();
    let (template, _) = proposal(&malicious);
    let next_year = NOW.unix.0 + 365 * 86_400_000;
    let (fresh, block) = proposed_by(&malicious, &template, 0, next_year);
    let locked = |round, lock| proposal_of(&malicious, block_of(&fresh), round, Some(lock));
    let mut node = Node::start(&last);
    for message in [&locked(0, 5), &locked(0, 0), &fresh] {
        node.receive(message, NOW);
    }
    // More than a third of the validators are in the proposer's next round, so this node follows.
    node.receive(&prevote(&second, 4, None), NOW);
    node.receive(&prevote(&third, 4, None), NOW);
    node.receive(&locked(4, 2), NOW);
    assert_eq!(node.votes(), []);
    for key in [&malicious, &second, &third] {
        node.receive(&prevote(key, 2, Some(block)), NOW);
    }
    assert_eq!(node.votes(), [(VoteKind::Prevote, Some(block))]);
}

#[test]
fn clocks_that_are_all_set_back_do_not_stop_the_chain() {
    let mut nodes = keys().each_ref().map(Node::start);
    play(&mut nodes, 100, NOW);
    let before = heights(&nodes);
    play(&mut nodes, 400, LATE);
    let after = heights(&nodes);
    let went_on = before.iter().zip(&after).all(|(b, a)| *b > 0 && *a > b + 2);
    assert!(went_on, "{before:?}, then {after:?}");
}

/// Transactions of a quarter of a megabyte each that are after a gap, so that a proposer needs only to send their ids.
fn large_transactions(count: u64) -> Vec<VerifiedTransaction> {
    let put = |key| Operation::Put {
        space: "s".into(),
        key: vec![key],
        value: vec![key; 62 << 10],
        expected: None,
    };
    let transaction = |nonce| {
        let chain = genesis(5).chain_id();
        let operations = (0..4).map(put).collect();
        let signed = test_chain::signed(chain, &alice(), nonce, u64::MAX, operations);
        Untrusted::new(signed).verify(&chain).unwrap()
    };
    (1..=count).map(transaction).collect()
}

#[test]
fn a_proposer_cannot_make_others_write_invalid_blocks_to_disk() {
    let [malicious, .., last] = keys();
    let (template, _) = proposal(&malicious);
    // All of them exceed the size of a block, half of them do not.
    let transactions = large_transactions(12);
    for count in [12, 6] {
        let mut node = Node::start(&last);
        let sent = Input::ValidatorTransactions {
            transactions: transactions.clone(),
            epoch: Height::GENESIS,
        };
        node.step(sent, NOW);
        assert_eq!(node.replica.mempool().count(), 12);
        for (round, time) in [(8, 0), (8, 1), (4, 0), (4, 1), (0, 0), (0, 1)] {
            let mut block = block_of(&template);
            block.transactions = transactions.iter().take(count).map(|t| t.id()).collect();
            block.header.transaction_ids = transaction_ids_hash(block.transactions.iter().copied());
            block.header.round = Round(round);
            block.header.time = TimestampMs(NOW.unix.0 + time);
            node.receive(&proposal_of(&malicious, block, round, None), NOW);
        }
        assert_eq!(node.votes(), [(VoteKind::Prevote, None)]);
        let is_block = |r: &&WalRecord| matches!(r, WalRecord::Block(_));
        assert_eq!(node.journal.records.iter().filter(is_block).count(), 0);
    }
}

#[test]
fn a_block_for_a_later_round_is_executed_when_that_round_comes() {
    let [malicious, second, third, last] = keys();
    let (template, _) = proposal(&malicious);
    let (message, block) = proposed_by(&malicious, &template, 4, NOW.unix.0);
    let mut node = Node::start(&last);
    node.receive(&message, NOW);
    let validated = |r: &WalRecord| matches!(r, WalRecord::Validated { .. });
    assert!(!node.journal.records.iter().any(validated));
    node.receive(&prevote(&second, 4, None), NOW);
    node.receive(&prevote(&third, 4, None), NOW);
    assert_eq!(node.votes(), [(VoteKind::Prevote, Some(block))]);
}

#[test]
fn a_validator_with_two_thirds_of_the_power_publishes_its_blocks() {
    let [strong, follower, ..] = keys();
    let mut genesis = genesis(5);
    for validator in &mut genesis.validators {
        let is_strong = validator.public_key == strong.public_key();
        validator.power = Power(if is_strong { 100 } else { 1 });
    }
    let state = State::genesis(&genesis).unwrap();
    let start = |key| Node::start_with(key, state.clone(), vec![]);
    let mut nodes = [start(&strong), start(&follower)];
    play(&mut nodes, 100, NOW);
    // This test does not support block sync, so the follower's blocks must come from proposals.
    let heights = heights(&nodes);
    assert!(heights.iter().all(|h| *h > 2), "{heights:?}");
}
