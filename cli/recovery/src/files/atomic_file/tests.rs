//! Which files an atomic write replaces, deletes and keeps.

use super::*;
use std::{io::Write, os::unix::fs::symlink};

fn create(target: &Path, replace: bool) -> Result<AtomicFile<'static>> {
    AtomicFile::create(target, replace, &crate::observer::Nobody)
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<String> = entries
        .map(|e| e.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// A device cannot be created without privileges, but a socket is handled in the same way.
#[test]
fn only_regular_files_are_replaced_with_force() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::write(at("file"), "kept").unwrap();
    fs::create_dir(at("folder")).unwrap();
    symlink(at("file"), at("link")).unwrap();
    symlink(at("nowhere"), at("dangling")).unwrap();
    let _socket = std::os::unix::net::UnixListener::bind(at("socket")).unwrap();
    let before = names(folder.path());
    for name in ["folder", "link", "dangling", "socket"] {
        for replace in [false, true] {
            let failure = create(&at(name), replace).err().unwrap();
            assert_eq!(failure.code, "exists", "{name}: {failure}");
        }
    }
    assert_eq!(names(folder.path()), before);
    assert!(at("link").is_symlink() && at("dangling").is_symlink());
}

#[test]
fn a_file_is_replaced_only_with_force_and_only_when_complete() {
    let folder = tempfile::tempdir().unwrap();
    let target = folder.path().join("file");
    let bystander = folder.path().join("file.new");
    fs::write(&target, "old").unwrap();
    fs::write(&bystander, "not ours").unwrap();
    assert_eq!(create(&target, false).err().unwrap().code, "exists");
    let mut output = create(&target, true).unwrap();
    output.file().write_all(b"half").unwrap();
    drop(output);
    assert_eq!(names(folder.path()), ["file", "file.new"]);
    assert_eq!(fs::read_to_string(&target).unwrap(), "old");
    let mut output = create(&target, true).unwrap();
    output.file().write_all(b"new").unwrap();
    output.commit().unwrap();
    assert_eq!(names(folder.path()), ["file", "file.new"]);
    assert_eq!(fs::read_to_string(&target).unwrap(), "new");
    assert_eq!(fs::read_to_string(&bystander).unwrap(), "not ours");
}

#[test]
fn a_file_created_in_the_meantime_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let target = folder.path().join("file");
    let output = create(&target, false).unwrap();
    fs::write(&target, "another's").unwrap();
    assert_eq!(output.commit().unwrap_err().code, "exists");
    assert_eq!(fs::read_to_string(&target).unwrap(), "another's");
    assert_eq!(names(folder.path()), ["file"]);
}

#[test]
fn the_file_of_a_killed_writer_is_deleted_and_that_of_a_running_one_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let running = create(&at("first"), false).unwrap();
    let killed = create(&at("second"), false).unwrap();
    // Like the kernel after `kill -9`, release the lock and leave the file.
    let (file, abandoned) = killed.file.keep().unwrap();
    file.unlock().unwrap();
    assert!(abandoned.exists());
    let of_older_release = ".tintype-AbC123.new";
    fs::write(at(of_older_release), "half").unwrap();

    create(&at("third"), false).unwrap().commit().unwrap();
    running.commit().unwrap();
    assert_eq!(names(folder.path()), [of_older_release, "first", "third"]);
}
