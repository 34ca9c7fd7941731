//! Tests of changes that validators approve: who may approve at which height, how long an approval counts, and when a change
//! takes effect.

use crate::samples::{genesis, key, next_block};
use ledger::{
    genesis::Parameters,
    keys::PublicKey,
    state::{
        Code, State,
        entries::{APPROVAL_BLOCKS, OPEN_CHANGES_MAX},
    },
    transaction::{Operation, Proposal},
    units::{Height, Power},
};

fn validator(public_key: PublicKey, power: u64) -> Proposal {
    let power = Power(power);
    Proposal::Validator { public_key, power }
}

/// Executes the next block, in which these validators approve the change. Also returns the outcome of each approval.
fn approve(parent: &State, approvers: &[u8], proposal: &Proposal) -> (State, Vec<Code>) {
    let approval = Operation::Approve {
        proposal: proposal.clone(),
    };
    let sent: Vec<_> = approvers.iter().map(|n| (*n, approval.clone())).collect();
    let (state, outcomes) = next_block(parent, &sent);
    (state, outcomes.iter().map(|outcome| outcome.code).collect())
}

/// The same state, as if many empty blocks had followed.
fn at(height: u64, state: &State) -> State {
    State::from_parts(
        state.protocol_version(),
        Height(height),
        state.tree().clone(),
    )
    .unwrap()
}

/// The initial state of the sample genesis, which has the validators 1 to 4, each with power 1.
fn start() -> State {
    State::genesis(&genesis()).unwrap()
}

#[test]
fn a_change_of_the_validators_takes_effect_two_blocks_later() {
    let newcomer = validator(key(9).public_key(), 1);
    let (first, codes) = approve(&start(), &[1, 2, 3], &newcomer);
    assert_eq!(codes, [Code::Applied; 3]);
    let sets = first.validators();
    let sizes = [&sets.current, &sets.next, &sets.after_next].map(|set| set.len());
    assert_eq!(sizes, [4, 4, 5]);
    // The new validator has an account now, but does not vote on the second block yet.
    let other = validator(key(10).public_key(), 1);
    let (second, codes) = approve(&first, &[9], &other);
    assert_eq!(codes, [Code::NotAValidator]);
    assert_eq!(second.next_validators().len(), 5);
    let (third, codes) = approve(&second, &[9], &other);
    assert_eq!(codes, [Code::Applied]);
    assert_eq!(third.validators().current.len(), 5);
}

#[test]
fn approvals_count_under_the_validators_who_vote_on_their_block() {
    let leaver = validator(key(1).public_key(), 0);
    let (first, _) = approve(&start(), &[2, 3, 4], &leaver);
    // All four still vote on the second block, so three approvals are more than 2/3, and two are not.
    let other = validator(key(10).public_key(), 1);
    let (second, codes) = approve(&first, &[1, 2], &other);
    assert_eq!(codes, [Code::Applied; 2]);
    assert_eq!(second.validators().after_next.len(), 3);
    let (made, _) = approve(&first, &[1, 2, 3], &other);
    assert_eq!(made.validators().after_next.len(), 4);
    // Three validators vote on the third block. The approval of the one who has left does not count.
    let (third, codes) = approve(&second, &[1, 3], &other);
    assert_eq!(codes, [Code::NotAValidator, Code::Applied]);
    assert_eq!(third.validators().after_next.len(), 3);
    let (fourth, _) = approve(&third, &[4], &other);
    assert_eq!(fourth.validators().after_next.len(), 4);
}

#[test]
fn an_approval_from_long_ago_does_not_complete_a_change() {
    let change = Proposal::Parameters(Parameters {
        snapshot_interval: 7,
        ..Parameters::default()
    });
    let (first, _) = approve(&start(), &[1, 2], &change);
    let interval = |state: &State| state.parameters().snapshot_interval;
    // The approvals in block 1 count up to this height.
    let last = 1 + APPROVAL_BLOCKS;
    let (in_time, _) = approve(&at(last - 1, &first), &[3], &change);
    assert_eq!(interval(&in_time), 7);
    let (late, codes) = approve(&at(last, &first), &[3], &change);
    assert_eq!((codes, interval(&late)), (vec![Code::Applied], 100));
    // Validators whose approvals have expired may approve again.
    let (again, codes) = approve(&late, &[1, 2], &change);
    assert_eq!((codes, interval(&again)), (vec![Code::Applied; 2], 7));
}

/// By ZIP 215 anybody can sign for the first of these keys.
#[test]
fn unusable_keys_do_not_become_validators() {
    for nobody in [PublicKey([0; 32]), PublicKey([2; 32])] {
        let (_, codes) = approve(&start(), &[1], &validator(nobody, 1));
        assert_eq!(codes, [Code::UnsoundChange], "{nobody}");
    }
}

/// Each open change is an entry in the state without a deposit.
#[test]
fn the_open_changes_of_a_validator_are_limited() {
    let open = |parent: &State, power: usize| {
        let change = validator(key(9).public_key(), power as u64);
        let (state, codes) = approve(parent, &[1], &change);
        (state, codes[0])
    };
    let mut state = start();
    for power in 1..=OPEN_CHANGES_MAX {
        let (next, code) = open(&state, power);
        assert_eq!(code, Code::Applied);
        state = next;
    }
    let entries = state.tree().totals().entries;
    assert_eq!(open(&state, 99).1, Code::TooManyChanges);
    // A change that takes effect makes room for another.
    let first = validator(key(9).public_key(), 1);
    let (made, _) = approve(&state, &[2, 3], &first);
    assert_eq!(open(&made, 99).1, Code::Applied);
    // Expired changes make room too, and are removed from the state.
    let (later, code) = open(&at(100 + APPROVAL_BLOCKS, &state), 99);
    assert_eq!(code, Code::Applied);
    let gone = OPEN_CHANGES_MAX as u64 - 1;
    assert_eq!(later.tree().totals().entries, entries - gone);
}

#[test]
fn from_protocol_6_on_no_picture_waits_for_a_removed_validator() {
    for (protocol_version, expected) in [(5, 4), (6, 3)] {
        let mut genesis = genesis();
        (
            genesis.protocol_version,
            genesis.parameters.snapshot_interval,
        ) = (protocol_version, 1);
        let removal = validator(key(4).public_key(), 0);
        let (state, _) = approve(&State::genesis(&genesis).unwrap(), &[1, 2, 3], &removal);
        let (state, _) = next_block(&state, &[]);
        assert_eq!(state.pictures().unwrap().newest.reports.len(), expected);
    }
}
