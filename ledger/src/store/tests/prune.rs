//! Pruning leaves a log without a gap, whatever fails in between.

use super::super::disk::{Op, fault};
use super::super::{Log, LogReader, SegmentLimits};
use super::{EIO, SMALL, append_blocks, files, make_log, payload, restore};
use crate::units::Height;

const AS_IS: SegmentLimits = SegmentLimits {
    bytes: u64::MAX,
    blocks: u64::MAX,
};

#[track_caller]
fn assert_whole(log: &LogReader, last: u64) -> u64 {
    let first = log.first().unwrap();
    let read: Vec<_> = log.iter_from(first).map(|r| r.unwrap().payload).collect();
    assert_eq!(read, (first.0..=last).map(payload).collect::<Vec<_>>());
    assert_eq!(log.read(Height(first.0 - 1)).unwrap(), None);
    first.0
}

#[test]
fn whole_segments_go_and_the_last_one_stays() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = Log::open(dir.path()).unwrap();
    let mut pruner = log.pruner(SegmentLimits {
        blocks: 10,
        ..AS_IS
    });
    append_blocks(&mut log, 1..=35).unwrap();
    let (segments, bytes) = pruner.segments();
    let ends: Vec<u64> = segments.iter().map(|segment| segment.end.0).collect();
    assert_eq!(ends, [11, 21, 31]);
    assert_eq!(
        bytes,
        files(dir.path())
            .iter()
            .map(|(_, file)| file.len() as u64)
            .sum::<u64>()
    );
    for (below, first) in [(10, 1), (20, 11), (21, 21), (99, 31)] {
        pruner.remove_below(Height(below)).unwrap();
        assert_eq!(assert_whole(&log.reader(), 35), first);
    }
    assert_eq!(files(dir.path()).len(), 1);
    append_blocks(&mut log, 36..=45).unwrap();
    assert_eq!(
        assert_whole(&LogReader::open(dir.path()).unwrap().0, 45),
        31
    );
}

#[test]
fn a_crash_at_any_step_leaves_no_gap() {
    let dir = tempfile::tempdir().unwrap();
    make_log(dir.path(), 1..=40);
    let whole = files(dir.path());
    for n in 0.. {
        restore(dir.path(), &whole);
        let (mut log, _) = Log::open_with(dir.path(), SMALL).unwrap();
        let armed = fault::crash_at(n);
        let ended = log.pruner(AS_IS).remove_below(Height(30)).is_ok();
        drop((armed, log));
        let (log, _) = Log::open_with(dir.path(), SMALL).unwrap();
        let first = assert_whole(&log.reader(), 40);
        assert!(first <= 30, "crash {n}");
        if ended {
            assert!(n > 8 && first > 20, "{n} crash points, first block {first}");
            break;
        }
    }
}

#[test]
fn a_segment_that_could_not_be_removed_goes_before_the_next() {
    let dir = tempfile::tempdir().unwrap();
    make_log(dir.path(), 1..=40);
    let (mut log, _) = Log::open_with(dir.path(), SMALL).unwrap();
    let mut pruner = log.pruner(AS_IS);
    let armed = fault::fail(Op::Remove, 0, EIO);
    pruner.remove_below(Height(30)).unwrap_err();
    drop(armed);
    pruner.remove_below(Height(30)).unwrap();
    let (on_disk, _) = LogReader::open(dir.path()).unwrap();
    assert_eq!(assert_whole(&on_disk, 40), log.first().unwrap().0);
}
