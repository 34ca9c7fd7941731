//! A file that appears under its name only when it is complete. It is written to a temporary file next to the target, which is deleted
//! unless it is finished.
//!
//! A killed process cannot delete its temporary file. So each writer holds a lock on its own file,
//! and deletes the temporary files in the same folder that nobody has locked.
//!
//! Only regular files are replaced. Renaming over a device, a pipe or a link would destroy something that this program did not create.

use crate::{
    error::{io_error, store_error},
    observer::Observer,
};
use client::{Error, Result};
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};
use tempfile::{NamedTempFile, PersistError};

/// Releases up to 0.1.4 write `.tintype-RANDOM.new` without a lock. The prefix must not match those
/// files, because their writers may still be running.
const TEMPORARY_PREFIX: &str = ".tintype-partial-";
const TEMPORARY_SUFFIX: &str = ".new";

pub struct AtomicFile<'a> {
    file: NamedTempFile,
    target: PathBuf,
    replace: bool,
    _guard: InterruptGuard<'a>,
}

/// Makes an interruption delete the temporary file until this guard is dropped.
struct InterruptGuard<'a>(&'a dyn Observer);

impl Drop for InterruptGuard<'_> {
    fn drop(&mut self) {
        self.0.partial_file(None);
    }
}

impl<'a> AtomicFile<'a> {
    /// Starts to write a file that will be named `target`. An existing file is not changed yet.
    ///
    /// # Errors
    /// `exists` if the target must not be replaced, or if the folder cannot be written.
    pub fn create(target: &Path, replace: bool, observer: &'a dyn Observer) -> Result<Self> {
        check_target(target, replace)?;
        let folder = match target.parent() {
            Some(folder) if !folder.as_os_str().is_empty() => folder,
            _ => Path::new("."),
        };
        remove_abandoned(folder);
        let file = tempfile::Builder::new()
            .prefix(TEMPORARY_PREFIX)
            .suffix(TEMPORARY_SUFFIX)
            .make_in(folder, create_locked)
            .map_err(|error| io_error("cannot write", target, &error))?;
        observer.partial_file(Some(file.path()));
        Ok(Self {
            file,
            target: target.to_owned(),
            replace,
            _guard: InterruptGuard(observer),
        })
    }

    pub fn file(&mut self) -> &mut File {
        self.file.as_file_mut()
    }

    /// Moves the complete file to its name.
    ///
    /// # Errors
    /// If another file was created there in the meantime, or if renaming fails.
    pub fn commit(self) -> Result {
        check_target(&self.target, self.replace)?;
        let renamed = if self.replace {
            self.file.persist(&self.target)
        } else {
            self.file.persist_noclobber(&self.target)
        };
        let rename_failure = |PersistError { error, .. }: PersistError| {
            io_error("cannot create", &self.target, &error)
        };
        renamed.map_err(rename_failure)?;
        // The new name must be durable before anybody deletes an older export.
        let folder = self
            .target
            .parent()
            .filter(|folder| *folder != Path::new(""));
        ledger::store::disk::fsync_dir(folder.unwrap_or(Path::new("."))).map_err(store_error)
    }
}

fn create_locked(path: &Path) -> io::Result<File> {
    let file = File::create_new(path)?;
    // On a file system without locks, `remove_abandoned` gets none either, and deletes nothing.
    let _ = file.lock();
    if !path.try_exists()? {
        // Another writer deleted the file before it was locked. This makes `tempfile` try again.
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    Ok(file)
}

/// Deletes the temporary files of killed writers. Ignores errors, such as for another user's file.
fn remove_abandoned(folder: &Path) {
    let Ok(entries) = fs::read_dir(folder) else {
        return;
    };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        // NFS grants an exclusive lock only on a file that is open for writing.
        if name.starts_with(TEMPORARY_PREFIX)
            && name.ends_with(TEMPORARY_SUFFIX)
            && entry.file_type().is_ok_and(|kind| kind.is_file())
            && let Ok(file) = File::options().write(true).open(entry.path())
            && file.try_lock().is_ok()
        {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Checks that nothing exists at `target`, or only a regular file if it may be replaced.
fn check_target(target: &Path, replace: bool) -> Result {
    let shown = target.display();
    // Not `exists`, which follows links and returns false for a broken one.
    let kind = match fs::symlink_metadata(target) {
        Ok(metadata) => metadata.file_type(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(io_error("cannot access", target, &error)),
    };
    if !kind.is_file() {
        let what = if kind.is_dir() {
            "a folder"
        } else if kind.is_symlink() {
            "a symbolic link"
        } else {
            "a device, pipe or socket"
        };
        let message = format!("{shown} is {what}, and cannot be replaced");
        return Err(Error::failed("exists", message).help("choose another file"));
    }
    if !replace {
        let message = format!("{shown} already exists");
        return Err(Error::failed("exists", message)
            .help("choose another name, or overwrite it with --force"));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
