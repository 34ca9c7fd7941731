//! Which segments go under each limit, and which ones snapshots and peers hold.

use super::*;

/// Blocks 1 to 100, of 10 bytes each. The last segment has those from 91 on.
fn stored(index_bytes: u64) -> Stored {
    let segment = |n: u64| FinishedSegment {
        first: Height(n * 10 + 1),
        end: Height(n * 10 + 11),
        bytes: 100,
    };
    Stored {
        segments: (0..9).map(segment).collect(),
        log_bytes: 1000,
        index_bytes,
        latest: Height(100),
    }
}

fn first_kept(stored: &Stored, bytes: Option<u64>, blocks: Option<u64>, needed: [u64; 2]) -> u64 {
    let limits = Retention {
        keep_bytes: bytes,
        keep_blocks: blocks,
    };
    let [by_snapshots, by_peers] = needed.map(Height);
    let removed = stored.removable(
        limits,
        Needed {
            by_snapshots,
            by_peers,
        },
    );
    removed.last().map_or(1, |segment| segment.end.0)
}

#[test]
fn the_stricter_limit_counts_and_the_indexes_count_in_proportion() {
    let first = |index, bytes, blocks| first_kept(&stored(index), bytes, blocks, [100, 100]);
    assert_eq!(first(0, None, None), 1);
    assert_eq!(first(0, None, Some(30)), 71);
    assert_eq!(first(0, None, Some(31)), 61);
    assert_eq!(first(0, Some(1000), None), 1);
    assert_eq!(first(0, Some(500), Some(80)), 51);
    assert_eq!(first(1000, Some(600), None), 71);
    assert_eq!(first(0, Some(1), Some(1)), 91);
}

#[test]
fn snapshots_hold_their_blocks_always_and_peers_up_to_twice_the_limit() {
    let first = |needed| first_kept(&stored(0), Some(300), None, needed);
    assert_eq!(first([0, 100]), 1);
    assert_eq!(first([20, 100]), 11);
    assert_eq!(first([21, 100]), 21);
    assert_eq!(first([100, 55]), 51);
    assert_eq!(first([100, 1]), 41);
    let limits = Retention {
        keep_bytes: Some(300),
        keep_blocks: None,
    };
    let is_hopeless = |height| {
        stored(0).cannot_keep_to(
            limits,
            Needed {
                by_snapshots: Height(height),
                by_peers: Height(1),
            },
        )
    };
    assert!(is_hopeless(61) && !is_hopeless(62));
}

#[test]
fn older_blocks_have_room_until_either_limit_is_reached() {
    let has_room = |keep_bytes, keep_blocks| {
        let limits = Retention {
            keep_bytes,
            keep_blocks,
        };
        stored(500).has_room_below(Height(1), limits)
    };
    assert!(has_room(None, None));
    assert!(has_room(Some(1500 + SEGMENT_BYTES_MIN), Some(101)));
    assert!(!has_room(Some(1499 + SEGMENT_BYTES_MIN), Some(101)));
    assert!(!has_room(None, Some(100)));
}
