//! Tests of skipping verification: a header needs signatures by more than a third of the trusted set and by a quorum of its own
//! set.

use super::{CHAIN, certified};
use crate::{
    block::CertifiedHeader,
    hash::ChainId,
    keys::SecretKey,
    light::{LightError, verify_skipping},
    protocol::LEGACY,
    test_chain::{certify, keys, validator_set},
    units::{Height, Power},
    validators::ValidatorSet,
};

fn set() -> ValidatorSet {
    validator_set(&keys(1, 4))
}

fn by(first: u8, count: u8) -> Vec<SecretKey> {
    keys(first, count)
}

#[test]
fn a_changed_set_is_accepted_if_more_than_a_third_signed() {
    let old = set();
    let mut moved: Vec<SecretKey> = by(1, 2).into_iter().chain(by(50, 2)).collect();
    moved.sort_by_key(SecretKey::address);
    let header = certified(9, &moved);
    verify_skipping(&CHAIN, &old, &header, &validator_set(&moved)).unwrap();

    let mut too_far: Vec<SecretKey> = by(1, 1).into_iter().chain(by(50, 3)).collect();
    too_far.sort_by_key(SecretKey::address);
    let header = certified(9, &too_far);
    let error = verify_skipping(&CHAIN, &old, &header, &validator_set(&too_far)).unwrap_err();
    assert!(
        matches!(
            error,
            LightError::TooFar {
                signed: Power(1),
                ..
            }
        ),
        "{error}"
    );
    assert!(
        !error.is_misbehaviour(),
        "the sets may honestly have moved apart"
    );
}

/// The error shows the full ids, because two chains can have ids with the same first digits.
#[test]
fn the_error_for_another_chain_shows_full_ids() {
    let header = certified(9, &keys(1, 4));
    let mut other = CHAIN;
    other.0[31] ^= 1;
    let error = verify_skipping(&other, &set(), &header, &set()).unwrap_err();
    assert!(matches!(error, LightError::OtherChain { .. }), "{error}");
    for chain in [CHAIN, other] {
        assert!(error.to_string().contains(&chain.to_string()), "{error}");
    }
}

#[test]
fn a_quorum_of_unknown_validators_proves_nothing() {
    let untrusted = keys(100, 4);
    let header = certified(9, &untrusted);
    let error = verify_skipping(&CHAIN, &set(), &header, &validator_set(&untrusted)).unwrap_err();
    assert!(
        matches!(
            error,
            LightError::TooFar {
                signed: Power(0),
                ..
            }
        ),
        "{error}"
    );
}

#[test]
fn header_certificate_and_set_must_belong_together() {
    let good = certified(9, &keys(1, 4));
    verify_skipping(&CHAIN, &set(), &good, &set()).unwrap();
    let refused = |error: &str, change: &dyn Fn(&mut CertifiedHeader)| {
        let mut bad = good.clone();
        change(&mut bad);
        let found = verify_skipping(&CHAIN, &set(), &bad, &set()).unwrap_err();
        assert!(found.to_string().contains(error), "{found}");
    };
    refused("belongs to chain", &|h| h.header.chain = ChainId([6; 32]));
    refused("height 0", &|h| h.header.height = Height(0));
    refused("names validator set", &|h| {
        h.header.validators = Default::default()
    });
    refused("not", &|h| h.header.time.0 += 1);
    refused("2/3", &|h| h.certificate = certify(&h.header, &by(1, 2)));
    refused("does not verify", &|h| h.certificate.round.0 += 1);
}

/// No node runs that version, but its chains are migrated.
#[test]
fn a_header_of_the_legacy_protocol_is_verified() {
    let mut old = certified(9, &keys(1, 4));
    old.header.protocol_version = LEGACY;
    old.certificate = certify(&old.header, &keys(1, 4));
    assert_eq!(verify_skipping(&CHAIN, &set(), &old, &set()), Ok(()));
}

#[test]
fn a_newer_header_is_verified_unless_its_version_is_breaking() {
    let verify = |version| {
        let mut newer = certified(9, &keys(1, 4));
        newer.header.protocol_version = version;
        newer.certificate = certify(&newer.header, &keys(1, 4));
        verify_skipping(&CHAIN, &set(), &newer, &set())
    };
    for compatible in [crate::protocol::NEWEST + 1, 999] {
        assert_eq!(verify(compatible), Ok(()));
    }
    for refused in [4, 1000, u32::MAX] {
        assert_eq!(verify(refused), Err(LightError::OtherProtocol(refused)));
    }
}
