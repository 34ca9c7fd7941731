//! Tests of the disk helpers: atomic replacement of files, folder locks, and names for items that are set aside.

use super::super::disk::{self, DirLock, fault};
use super::super::error::StoreError;
use std::fs;

#[test]
fn only_one_process_can_lock_a_folder() {
    let dir = tempfile::tempdir().unwrap();
    let lock = DirLock::acquire(dir.path()).unwrap();
    let error = DirLock::acquire(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::Locked { .. }), "{error}");
    assert!(
        error
            .to_string()
            .starts_with("another node is running in the folder"),
        "{error}"
    );
    drop(lock);
    DirLock::acquire(dir.path()).unwrap();
}

#[test]
fn a_crash_during_an_atomic_write_leaves_the_old_or_the_new_content() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    let mut crashes = 0;
    loop {
        disk::write_atomic(&path, b"the old content").unwrap();
        let armed = fault::crash_at(crashes);
        let result = disk::write_atomic(&path, b"new");
        drop(armed);
        let found = fs::read(&path).unwrap();
        if result.is_ok() {
            assert_eq!(found, b"new");
            break;
        }
        assert!(
            found == b"the old content" || found == b"new",
            "crash {crashes}: {found:?}"
        );
        crashes += 1;
    }
    assert!(crashes >= 5, "only {crashes} crash points");
}

#[test]
fn free_names_are_never_returned_twice() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("index");
    for n in 1..4 {
        let aside = disk::free_name(&path, "damaged").unwrap();
        assert_eq!(aside, dir.path().join(format!("index.damaged-{n}")));
        fs::create_dir(aside).unwrap();
    }
}

#[test]
fn missing_parent_folders_are_created() {
    let dir = tempfile::tempdir().unwrap();
    let deep = dir.path().join("a/b/c");
    disk::create_dir(&deep).unwrap();
    disk::create_dir(&deep).unwrap();
    assert!(deep.is_dir());
    let error = disk::create_dir(&dir.path().join("a/b/c\0")).unwrap_err();
    assert!(matches!(error, StoreError::Io { .. }), "{error}");
}
