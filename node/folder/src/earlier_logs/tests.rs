//! Earlier logs lose only the segments that are copied or pruned, and stay readable.

use super::*;
use ledger::{
    hash::Hash,
    store::{Log, SegmentLimits},
};

/// A node that had the blocks 1 to 12 and 21 to 28, in segments of four, and has jumped to 40.
fn after_two_jumps(ledger: &Path) -> EarlierLogs {
    let (mut log, _) = Log::open(ledger).unwrap();
    let (bytes, blocks) = (u64::MAX, 4);
    log.pruner(SegmentLimits { bytes, blocks });
    for (heights, next) in [(1..=12, 21), (21..=28, 41)] {
        for height in heights {
            let payload = height.to_string().into_bytes();
            log.append(Height(height), &Hash::default(), &payload)
                .unwrap();
        }
        log.sync().unwrap();
        mark(ledger).unwrap();
        log.reset_to(Height(next)).unwrap();
    }
    EarlierLogs::open(ledger)
}

fn readable(logs: &EarlierLogs) -> Vec<u64> {
    let payloads = (1..=40).filter_map(|height| logs.read(Height(height)));
    let text = payloads.map(|payload| String::from_utf8(payload).unwrap());
    text.map(|height| height.parse().unwrap()).collect()
}

#[test]
fn segments_leave_at_both_ends_and_the_rest_stays_readable() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger");
    let logs = after_two_jumps(&ledger);
    assert_eq!(readable(&logs), Vec::from_iter((1..=12).chain(21..=28)));

    logs.remove_copied(Height(22), Height(41)).unwrap();
    logs.prune_up_to(Height(1)).unwrap();
    for logs in [&logs, &EarlierLogs::open(&ledger)] {
        assert_eq!(readable(logs), Vec::from_iter((5..=12).chain(21..=24)));
    }
    logs.remove_copied(Height(5), Height(41)).unwrap();
    assert_eq!(logs.first(), None);
    assert_eq!(disk::names(folder.path()).unwrap(), ["ledger"]);
}

#[test]
fn blocks_beyond_the_end_of_the_new_log_keep_their_whole_log() {
    let folder = tempfile::tempdir().unwrap();
    let logs = after_two_jumps(&folder.path().join("ledger"));
    logs.remove_copied(Height(1), Height(27)).unwrap();
    assert_eq!(readable(&logs), Vec::from_iter(21..=28));
}

#[test]
fn an_unmarked_log_is_neither_used_nor_removed() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger");
    let logs = after_two_jumps(&ledger);
    unmark_all(&ledger).unwrap();
    logs.remove_copied(Height(1), Height(41)).unwrap();
    assert_eq!(logs.first(), None);
    assert_eq!(volume::aside_paths(&ledger, "set-aside").len(), 2);
}
