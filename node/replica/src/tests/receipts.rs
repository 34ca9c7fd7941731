//! A validator computes the receipts of a proposed block, and fetches them only if that fails.

use super::*;
use ledger::{
    block::transaction_ids_hash, hash::TxId, program::Action, state::Execution,
    transaction::VerifiedTransaction, untrusted::Untrusted,
};

fn call(nonce: u64) -> VerifiedTransaction {
    let chain = genesis(5).chain_id();
    let operations = vec![Action::Renounce.operation("missing")];
    let signed = test_chain::signed(chain, &alice(), nonce, 100, operations);
    Untrusted::new(signed).verify(&chain).unwrap()
}

/// A valid block with two calls, and their page of receipts.
fn block_with_calls() -> CompactBlock {
    let (Message::Proposal(_, mut block), _) = proposal(&keys()[0]) else {
        panic!("a proposal");
    };
    let state = State::genesis(&genesis(5)).unwrap();
    let executed = Execution::run_body_at(&state, &[call(0), call(1)], block.header.time).unwrap();
    block.transactions = executed.outcomes.iter().map(|(id, _)| *id).collect();
    assert_eq!(block.transactions.len(), 3);
    block.header.transaction_ids = executed.transaction_ids();
    block.header.transactions_root = executed.transactions_root();
    block.header.state_root = executed.state.root();
    *block
}

/// What a validator with this many of the calls fetches, and what it votes for.
fn answer(block: CompactBlock, calls: u64, now: Now) -> (usize, Vec<Option<BlockHash>>) {
    let [first, .., last] = keys();
    let mut node = Node::start(&last);
    for nonce in 0..calls {
        let Replica { mempool, state, .. } = &mut node.replica;
        mempool.add(call(nonce), Source::Client, state).unwrap();
    }
    node.receive(&proposal_of(&first, block, 0, None), now);
    let fetched = node.effects.iter().find_map(|effect| match effect {
        Effect::Network(NetworkCommand::FetchProposed(all)) => match &all.first()?.part {
            MissingPart::Bodies(ids) => Some(ids.len()),
            MissingPart::Proposal(..) => None,
        },
        _ => None,
    });
    let votes = node.votes().into_iter().map(|(_, block)| block);
    (fetched.unwrap_or(0), votes.collect())
}

#[test]
fn a_validator_with_all_calls_votes_without_fetching() {
    let block = block_with_calls();
    let hash = block.header.hash();
    assert_eq!(answer(block, 2, NOW), (0, vec![Some(hash)]));
}

#[test]
fn a_missing_call_other_receipts_and_an_early_block_are_fetched() {
    assert_eq!(answer(block_with_calls(), 1, NOW), (2, vec![]));
    assert_eq!(answer(block_with_calls(), 2, LATE), (1, vec![]));
    let mut other = block_with_calls();
    other.transactions[2] = TxId([7; 32]);
    other.header.transaction_ids = transaction_ids_hash(other.transactions.iter().copied());
    assert_eq!(answer(other, 2, NOW), (1, vec![]));
}

#[test]
fn right_receipts_do_not_make_a_wrong_root_valid() {
    let mut block = block_with_calls();
    block.header.state_root = Default::default();
    assert_eq!(answer(block, 2, NOW), (0, vec![None]));
}
