//! Checks how outages begin and end, their bound, and their file.

use super::*;
use ledger::{test_chain::key, units::Power};

fn absent(n: u8, last_vote: Option<u64>, since: u64) -> AbsentValidator {
    let public_key = key(n).public_key();
    AbsentValidator {
        name: None,
        address: public_key.address(),
        public_key,
        power: Power(1),
        last_vote_height: last_vote.map(Height),
        absent_since_height: Height(since),
        absent_since: TimestampMs(since),
    }
}

fn update(log: &mut OutageLog, absent: &mut [AbsentValidator], at: u64) -> usize {
    log.update(absent, Height(at), TimestampMs(at)).len()
}

fn heights(log: &OutageLog) -> Vec<(u64, Option<u64>)> {
    let heights = |o: &Outage| (o.from_height.0, o.to_height.map(|height| height.0));
    log.outages.iter().map(heights).collect()
}

#[test]
fn an_outage_keeps_its_beginning_unless_the_validator_has_voted_since() {
    let mut log = OutageLog::default();
    update(&mut log, &mut [absent(1, Some(9), 10)], 20);
    let mut after_restart = [absent(1, None, 30)];
    assert_eq!(update(&mut log, &mut after_restart, 40), 0);
    assert_eq!(after_restart[0].absent_since, TimestampMs(10));
    assert_eq!(update(&mut log, &mut [absent(1, Some(49), 50)], 60), 1);
    assert_eq!(heights(&log), [(50, None), (10, Some(49))]);
    assert_eq!(update(&mut log, &mut [], 70), 1);
    assert_eq!(heights(&log), [(50, Some(70)), (10, Some(49))]);
}

#[test]
fn the_oldest_outages_are_dropped_but_none_that_lasts() {
    let mut log = OutageLog::default();
    let (lasting, mut other) = (absent(1, None, 1), absent(2, None, 2));
    for at in 2..OUTAGES_MAX as u64 + 10 {
        (other.absent_since_height, other.absent_since) = (Height(at), TimestampMs(at));
        update(&mut log, &mut [lasting.clone(), other.clone()], at);
        update(&mut log, &mut [lasting.clone()], at);
    }
    assert_eq!(
        heights(&log)[OUTAGES_MAX - 2..],
        [(11, Some(11)), (1, None)]
    );
}

#[test]
fn a_damaged_file_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("outages.json");
    std::fs::write(&file, "{").unwrap();
    assert_eq!(heights(&OutageLog::read(&file)), []);
    assert!(folder.path().join("outages.damaged").exists());
}
