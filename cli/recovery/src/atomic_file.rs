//! A file that appears under its name only when it is complete. It is written to a temporary file next to the target, which is deleted
//! unless it is finished.
//!
//! Only regular files are replaced. Renaming over a device, a pipe or a link would destroy something that this program did not create.

use crate::{
    error::{io_error, store_error},
    observer::Observer,
};
use client::{Error, Result};
use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};
use tempfile::{NamedTempFile, PersistError};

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
        // The usual permissions of a new file, restricted by the umask.
        let file = tempfile::Builder::new()
            .prefix(".tintype-")
            .suffix(".new")
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(folder)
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
mod tests {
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
}
