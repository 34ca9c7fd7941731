//! Handles the problems of sled: it may panic, keep its file open for a while, or find its database damaged.

use super::super::error::IoContext;
use super::super::{Result, StoreError, disk};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

/// sled would use up to 1 GiB. The database is read only once, when it is opened.
const CACHE_BYTES: u64 = 2 << 20;
/// How long a dropped database may take to release its file.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Calls sled and converts its errors and panics to [`StoreError`]. Only [`StoreError::Index`] means that the index is unusable.
/// A full disk, missing permissions, or a lock of another process do not.
pub(super) fn guarded<T>(path: &Path, call: impl FnOnce() -> sled::Result<T>) -> Result<T> {
    let failed = |what: String| StoreError::Index {
        path: path.to_owned(),
        what,
    };
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(sled::Error::Io(error))) if is_locked(&error) => Err(StoreError::Locked {
            path: path.to_owned(),
        }),
        Ok(Err(sled::Error::Io(error))) if is_disk_problem(&error) => Err(error).at("use", path),
        Ok(Err(error)) => Err(failed(error.to_string())),
        Err(panic) => {
            let what = panic
                .downcast_ref::<String>()
                .map(String::as_str)
                .or_else(|| panic.downcast_ref::<&str>().copied());
            Err(failed(format!(
                "sled panicked: {}",
                what.unwrap_or("no reason given")
            )))
        }
    }
}

/// What a crash loses of an index is added again from the log, so syncing it is not urgent.
const FLUSH_EVERY_MS: u64 = 10_000;

/// Opens the database. Waits a short time if it is in use: a dropped database releases its file only when its threads have ended.
pub(in crate::store) fn open_sled(dir: &Path) -> sled::Result<sled::Db> {
    let deadline = Instant::now() + CLOSE_TIMEOUT;
    loop {
        let opened = sled::Config::new()
            .path(dir)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(Some(FLUSH_EVERY_MS))
            .open();
        match opened {
            Err(sled::Error::Io(error)) if is_locked(&error) && Instant::now() < deadline => {
                std::thread::sleep(CLOSE_POLL_INTERVAL);
            }
            opened => return opened,
        }
    }
}

/// sled has no separate error for this.
fn is_locked(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock
        || error.to_string().contains("could not acquire lock")
}

fn is_disk_problem(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::PermissionDenied
            | io::ErrorKind::ReadOnlyFilesystem
    ) || matches!(error.raw_os_error(), Some(23 | 24))
}

/// Deletes the files of sled in a folder. The folder stays, since it may be a mount point.
pub(super) fn remove_database(dir: &Path) -> Result<()> {
    for name in disk::names(dir)? {
        if name == "blobs" {
            disk::remove_dir(&dir.join(name))?;
        } else if name == "db" || name.starts_with("conf") || name.starts_with("snap.") {
            disk::remove_file(&dir.join(name))?;
        }
    }
    disk::fsync_dir(dir)
}
