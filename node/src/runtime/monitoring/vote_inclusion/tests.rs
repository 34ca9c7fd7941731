//! Checks when missing votes raise an alarm.

use super::*;
use ledger::{
    certificate::CommitSignature,
    hash::ChainId,
    keys::Signature,
    test_chain::{self, keys},
    units::Round,
};

const OWN: Address = Address([1; 32]);
const OTHER: Address = Address([2; 32]);

fn certificate(height: u64, voters: &[Address]) -> Certificate {
    let signature = |validator: &Address| CommitSignature {
        validator: *validator,
        signature: Signature([0; 64]),
    };
    Certificate {
        height: Height(height),
        round: Round(0),
        block: Default::default(),
        signatures: voters.iter().map(signature).collect(),
    }
}

fn header(height: u64, proposer: Address) -> Header {
    Header {
        proposer,
        ..test_chain::header(ChainId::default(), height, &keys(1, 1))
    }
}

/// Records blocks of these heights, one a second. Each has a parent certificate with these votes, and comes from `proposer`.
fn blocks(
    votes: &VoteInclusion,
    heights: std::ops::Range<u64>,
    proposer: Address,
    voters: &[Address],
    begun: Instant,
) -> Vec<Alarm> {
    let one = |height| {
        let parent = certificate(height - 1, voters);
        let now = begun + Duration::from_secs(height);
        votes.record(&header(height, proposer), Some(&parent), true, now);
        votes.alarm()
    };
    heights.filter_map(one).collect()
}

#[test]
fn the_alarm_is_raised_as_long_as_votes_are_missing() {
    let votes = VoteInclusion::new(OWN);
    let begun = Instant::now();
    assert_eq!(votes.recent(), None);
    assert_eq!(blocks(&votes, 1..20, OTHER, &[OWN, OTHER], begun), []);
    let alarms = blocks(&votes, 20..200, OTHER, &[OTHER], begun);
    let is_first = |alarm: &Alarm| {
        matches!(
            alarm,
            Alarm::VotesMissing {
                certificates: MISSING_MIN,
                ..
            }
        )
    };
    assert!(alarms.first().is_some_and(is_first), "{alarms:?}");
    assert_eq!(alarms.len(), 181 - MISSING_MIN);
    let all_missing = VotesIncluded {
        certificates: CERTIFICATES_KEPT as u64,
        included: 0,
    };
    assert_eq!(votes.recent(), Some(all_missing));
    assert_eq!(blocks(&votes, 200..201, OTHER, &[OWN], begun), []);
}

/// Certificates do not count while the node is not expected to vote, or if the node made them itself.
#[test]
fn only_relevant_certificates_are_counted() {
    let begun = Instant::now();
    let votes = VoteInclusion::new(OWN);
    assert_eq!(blocks(&votes, 1..200, OWN, &[OTHER], begun), []);
    assert_eq!(votes.recent(), None);
    for height in 200..400 {
        let (header, parent) = (header(height, OTHER), certificate(height - 1, &[OTHER]));
        let now = begun + Duration::from_secs(height);
        votes.record(&header, Some(&parent), false, now);
        assert_eq!(votes.alarm(), None);
    }
    let last = votes.recent().map(|recent| recent.certificates);
    assert_eq!(last, Some(1), "the node was expected to vote until then");
}

#[test]
fn a_slow_validator_whose_blocks_are_committed_raises_no_alarm() {
    let (votes, begun) = (VoteInclusion::new(OWN), Instant::now());
    for (validators, voters) in [(4, 3), (100, 67)] {
        let voters = vec![OTHER; voters];
        for height in 1..300 {
            let proposer = if height % validators == 0 { OWN } else { OTHER };
            assert_eq!(
                blocks(&votes, height..height + 1, proposer, &voters, begun),
                []
            );
        }
    }
}

/// One machine is busy for some seconds. Another one slept for an hour, and then receives all blocks of that hour at once.
#[test]
fn many_blocks_at_once_raise_no_alarm() {
    let begun = Instant::now();
    let votes = VoteInclusion::new(OWN);
    assert_eq!(blocks(&votes, 1..10, OTHER, &[OTHER], begun), []);
    for hours in 1..=2 {
        let at_once = |height| {
            let parent = certificate(height - 1, &[OTHER]);
            let now = begun + Duration::from_secs(hours * 3600);
            votes.record(&header(height, OTHER), Some(&parent), true, now);
            votes.alarm()
        };
        assert_eq!((hours * 100..hours * 100 + 99).find_map(at_once), None);
    }
}
