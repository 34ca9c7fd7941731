//! Stored evidence can be read again and verified. The first file for a validator and height is kept, and their number is limited.

use super::*;
use crate::replica::{evidence::Conflict, message::SignedVote};
use ledger::{
    certificate::{SignedContent, Vote, VoteKind},
    hash::{BlockHash, ChainId},
    keys::SecretKey,
    test_chain::validator_set,
    units::{Height, Round},
};

fn equivocation(height: u64, round: u32) -> Equivocation {
    equivocation_of(1, height, round)
}

fn equivocation_of(seed: u8, height: u64, round: u32) -> Equivocation {
    let key = SecretKey::from_seed([seed; 32]);
    let chain = ChainId([5; 32]);
    let vote = |block| {
        let vote = Vote {
            kind: VoteKind::Prevote,
            height: Height(height),
            round: Round(round),
            block: Some(BlockHash([block; 32])),
            validator: key.address(),
        };
        let signature = vote.sign(&chain, &key);
        SignedVote { vote, signature }
    };
    Equivocation {
        chain,
        validator: key.address(),
        public_key: key.public_key(),
        height: Height(height),
        conflicts: vec![Conflict::Votes {
            first: vote(1),
            second: vote(2),
        }],
    }
}

fn read(dir: &Path) -> Vec<Equivocation> {
    let mut paths: Vec<_> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    let one = |path: &PathBuf| serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
    paths.iter().map(one).collect()
}

#[test]
fn evidence_is_stored_once_and_can_be_verified() {
    let keep = tempfile::tempdir().unwrap();
    let dir = keep.path().join("evidence");
    let folder = EvidenceFolder::new(&dir, &Default::default());
    folder.store(&equivocation(7, 0));
    folder.store(&equivocation(7, 1));
    folder.store(&equivocation(9, 0));
    let kept = read(&dir);
    assert_eq!(kept, [equivocation(7, 0), equivocation(9, 0)]);
    assert_eq!(kept[1].verify(), Ok(()));
}

#[test]
fn a_validator_that_double_signs_all_the_time_leaves_room_for_others() {
    let keep = tempfile::tempdir().unwrap();
    let mut folder = EvidenceFolder::new(keep.path(), &Default::default());
    for height in 1..=100 {
        folder.store(&equivocation(height, 0));
        if height == 5 {
            folder = EvidenceFolder::new(keep.path(), &Default::default());
        }
    }
    assert_eq!(read(keep.path()).len(), FILES_PER_VALIDATOR_MAX);
    folder.store(&equivocation_of(2, 7, 0));
    assert_eq!(read(keep.path()).len(), FILES_PER_VALIDATOR_MAX + 1);
}

/// Otherwise the others would think that a key is no longer used on two machines.
#[test]
fn peers_are_shown_later_evidence_although_there_is_no_room_for_its_file() {
    let keep = tempfile::tempdir().unwrap();
    let mut folder = EvidenceFolder::new(keep.path(), &Default::default());
    for height in 1..=FILES_PER_VALIDATOR_MAX as u64 {
        assert!(folder.store(&equivocation(height, 0)));
    }
    for _ in 0..2 {
        assert!(folder.store(&equivocation(100, 0)));
        assert!(!folder.store(&equivocation(100, 0)), "it is known");
        assert!(!folder.store(&equivocation(50, 0)), "it is older");
        let shown = serde_json::from_slice(&folder.newest().unwrap());
        assert_eq!(shown.ok(), Some(equivocation(100, 0)));
        folder = EvidenceFolder::new(keep.path(), &Default::default());
    }
}

#[test]
fn a_validator_that_double_signs_all_the_time_does_not_hide_another_one() {
    let keep = tempfile::tempdir().unwrap();
    let folder = EvidenceFolder::new(keep.path(), &Default::default());
    let shown = || serde_json::from_slice(&folder.newest().unwrap()).ok();
    for height in 1..=100 {
        folder.store(&equivocation(height, 0));
    }
    assert_eq!(shown(), Some(equivocation(100, 0)));
    folder.store(&equivocation_of(2, 7, 0));
    folder.store(&equivocation(101, 0));
    assert_eq!(shown(), Some(equivocation_of(2, 7, 0)));
}

#[test]
fn evidence_that_cannot_be_stored_is_a_problem_until_it_is() {
    let keep = tempfile::tempdir().unwrap();
    let (dir, jobs) = (keep.path().join("evidence"), Jobs::default());
    fs::write(&dir, "").unwrap();
    let folder = EvidenceFolder::new(&dir, &jobs);
    assert_eq!(
        (folder.store(&equivocation(7, 0)), jobs.problems().len()),
        (false, 1)
    );
    fs::remove_file(&dir).unwrap();
    assert_eq!(
        (folder.store(&equivocation(7, 0)), jobs.problems().len()),
        (true, 0)
    );
}

#[test]
fn evidence_that_was_moved_away_is_no_problem_and_only_later_evidence_is_new() {
    let keep = tempfile::tempdir().unwrap();
    let (dir, accused) = (keep.path().join("evidence"), SecretKey::from_seed([1; 32]));
    let open = || EvidenceFolder::new(&dir, &Jobs::default());
    let problems = |folder: &EvidenceFolder| folder.problems(None, Address::to_bech32).len();
    let (folder, validators) = (open(), validator_set(&[accused]));
    for height in 1..=100 {
        folder.store(&equivocation(height, 0));
    }
    folder.refresh(&validators);
    assert_eq!((problems(&folder), problems(&open())), (1, 1));

    fs::remove_dir_all(&dir).unwrap();
    let restarted = open();
    folder.refresh(&validators);
    for folder in [&folder, &restarted] {
        assert!(!folder.store(&equivocation(100, 0)), "a peer shows it");
        assert_eq!((problems(folder), folder.newest()), (0, None));
    }
    assert!(folder.store(&equivocation(101, 0)));
    assert_eq!(problems(&folder), 1);
    folder.refresh(&validator_set(&[SecretKey::from_seed([2; 32])]));
    assert_eq!((problems(&folder), problems(&open())), (0, 0), "removed");
}
