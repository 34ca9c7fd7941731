//! Which rounds change the timeouts.

use super::*;
use ledger::test_chain::{keys, validator_set};

/// Runs a round whose prevotes and precommits take these times. Seven validators take turns to
/// propose. Returns the wait for a proposal.
fn round(latency: &mut QuorumLatency, has_timed_out: bool, took_ms: [u64; 2]) -> u128 {
    let position = (latency.round.position.0.next(), Round(0));
    round_among(7, position, latency, has_timed_out, took_ms)
}

fn round_among(
    validators: u8,
    (height, round): (Height, Round),
    latency: &mut QuorumLatency,
    has_timed_out: bool,
    took_ms: [u64; 2],
) -> u128 {
    if has_timed_out {
        latency.record_timeout(height, round);
    }
    for (kind, took_ms) in KINDS.into_iter().zip(took_ms) {
        let vote = Vote {
            kind,
            height,
            round,
            block: None,
            validator: Address([1; 32]),
        };
        latency.record_own_vote(&vote, TimestampMs(0));
        latency.observe(
            &validator_set(&keys(1, validators)),
            |_, _| true,
            TimestampMs(took_ms),
        );
    }
    latency.timeouts(Timeouts::default()).propose.as_millis()
}

#[test]
fn timeouts_grow_up_to_a_cap_and_shrink_to_the_configured_ones() {
    let latency = &mut QuorumLatency::default();
    let slow = [(); 3].map(|()| round(latency, true, [1_500, 1_600]));
    assert_eq!(slow, [500, 500, 4_500]);
    let slower = [(); 3].map(|()| round(latency, true, [90_000, 90_000]));
    assert_eq!(slower, [4_500, 4_500, 15_000]);
    let later = Vec::from_iter((0..SAMPLES_MAX).map(|_| round(latency, false, [2, 2])));
    assert_eq!(later, [15_000, 15_000, 500, 500, 500]);
}

#[test]
fn a_dead_proposer_a_partition_and_an_early_proposal_raise_nothing() {
    let latency = &mut QuorumLatency::default();
    for _ in 0..7 {
        assert_eq!(round(latency, true, [20, 20]), 500);
        assert_eq!(round(latency, true, [60_000, 20]), 500);
        assert_eq!(round(latency, false, [400, 400]), 500);
    }
}

#[test]
fn faulty_proposers_that_split_the_votes_raise_nothing() {
    let latency = &mut QuorumLatency::default();
    for turn in 0..21 {
        let is_faulty = turn % 7 < 2;
        let took_ms = if is_faulty { 4_000 } else { 2 };
        assert_eq!(round(latency, is_faulty, [took_ms; 2]), 500);
    }
}

#[test]
fn three_slow_proposers_in_a_row_raise_timeouts_only_after_a_start() {
    for (fast_heights, expected) in [(0, [500, 500, 4_500]), (6, [500; 3]), (30, [500; 3])] {
        let latency = &mut QuorumLatency::default();
        for height in 1..=fast_heights {
            round_among(30, (Height(height), Round(0)), latency, false, [2; 2]);
        }
        let height = Height(fast_heights + 1);
        let waits = [0, 1, 2]
            .map(|round| round_among(30, (height, Round(round)), latency, true, [1_500; 2]));
        assert_eq!(waits, expected);
    }
}
