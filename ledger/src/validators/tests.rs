//! Checks quorums, the order of proposers, and which sets are valid.

use super::*;
use crate::keys::SecretKey;

fn key(n: u8) -> PublicKey {
    SecretKey::from_seed([n; 32]).public_key()
}

fn set(powers: &[u64]) -> ValidatorSet {
    let one = |(i, &p): (u8, &u64)| Validator::new(key(i), Power(p));
    ValidatorSet::new((1..).zip(powers).map(one).collect()).unwrap()
}

#[test]
fn a_quorum_is_more_than_two_thirds() {
    let four = set(&[1, 1, 1, 1]);
    assert!(!four.is_quorum(Power(2)) && four.is_quorum(Power(3)));
    assert!(!four.has_correct_validator(Power(1)) && four.has_correct_validator(Power(2)));
    let three = set(&[1, 1, 1]);
    assert!(
        !three.is_quorum(Power(2)),
        "exactly two thirds is not enough"
    );
    assert!(
        !three.has_correct_validator(Power(1)),
        "exactly a third may be faulty"
    );
}

#[test]
fn everyone_takes_turns_in_every_round() {
    let four = set(&[1, 5, 1, 1]);
    let turns: std::collections::BTreeSet<_> = (0..4)
        .map(|r| four.proposer(Height(9), Round(r)).address)
        .collect();
    assert_eq!(turns.len(), 4);
    four.proposer(Height(u64::MAX), Round(u32::MAX));
}

#[test]
fn refuses_invalid_sets() {
    assert_eq!(ValidatorSet::new(vec![]), Err(ValidatorSetError::Size(0)));
    let v = Validator::new(key(1), Power(1));
    assert_eq!(
        ValidatorSet::new(vec![v, v]),
        Err(ValidatorSetError::Inconsistent(v.address))
    );
    let none = Validator {
        power: Power(0),
        ..v
    };
    assert_eq!(
        ValidatorSet::new(vec![none]),
        Err(ValidatorSetError::NoPower(v.address))
    );
    let huge = Validator {
        power: Power(u64::MAX),
        ..v
    };
    assert_eq!(
        ValidatorSet::new(vec![huge]),
        Err(ValidatorSetError::PowerTotal)
    );
    let bytes = codec::encode(&vec![v, v]);
    assert!(codec::decode::<ValidatorSet>(&bytes, 1000).is_err());
}

#[test]
fn a_key_that_anybody_can_sign_for_does_not_join() {
    let four = set(&[1, 1, 1, 1]);
    for nobody in [PublicKey([0; 32]), PublicKey([2; 32])] {
        assert_eq!(
            four.with(nobody, Power(1)),
            Err(ValidatorSetError::Key(nobody))
        );
    }
}

#[test]
fn a_change_keeps_the_others() {
    let four = set(&[1, 1, 1, 1]);
    let five = four.with(key(9), Power(3)).unwrap();
    assert_eq!((five.len(), five.total()), (5, Power(7)));
    assert_eq!(five.with(key(9), Power(0)).unwrap(), four);
    assert_eq!(
        set(&[1]).with(key(1), Power(0)),
        Err(ValidatorSetError::Size(0))
    );
}
