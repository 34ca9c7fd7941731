//! Tests of the index: it answers like a sorted list of its blocks' keys, through sealing, merging,
//! pruning, crashes and damage.

use super::super::disk::{self, fault};
use super::super::index::{OPEN_ENTRIES_MAX, SEALED_FOLDER, open_sled};
use super::super::{BlockEntry, Index, IndexEntry, IndexKey, Result, StoreError};
use super::block_hash;
use crate::hash::{Domain, Hash, hash};
use crate::units::Height;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

/// A block with this many ids is sealed at once.
const LARGE: u32 = 17_000;
/// The ids of a block that also have the key [`frequent`].
const FREQUENT: u32 = 300;

fn id(height: u64, position: u32) -> Hash {
    let bytes = [&height.to_be_bytes()[..], &position.to_be_bytes()].concat();
    hash(Domain::TransactionId, &bytes)
}

/// A key that many entries have, like an account in its history.
fn frequent() -> IndexKey {
    IndexKey::of(&Hash([7; 32]))
}

fn block(height: u64, count: u32) -> BlockEntry {
    let ids = (0..count).map(|at| (IndexKey::of(&id(height, at)), at));
    BlockEntry {
        height: Height(height),
        hash: block_hash(height),
        keys: ids
            .chain((0..count.min(FREQUENT)).map(|at| (frequent(), at)))
            .collect(),
    }
}

fn append(index: &Index, heights: RangeInclusive<u64>, count: u32) -> Result<()> {
    heights
        .into_iter()
        .try_for_each(|height| index.append_blocks(&[block(height, count)]))
}

fn find(index: &Index, key: IndexKey) -> Result<Vec<IndexEntry>> {
    index.find(&IndexEntry::all_of(&(key..=key)), usize::MAX)
}

fn merge_all(index: &Index, first: u64, bytes_max: u64) -> Result<()> {
    while index.merge(Height(first), bytes_max, || false)? {}
    Ok(())
}

fn sealed_files(dir: &Path) -> Vec<PathBuf> {
    let dir = dir.join(SEALED_FOLDER);
    disk::names(&dir)
        .unwrap()
        .iter()
        .map(|name| dir.join(name))
        .collect()
}

/// Asserts that the index has all that it claims to have, and returns these heights.
#[track_caller]
fn assert_whole(index: &Index, count: impl Fn(u64) -> u32) -> Option<RangeInclusive<u64>> {
    let heights = index.from()?.0..=index.up_to()?.0;
    let mut history = Vec::new();
    for height in heights.clone() {
        for position in (0..=count(height)).rev().step_by(97).chain([0, 1]) {
            let key = IndexKey::of(&id(height, position));
            let expected = (position < count(height)).then(|| key.at(Height(height), position));
            assert_eq!(find(index, key).unwrap(), Vec::from_iter(expected));
        }
        history
            .extend((0..count(height).min(FREQUENT)).map(|at| frequent().at(Height(height), at)));
    }
    history.reverse();
    assert_eq!(find(index, frequent()).unwrap(), history);
    for (skipped, end) in history.iter().enumerate().step_by(211) {
        let page = index
            .find(&(frequent().at(Height(0), 0)..=*end), 400)
            .unwrap();
        assert_eq!(page, history[skipped..history.len().min(skipped + 400)]);
    }
    assert_eq!(index.last_block().unwrap().1, block_hash(*heights.end()));
    Some(heights)
}

#[test]
fn keys_are_found_in_open_sealed_and_merged_partitions_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    let count = |height: u64| [1, 5_000, 0, 9, LARGE][usize::try_from(height % 5).unwrap()];
    for height in 1..=62 {
        append(&index, height..=height, count(height)).unwrap();
    }
    append(&index, 60..=60, 3).unwrap();
    assert_eq!(assert_whole(&index, count), Some(1..=62));
    assert_eq!(sealed_files(dir.path()).len(), 12);
    merge_all(&index, 1, u64::MAX).unwrap();
    assert_eq!(sealed_files(dir.path()).len(), 5);
    index.flush().unwrap();
    drop(index);
    let index = Index::open(dir.path()).unwrap();
    assert_eq!(assert_whole(&index, count), Some(1..=62));
    let sealed: u64 = sealed_files(dir.path())
        .iter()
        .map(|f| fs::metadata(f).unwrap().len())
        .sum();
    assert!(sealed < 27 * 12 * (22_010 + 610), "{sealed}");
    assert!(index.bytes().unwrap() > sealed);
    let wanted = id(9, 77);
    for digits in [8, 9, 32, 33, 64] {
        let keys = IndexKey::with_prefix(&wanted.to_string()[..digits].parse().unwrap());
        let found = index.find(&IndexEntry::all_of(&keys), 9).unwrap();
        assert_eq!(found, [IndexKey::of(&wanted).at(Height(9), 77)]);
    }
}

#[test]
fn blocks_without_keys_are_sealed_too() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    let blocks: Vec<_> = (1..=OPEN_ENTRIES_MAX as u64)
        .map(|height| block(height, 0))
        .collect();
    index.append_blocks(&blocks).unwrap();
    assert_eq!(sealed_files(dir.path()).len(), 1);
    assert_eq!(find(&index, frequent()).unwrap(), []);
}

#[test]
fn pruning_deletes_whole_partitions_and_shortens_one_that_is_too_large() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    append(&index, 1..=10, LARGE).unwrap();
    merge_all(&index, 1, u64::MAX).unwrap();
    merge_all(&index, 4, u64::MAX).unwrap();
    assert_eq!(assert_whole(&index, |_| LARGE), Some(1..=10));
    merge_all(&index, 4, 1 << 20).unwrap();
    assert_eq!(assert_whole(&index, |_| LARGE), Some(4..=10));
    index.remove_below(Height(10)).unwrap();
    assert_eq!(assert_whole(&index, |_| LARGE), Some(10..=10));
    assert_eq!(sealed_files(dir.path()).len(), 1);
    // The log was pruned past the index.
    append(&index, 20..=21, 5).unwrap();
    assert_eq!(assert_whole(&index, |_| 5), Some(20..=21));
    assert_eq!(sealed_files(dir.path()).len(), 0);
    index.clear().unwrap();
    drop(index);
    assert_eq!(Index::open(dir.path()).unwrap().up_to(), None);
}

#[test]
fn a_merge_that_is_stopped_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    append(&index, 1..=8, LARGE).unwrap();
    assert!(!index.merge(Height(1), u64::MAX, || true).unwrap());
    assert_eq!(sealed_files(dir.path()).len(), 8);
}

#[test]
fn a_crash_at_any_step_leaves_an_index_without_a_gap() {
    let root = tempfile::tempdir().unwrap();
    let count = |height| if height == 9 { LARGE } else { 20 };
    for n in 0.. {
        let dir = root.path().join(format!("index{n}"));
        let index = Index::open(&dir).unwrap();
        append(&index, 8..=8, 20).unwrap();
        for height in (1..=7).rev() {
            index.prepend_blocks(&[block(height, 20)]).unwrap();
        }
        let armed = fault::crash_at(n);
        let ended = append(&index, 9..=9, LARGE)
            .and_then(|()| index.prepend_blocks(&[block(0, 20)]))
            .and_then(|()| merge_all(&index, 0, u64::MAX))
            .and_then(|()| merge_all(&index, 3, 24))
            .and_then(|()| index.remove_below(Height(8)));
        drop((armed, index));
        let index = Index::open(&dir).unwrap();
        let heights = assert_whole(&index, count).unwrap();
        assert!(
            *heights.start() <= 8 && *heights.end() >= 7,
            "crash {n}: {heights:?}"
        );
        if ended.is_ok() {
            assert!(n > 30, "only {n} crash points");
            assert_eq!(heights, 8..=9);
            break;
        }
    }
}

#[test]
fn a_damaged_partition_is_an_error_and_then_takes_the_older_ones_with_it() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    append(&index, 1..=3, LARGE).unwrap();
    let damage = |file: &Path| {
        let mut bytes = fs::read(file).unwrap();
        bytes
            .iter_mut()
            .skip(5_000)
            .step_by(64)
            .for_each(|byte| *byte ^= 1);
        fs::write(file, bytes).unwrap();
    };
    let add_again = |index: &Index, top| {
        let blocks: Vec<_> = (1..=top).map(|height| block(height, LARGE)).collect();
        for block in blocks.iter().rev() {
            index.prepend_blocks([block]).unwrap();
        }
        assert_eq!(assert_whole(index, |_| LARGE), Some(1..=3));
    };
    for height in [2, 3] {
        damage(&sealed_files(dir.path())[usize::try_from(height - 1).unwrap()]);
        let error = find(&index, IndexKey::of(&id(1, 1))).unwrap_err();
        assert!(matches!(error, StoreError::Index { .. }), "{error}");
        assert_eq!(index.from(), Some(Height(height + 1)));
        add_again(&index, height);
    }
    drop(index);
    fs::write(&sealed_files(dir.path())[1], "cut").unwrap();
    let index = Index::open(dir.path()).unwrap();
    assert_eq!(index.from(), Some(Height(3)));
    add_again(&index, 2);
}

#[test]
fn few_missing_keys_cause_a_search_of_the_entries() {
    let missing = (0..2_000).map(|at| IndexKey::of(&id(2, at)));
    let dir = tempfile::tempdir().unwrap();
    let mut searches = 0;
    let index = Index::open(dir.path()).unwrap();
    for key in missing {
        if index.up_to().is_none() || sealed_files(dir.path()).is_empty() {
            index.clear().unwrap();
            append(&index, 1..=1, LARGE).unwrap();
            // A search shows itself by an error, because every page of entries is damaged.
            let file = &sealed_files(dir.path())[0];
            let mut bytes = fs::read(file).unwrap();
            bytes[4096..4096 * (1 + (LARGE + FREQUENT).div_ceil(170) as usize)].fill(0);
            fs::write(file, bytes).unwrap();
        }
        searches += usize::from(find(&index, key).is_err());
        assert!(searches < 20);
    }
    assert!(find(&index, IndexKey::of(&id(1, 1))).is_err());
}

#[test]
fn a_damaged_database_costs_only_the_open_partition() {
    let root = tempfile::tempdir().unwrap();
    let count = |height| if height == 1 { LARGE } else { 30 };
    for trial in 0..18 {
        let dir = root.path().join(format!("index{trial}"));
        let index = Index::open(&dir).unwrap();
        (1..=20).for_each(|height| append(&index, height..=height, count(height)).unwrap());
        index.flush().unwrap();
        drop(index);
        if trial == 17 {
            let db = open_sled(&dir).unwrap();
            db.open_tree("entries").unwrap().pop_min().unwrap().unwrap();
            db.flush().unwrap();
        }
        let mut bytes = fs::read(dir.join("db")).unwrap();
        let at = trial * 2_500;
        match trial {
            15 => bytes.fill(0x55),
            16 => fs::write(dir.join("conf"), b"nonsense").unwrap(),
            17 => {}
            _ if trial % 3 == 0 => bytes.truncate(at),
            _ if trial % 3 == 1 => bytes[at] ^= 0x10,
            _ => bytes[at..at + 2_000].fill(0),
        }
        fs::write(dir.join("db"), bytes).unwrap();
        let index = Index::open(&dir).unwrap_or_else(|error| panic!("trial {trial}: {error}"));
        let heights = assert_whole(&index, count).unwrap();
        assert_eq!(*heights.start(), 1, "trial {trial}");
        append(&index, heights.end() + 1..=21, 30).unwrap();
        assert_eq!(assert_whole(&index, count), Some(1..=21));
    }
}

#[test]
fn an_index_of_an_older_format_is_deleted_in_place() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("index");
    let db = open_sled(&dir).unwrap();
    db.open_tree("meta")
        .unwrap()
        .insert("version", &[0, 0, 0, 3])
        .unwrap();
    db.open_tree("transactions")
        .unwrap()
        .insert("large", vec![1; 4 << 20])
        .unwrap();
    db.flush().unwrap();
    drop(db);
    let index = Index::open(&dir).unwrap();
    assert_eq!(index.up_to(), None);
    assert!(index.bytes().unwrap() < 2 << 20);
    assert_eq!(disk::names(root.path()).unwrap(), ["index"]);
}

#[test]
fn an_index_that_is_in_use_is_not_changed() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    let error = Index::open(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::Locked { .. }), "{error}");
    append(&index, 1..=1, 1).unwrap();
}

#[test]
fn earlier_blocks_are_added_from_the_top_down() {
    let dir = tempfile::tempdir().unwrap();
    let index = Index::open(dir.path()).unwrap();
    let earlier = |heights: RangeInclusive<u64>| {
        let blocks: Vec<BlockEntry> = heights.map(|height| block(height, 3)).collect();
        index.prepend_blocks(&blocks).unwrap();
        index.from().map(|from| from.0)
    };
    assert_eq!(earlier(5..=5), None, "below nothing nothing is put");
    append(&index, 20..=21, 3).unwrap();
    assert_eq!(earlier(10..=18), Some(20), "with a gap they are not taken");
    assert_eq!(
        earlier(15..=21),
        Some(15),
        "those that are there already are passed over"
    );
    append(&index, 22..=22, 3).unwrap();
    assert_eq!(earlier(1..=14), Some(1));
    index.flush().unwrap();
    drop(index);
    assert_eq!(
        assert_whole(&Index::open(dir.path()).unwrap(), |_| 3),
        Some(1..=22)
    );
}
