//! Checks when a running node gives up blocks for a snapshot. The simulator covers the rest.

use super::*;
use crate::{
    fixtures::{facts, peer, public_key},
    heads::PeerStatus,
};
use ledger::{
    test_chain::{genesis, keys},
    units::TimestampMs,
};

/// The seconds of the first minute at which validator 1, stuck at the genesis, tries a snapshot.
fn attempts(mode: SyncMode, peers: &[(u8, PeerStatus)], withholding: &[u8]) -> Vec<u64> {
    let genesis = genesis("planned", &keys(1, 4), Vec::new());
    let validators = genesis.validator_set().unwrap();
    let facts = SyncFacts {
        withholding: withholding.iter().copied().map(public_key).collect(),
        ..facts(&genesis, &validators, peers)
    };
    let settings = SyncSettings {
        mode,
        checkpoint: None,
        configured_peers: peers.len(),
    };
    let mut planner = Planner::new(settings, Stage::Running);
    let mut attempts = Vec::new();
    for second in 0..60 {
        let now = Time {
            elapsed: Duration::from_secs(second),
            unix: TimestampMs(0),
        };
        if let SyncStep::Fetch { .. } = planner.next(now, &facts) {
            attempts.push(second);
            planner.record_failure(now);
        }
    }
    attempts
}

#[test]
fn only_a_large_lag_is_worth_a_snapshot() {
    assert!(attempts(SyncMode::Auto, &[peer(2, 1, 999)], &[]).is_empty());
    assert_eq!(attempts(SyncMode::Auto, &[peer(2, 1, 1_000)], &[]), [1, 31]);
    assert!(attempts(SyncMode::Blocks, &[peer(2, 1, 90_000)], &[]).is_empty());
}

#[test]
fn a_far_offer_is_ignored_while_a_quorum_is_near() {
    let peers = [peer(2, 1, 10), peer(3, 1, 999), peer(9, 1, 90_000)];
    assert!(attempts(SyncMode::Auto, &peers, &[]).is_empty());
    assert_eq!(attempts(SyncMode::Auto, &peers[1..], &[]), [1, 31]);
}

#[test]
fn any_newer_snapshot_is_fetched_if_no_peer_has_the_next_block() {
    for mode in [SyncMode::Auto, SyncMode::Blocks] {
        assert_eq!(
            attempts(mode, &[peer(2, 2, 10), peer(3, 1, 0)], &[]),
            [1, 31]
        );
        assert!(attempts(mode, &[peer(2, 2, 10), peer(3, 1, 1)], &[]).is_empty());
    }
}

#[test]
fn a_claim_to_have_the_next_block_expires_only_if_the_peer_withholds_it() {
    let peers = [peer(2, 2, 10), peer(3, 1, 10), peer(9, 1, 10)];
    assert!(attempts(SyncMode::Blocks, &peers, &[9]).is_empty());
    assert_eq!(attempts(SyncMode::Blocks, &peers, &[3, 9]), [16, 46]);
}
