//! Checks that one of four validators cannot mislead, and that reports fit their limit.

use super::*;
use ledger::{
    codec,
    test_chain::{key, keys, validator_set},
    validators::VALIDATORS_MAX,
};

fn set() -> ValidatorSet {
    validator_set(&keys(1, 4))
}

fn absentee(n: u8, since: u64) -> Absentee {
    Absentee {
        address: key(n).address(),
        last_vote_height: Some(Height(since - 1)),
        since_height: Height(since),
        since: TimestampMs(since),
    }
}

fn report(absent: &[Absentee]) -> AbsenceReport {
    AbsenceReport {
        validators: set().hash(),
        absent: absent.to_vec(),
    }
}

fn combined(answers: &[(u8, &[Absentee])]) -> Option<Vec<Absentee>> {
    let (mut reports, now) = (Reports::default(), Instant::now());
    for (reporter, absent) in answers {
        reports.record(key(*reporter).address(), Some(report(absent)), now);
    }
    reports.combine(&set(), now)
}

#[test]
fn a_claim_needs_more_than_a_third_of_the_power() {
    let dead = [absentee(4, 50)];
    assert_eq!(combined(&[]), None);
    assert_eq!(combined(&[(1, &[])]), None);
    assert_eq!(combined(&[(1, &[dead[0]; 3])]), None);
    assert_eq!(combined(&[(1, &dead), (8, &dead), (9, &dead)]), None);
    assert_eq!(combined(&[(1, &dead), (2, &[])]), None);
    assert_eq!(combined(&[(1, &dead), (2, &[]), (3, &[])]), Some(vec![]));
    assert_eq!(
        combined(&[(1, &dead), (2, &dead), (3, &[])]),
        Some(dead.to_vec())
    );
}

#[test]
fn one_reporter_cannot_move_the_beginning_of_an_outage() {
    let dead = [absentee(4, 50)];
    for claimed in [1, u64::MAX] {
        let lie = [absentee(4, claimed)];
        let answers = [(1, &dead[..]), (2, &dead[..]), (3, &lie[..])];
        assert_eq!(combined(&answers), Some(dead.to_vec()));
    }
}

#[test]
fn reports_that_are_old_withdrawn_or_about_other_validators_do_not_count() {
    let now = Instant::now();
    let two = || {
        let mut reports = Reports::default();
        for n in [1, 2] {
            reports.record(key(n).address(), Some(report(&[])), now);
        }
        reports
    };
    assert_eq!(two().combine(&set(), now), Some(vec![]));
    assert_eq!(two().combine(&set(), now + VALID_FOR), None);
    assert_eq!(two().combine(&validator_set(&keys(1, 3)), now), None);
    let mut withdrawn = two();
    withdrawn.record(key(2).address(), None, now);
    assert_eq!(withdrawn.combine(&set(), now), None);
}

#[test]
fn witnesses_are_believed_only_while_they_agree() {
    let (mut reports, now) = (Reports::default(), Instant::now());
    let dead = [absentee(4, 50)];
    reports.record(key(8).address(), Some(report(&[dead[0]; 2])), now);
    reports.record(key(9).address(), Some(report(&[])), now);
    let agreed = |peers: &[u8]| {
        let peers = Vec::from_iter(peers.iter().map(|n| key(*n).address()));
        reports.agreed_by(&peers, &set())
    };
    assert_eq!(agreed(&[7]), None);
    assert_eq!(agreed(&[7, 8]), Some(dead.to_vec()));
    assert_eq!(agreed(&[8, 9]), None);
}

#[test]
fn the_largest_report_can_be_read() {
    let largest = report(&[absentee(1, u64::MAX); VALIDATORS_MAX]);
    let read: AbsenceReport = codec::decode(&codec::encode(&largest), REPORT_BYTES_MAX).unwrap();
    assert_eq!(read, largest);
}
