//! Slow answers prove nothing, and the minority's clock is the wrong one.

use super::*;
use ledger::test_chain::{keys, validator_set};

#[test]
fn only_a_quick_answer_is_a_measurement() {
    let measure = |theirs, asked, answered| {
        ClockOffset::measure(
            TimestampMs(theirs),
            TimestampMs(asked),
            TimestampMs(answered),
        )
    };
    assert!(!measure(4_000, 0, 4_000).unwrap().is_too_large());
    assert_eq!(measure(0, 0, 60_000), None, "a node was paused");
    assert_eq!(measure(0, 60_000, 0), None, "the clock was set meanwhile");
    let text = |offset: Option<ClockOffset>| offset.unwrap().to_string();
    assert_eq!(text(measure(299_000, 0, 10)), "about 5 min ahead of");
    assert_eq!(text(measure(0, 31_000, 31_010)), "about 30 s behind");
    assert!(text(measure(u64::MAX, 0, 0)).ends_with("days ahead of"));
}

#[test]
fn one_validator_cannot_blame_this_nodes_clock() {
    let keys = keys(1, 5);
    let (set, clocks) = (validator_set(&keys[..4]), ValidatorClocks::default());
    let address = |n: usize| keys[n].address();
    let blamed = |own| -> Vec<Address> {
        let wrong = clocks.wrong(address(own), &set, Address::to_bech32);
        wrong.into_iter().map(|(whose, _)| whose).collect()
    };
    clocks.record(address(1), ClockOffset(300_000));
    assert_eq!([blamed(0), blamed(4)], [[address(1)], [address(1)]]);
    clocks.record(address(2), ClockOffset(300_000));
    assert_eq!([blamed(0), blamed(4)], [[address(0)], [address(4)]]);
    clocks.retain(|_| false);
    clocks.record(address(4), ClockOffset(300_000));
    assert!(blamed(0).is_empty(), "it is no validator");
}
