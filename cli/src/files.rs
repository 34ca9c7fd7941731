//! Changes to files that a failure, such as a full disk, does not leave half made, and the modes of
//! new files.

use crate::failure::{Failure, Result};
use ledger::store::disk::write_atomic;
use recovery::error::is_disk_full;
use rustix::{fs::Mode, process::umask};
use std::{
    fs::{self, Permissions},
    io::ErrorKind,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// The bits of a mode for users who are neither the owner nor in the group.
pub const OTHERS: u32 = 0o007;

static USERS_UMASK: OnceLock<Mode> = OnceLock::new();

/// From now on, other users get no access to new files and folders.
pub fn restrict_umask() {
    let users = *USERS_UMASK.get_or_init(|| umask(Mode::RWXO));
    umask(users | Mode::RWXO);
}

/// Runs `start` with the umask that the user has set, so that a command of theirs inherits that one.
pub fn with_users_umask<T>(start: impl FnOnce() -> T) -> T {
    let restricted = USERS_UMASK.get().map(|users| umask(*users));
    let started = start();
    if let Some(restricted) = restricted {
        umask(restricted);
    }
    started
}

/// Replaces a file that is meant to be handed on, such as a genesis.
pub fn write_public(file: &Path, bytes: &[u8]) -> Result {
    write_atomic(file, bytes)?;
    make_public(file);
    Ok(())
}

/// Lets other users read a new file, if the user's own umask allows that.
pub fn make_public(file: &Path) {
    let is_allowed = |mask: &Mode| !mask.contains(Mode::ROTH);
    if USERS_UMASK.get().is_some_and(is_allowed)
        && let Ok(found) = fs::metadata(file)
    {
        // Some file systems have no modes.
        let _ = fs::set_permissions(
            file,
            Permissions::from_mode(found.permissions().mode() | 0o004),
        );
    }
}

/// Runs `change`, which may create, remove or atomically replace `files`, and undoes that if it
/// fails. Hard links keep the old files, so going back needs no space. A file that cannot have such
/// a link stays changed.
pub fn with_rollback(files: &[PathBuf], change: impl FnOnce() -> Result) -> Result {
    let (mut kept, mut absent) = (Vec::new(), Vec::new());
    let prepared = files.iter().try_for_each(|file| {
        let mut old = file.clone().into_os_string();
        old.push(".rollback");
        let _ = fs::remove_file(&old);
        match fs::hard_link(file, &old) {
            Ok(()) => kept.push((old, file)),
            Err(e) if e.kind() == ErrorKind::NotFound => absent.push(file),
            Err(e) if is_disk_full(&e) => return Err(Failure::io("cannot write", file, &e)),
            Err(_) => {}
        }
        Ok(())
    });
    let result = prepared.and_then(|()| change());
    if result.is_err() {
        for file in absent {
            let _ = fs::remove_file(file);
        }
        for (old, file) in &kept {
            let _ = fs::rename(old, file);
        }
    }
    for (old, _) in kept {
        let _ = fs::remove_file(old);
    }
    result
}

/// Replaces a regular file atomically, and writes through anything else, such as /dev/stdout.
pub fn write_output(file: &Path, bytes: &[u8]) -> Result {
    match file.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        true => fs::write(file, bytes).map_err(|e| Failure::io("cannot write", file, &e)),
        false => Ok(write_atomic(file, bytes)?),
    }
}

/// The folder for large temporary files. On many systems, `/tmp` is in memory.
pub fn temp_dir_on_disk() -> PathBuf {
    let chosen = std::env::var_os("TMPDIR").filter(|dir| !dir.is_empty());
    chosen.map_or_else(|| "/var/tmp".into(), Into::into)
}
