//! All operations that change the disk. Their errors name the file, and the functions for durable changes are here too.
//!
//! Because every change goes through this module, tests can make the n-th operation fail or stop halfway, or simulate a power
//! failure: see [`fault`].

use super::Result;
use super::error::{IoContext, StoreError};
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

pub mod fault;

/// The kind of an operation that changes the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    Create,
    Write,
    /// Changes the length of a file.
    Truncate,
    /// Makes the content of a file durable.
    Sync,
    Rename,
    /// Makes the names in a folder durable.
    SyncDir,
    Remove,
}

/// An exclusive lock on a node's folder. Dropping it releases the lock.
///
/// The operating system holds the lock on `DIR/lock` and releases it when the process ends, even after a crash.
#[derive(Debug)]
pub struct DirLock {
    _file: File,
}

impl DirLock {
    /// Locks `dir`. Fails at once if another process has the lock.
    pub fn acquire(dir: &Path) -> Result<Self> {
        let path = dir.join("lock");
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(&path)
            .at("open", &path)?;
        match file.try_lock() {
            Ok(()) => Ok(Self { _file: file }),
            Err(TryLockError::WouldBlock) => Err(StoreError::Locked {
                path: dir.to_owned(),
            }),
            Err(TryLockError::Error(error)) => Err(error).at("lock", &path),
        }
    }
}

/// Replaces the content of the file at `path`. After a crash the file has either the old content or the new. The new content is
/// durable when this returns.
pub fn write_atomic(path: &Path, bytes: &[u8]) -> Result<()> {
    let temporary = temporary_name(path);
    let file = create(&temporary)?;
    write_at(&file, &temporary, bytes, 0)
        .and_then(|()| sync_all(&file, &temporary))
        .and_then(|()| publish(&temporary, path))
        .inspect_err(|_| drop(remove_file(&temporary)))
}

/// Makes the names in a folder durable, after files in it were created, renamed or removed.
pub fn fsync_dir(dir: &Path) -> Result<()> {
    fault::check(Op::SyncDir, dir)
        .and_then(|()| File::open(dir)?.sync_all())
        .at("fsync the folder", dir)
}

/// Creates a folder and its missing parents, durably.
pub fn create_dir(dir: &Path) -> Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    if dir.is_symlink() {
        return Err(io::Error::from(io::ErrorKind::NotFound)).at("follow the link", dir);
    }
    let parent = parent_of(dir);
    if !parent.as_os_str().is_empty() {
        create_dir(parent)?;
    }
    fault::check(Op::Create, dir)
        .and_then(|()| match fs::create_dir(dir) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => Ok(()),
            other => other,
        })
        .at("create the folder", dir)?;
    fsync_dir(parent)
}

/// The first unused path of the form `PATH.WORD-N`, for something that is set aside.
pub fn free_name(path: &Path, word: &str) -> Result<PathBuf> {
    for n in 1..=FREE_NAMES_MAX {
        let candidate = with_suffix(path, &format!(".{word}-{n}"));
        if !candidate.try_exists().at("look for", &candidate)? {
            return Ok(candidate);
        }
    }
    Err(StoreError::Exists {
        path: with_suffix(path, &format!(".{word}-{FREE_NAMES_MAX}")),
    })
}

/// The most items that may be set aside under one name. Nobody keeps this many on purpose.
const FREE_NAMES_MAX: u32 = 1_000;

/// The suffix of files and folders that are not complete yet.
pub const TEMPORARY_END: &str = ".new";

/// The path at which a file is written before it is renamed to `path`.
pub(super) fn temporary_name(path: &Path) -> PathBuf {
    with_suffix(path, TEMPORARY_END)
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    PathBuf::from(name)
}

/// The folder that contains `path`; the current folder for a bare name.
pub(super) fn parent_of(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => Path::new(""),
    }
}

/// Creates an empty file for reading and writing. Truncates a file that a crash left under this name.
pub fn create(path: &Path) -> Result<File> {
    fault::check(Op::Create, path)
        .and_then(|()| {
            OpenOptions::new()
                .create(true)
                .truncate(true)
                .read(true)
                .write(true)
                .open(path)
        })
        .at("create", path)
}

/// Renames a synced temporary file to its final name, and makes the name durable.
pub(super) fn publish(temporary: &Path, path: &Path) -> Result<()> {
    rename(temporary, path)?;
    fsync_dir(parent_of(path))
}

pub fn write_at(file: &File, path: &Path, bytes: &[u8], offset: u64) -> Result<()> {
    fault::record_write(file, offset, bytes.len() as u64);
    if let Some(part) = fault::torn_write(bytes.len()).and_then(|part| bytes.get(..part)) {
        // The process "dies" during the write, so only a part reaches the disk.
        file.write_all_at(part, offset).at("write to", path)?;
    }
    fault::check(Op::Write, path)
        .and_then(|()| file.write_all_at(bytes, offset))
        .at("write to", path)
}

/// `fdatasync`: the content and the length.
pub(super) fn sync_data(file: &File, path: &Path) -> Result<()> {
    fault::check(Op::Sync, path)
        .and_then(|()| file.sync_data())
        .at("fsync", path)?;
    fault::record_sync(file);
    Ok(())
}

/// `fsync`: the content and all metadata.
pub fn sync_all(file: &File, path: &Path) -> Result<()> {
    fault::check(Op::Sync, path)
        .and_then(|()| file.sync_all())
        .at("fsync", path)?;
    fault::record_sync(file);
    Ok(())
}

/// Truncates a file, or extends it with zeros.
pub fn set_len(file: &File, path: &Path, len: u64) -> Result<()> {
    fault::record_write(file, len, u64::MAX - len);
    fault::check(Op::Truncate, path)
        .and_then(|()| file.set_len(len))
        .at("truncate", path)
}

/// Renames a file or folder. The new name is durable after [`fsync_dir`].
pub fn rename(from: &Path, to: &Path) -> Result<()> {
    fault::check(Op::Rename, from)
        .and_then(|()| fs::rename(from, to))
        .at("rename", from)
}

/// Removes a file. It is no error if the file does not exist.
pub fn remove_file(path: &Path) -> Result<()> {
    fault::check(Op::Remove, path)
        .and_then(|()| match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        })
        .at("remove", path)
}

/// Removes a folder and its content. It is no error if the folder does not exist.
pub fn remove_dir(path: &Path) -> Result<()> {
    fault::check(Op::Remove, path)
        .and_then(|()| match fs::remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        })
        .at("remove the folder", path)
}

/// The names in a folder, sorted.
pub fn names(dir: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).at("list the folder", dir)? {
        // Tintype never creates names that are not UTF-8.
        if let Ok(name) = entry.at("list the folder", dir)?.file_name().into_string() {
            names.push(name);
        }
    }
    names.sort_unstable();
    Ok(names)
}
