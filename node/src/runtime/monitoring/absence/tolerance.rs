//! Computes how much more may fail while blocks go on, and says it in words.

use api_types::{AbsentValidator, FaultTolerance};
use ledger::validators::ValidatorSet;

pub fn tolerance(set: &ValidatorSet, absent: &[AbsentValidator], source: &str) -> FaultTolerance {
    let is_absent = |address: &_| absent.iter().any(|one| one.address == *address);
    FaultTolerance::of(set, is_absent, source)
}

/// What the figure means for the chain, as a sentence without its full stop.
pub fn outlook(tolerance: &FaultTolerance) -> String {
    match (tolerance.spare_power, tolerance.spare_validators) {
        (missing @ ..0, _) => format!(
            "The chain is stalled until validators with voting power {} return",
            missing.unsigned_abs()
        ),
        (0, _) => "The chain stops if another validator fails".into(),
        (spare, 0) => format!("The chain stops if a voting power of more than {spare} fails, too"),
        (_, spare) => format!("The chain survives the failure of {spare} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{
        test_chain::key,
        units::{Height, Power, TimestampMs},
        validators::Validator,
    };

    /// The spare power and validators if the first `absent` of these powers are absent.
    fn spare(powers: &[u64], absent: usize) -> (i64, u64) {
        let validator = |(n, power): (u8, &u64)| Validator::new(key(n).public_key(), Power(*power));
        let all: Vec<Validator> = (1..).zip(powers).map(validator).collect();
        let describe = |v: &Validator| AbsentValidator {
            name: None,
            address: v.address,
            public_key: v.public_key,
            power: v.power,
            last_vote_height: None,
            absent_since_height: Height(1),
            absent_since: TimestampMs(1),
        };
        let absent: Vec<_> = all[..absent].iter().map(describe).collect();
        let found = tolerance(&ValidatorSet::new(all).unwrap(), &absent, "votes");
        (found.spare_power, found.spare_validators)
    }

    #[test]
    fn what_may_fail_leaves_more_than_two_thirds() {
        assert_eq!(spare(&[1], 0), (0, 0));
        assert_eq!(spare(&[1, 1, 1], 0), (0, 0));
        assert_eq!(spare(&[1; 4], 0), (1, 1));
        assert_eq!(spare(&[1; 4], 1), (0, 0));
        assert_eq!(spare(&[1; 4], 2), (-1, 0));
        assert_eq!(spare(&[10; 7], 1), (13, 1));
        assert_eq!(spare(&[1, 1, 1, 1, 1, 5], 1), (2, 0));
    }
}
