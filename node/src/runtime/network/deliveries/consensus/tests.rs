//! Checks which messages are forwarded, which are passed to the replica, and which count against the peer that forwarded them.

use super::*;
use crate::replica::message::{CompactBlock, SignedProposal, SignedVote, VoteSet};
use crate::runtime::network::verdicts::verdict_of;
use ledger::{
    block::{Header, transaction_ids_hash},
    certificate::{BlockProposal, Certificate, SignedContent, Vote, VoteKind},
    hash::{BlockHash, ChainId, TxId},
    keys::SecretKey,
    test_chain::{self, key, validator_set},
    units::{Round, TimestampMs},
    validators::ValidatorSet,
};

const CHAIN: ChainId = ChainId([7; 32]);

fn set(seeds: &[u8]) -> ValidatorSet {
    let keys: Vec<SecretKey> = seeds.iter().copied().map(key).collect();
    validator_set(&keys)
}

fn checker() -> MessageChecker {
    MessageChecker {
        verified: SignatureCache::new(CHAIN),
        filter: MessageFilter::default(),
    }
}

/// Checks a message after height 10. The validators are 1 and 2 at height 11, and 2 and 3 at height 12.
fn check_with(checker: &mut MessageChecker, message: &Message) -> (Verdict, bool) {
    let sets = ValidatorSets {
        current: set(&[1]),
        next: set(&[1, 2]),
        after_next: set(&[2, 3]),
    };
    let at = ChainPosition {
        current_height: Height(11),
        round: Round(0),
        sets: &sets,
        now: Now {
            unix: TimestampMs(1_000_000),
        },
    };
    match checker.check(message, key(9).public_key(), &at) {
        Ok(timing) => (timing.verdict(), true),
        Err(reason) => (verdict_of(reason), false),
    }
}

fn check_message(message: &Message) -> (Verdict, bool) {
    check_with(&mut checker(), message)
}

fn signed(seed: u8, height: u64) -> SignedVote {
    signed_in(seed, height, 0)
}

fn signed_in(seed: u8, height: u64, round: u32) -> SignedVote {
    let vote = Vote {
        kind: VoteKind::Precommit,
        height: Height(height),
        round: Round(round),
        block: None,
        validator: key(seed).address(),
    };
    SignedVote {
        vote,
        signature: vote.sign(&CHAIN, &key(seed)),
    }
}

fn forged(seed: u8, height: u64) -> SignedVote {
    let mut vote = signed(seed, height);
    vote.signature.0[40] ^= 1;
    vote
}

/// The message is forwarded and passed to the replica.
const FORWARDED: (Verdict, bool) = (Verdict::Keep, true);
/// Only the replica gets the message.
const HINT: (Verdict, bool) = (Verdict::Ignore, true);
const IGNORED: (Verdict, bool) = (Verdict::Ignore, false);
/// The message counts against the peer that forwarded it.
const REJECTED: (Verdict, bool) = (Verdict::Reject, false);

#[test]
fn a_vote_is_forwarded_if_it_is_timely_and_valid() {
    for (what, vote, expected) in [
        ("current height", signed(1, 11), FORWARDED),
        ("next height", signed(3, 12), FORWARDED),
        ("validator of another height", signed(3, 11), IGNORED),
        ("not a validator", signed(9, 11), IGNORED),
        ("forged", forged(1, 11), REJECTED),
        ("forged, next height", forged(3, 12), REJECTED),
        ("past", signed(1, 10), HINT),
        ("forged and past", forged(1, 10), REJECTED),
        ("far ahead", signed(1, 13), HINT),
        ("forged and far ahead", forged(1, 13), HINT),
    ] {
        assert_eq!(check_message(&Message::Vote(vote)), expected, "{what}");
    }
}

#[test]
fn a_set_of_votes_is_forwarded_only_if_all_votes_are_valid() {
    for (what, votes, expected) in [
        ("all valid", vec![signed(1, 11), signed(2, 11)], FORWARDED),
        (
            "the last is forged",
            vec![signed(1, 11), forged(2, 11)],
            REJECTED,
        ),
        (
            "the last is not from a validator",
            vec![signed(1, 11), signed(9, 11)],
            IGNORED,
        ),
        (
            "one signer twice",
            vec![signed(1, 11), signed(2, 11), signed(2, 11)],
            IGNORED,
        ),
        ("no quorum", vec![signed(1, 11)], IGNORED),
        ("no quorum, and forged", vec![forged(1, 11)], IGNORED),
        (
            "two rounds",
            vec![signed(1, 11), signed_in(2, 11, 1)],
            IGNORED,
        ),
    ] {
        assert_eq!(
            check_message(&Message::RoundEnded(VoteSet(votes))),
            expected,
            "{what}"
        );
    }
}

#[test]
fn a_flood_of_one_validator_is_limited_and_does_not_affect_others() {
    let mut checker = checker();
    let mut forwarded = 0;
    for round in 0..1000 {
        let vote = Message::Vote(signed_in(1, 11, round));
        let (verdict, useful) = check_with(&mut checker, &vote);
        assert_eq!(useful, verdict == Verdict::Keep);
        forwarded += u32::from(useful);
    }
    assert!((1..10).contains(&forwarded), "{forwarded}");
    assert_eq!(
        check_with(&mut checker, &Message::Vote(signed(2, 11))),
        FORWARDED
    );
}

#[test]
fn a_forged_vote_does_not_block_the_valid_one() {
    let mut checker = checker();
    for _ in 0..5 {
        assert_eq!(
            check_with(&mut checker, &Message::Vote(forged(1, 11))),
            REJECTED
        );
    }
    assert_eq!(
        check_with(&mut checker, &Message::Vote(signed(1, 11))),
        FORWARDED
    );
}

/// A proposal's signature covers the block's content, so a changed block is not forwarded.
#[test]
fn a_proposal_is_forwarded_only_with_its_own_block() {
    let parent = Certificate {
        height: Height(10),
        round: Round(0),
        block: BlockHash([2; 32]),
        signatures: vec![],
    };
    let transactions = vec![TxId([3; 32])];
    let set = set(&[1, 2]);
    let proposer = [1, 2]
        .into_iter()
        .find(|seed| key(*seed).address() == set.proposer(Height(11), Round(0)).address)
        .unwrap();
    let header = Header {
        parent: parent.block,
        parent_certificate: parent.hash(),
        proposer: key(proposer).address(),
        transaction_ids: transaction_ids_hash(transactions.iter().copied()),
        ..test_chain::header(CHAIN, 11, &[key(1), key(2)])
    };
    let own = CompactBlock {
        header,
        transactions,
        parent_certificate: Some(parent),
    };
    let proposed = |seed: u8, compact: CompactBlock| {
        let proposal = BlockProposal {
            height: Height(11),
            round: Round(0),
            block: own.header.hash(),
            proof_of_lock: None,
            proposer: key(seed).address(),
        };
        let signature = proposal.sign(&CHAIN, &key(seed));
        let signed = SignedProposal {
            proposal,
            signature,
        };
        check_message(&Message::Proposal(signed, Box::new(compact)))
    };
    assert_eq!(proposed(proposer, own.clone()), FORWARDED);
    assert_eq!(proposed(3 - proposer, own.clone()), IGNORED, "not its turn");
    let changed = |change: &dyn Fn(&mut CompactBlock)| {
        let mut compact = own.clone();
        change(&mut compact);
        proposed(proposer, compact)
    };
    assert_eq!(
        changed(&|c| c.transactions.clear()),
        REJECTED,
        "transactions"
    );
    assert_eq!(
        changed(&|c| c.parent_certificate = None),
        REJECTED,
        "parent"
    );
    assert_eq!(changed(&|c| c.header.time.0 += 1), REJECTED, "header");
}
