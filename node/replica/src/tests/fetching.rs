//! What a replica asks the network core to fetch.

use super::*;
use ledger::{block::transaction_ids_hash, hash::TxId};

/// The first proposer's block, with a transaction that no other node has.
fn proposal_of_unknown(key: &SecretKey) -> (Message, BlockHash) {
    let (template, _) = proposal(key);
    let Message::Proposal(_, mut compact) = template else {
        panic!("a proposal");
    };
    compact.transactions = vec![TxId([7; 32])];
    compact.header.transaction_ids = transaction_ids_hash([TxId([7; 32])]);
    let template = Message::Proposal(
        SignedProposal {
            proposal: BlockProposal {
                height: FIRST,
                round: Round(0),
                block: compact.header.hash(),
                proof_of_lock: None,
                proposer: key.address(),
            },
            signature: ledger::keys::Signature([0; 64]),
        },
        compact,
    );
    proposed_by(key, &template, 0, NOW.unix.0)
}

/// The list that the network core has got since the last call, if any.
fn missing(node: &mut Node) -> Option<Vec<MissingData>> {
    node.effects
        .drain(..)
        .rev()
        .find_map(|effect| match effect {
            Effect::Network(NetworkCommand::FetchProposed(all)) => Some(all),
            _ => None,
        })
}

#[test]
fn the_holders_of_a_block_are_its_voters_and_then_its_proposer() {
    let [proposer, voter, silent, own] = keys();
    let (message, block) = proposal_of_unknown(&proposer);
    let mut node = Node::start(&own);
    let from = other_peer(100);
    node.step(Input::Message { from, message }, NOW);
    assert_eq!(
        missing(&mut node).unwrap()[0].holders,
        [proposer.public_key()]
    );
    node.receive(&prevote(&silent, 0, None), NOW);
    assert_eq!(missing(&mut node), None);
    node.receive(&prevote(&voter, 0, Some(block)), NOW);
    let expected = [&voter, &proposer].map(SecretKey::public_key);
    assert_eq!(missing(&mut node).unwrap()[0].holders, expected);
}

/// The proposer may have sent this node another block than the others, or malicious peers may have withheld the proposal.
#[test]
fn a_missing_proposal_is_requested_when_a_quorum_votes_for_it() {
    let [proposer, second, third, own] = keys();
    let (message, block) = proposal(&proposer);
    let mut others = Node::start(&second);
    others.receive(&message, NOW);
    let mut node = Node::start(&own);
    for key in [&second, &third] {
        node.receive(&prevote(key, 0, Some(block)), NOW);
    }
    assert_eq!(missing(&mut node), None, "both votes may be lies");
    node.receive(&prevote(&proposer, 0, Some(block)), NOW);
    let wanted = missing(&mut node).unwrap().remove(0);
    assert_eq!(wanted.part, MissingPart::Proposal(FIRST, Round(0)));
    assert_eq!((wanted.block, wanted.holders.len()), (block, 3));
    let answer = others.replica.proposal(FIRST, Round(0), &block).unwrap();
    assert_eq!(answer, message);
    node.receive(&answer, NOW);
    assert!(node.replica.fetching.is_empty());
    assert!(node.votes().contains(&(VoteKind::Precommit, Some(block))));
}

fn other_peer(number: u8) -> PublicKey {
    SecretKey::from_seed([number; 32]).public_key()
}

/// Blocks of these heights with matching but unsigned certificates.
fn unsigned_blocks(heights: impl IntoIterator<Item = u64>) -> Vec<(Arc<Block>, Certificate)> {
    let (template, _) = proposal(&keys()[0]);
    let Message::Proposal(_, compact) = template else {
        panic!("a proposal");
    };
    let block = |height| {
        let mut header = compact.header.clone();
        header.height = Height(height);
        let certificate = Certificate {
            height: Height(height),
            round: Round(0),
            block: header.hash(),
            signatures: vec![],
        };
        let block = Block {
            header,
            transactions: vec![],
            parent_certificate: None,
        };
        (Arc::new(block), certificate)
    };
    heights.into_iter().map(block).collect()
}

#[test]
fn waiting_blocks_are_limited_in_bytes_but_the_next_one_is_always_accepted() {
    let mut block_sync = BlockSync::default();
    let peer = other_peer(200);
    for (block, certificate) in unsigned_blocks((1..=64).rev()) {
        let mut queued = inputs::peer_blocks::QueuedBlock::new(peer, block, certificate);
        queued.bytes = 2 << 20;
        block_sync.enqueue(FIRST, queued);
    }
    let kept: Vec<u64> = (1..=64)
        .filter(|h| block_sync.has_block(Height(*h)))
        .collect();
    assert_eq!(kept.len(), 17, "32 MiB and the next one: {kept:?}");
    assert_eq!(kept[0], 1);
}
