//! The error type of the store. Each message says what happened, to which file, and what to do about it.

use crate::{newer::NewerData, units::Height};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The operating system returned an error.
    #[error("cannot {doing} {}: {source}; {}", .path.display(), io_help(source))]
    Io {
        /// The action that failed, as in "cannot ... PATH".
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },

    /// An earlier write or fsync failed. The content on disk is unknown, so nothing more may be written.
    #[error(
        "{} accepts no more writes because one failed ({cause}); stop the node, fix the cause and start it again", .path.display()
    )]
    Stopped {
        path: PathBuf,
        /// The message of the first failure.
        cause: String,
    },

    /// Bytes that were durable have changed.
    #[error(
        "{} is damaged at byte {offset} (record {record}): {what}; check the disk, and restore the file or let the node fetch what is missing from its peers", .path.display()
    )]
    Damaged {
        path: PathBuf,
        offset: u64,
        /// The index of the record in the file, from 0. It is also 0 if the file header is damaged.
        record: u64,
        what: String,
    },

    /// The file has another kind, or an older format version, than this program reads.
    #[error(
        "this binary cannot read {}: {what}; use the version of tintype that wrote it, or another folder", .path.display()
    )]
    Format {
        path: PathBuf,
        /// What was found and what was expected.
        what: String,
    },

    /// A newer program wrote the file. It must stay as it is.
    #[error("{} has {found}; use a newer version of tintype", .path.display())]
    Newer { path: PathBuf, found: NewerData },

    /// A newer program wrote the index.
    #[error(
        "{} has {found}; use a newer version of tintype, or delete this folder: it is rebuilt from the block log", .path.display()
    )]
    NewerIndex { path: PathBuf, found: NewerData },

    #[error(
        "another node is running in the folder {}; stop it, or use another folder", .path.display()
    )]
    Locked { path: PathBuf },

    /// The record is longer than the format allows.
    #[error("a record of {bytes} bytes is too large for {}, the limit is {max}; this is a bug, please report it", .path.display())]
    TooLarge { path: PathBuf, bytes: u64, max: u64 },

    /// The height of the block does not follow that of the last one.
    #[error("cannot add block {found} to {}, expected block {expected}; this is a bug, please report it", .path.display())]
    NotConsecutive {
        path: PathBuf,
        expected: Height,
        found: Height,
    },

    #[error("{} already exists; use another folder, or remove it if you are sure", .path.display())]
    Exists { path: PathBuf },

    /// The index failed. It can always be rebuilt.
    #[error("the index {} failed: {what}; restart the node, or delete the folder: it is rebuilt from the block log", .path.display())]
    Index { path: PathBuf, what: String },
}

impl StoreError {
    /// A stable name for scripts, in `snake_case`.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Io { source, .. } => match source.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "disk_full",
                _ => "disk_error",
            },
            Self::Stopped { .. } => "store_stopped",
            Self::Damaged { .. } => "store_damaged",
            Self::Format { .. } => "store_format",
            Self::Newer { .. } | Self::NewerIndex { .. } => "newer_format",
            Self::Locked { .. } => "folder_in_use",
            Self::TooLarge { .. } => "record_too_large",
            Self::NotConsecutive { .. } => "block_not_consecutive",
            Self::Exists { .. } => "already_exists",
            Self::Index { .. } => "index_failed",
        }
    }

    /// Whether the content is damaged. False if the disk only cannot be read or written now.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }

    /// Fails with [`Self::Newer`] if newer data was found in the file at `path`.
    pub fn refuse_newer(path: &Path, found: Option<NewerData>) -> Result<(), Self> {
        match found {
            Some(found) => Err(Self::Newer {
                path: path.to_owned(),
                found,
            }),
            None => Ok(()),
        }
    }

    pub(super) fn damaged(path: &Path, offset: u64, record: u64, what: impl Into<String>) -> Self {
        Self::Damaged {
            path: path.to_owned(),
            offset,
            record,
            what: what.into(),
        }
    }

    pub(super) fn format(path: &Path, what: impl Into<String>) -> Self {
        Self::Format {
            path: path.to_owned(),
            what: what.into(),
        }
    }
}

/// Adds the action and the path to an I/O error.
pub(super) trait IoContext<T> {
    fn at(self, doing: &'static str, path: &Path) -> super::Result<T>;
}

impl<T> IoContext<T> for io::Result<T> {
    fn at(self, doing: &'static str, path: &Path) -> super::Result<T> {
        self.map_err(|source| StoreError::Io {
            doing,
            path: path.to_owned(),
            source,
        })
    }
}

fn io_help(error: &io::Error) -> &'static str {
    use io::ErrorKind;
    match error.kind() {
        ErrorKind::StorageFull => "stop the node, free space on this disk and start it again",
        ErrorKind::QuotaExceeded => {
            "stop the node, raise the quota or free space and start it again"
        }
        ErrorKind::FileTooLarge => {
            "stop the node, raise the limit on file sizes and start it again"
        }
        ErrorKind::ReadOnlyFilesystem => {
            "the file system is read-only, often after a disk error: check it, mount it writable and start the node again"
        }
        ErrorKind::PermissionDenied => "give the user that runs the node access to it",
        ErrorKind::NotFound => "check that the folder is the right one and its disk is mounted",
        _ => match error.raw_os_error() {
            // EMFILE and ENFILE have no stable `ErrorKind`.
            Some(23 | 24) => "raise the limit on open files and start the node again",
            _ => "stop the node, check the disk (kernel log, SMART) and start it again",
        },
    }
}
