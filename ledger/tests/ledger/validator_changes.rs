//! Tests of changes that name or replace a validator.

use crate::samples::{CHAIN, address, genesis, key, next_block, transaction};
use ledger::{
    codec,
    genesis::Genesis,
    keys::PublicKey,
    state::{
        Code, Execution, Inadmissible, State, StateView,
        entries::{APPROVAL_BLOCKS, OPEN_CHANGES_MAX},
        reserved::NAMES_MAX,
    },
    test_chain::{keys, validator_set},
    transaction::Operation,
    units::{Height, Power},
    untrusted::Untrusted,
    validator_change::ValidatorChange,
};
use std::collections::BTreeMap;

fn named(new: u8, name: &str) -> ValidatorChange {
    ValidatorChange {
        name: Some(name.into()),
        ..ValidatorChange::of_power(key(new).public_key(), Power(1))
    }
}

fn replacing(old: u8, new: u8, name: &str) -> ValidatorChange {
    ValidatorChange {
        replaces: Some(key(old).public_key()),
        ..named(new, name)
    }
}

fn genesis_of(protocol_version: u32) -> Genesis {
    Genesis {
        protocol_version,
        ..genesis()
    }
}

/// Has the validators 1 to 4, each with power 1.
fn start() -> State {
    State::genesis(&genesis_of(8)).unwrap()
}

fn approve(parent: &State, approvers: &[u8], change: &ValidatorChange) -> (State, Vec<Code>) {
    let sent: Vec<_> = approvers.iter().map(|n| (*n, change.operation())).collect();
    let (state, outcomes) = next_block(parent, &sent);
    (state, outcomes.iter().map(|outcome| outcome.code).collect())
}

/// The state in which the change is in force.
fn made(parent: &State, approvers: &[u8], change: &ValidatorChange) -> State {
    let (state, codes) = approve(parent, approvers, change);
    assert_eq!(codes, vec![Code::Applied; approvers.len()]);
    next_block(&next_block(&state, &[]).0, &[]).0
}

fn name(state: &State, n: u8) -> Option<String> {
    let names = state.validator_names(&genesis());
    names.get(&address(n)).map(str::to_owned)
}

#[test]
fn a_replacement_is_one_step_and_leaves_no_approvals() {
    let change = replacing(4, 9, "bern");
    let (open, _) = approve(&start(), &[1, 2], &change);
    assert_eq!(open.validators(), start().validators());
    assert_eq!(name(&open, 9), None);
    assert_eq!(approve(&open, &[1], &change).1, [Code::AlreadyApproved]);
    let (mut state, codes) = approve(&open, &[3, 4], &change);
    assert_eq!(codes, [Code::Applied, Code::UnsoundChange]);
    for is_replaced in [false, false, true] {
        let votes = |n| state.validators().current.get(&address(n)).is_some();
        assert_eq!((votes(4), votes(9)), (!is_replaced, is_replaced));
        state = next_block(&state, &[]).0;
    }
    assert_eq!(name(&state, 9).unwrap(), "bern");
    assert_eq!(state.supply(), start().supply());
    // The new account and the names.
    let entries = |state: &State| state.tree().totals().entries;
    assert_eq!(entries(&state), entries(&start()) + 2);
}

#[test]
fn the_only_validator_is_replaced_and_old_names_stay_bounded() {
    let mut genesis = genesis_of(8);
    genesis.validators.truncate(1);
    genesis.validators[0].public_key = key(1).public_key();
    let state = State::genesis(&genesis).unwrap();
    let state = made(&state, &[1], &replacing(1, 2, "only"));
    assert_eq!(state.validators().current, validator_set(&[key(2)]));

    let strong = ValidatorChange::of_power(key(2).public_key(), Power(10));
    let (mut state, mut guest) = (made(&state, &[2], &strong), None);
    for n in 0..=u16::try_from(NAMES_MAX).unwrap() {
        let mut seed = [0; 32];
        seed[..2].copy_from_slice(&n.to_be_bytes());
        let public_key = ledger::keys::SecretKey::from_seed(seed).public_key();
        let change = ValidatorChange {
            public_key,
            replaces: guest.replace(public_key),
            ..named(9, &"g".repeat(64))
        };
        state = approve(&state, &[2], &change).0;
    }
    let names = state.validator_names(&genesis);
    assert_eq!(names.iter().count(), 1 + NAMES_MAX);
    assert_eq!(names.get(&address(2)), Some("only"));
}

#[test]
fn changes_that_do_not_fit_the_validators_fail() {
    let state = made(&start(), &[1, 2, 3], &named(9, "rome"));
    let unsound = [
        named(10, "rome"),
        named(9, "rome"),
        named(10, ""),
        named(10, "-rf"),
        named(10, "a b"),
        named(10, &"x".repeat(65)),
        replacing(4, 10, "rome"),
        replacing(4, 4, "oslo"),
        replacing(4, 3, "oslo"),
        replacing(11, 10, "oslo"),
        ValidatorChange {
            power: Power(0),
            ..replacing(4, 10, "oslo")
        },
        ValidatorChange {
            public_key: PublicKey([0; 32]),
            ..replacing(4, 10, "oslo")
        },
    ];
    for change in unsound {
        let (_, codes) = approve(&state, &[1], &change);
        assert_eq!(codes, [Code::UnsoundChange], "{change:?}");
    }
    let (_, codes) = approve(&state, &[20], &named(10, "oslo"));
    assert_eq!(codes, [Code::NotAValidator]);
}

#[test]
fn a_name_passes_to_the_new_key_and_stays_unique() {
    let first = name(&start(), 4).unwrap();
    let state = made(&start(), &[1, 2, 3], &replacing(4, 9, &first));
    let state = made(&state, &[1, 2, 9], &replacing(9, 10, &first));
    for n in [4, 9, 10] {
        assert_eq!(name(&state, n).as_ref(), Some(&first));
    }
    let back = ValidatorChange::of_power(key(4).public_key(), Power(1));
    let state = made(&state, &[1, 2, 10], &back);
    assert_eq!((name(&state, 4), name(&state, 10)), (None, Some(first)));

    let loaded = State::from_parts(8, state.height(), state.tree().clone()).unwrap();
    let in_view = StateView::from(loaded).validator_names(&genesis());
    assert_eq!(in_view.unwrap(), state.validator_names(&genesis()));
    let restored = state.for_new_network(validator_set(&keys(1, 4)), &BTreeMap::new(), None);
    assert_eq!(name(&restored, 4), name(&start(), 4));
    assert_eq!(name(&restored, 10), None);
}

#[test]
fn approvals_of_other_names_old_ones_and_the_oldest_of_many_do_not_count() {
    let is_made = |parent: &State| {
        let (state, _) = approve(parent, &[3], &named(9, "rome"));
        state.validators().after_next.len() == 5
    };
    assert!(!is_made(&approve(&start(), &[1, 2], &named(9, "oslo")).0));
    let (mut state, _) = approve(&start(), &[1, 2], &named(9, "rome"));
    let at = |height| State::from_parts(8, Height(height), state.tree().clone()).unwrap();
    assert!(is_made(&at(APPROVAL_BLOCKS)));
    assert!(!is_made(&at(APPROVAL_BLOCKS + 1)));
    for n in 0..OPEN_CHANGES_MAX {
        assert!(is_made(&state));
        state = approve(&state, &[1], &named(9, &format!("other{n}"))).0;
    }
    assert!(!is_made(&state));
}

#[test]
fn older_protocols_and_other_spellings_are_inadmissible() {
    let is_admissible = |version, operation: &Operation| {
        let mut signed = transaction(vec![operation.clone()]).transaction;
        signed.nonce = Default::default();
        let verified = Untrusted::new(signed.sign(&key(1))).verify(&CHAIN).unwrap();
        let state = State::genesis(&genesis_of(version)).unwrap();
        let applied = Execution::new(&state).apply(&verified);
        assert_eq!(state.check_limits(&verified).is_ok(), applied.is_ok());
        !matches!(applied, Err(Inadmissible::Limits(_)))
    };
    let operation = replacing(4, 9, "bern").operation();
    let admissible = [5, 6, 7, 8].map(|version| is_admissible(version, &operation));
    assert_eq!(admissible, [false, false, false, true]);
    let Operation::Put { key, value, .. } = operation else {
        panic!("{operation:?}");
    };
    let plain = ValidatorChange::of_power(PublicKey([1; 32]), Power(1));
    for (key, value) in [
        (key.clone(), [&value[..], b" "].concat()),
        (key, serde_json::to_vec(&plain).unwrap()),
        (b"names".to_vec(), value),
    ] {
        let other = Operation::Put {
            space: String::new(),
            key,
            value,
            expected: None,
        };
        assert!(!is_admissible(8, &other), "{other:?}");
    }
}

/// The layouts in docs/internals/formats.md.
#[test]
fn the_operation_and_the_records_keep_their_bytes() {
    let change = replacing(4, 9, "bern");
    let (old, new) = (key(4).public_key(), key(9).public_key());
    let json = format!(r#"{{"public_key":"{new}","power":1,"name":"bern","replaces":"{old}"}}"#);
    let put = Operation::Put {
        space: String::new(),
        key: b"validator".to_vec(),
        value: json.into_bytes(),
        expected: None,
    };
    assert_eq!(change.operation(), put);

    let (one, bern) = ("0000000000000001", "00000000000000046265726e");
    let record = |state: &State, key: &str, value: String, height: u64, writer: u8| {
        let found = codec::encode(&state.record("", key.as_bytes()).unwrap());
        let (bytes, writer) = (value.len() / 2, address(writer));
        let expected = format!("{bytes:016x}{value}{one}{writer}{height:016x}{:016x}", 0);
        assert_eq!(hex::encode(found), expected);
    };
    let (state, _) = approve(&start(), &[1], &change);
    let approvals = format!("{one}{new}{one}01{bern}01{old}{:016x}", 1_000_001);
    record(
        &state,
        &format!("approvals/{}", address(1)),
        approvals,
        1,
        1,
    );
    let (state, _) = approve(&state, &[2, 3], &change);
    record(&state, "names", format!("{one}{}{bern}", address(9)), 2, 3);
}
