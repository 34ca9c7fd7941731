//! Tests of following a chain: it skips headers where possible, fetches those in between where necessary, and refuses everything
//! that does not belong to the chain.

use super::Chain;
use crate::{
    keys::SecretKey,
    light::{
        Checkpoint, Clock, FollowError, FollowReport, LightBlock, LightError, TrustedHeader, follow,
    },
    test_chain::{certify, keys, validator_set},
    units::{Height, TimestampMs},
};
use std::collections::BTreeSet;

const CLOCK: Clock = Clock {
    now: TimestampMs(10_000_000),
    trusting_period_ms: 10_000_000,
};

type Result = std::result::Result<FollowReport, FollowError<&'static str>>;

/// Follows to the last block. Also returns the heights that were fetched.
fn follow_to_the_end(chain: &Chain, trusted: TrustedHeader) -> (Result, BTreeSet<u64>) {
    let mut fetched = BTreeSet::new();
    let result = follow(trusted, chain.last(), &CLOCK, |height| {
        fetched.insert(height.0);
        Ok(chain.at(height.0))
    });
    (result, fetched)
}

/// Replaces one of four validators every ten heights. After forty heights none of the first ones is left.
fn rotating(height: u64) -> Vec<SecretKey> {
    let step = u8::try_from(height / 10).unwrap();
    keys(1 + step, 4)
}

#[test]
fn unchanged_validators_need_one_step() {
    let chain = Chain::new(200, |_| keys(1, 4));
    let (followed, fetched) = follow_to_the_end(&chain, chain.trusted());
    let followed = followed.unwrap();
    assert_eq!(fetched, BTreeSet::new());
    assert_eq!(followed.trusted.height(), Height(200));
    assert_eq!(followed.trusted.hash(), chain.last().header.hash());
    assert_eq!(
        (followed.headers_checked, followed.validator_set_changes),
        (1, 0)
    );
}

#[test]
fn a_gradually_replaced_set_is_followed() {
    let chain = Chain::new(400, rotating);
    let (followed, fetched) = follow_to_the_end(&chain, chain.trusted());
    let followed = followed.unwrap();
    assert_eq!(followed.trusted.hash(), chain.last().header.hash());
    assert!(
        (19..80).contains(&followed.headers_checked),
        "{} headers of 400, each step at most two changes of 40",
        followed.headers_checked
    );
    assert_eq!(fetched.len() as u64 + 1, followed.headers_checked);
    assert!(followed.validator_set_changes >= 19, "{followed:?}");
}

/// All validators change at once. Only two neighbouring headers can bridge this, because the first one names the validators of
/// the second.
#[test]
fn a_set_replaced_at_once_is_followed_over_neighbours() {
    let chain = Chain::new(100, |height| keys(if height < 37 { 1 } else { 50 }, 4));
    let (followed, fetched) = follow_to_the_end(&chain, chain.trusted());
    let followed = followed.unwrap();
    assert_eq!(followed.trusted.hash(), chain.last().header.hash());
    assert_eq!(followed.validator_set_changes, 1);
    assert!(
        fetched.contains(&36) && fetched.contains(&37),
        "{fetched:?}"
    );
    assert!(fetched.len() < 14, "{fetched:?}");
}

/// Other validators take over without having been announced.
#[test]
fn a_set_that_was_not_announced_is_refused() {
    let mut chain = Chain::new(64, |height| keys(if height < 20 { 1 } else { 50 }, 4));
    let own = validator_set(&keys(1, 4)).hash();
    let last_own = &mut chain.blocks[18];
    last_own.header.next_validators = own;
    last_own.certificate = certify(&last_own.header, &keys(1, 4));
    let (followed, _) = follow_to_the_end(&chain, chain.trusted());
    let error = followed.unwrap_err();
    let not_next = FollowError::Light {
        height: Height(20),
        source: LightError::NotNext(Height(20)),
    };
    assert_eq!(error, not_next);
    assert!(error.is_misbehaviour());
}

#[test]
fn the_error_names_the_height_of_a_forged_header() {
    let chain = Chain::new(40, |_| keys(1, 4));
    let refused = |words: &str, forge: &dyn Fn(&mut LightBlock)| {
        let mut forged = chain.last();
        forge(&mut forged);
        let error = follow(chain.trusted(), forged, &CLOCK, |_| Err("nobody"))
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("height 40") && error.contains(words),
            "{error}"
        );
    };
    refused("not", &|b| b.header.state_root.0[0] ^= 1);
    refused("2/3", &|b| b.certificate.signatures.truncate(2));
    refused("names validator set", &|b| {
        b.validators = validator_set(&keys(1, 3));
    });
    refused("belongs to chain", &|b| b.header.chain.0[0] ^= 1);
    // Signed by all validators, but with a time before the genesis.
    refused("has time 1970-01-01 00:00:00.000 UTC", &|b| {
        b.header.time = TimestampMs(0);
        b.certificate = certify(&b.header, &keys(1, 4));
    });
}

#[test]
fn a_header_of_another_height_is_refused() {
    let chain = Chain::new(100, rotating);
    let error = follow(chain.trusted(), chain.last(), &CLOCK, |height| {
        Ok::<_, ()>(chain.at(height.0 + 1))
    })
    .unwrap_err();
    assert!(
        matches!(error, FollowError::OtherHeight { .. }),
        "{error:?}"
    );
    assert!(error.is_misbehaviour());
}

#[test]
fn expired_and_future_headers_are_refused() {
    let chain = Chain::new(40, |_| keys(1, 4));
    let at = |now: u64, trusting_period_ms: u64| {
        let clock = Clock {
            now: TimestampMs(now),
            trusting_period_ms,
        };
        follow(chain.trusted(), chain.last(), &clock, |_| Err("nobody"))
    };
    // The genesis has time 1, the last header has time 40,000.
    assert!(at(50_001, 50_000).is_ok());
    let expired = at(50_002, 50_000).unwrap_err();
    assert!(
        matches!(expired, FollowError::Expired { age_ms: 50_001, .. }),
        "{expired}"
    );
    assert!(!expired.is_misbehaviour());
    let clock_drift_ms = super::super::CLOCK_DRIFT_MS_MAX;
    assert!(clock_drift_ms > 40_000 && at(0, 50_000).is_ok());
    let far = Chain::new(102, |_| keys(1, 4));
    let clock = Clock {
        now: TimestampMs(41_000),
        trusting_period_ms: 50_000,
    };
    let future = follow(far.trusted(), far.last(), &clock, |_| Err("nobody")).unwrap_err();
    assert!(
        matches!(
            future,
            FollowError::FromFuture {
                ahead_ms: 61_000,
                ..
            }
        ),
        "{future}"
    );
}

/// A checkpoint is trusted by its hash. From there on, following works as from the genesis.
#[test]
fn a_block_is_trusted_by_its_hash() {
    let chain = Chain::new(200, rotating);
    let block = chain.at(150);
    let checkpoint = Checkpoint {
        height: Height(150),
        hash: block.header.hash(),
    };
    assert_eq!(checkpoint.to_string().parse(), Ok(checkpoint));
    let json = serde_json::to_value(checkpoint).unwrap();
    assert_eq!(json, checkpoint.to_string());
    assert_eq!(serde_json::from_value(json).ok(), Some(checkpoint));
    for wrong in ["150", "150:", ":ab", "150:abcdef01", "x:y"] {
        assert!(wrong.parse::<Checkpoint>().is_err(), "{wrong}");
    }
    let trusted = TrustedHeader::block(checkpoint, block.clone()).unwrap();
    let (followed, fetched) = follow_to_the_end(&chain, trusted.clone());
    assert_eq!(followed.unwrap().trusted.height(), Height(200));
    assert!(fetched.iter().all(|height| *height > 150), "{fetched:?}");

    let other = TrustedHeader::block(checkpoint, chain.at(151)).unwrap_err();
    assert!(matches!(other, LightError::OtherBlock { .. }), "{other}");
    let mut with_other_set = block;
    with_other_set.validators = validator_set(&keys(1, 4));
    let other = TrustedHeader::block(checkpoint, with_other_set).unwrap_err();
    assert!(
        matches!(other, LightError::OtherValidators { .. }),
        "{other}"
    );
    let behind = trusted.verify(chain.at(149)).unwrap_err();
    assert!(matches!(behind, LightError::NotAhead { .. }), "{behind}");
}
