//! Tests of the guard and its file.

use super::*;
use crate::signer::guard_file::GuardFile;
use ledger::hash::{Address, ChainId};
use proptest::{collection::vec, option, prelude::*};
use std::collections::BTreeMap;

const FIRST: Height = Height(1);
const MAIN: PublicKey = PublicKey([1; 32]);
const SPARE: PublicKey = PublicKey([2; 32]);

fn vote(height: u64, round: u32, kind: VoteKind, block: Option<u8>) -> Vote {
    Vote {
        kind,
        height: Height(height),
        round: Round(round),
        block: block.map(|byte| BlockHash([byte; 32])),
        validator: Address::default(),
    }
}

fn sign(guard: &mut Guard, vote: Vote, lock: Option<u32>) -> Option<Vote> {
    let lock = lock.map(Round);
    match guard.admit(Signable::Vote { vote, lock }, FIRST)? {
        Signable::Vote { vote, .. } => Some(vote),
        other => panic!("{other:?}"),
    }
}

fn known() -> Guard {
    Guard {
        floor: Some(Height::GENESIS),
        ..Guard::default()
    }
}

proptest! {
    #[test]
    fn nodes_that_know_no_lock_get_no_second_vote_and_break_no_lock(
        steps in vec((1..3_u64, 0..40_u32, any::<bool>(), option::of(0..3_u8)), 1..200),
    ) {
        let (mut guard, mut signed) = (known(), BTreeMap::new());
        for (height, round, is_prevote, block) in steps {
            let kind = if is_prevote { VoteKind::Prevote } else { VoteKind::Precommit };
            if let Some(vote) = sign(&mut guard, vote(height, round, kind, block), None) {
                prop_assert_eq!(*signed.entry((height, round, kind)).or_insert(vote), vote);
            }
        }
        let mut locks = BTreeMap::new();
        for ((height, _, kind), vote) in signed {
            match (kind, vote.block) {
                (VoteKind::Precommit, Some(block)) => drop(locks.insert(height, block)),
                (VoteKind::Prevote, Some(block)) => {
                    prop_assert_eq!(*locks.get(&height).unwrap_or(&block), block);
                }
                _ => {}
            }
        }
    }
}

#[test]
fn only_a_node_that_knows_the_lock_may_leave_it() {
    let mut guard = known();
    sign(&mut guard, vote(5, 1, VoteKind::Precommit, Some(1)), None).unwrap();
    for (round, lock, block) in [(2, None, None), (3, Some(0), None), (4, Some(1), Some(2))] {
        let signed = sign(&mut guard, vote(5, round, VoteKind::Prevote, Some(2)), lock);
        assert_eq!(signed, Some(vote(5, round, VoteKind::Prevote, block)));
    }
}

#[test]
fn a_spare_takes_over_from_the_next_height() {
    let mut guard = known();
    assert!(guard.take_over(MAIN, Height(5)));
    sign(&mut guard, vote(5, 0, VoteKind::Prevote, None), None).unwrap();
    assert!(!guard.take_over(SPARE, Height(5)));
    assert!(guard.take_over(SPARE, Height(6)));
    let precommit = |height| vote(height, 0, VoteKind::Precommit, None);
    assert_eq!(sign(&mut guard, precommit(5), None), None);
    assert_eq!(sign(&mut guard, precommit(6), None), Some(precommit(6)));
}

#[test]
fn the_last_votes_of_the_height_before_are_repeated() {
    let (mut guard, decided) = (known(), vote(5, 0, VoteKind::Precommit, Some(1)));
    sign(&mut guard, decided, None).unwrap();
    sign(&mut guard, vote(6, 0, VoteKind::Prevote, None), None).unwrap();
    let nil = |round| vote(5, round, VoteKind::Precommit, None);
    assert_eq!(sign(&mut guard, nil(0), None), Some(decided));
    assert_eq!(sign(&mut guard, nil(1), None), None);
}

#[test]
fn a_new_guard_sits_out_three_heights_unless_the_chain_is_new() {
    let prevote = |height| vote(height, 0, VoteKind::Prevote, None);
    assert!(sign(&mut Guard::default(), prevote(1), None).is_some());
    let mut guard = Guard::default();
    let signed = [7, 9, 10].map(|height| sign(&mut guard, prevote(height), None).is_some());
    assert_eq!(signed, [false, false, true]);
}

#[test]
fn a_forgotten_vote_from_does_not_apply_to_a_later_guard() {
    let prevote = |height| vote(height, 0, VoteKind::Prevote, None);
    for (asked, is_signed) in [(100, true), (5000, false)] {
        let mut guard = Guard::default();
        assert_eq!(sign(&mut guard, prevote(asked), None), None);
        assert_eq!(guard.vote_from(Height(100)), is_signed);
        assert_eq!(sign(&mut guard, prevote(asked), None).is_some(), is_signed);
    }
}

#[test]
fn the_file_keeps_a_full_guard_and_damage_never_goes_unnoticed() {
    let (dir, chain, mut guard) = (tempfile::tempdir().unwrap(), ChainId([3; 32]), known());
    let open = || GuardFile::open(dir.path(), chain).unwrap();
    let (mut file, _) = open();
    for round in 0..100 {
        let proposal = BlockProposal {
            height: Height(5),
            round: Round(round),
            block: BlockHash([1; 32]),
            proof_of_lock: Some(Round(0)),
            proposer: Address::default(),
        };
        guard.admit(Signable::Proposal(proposal), FIRST).unwrap();
        for kind in [VoteKind::Prevote, VoteKind::Precommit] {
            sign(&mut guard, vote(5, round, kind, Some(1)), None).unwrap();
        }
        file.save(&guard).unwrap();
    }
    assert_eq!(open().1, guard);
    let path = GuardFile::path(dir.path(), chain);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[60] ^= 1;
    std::fs::write(path, bytes).unwrap();
    assert_eq!(open().1.floor, None);
}

#[test]
fn a_guard_cannot_be_saved_in_a_deleted_folder() {
    let dir = tempfile::tempdir().unwrap();
    let (mut file, _) = GuardFile::open(dir.path(), ChainId([3; 32])).unwrap();
    dir.close().unwrap();
    assert!(file.save(&known()).is_err());
}
