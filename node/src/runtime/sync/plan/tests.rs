//! Checks when a node fetches a snapshot, and when it executes blocks instead.

use super::*;

fn history(earliest_block: u64, snapshot: u64) -> PeerHistory {
    PeerHistory {
        earliest_block: Some(Height(earliest_block)).filter(|height| height.0 > 0),
        snapshot: Some(Height(snapshot)).filter(|height| height.0 > 0),
    }
}

#[test]
fn a_node_that_lags_little_executes_blocks() {
    let own = Height(500);
    for (lag_min, newest, from) in [
        (Some(LAG_MIN), 501, None),
        (Some(LAG_MIN), 1_499, None),
        (Some(LAG_MIN), 1_500, Some(1_500)),
        (Some(1), 501, Some(501)),
        (Some(1), 500, None),
        (None, 90_000, None),
    ] {
        let peers = [history(1, newest), history(1, 0)];
        let found = snapshot_height_min(lag_min, own, &peers);
        assert_eq!(found, from.map(Height), "{lag_min:?}, {newest}");
    }
    assert_eq!(snapshot_height_min(Some(1), own, &[]), None);
}

#[test]
fn a_snapshot_is_needed_if_no_peer_has_the_next_block() {
    let own = Height(500);
    let all_gone = [history(502, 510), history(700, 710)];
    let one_has_it = [history(501, 510), history(700, 710)];
    // A peer without any blocks, such as one that follows only spaces, is no help.
    let no_blocks = [history(502, 510), history(0, 0)];
    for lag_min in [Some(LAG_MIN), None] {
        assert_eq!(
            snapshot_height_min(lag_min, own, &all_gone),
            Some(Height(501))
        );
        assert_eq!(
            snapshot_height_min(lag_min, own, &no_blocks),
            Some(Height(501))
        );
        assert_eq!(snapshot_height_min(lag_min, own, &one_has_it), None);
    }
}

fn conditions(peers: usize, offering: usize, waited_ms: u64) -> JoinConditions {
    JoinConditions {
        peers,
        offering,
        configured: 3,
        alone: false,
        waited: Duration::from_millis(waited_ms),
    }
}

#[test]
fn a_snapshot_is_fetched_if_one_is_offered() {
    for mode in [SyncMode::Auto, SyncMode::Snapshot] {
        assert_eq!(plan(mode, conditions(1, 1, 0)), Plan::Snapshot);
    }
    assert!(matches!(
        plan(SyncMode::Blocks, conditions(3, 3, 0)),
        Plan::Blocks(_)
    ));
}

#[test]
fn a_new_network_does_not_wait_for_snapshots_that_nobody_has() {
    assert_eq!(plan(SyncMode::Auto, conditions(2, 0, 100)), Plan::Wait);
    assert!(matches!(
        plan(SyncMode::Auto, conditions(3, 0, 100)),
        Plan::Blocks(_)
    ));
    assert!(matches!(
        plan(SyncMode::Auto, conditions(0, 0, 2_000)),
        Plan::Blocks(_)
    ));
}

#[test]
fn a_node_without_configured_peers_waits_unless_it_is_the_only_validator() {
    let dialled = JoinConditions {
        configured: 0,
        ..conditions(0, 0, 100)
    };
    assert_eq!(plan(SyncMode::Auto, dialled), Plan::Wait);
    let alone = JoinConditions {
        alone: true,
        ..dialled
    };
    assert!(matches!(plan(SyncMode::Auto, alone), Plan::Blocks(_)));
}

#[test]
fn a_node_in_snapshot_mode_waits_for_some_time_and_then_executes_blocks() {
    assert_eq!(
        plan(SyncMode::Snapshot, conditions(3, 0, 4_000)),
        Plan::Wait
    );
    assert!(matches!(
        plan(SyncMode::Snapshot, conditions(3, 0, 5_000)),
        Plan::Blocks(_)
    ));
}

#[test]
fn the_first_peer_alone_does_not_decide_that_blocks_are_gone() {
    let soon = Duration::from_millis(500);
    assert!(!has_heard_peers(1, 5, soon));
    assert!(has_heard_peers(5, 5, soon) && has_heard_peers(1, 5, WAIT_FOR_PEERS));
}

#[test]
fn light_blocks_are_faster_than_a_large_snapshot() {
    let pace = |blocks| (blocks, Duration::from_secs(1));
    assert!(are_blocks_faster(pace(500), 2_000, 8_000));
    assert!(!are_blocks_faster(pace(500), 2_000, 10), "a small state");
    assert!(!are_blocks_faster(pace(2), 2_000, 8_000), "full blocks");
    assert!(!are_blocks_faster(pace(0), 2_000, 8_000), "no blocks come");
}
