//! How a node that is behind catches up with the others.

use super::*;

/// Four replicas that have committed three blocks, and all messages that they sent.
fn three_blocks() -> (Vec<Node>, Vec<Message>) {
    let mut nodes: Vec<Node> = keys().iter().map(Node::start).collect();
    let mut all = vec![];
    while nodes.iter().any(|node| node.journal.blocks.len() < 3) {
        let messages: Vec<Message> = nodes.iter_mut().flat_map(Node::take_messages).collect();
        for node in &mut nodes {
            messages
                .iter()
                .for_each(|message| node.receive(message, NOW));
            if messages.is_empty() {
                let next = node.replica.next_height();
                node.step(Input::Timer(Timer::Idle(next)), NOW);
            }
        }
        all.extend(messages);
    }
    (nodes, all)
}

/// A node that got the first block, the messages of the third height, and the others' blocks.
fn one_height_late() -> (Node, Vec<Message>, Vec<CommittedBlock>) {
    let (others, messages) = three_blocks();
    let blocks = others[0].journal.blocks.clone();
    let is_of_third = |message: &Message| message.height() == Height(3);
    let of_third = messages.into_iter().filter(is_of_third).collect();
    let [first, .., last] = keys();
    let mut node = Node::start(&last);
    node.claim(first.public_key(), 1);
    give(&mut node, &first, &blocks[0]);
    assert_eq!(node.replica.state.height(), Height(1));
    (node, of_third, blocks)
}

fn give(node: &mut Node, from: &SecretKey, block: &CommittedBlock) {
    node.step(
        Input::Timer(Timer::BlockSync(node.replica.next_height())),
        NOW,
    );
    let peer = from.public_key();
    let certificate = block.certificate.clone();
    let blocks = vec![(Arc::new(block.block.clone().from_own_log()), certificate)];
    node.step(Input::Blocks { peer, blocks }, NOW);
}

#[test]
fn messages_of_the_height_after_the_next_are_kept_during_a_pause() {
    let (mut node, of_third, blocks) = one_height_late();
    assert!(node.is_pausing());
    of_third
        .iter()
        .for_each(|message| node.receive(message, NOW));
    node.step(Input::Timer(Timer::Idle(Height(2))), NOW);
    assert!(!node.is_pausing());
    let [first, ..] = keys();
    node.claim(first.public_key(), 2);
    give(&mut node, &first, &blocks[1]);
    assert_eq!(node.replica.state.height(), Height(3));
}

#[test]
fn a_late_node_asks_for_a_block_as_soon_as_others_have_finished_it() {
    let (mut node, of_third, _) = one_height_late();
    let asked = |node: &mut Node| -> Vec<Height> {
        let height = |effect: Effect| match effect {
            Effect::Network(NetworkCommand::FetchBlocks(MissingBlocks {
                from: height, ..
            })) => Some(height),
            _ => None,
        };
        let effects = std::mem::take(&mut node.effects);
        effects.into_iter().filter_map(height).collect()
    };
    asked(&mut node);
    of_third
        .iter()
        .for_each(|message| node.receive(message, NOW));
    let mut heights = asked(&mut node);
    heights.dedup();
    assert_eq!(heights, [Height(2)]);
}

/// A key is used on two machines. This node receives the votes of only one of them. The other one's vote is in the next block's
/// certificate.
#[test]
fn a_conflicting_vote_in_a_certificate_is_detected() {
    let (mut node, _, blocks) = one_height_late();
    let next = &blocks[1];
    let certificate = next.block.parent_certificate.clone().unwrap();
    let signed = |key: &SecretKey| {
        let mut signatures = certificate.signatures.iter();
        signatures.any(|s| s.validator == key.address())
    };
    let [first, .., own] = keys();
    let guilty = keys()
        .into_iter()
        .find(|key| signed(key) && key.address() != own.address());
    let guilty = guilty.unwrap();
    let vote = Vote {
        block: None,
        ..certificate.vote(guilty.address())
    };
    let signature = vote.sign(&genesis(5).chain_id(), &guilty);
    node.receive(&Message::Vote(SignedVote { vote, signature }), NOW);
    node.effects.clear();

    node.step(Input::Timer(Timer::Idle(Height(2))), NOW);
    node.claim(first.public_key(), 2);
    give(&mut node, &first, next);
    assert_eq!(node.replica.state.height(), Height(2));
    let reported = node.effects.iter().find_map(|effect| match effect {
        Effect::Evidence(evidence) => Some((evidence.validator, evidence.verify())),
        _ => None,
    });
    assert_eq!(reported, Some((guilty.address(), Ok(()))));
}

/// A key is used on two machines, one of which is behind the others.
#[test]
fn two_conflicting_votes_that_both_come_late_are_detected() {
    let [.., signer, own] = keys();
    let (block, certificate, peer) = committed();
    let mut node = Node::start(&own);
    node.claim(peer, 9);
    let blocks = vec![(block, certificate)];
    node.step(Input::Blocks { peer, blocks }, NOW);
    assert_eq!(node.replica.state().height(), FIRST);
    let is_evidence = |effect: &Effect| matches!(effect, Effect::Evidence(_));
    node.receive(&prevote(&signer, 0, None), NOW);
    assert!(!node.effects.iter().any(is_evidence));
    node.receive(&prevote(&signer, 0, Some(BlockHash([7; 32]))), NOW);
    assert!(node.effects.iter().any(is_evidence));
}

#[test]
fn a_node_that_kept_up_waits_for_the_votes_that_are_on_their_way() {
    let (_, messages) = three_blocks();
    let of_height = |height| {
        let own = keys()[3].address();
        let is_own = move |m: &Message| matches!(m, Message::Vote(v) if v.vote.validator == own);
        let all = messages.iter();
        all.filter(move |m| m.height() == Height(height) && !is_own(m))
    };
    let mut node = Node::start(&keys()[3]);
    of_height(1).for_each(|message| node.receive(message, NOW));
    assert_eq!(node.replica.state.height(), Height(1));
    node.claim(keys()[0].public_key(), 1);
    node.step(Input::Timer(Timer::Idle(Height(2))), NOW);
    node.effects.clear();
    of_height(3).for_each(|message| node.receive(message, NOW));
    let is_request =
        |effect: &Effect| matches!(effect, Effect::Network(NetworkCommand::FetchBlocks(_)));
    assert!(!node.effects.iter().any(is_request));
}

/// The first heights of the requests for blocks since the last call.
fn requested(node: &mut Node) -> Vec<u64> {
    let height = |effect: Effect| match effect {
        Effect::Network(NetworkCommand::FetchBlocks(MissingBlocks { from: height, .. })) => {
            Some(height.0)
        }
        _ => None,
    };
    node.effects.drain(..).filter_map(height).collect()
}

#[test]
fn a_message_far_ahead_makes_a_node_ask_for_blocks_at_once() {
    let (_, of_third, _) = one_height_late();
    let mut node = Node::start(&keys()[3]);
    assert!(requested(&mut node).is_empty());
    node.receive(&of_third[0], NOW);
    assert_eq!(requested(&mut node), [1]);
}

/// Answers in the name of the first validator. Returns the first heights of the next requests.
fn answer(node: &mut Node, blocks: &[CommittedBlock]) -> Vec<u64> {
    let fetched = |b: &CommittedBlock| {
        let block = b.block.clone().from_own_log();
        (Arc::new(block), b.certificate.clone())
    };
    let peer = keys()[0].public_key();
    let blocks = blocks.iter().map(fetched).collect();
    node.step(Input::Blocks { peer, blocks }, NOW);
    requested(node)
}

#[test]
fn the_sender_of_a_batch_is_asked_again_until_it_has_at_most_one_block() {
    let (others, _) = three_blocks();
    let peer = keys()[0].public_key();
    let blocks = &others[0].journal.blocks;
    for further in [0, 1] {
        let mut node = Node::start(&keys()[3]);
        node.claim(peer, 2);
        assert_eq!(requested(&mut node), [1]);
        assert_eq!(answer(&mut node, &blocks[..2]), [3]);
        assert!(answer(&mut node, &blocks[2..2 + further]).is_empty());
        assert_eq!(node.replica.state.height().0, 2 + further as u64);
    }
}
