//! Blocks from block sync: one whose certificate proves nothing is rejected.

use super::*;
use inputs::peer_blocks::QueuedBlock;

#[test]
fn a_block_counts_only_when_a_quorum_has_signed_it() {
    let (block, certificate, peer) = committed();
    let [.., last] = keys();
    let synced = |signatures| {
        let certificate = Certificate {
            signatures,
            ..certificate.clone()
        };
        let mut node = Node::start(&last);
        let blocks = vec![(block.clone(), certificate)];
        node.claim(peer, 9);
        node.step(Input::Blocks { peer, blocks }, NOW);
        let is_fault = |e: &Effect| matches!(e, Effect::Fault { .. });
        let refused = node.effects.iter().any(is_fault);
        (node.journal.blocks.len(), refused)
    };
    let [a, b, c] = certificate.signatures[..3] else {
        panic!("a quorum of four is three");
    };
    assert_eq!(synced(vec![a, b, c]), (1, false));
    let mut forged = c;
    forged.signature = b.signature;
    for signatures in [vec![a, b], vec![a, b, b], vec![a, b, forged]] {
        assert_eq!(synced(signatures.clone()), (0, true), "{signatures:?}");
    }
}

fn peer(seed: u8) -> PublicKey {
    test_chain::key(seed).public_key()
}

/// A block like this one at another height, with a certificate that nobody has signed.
fn unsigned(block: &Block, height: u64) -> (Arc<Block>, Certificate) {
    let mut block = block.clone();
    block.header.height = Height(height);
    let certificate = test_chain::certify(&block.header, &[]);
    (Arc::new(block), certificate)
}

/// A node that has asked the peers 101 and 102 for the first blocks.
fn asking() -> Node {
    let mut node = Node::start(&keys()[3]);
    for seed in [101, 102] {
        node.replica
            .block_sync
            .record_height(peer(seed), Height(10));
    }
    node.step(Input::Timer(Timer::BlockSync(FIRST)), NOW);
    node
}

/// Passes a peer's answer to the node. Returns the peers that the node reports for it.
fn answer(node: &mut Node, from: u8, blocks: Vec<(Arc<Block>, Certificate)>) -> Vec<PublicKey> {
    node.effects.clear();
    node.step(
        Input::Blocks {
            peer: peer(from),
            blocks,
        },
        NOW,
    );
    let reported = node.effects.iter().filter_map(|effect| match effect {
        Effect::Fault { peer, .. } => Some(*peer),
        _ => None,
    });
    reported.collect()
}

/// The requests that followed the last answer: the first holder and the first height.
fn requests(node: &Node) -> Vec<(PublicKey, u64)> {
    let asked = node.effects.iter().filter_map(|effect| match effect {
        Effect::Network(NetworkCommand::FetchBlocks(missing)) => {
            Some((missing.holders[0], missing.from.0))
        }
        _ => None,
    });
    asked.collect()
}

fn queued_heights(sync: &BlockSync) -> Vec<u64> {
    (0..300).filter(|h| sync.has_block(Height(*h))).collect()
}

#[test]
fn a_certificate_counts_only_for_its_own_block_and_height() {
    let (block, certificate, _) = committed();
    let mut other_block = Block::clone(&block);
    other_block.header.time.0 += 1;
    let other_height = Certificate {
        height: Height(2),
        ..certificate.clone()
    };
    for wrong in [
        (Arc::new(other_block), certificate),
        (block.clone(), other_height),
    ] {
        let mut node = asking();
        let blocks = vec![wrong, unsigned(&block, 2)];
        assert_eq!(answer(&mut node, 101, blocks), [peer(101)]);
        assert!(queued_heights(&node.replica.block_sync).is_empty());
        assert!(node.journal.blocks.is_empty());
    }
}

/// Otherwise this node would propose blocks that others refuse for their parent's certificate.
#[test]
fn a_certificate_is_stored_in_the_order_that_others_demand() {
    let (block, certificate, _) = committed();
    let mut reversed = certificate.clone();
    reversed.signatures.reverse();
    let mut node = asking();
    assert_eq!(answer(&mut node, 101, vec![(block, reversed)]), []);
    assert_eq!(node.journal.blocks[0].certificate, certificate);
}

#[test]
fn an_invalid_certificate_drops_the_blocks_of_its_sender_and_no_others() {
    let (block, certificate, _) = committed();
    let mut node = asking();
    let (third, its_certificate) = unsigned(&block, 3);
    let of_another = QueuedBlock::new(peer(103), third, its_certificate);
    node.replica.block_sync.enqueue(FIRST, of_another);
    let forged = vec![unsigned(&block, 1), unsigned(&block, 2)];
    assert_eq!(answer(&mut node, 101, forged), [peer(101)]);
    assert_eq!(queued_heights(&node.replica.block_sync), [3]);

    assert_eq!(answer(&mut node, 102, vec![(block, certificate)]), []);
    assert_eq!(node.replica.state().height(), FIRST);
    assert_eq!(queued_heights(&node.replica.block_sync), [3]);
    assert_eq!(requests(&node), [(peer(102), 2)]);
}

#[test]
fn a_peer_that_sent_an_invalid_certificate_or_no_block_is_no_longer_a_holder() {
    let (block, ..) = committed();
    let mut node = asking();
    assert_eq!(
        answer(&mut node, 101, vec![unsigned(&block, 1)]),
        [peer(101)]
    );
    assert_eq!(answer(&mut node, 102, vec![]), []);
    node.step(Input::Timer(Timer::BlockSync(FIRST)), NOW);
    assert_eq!(requests(&node), []);
}

/// A node does not vote at a height that is decided, so a forged block must not look decided.
#[test]
fn a_height_is_decided_by_a_valid_certificate_or_a_proven_later_block() {
    let (block, certificate, from) = committed();
    let (_, forged) = unsigned(&block, 1);
    for (certificate, is_decided) in [(certificate, true), (forged, false)] {
        let mut replica = Node::start(&keys()[3]).replica;
        let queued = QueuedBlock::new(from, block.clone(), certificate);
        replica.block_sync.enqueue(FIRST, queued);
        assert_eq!(replica.is_decided_elsewhere(), is_decided);
    }
    let mut node = Node::start(&keys()[3]);
    for (proven, is_decided) in [(0, false), (1, false), (2, true)] {
        node.claim(from, proven);
        assert_eq!(node.replica.is_decided_elsewhere(), is_decided, "{proven}");
    }
}

#[test]
fn the_queue_keeps_the_first_block_of_each_near_height_until_it_is_committed() {
    let (block, ..) = committed();
    let mut rival = Block::clone(&block);
    rival.header.time.0 += 1;
    let mut sync = BlockSync::default();
    for height in [1, 2, 3, 4, 257, 258] {
        for (block, certificate) in [unsigned(&block, height), unsigned(&rival, height)] {
            sync.enqueue(Height(2), QueuedBlock::new(peer(101), block, certificate));
        }
    }
    assert_eq!(queued_heights(&sync), [2, 3, 4, 257]);
    let first = unsigned(&block, 2).0;
    let second = unsigned(&rival, 2).0;
    assert_eq!(sync.block(Height(2), &second.hash()), None);
    assert_eq!(sync.block(Height(2), &first.hash()), Some(first));
    sync.committed(Height(3));
    assert_eq!(queued_heights(&sync), [4, 257]);
}

#[test]
fn a_certificate_waits_until_its_height_has_begun() {
    let (block, certificate, from) = committed();
    let mut node = Node::start(&keys()[3]);
    let queued = QueuedBlock::new(from, block, certificate);
    node.replica.block_sync.enqueue(FIRST, queued);
    let journal = &mut node.journal;
    let step = &mut StepContext { now: NOW, journal };
    node.replica.phase = HeightPhase::Pausing;
    assert!(!node.replica.feed_synced(step).unwrap());
    node.replica.phase = HeightPhase::UnderWay;
    assert!(node.replica.feed_synced(step).unwrap());
    assert!(!node.replica.feed_synced(step).unwrap());
}
