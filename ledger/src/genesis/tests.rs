//! Tests of the checks on a genesis.

use super::*;
use crate::keys::SecretKey;

fn of(validators: &[(&str, PublicKey)]) -> Genesis {
    let validator = |(name, key): &(&str, PublicKey)| GenesisValidator {
        name: (*name).into(),
        public_key: *key,
        power: Power(1),
    };
    Genesis {
        protocol_version: PROTOCOL_VERSION,
        chain_name: "c".into(),
        time: TimestampMs(1),
        parameters: Parameters::default(),
        validators: validators.iter().map(validator).collect(),
        accounts: vec![],
        generated: None,
        continues: None,
        members: None,
    }
}

fn keys() -> [PublicKey; 2] {
    [1, 2].map(|n| SecretKey::from_seed([n; 32]).public_key())
}

#[test]
fn duplicate_names_and_invalid_keys_are_refused() {
    let [a, b] = keys();
    assert_eq!(of(&[("a", a), ("b", b)]).check(), Ok(()));
    let twice = of(&[("a", a), ("a", b)]).check();
    assert_eq!(twice, Err(GenesisError::ValidatorTwice("a".into())));
    let nobody = of(&[("a", a), ("b", PublicKey([0; 32]))]).check();
    assert!(
        matches!(nobody, Err(GenesisError::Key { .. })),
        "{nobody:?}"
    );
}

/// A file of version 2 lacks fields that were added later.
#[test]
fn the_error_for_another_version_names_the_version() {
    let old =
        br#"{"protocol_version": 2, "chain_name": "old", "parameters": {"operations_max": 64}}"#;
    assert_eq!(Genesis::from_json(old), Err(GenesisError::Version(2)));
}

#[test]
fn a_newer_genesis_verifies_answers_but_executes_nothing() {
    use crate::{light::VerifiedState, state::State};

    let mut genesis = of(&[("a", keys()[0])]);
    let root = State::genesis(&genesis).unwrap().root();
    genesis.protocol_version = 999;
    let read = Genesis::from_json(genesis.to_json().as_bytes()).unwrap();
    assert_eq!(VerifiedState::genesis(&read).unwrap().root(), root);
    assert_eq!(
        State::genesis(&read).err(),
        Some(GenesisError::Version(999))
    );

    genesis.protocol_version = 1000;
    let refused = Genesis::from_json(genesis.to_json().as_bytes());
    assert_eq!(refused, Err(GenesisError::Version(1000)));
}

/// There may not be zero records, more than fit into memory, or more than their owner may have.
#[test]
fn the_number_of_generated_records_is_limited() {
    let [a, _] = keys();
    let generating = |count, max| {
        let mut genesis = of(&[("a", a)]);
        genesis.parameters.entries_per_account_max = max;
        genesis.generated = Some(Generated::of(count));
        genesis
    };
    let many = u64::MAX >> 24;
    assert_eq!(generating(Generated::COUNT_MAX, many).check(), Ok(()));
    for count in [0, Generated::COUNT_MAX + 1, u64::MAX] {
        let refused = generating(count, many).check();
        assert_eq!(refused, Err(GenesisError::Generated(count)));
    }
    // The space counts too.
    assert_eq!(generating(9, 10).check(), Ok(()));
    let (count, owner, max) = (10, a.address(), 10);
    let refused = generating(count, max).check();
    assert_eq!(
        refused,
        Err(GenesisError::GeneratedOwner { count, owner, max })
    );
}
