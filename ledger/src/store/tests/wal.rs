//! Tests of the WAL: no entry is lost, whenever the process crashes, and a wiped node detects that it was wiped.

use super::super::disk::{Op, fault};
use super::super::{StoreError, Wal, WalEntry, WalOpened, WalOptions};
use super::{ENOSPC, Result, files, payload, restore};
use crate::units::Height;
use proptest::prelude::*;
use std::fs;
use std::path::Path;

const SMALL: WalOptions = WalOptions { bytes_max: 600 };

fn open(dir: &Path, from: u64) -> WalOpened {
    Wal::open_with(dir, Height(from), SMALL).unwrap().unwrap()
}

fn heights(entries: &[WalEntry]) -> Vec<u64> {
    entries.iter().map(|entry| entry.height.0).collect()
}

#[test]
fn a_missing_wal_is_reported_and_not_created() {
    let dir = tempfile::tempdir().unwrap();
    let wal = dir.path().join("wal");
    assert!(Wal::open(&wal, Height(0)).unwrap().is_none());
    assert!(!wal.exists());
    // It is not created from the remains of an interrupted creation either.
    fs::create_dir(&wal).unwrap();
    fs::write(wal.join("promises.new"), b"half").unwrap();
    assert!(Wal::open(&wal, Height(0)).unwrap().is_none());
    Wal::create_never_signed(&wal).unwrap();
    assert!(Wal::open(&wal, Height(0)).unwrap().is_some());
}

#[test]
fn a_new_wal_has_never_signed_and_is_created_once() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_never_signed(dir.path()).unwrap();
    let mut opened = open(dir.path(), 0);
    assert_eq!((opened.wal.signed_up_to(), opened.entries.len()), (None, 0));
    opened.wal.append(Height(1), b"vote").unwrap();
    opened.wal.sync().unwrap();
    for result in [
        Wal::create_never_signed(dir.path()),
        Wal::create_signed_up_to(dir.path(), Height(9)),
    ] {
        assert!(matches!(result, Err(StoreError::Exists { .. })));
    }
    assert_eq!(open(dir.path(), 0).wal.signed_up_to(), Some(Height(1)));
}

#[test]
fn a_wiped_node_can_create_a_wal_for_what_it_may_have_signed() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_signed_up_to(dir.path(), Height(42)).unwrap();
    assert_eq!(open(dir.path(), 0).wal.signed_up_to(), Some(Height(42)));
}

#[test]
fn entries_are_returned_in_order_from_the_requested_height() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_never_signed(dir.path()).unwrap();
    let mut wal = open(dir.path(), 0).wal;
    for height in [1, 2, 2, 3, 2, 3, 4] {
        wal.append(Height(height), &payload(height)).unwrap();
    }
    wal.sync().unwrap();
    assert_eq!(heights(&open(dir.path(), 0).entries), [1, 2, 2, 3, 2, 3, 4]);
    let opened = open(dir.path(), 3);
    assert_eq!(heights(&opened.entries), [3, 3, 4]);
    assert_eq!(opened.entries[0].payload, payload(3));
    let opened = open(dir.path(), 99);
    assert_eq!(opened.entries, []);
    assert_eq!(opened.wal.signed_up_to(), Some(Height(4)));
}

#[test]
fn the_wal_stays_small_and_keeps_the_highest_signed_height() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_never_signed(dir.path()).unwrap();
    let mut wal = open(dir.path(), 0).wal;
    for height in 1..=200 {
        for _ in 0..3 {
            wal.append(Height(height), &payload(height)).unwrap();
            wal.sync().unwrap();
        }
        wal.advance(Height(height + 1)).unwrap();
        assert!(wal.bytes() < SMALL.bytes_max + 300, "{} bytes", wal.bytes());
    }
    drop(wal);
    assert_eq!(
        files(dir.path()).len(),
        2,
        "the promises, and how much of them is durable"
    );
    // All entries may be below the requested height. The highest height is still known.
    let opened = open(dir.path(), 201);
    assert_eq!(opened.wal.signed_up_to(), Some(Height(200)));
    assert_eq!(opened.entries, []);
}

#[test]
fn needed_entries_are_kept_however_large_they_are() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_never_signed(dir.path()).unwrap();
    let mut wal = open(dir.path(), 0).wal;
    let armed = fault::count_operations();
    for i in 0..200u64 {
        wal.append(Height(7), &i.to_be_bytes()).unwrap();
        wal.advance(Height(7)).unwrap();
    }
    // An append is one write. Rewrites become rarer as the file grows.
    let rewritten = armed.operations() - 200;
    assert!(rewritten < 600, "{rewritten} operations for rewriting");
    drop(wal);
    let opened = open(dir.path(), 7);
    let expected = (0..200u64).map(|i| i.to_be_bytes().to_vec());
    assert!(opened.entries.into_iter().map(|e| e.payload).eq(expected));
}

#[test]
fn no_flipped_byte_is_accepted_silently() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("wal");
    Wal::create_never_signed(&dir).unwrap();
    let mut wal = open(&dir, 0).wal;
    for height in 1..=4 {
        wal.append(Height(height), &payload(height)).unwrap();
        wal.sync().unwrap();
    }
    drop(wal);
    let sound = files(&dir);
    for at in 0..sound[0].1.len() {
        let mut damaged = sound.clone();
        damaged[0].1[at] ^= 1 << (at % 8);
        restore(&dir, &damaged);
        let error = Wal::open(&dir, Height(0)).unwrap_err();
        assert!(error.is_damage(), "byte {at}: {error}");
    }
    // A damaged `synced` file only claims less.
    for at in 0..sound[1].1.len() {
        let mut damaged = sound.clone();
        damaged[1].1[at] ^= 1 << (at % 8);
        restore(&dir, &damaged);
        assert_eq!(heights(&open(&dir, 0).entries), [1, 2, 3, 4]);
    }
}

#[test]
fn a_truncated_wal_is_damaged_but_one_with_a_torn_tail_is_not() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("wal");
    Wal::create_never_signed(&dir).unwrap();
    let mut wal = open(&dir, 0).wal;
    for height in 1..=3 {
        wal.append(Height(height), &payload(height)).unwrap();
        wal.sync().unwrap();
    }
    let durable = usize::try_from(wal.bytes()).unwrap();
    wal.append(Height(4), &payload(4)).unwrap();
    drop(wal);
    let sound = files(&dir);
    for len in 0..sound[0].1.len() {
        let mut short = sound.clone();
        short[0].1.truncate(len);
        restore(&dir, &short);
        // It stays damaged however often it is opened.
        for _ in 0..2 {
            match Wal::open(&dir, Height(0)) {
                Ok(opened) => {
                    assert!(len >= durable, "length {len} was accepted");
                    assert_eq!(heights(&opened.unwrap().entries), [1, 2, 3]);
                }
                Err(error) => {
                    assert!(len < durable && error.is_damage(), "length {len}: {error}");
                }
            }
        }
    }
}

#[test]
fn a_wal_without_its_head_is_damaged_at_every_length() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("wal");
    Wal::create_never_signed(&dir).unwrap();
    let sound = files(&dir);
    for len in 0..sound[0].1.len() {
        let mut short = sound.clone();
        short[0].1.truncate(len);
        restore(&dir, &short);
        let error = Wal::open(&dir, Height(0)).unwrap_err();
        assert!(error.is_damage(), "length {len}: {error}");
    }
}

/// Appends three entries for each height, syncs each, and lets the WAL rewrite itself. Stores the last acknowledged one in
/// `acknowledged`.
fn script(dir: &Path, acknowledged: &mut (u64, u8), advanced: &mut u64) -> Result<()> {
    let mut wal = Wal::open_with(dir, Height(0), SMALL)?.unwrap().wal;
    for height in 1..=8 {
        for number in 0..3 {
            wal.append(Height(height), &[number; 20])?;
            wal.sync()?;
            *acknowledged = (height, number + 1);
        }
        *advanced = height + 1;
        wal.advance(Height(height + 1))?;
    }
    Ok(())
}

#[test]
fn no_synced_entry_is_lost_at_any_crash() {
    let dir = tempfile::tempdir().unwrap();
    let wal = dir.path().join("wal");
    for n in 0.. {
        let _ = fs::remove_dir_all(&wal);
        Wal::create_never_signed(&wal).unwrap();
        let armed = fault::crash_at(n);
        let (mut acknowledged, mut advanced) = ((0, 0), 0);
        let ended = script(&wal, &mut acknowledged, &mut advanced).is_ok();
        drop(armed);
        let (height, number) = acknowledged;
        // A second crash, at each operation of the recovery.
        for m in 0.. {
            let armed = fault::crash_at(m);
            let opened = Wal::open_with(&wal, Height(0), SMALL);
            drop(armed);
            if opened.is_ok() {
                break;
            }
        }
        let opened = open(&wal, advanced);
        assert!(
            opened.wal.signed_up_to().map_or(0, |highest| highest.0) >= height,
            "crash {n}: forgot {height}"
        );
        if advanced <= height {
            let kept: Vec<u8> = opened
                .entries
                .iter()
                .filter(|entry| entry.height == Height(height))
                .map(|entry| entry.payload[0])
                .collect();
            let expected: Vec<u8> = (0..number).collect();
            assert!(kept.starts_with(&expected), "crash {n}: kept {kept:?}");
        }
        if ended {
            assert!(n > 60, "only {n} crash points");
            break;
        }
    }
}

#[test]
fn a_crash_during_creation_leaves_a_complete_wal_or_none() {
    let dir = tempfile::tempdir().unwrap();
    let wal = dir.path().join("node/wal");
    for n in 0.. {
        let _ = fs::remove_dir_all(dir.path().join("node"));
        let armed = fault::crash_at(n);
        let ended = Wal::create_never_signed(&wal).is_ok();
        drop(armed);
        if let Some(opened) = Wal::open(&wal, Height(0)).unwrap() {
            assert_eq!(opened.wal.signed_up_to(), None, "crash {n}");
        } else {
            assert!(!ended);
            Wal::create_never_signed(&wal).unwrap();
        }
        if ended {
            assert!(n > 6, "only {n} crash points");
            break;
        }
    }
}

#[test]
fn a_full_disk_during_a_rewrite_stops_the_wal_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    Wal::create_never_signed(dir.path()).unwrap();
    let mut wal = open(dir.path(), 0).wal;
    for _ in 0..20 {
        wal.append(Height(5), &[1; 20]).unwrap();
    }
    wal.sync().unwrap();
    let armed = fault::fail(Op::Write, 3, ENOSPC);
    let error = wal.advance(Height(5)).unwrap_err();
    assert_eq!(error.code(), "disk_full");
    assert!(matches!(
        wal.append(Height(5), b"x"),
        Err(StoreError::Stopped { .. })
    ));
    drop(armed);
    assert_eq!(open(dir.path(), 0).entries.len(), 20);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// Compares the WAL with a list: all entries at or above the height are returned in order, whatever was rewritten.
    #[test]
    fn a_wal_behaves_like_a_list(
        steps in prop::collection::vec((0u64..4, 0u8..6, prop::collection::vec(any::<u8>(), 0..120)), 1..80),
    ) {
        let dir = tempfile::tempdir().unwrap();
        Wal::create_never_signed(dir.path()).unwrap();
        let mut wal = open(dir.path(), 0).wal;
        let mut model = Vec::new();
        let (mut now, mut signed_up_to) = (1, None);
        for (up, what, payload) in steps {
            match what {
                0 => {
                    now += up;
                    wal.advance(Height(now)).unwrap();
                }
                1 => {
                    drop(wal);
                    let opened = open(dir.path(), now);
                    model.retain(|entry: &WalEntry| entry.height.0 >= now);
                    prop_assert_eq!(&opened.entries, &model);
                    prop_assert_eq!(opened.wal.signed_up_to(), signed_up_to);
                    wal = opened.wal;
                }
                _ => {
                    // Late entries for a lower height happen too.
                    let height = Height((now + up).saturating_sub(1));
                    wal.append(height, &payload).unwrap();
                    signed_up_to = signed_up_to.max(Some(height));
                    model.push(WalEntry { height, payload });
                }
            }
        }
    }
}
