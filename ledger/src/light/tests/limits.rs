//! The light client at its limits: of time, of size, of heights, and of requests to a node.

use super::{CHAIN, Chain, certified};
use crate::{
    codec,
    keys::SecretKey,
    light::{
        CLOCK_DRIFT_MS_MAX, Clock, FollowError, LightBlock, LightError, TRUSTING_PERIOD_MS,
        TrustedHeader, follow, follow_across_gaps,
    },
    test_chain::{key, keys, validator_set},
    units::{Height, TimestampMs},
    validators::VALIDATORS_MAX,
};

fn block(height: u64, keys: &[SecretKey]) -> LightBlock {
    LightBlock::new(certified(height, keys), validator_set(keys))
}

/// Trusts the validator with key 1, on a chain whose blocks begin above `base`.
fn trusted(base: u64) -> TrustedHeader {
    TrustedHeader::first_validators(CHAIN, validator_set(&[key(1)]), Height(base))
}

#[test]
fn trust_lasts_for_two_weeks() {
    let clock = Clock {
        now: TimestampMs(400 * 3_600_000),
        trusting_period_ms: TRUSTING_PERIOD_MS,
    };
    let expired = follow(trusted(0), block(5, &[key(1)]), &clock, |_| Err("nobody"));
    let text = expired.unwrap_err().to_string();
    let ages = "400 hours old, and older than the trusting period of 336 hours";
    assert!(text.contains(ages), "{text}");
}

#[test]
fn a_header_may_be_ahead_by_the_clock_drift_and_no_more() {
    let target = block(100, &[key(1)]);
    let ahead_by = |ms: u64| {
        let clock = Clock {
            now: TimestampMs(target.header.time.0 - ms),
            ..Clock::TIMELESS
        };
        follow(trusted(0), target.clone(), &clock, |_| Err(())).map(|r| r.trusted.height())
    };
    let (height, ahead_ms) = (Height(100), CLOCK_DRIFT_MS_MAX + 1);
    assert_eq!(ahead_by(CLOCK_DRIFT_MS_MAX), Ok(height));
    let refused = FollowError::FromFuture { height, ahead_ms };
    assert_eq!(ahead_by(ahead_ms), Err(refused));
}

#[test]
fn nothing_is_fetched_from_before_the_first_block_of_a_restored_chain() {
    let from_base = |height| {
        let target = block(height, &[key(2)]);
        follow(trusted(10), target, &Clock::TIMELESS, |_| Err(())).unwrap_err()
    };
    let (height, source) = (Height(11), ());
    assert_eq!(from_base(12), FollowError::Fetch { height, source });
    let first = from_base(11);
    let FollowError::Light { source, .. } = &first else {
        panic!("{first:?}");
    };
    assert!(matches!(source, LightError::TooFar { .. }), "{source}");
    assert!(!first.is_misbehaviour());
}

#[test]
fn a_node_cannot_lead_a_client_through_gaps_without_end() {
    let (strangers, mut offered) = ([key(2)], 0);
    let lower = |_| {
        offered += 1;
        Some(block(5_000 - offered, &strangers))
    };
    let (target, clock) = (block(5_000, &strangers), &Clock::TIMELESS);
    let ended = follow_across_gaps(trusted(0), target, clock, |_| Err(()), lower);
    assert!(matches!(ended, Err(FollowError::Fetch { .. })), "{ended:?}");
    assert_eq!(offered, 4_096);
}

#[test]
fn a_header_outside_a_gap_does_not_fill_it() {
    for offered in [3, 20, 21] {
        let (target, clock) = (block(20, &[key(2)]), &Clock::TIMELESS);
        let outside = |_| Some(block(offered, &[key(1)]));
        let ended = follow_across_gaps(trusted(10), target, clock, |_| Err(()), outside);
        let (height, source) = (Height(15), ());
        assert_eq!(ended, Err(FollowError::Fetch { height, source }));
    }
}

#[test]
fn a_light_block_has_room_for_the_largest_set() {
    let mut all: Vec<SecretKey> = (0..=u8::MAX).map(key).collect();
    assert_eq!(all.len(), VALIDATORS_MAX);
    all.sort_by_key(SecretKey::address);
    let largest = block(1, &all);
    assert_eq!(
        LightBlock::decode(&codec::encode(&largest)).unwrap(),
        largest
    );
}

#[test]
fn a_trusted_header_verifies_only_what_is_ahead() {
    let chain = Chain::new(2, |_| keys(1, 4));
    let first = chain.trusted().verify(chain.at(1)).unwrap();
    assert_eq!(first.chain(), chain.genesis.chain_id());
    assert_eq!(first.time(), chain.at(1).header.time);
    let (found, trusted) = (Height(1), Height(1));
    let same = first.verify(chain.at(1));
    assert_eq!(same, Err(LightError::NotAhead { found, trusted }));
    assert_eq!(first.verify(chain.at(2)).unwrap().height(), Height(2));
}
