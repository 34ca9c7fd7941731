//! Tests stores in fixed folders, which are links here. `tests/operations` has real mounts.

use super::*;
use crate::store::{disk::fault, volume};
use std::{os::unix::fs::symlink, path::PathBuf};

/// Makes `ROOT/ledger` a link to a new volume, with blocks 1 to 20.
fn linked_log(root: &Path) -> PathBuf {
    fs::create_dir_all(root.join("volume/lost+found")).unwrap();
    let dir = root.join("ledger");
    symlink(root.join("volume"), &dir).unwrap();
    make_log(&dir, 1..=20);
    dir
}

fn assert_volume_is_kept(dir: &Path) {
    assert!(dir.is_symlink() && dir.join("lost+found").is_dir());
}

#[test]
fn starting_over_on_a_volume_leaves_a_valid_log_and_loses_no_file_at_any_crash() {
    for n in 0.. {
        let root = tempfile::tempdir().unwrap();
        let dir = linked_log(root.path());
        let before = volume::content(&dir).unwrap();
        let (mut log, _) = Log::open_with(&dir, SMALL).unwrap();
        let armed = fault::crash_at(n);
        let reset = log.reset_to(Height(501));
        drop((armed, log));
        let (log, _) = Log::open_with(&dir, SMALL).unwrap();
        let aside = dir.join("ledger.set-aside-1");
        let is_kept = |name: &String| dir.join(name).exists() || aside.join(name).exists();
        assert!(before.iter().all(is_kept), "crash {n}");
        let blocks = log.iter_from(Height(1)).map(Result::unwrap).count();
        assert_eq!(blocks as u64, log.last().unwrap_or_default().0);
        assert_volume_is_kept(&dir);
        if let Ok(reset) = reset {
            assert_eq!((reset, log.next()), (Some(aside), Some(Height(501))));
            break;
        }
    }
}

#[test]
fn damage_is_set_aside_within_the_volume() {
    let root = tempfile::tempdir().unwrap();
    let dir = linked_log(root.path());
    fs::write(dir.join(&volume::content(&dir).unwrap()[1]), "damaged").unwrap();
    let aside = Log::set_aside_damage(&dir).unwrap();
    assert_eq!(aside, Some(dir.join("ledger.damaged-1")));
    assert_eq!(Log::open(&dir).unwrap().0.first(), Some(Height(1)));
}

#[test]
fn a_move_out_of_a_volume_can_be_repeated_after_any_crash() {
    for n in 0.. {
        let root = tempfile::tempdir().unwrap();
        let (dir, to) = (linked_log(root.path()), root.path().join("moved"));
        let armed = fault::crash_at(n);
        let has_ended = volume::move_to(&dir, &to).is_ok();
        drop(armed);
        volume::move_to(&dir, &to).unwrap();
        assert!(!volume::is_used(&dir));
        volume::move_to(&to, &dir).unwrap();
        let (log, _) = Log::open(&dir).unwrap();
        assert_eq!(log.iter_from(Height(1)).map(Result::unwrap).count(), 20);
        assert_volume_is_kept(&dir);
        if has_ended {
            break;
        }
    }
}

#[test]
fn a_link_without_its_volume_is_named() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("ledger");
    symlink(root.path().join("gone"), &dir).unwrap();
    let error = Log::open(&dir).unwrap_err().to_string();
    assert!(
        error.contains("link") && error.contains("mounted"),
        "{error}"
    );
}
