//! The error type of the chunk store. Each message says what happened, to which file, and what to do about it.

use crate::{
    chunk::{ChunkError, ChunkId},
    manifest::{ManifestError, ManifestId},
};
use ledger::state::tree::JoinError;
use std::{io, path::PathBuf};

/// Returned by all operations of the chunk store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// An operation of the operating system failed.
    #[error("cannot {doing} {}: {source}; {}", path.display(), help(source))]
    Io {
        /// The failed operation, as a verb: "cannot ... PATH".
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// Any other error of [`ledger::store::disk`].
    #[error(transparent)]
    Disk(ledger::store::StoreError),
    #[error(
        "{} is damaged ({what}) and was set aside as {}; check the disk; snapshots that need this file are no longer offered to peers",
        path.display(), aside.display()
    )]
    Damaged {
        path: PathBuf,
        /// The new path of the file.
        aside: PathBuf,
        what: String,
    },
    /// A patch in a patch file is damaged.
    #[error(
        "{} is damaged ({what}); check the disk; snapshots that need this file are no longer offered to peers", path.display()
    )]
    DamagedPatch { path: PathBuf, what: String },
    #[error("chunk {0} is not in the store; fetch it from a peer")]
    NoChunk(ChunkId),
    #[error(
        "the store has no snapshot with manifest {0}; run `tintype snapshot list` to see all snapshots"
    )]
    NoManifest(ManifestId),
    /// Some chunks of a manifest are not in the store.
    #[error(
        "snapshot {id} is incomplete: {missing} of its chunks are not in the store; fetch them first"
    )]
    Incomplete { id: ManifestId, missing: u64 },
    /// A snapshot cannot be made, because its state and header do not fit together.
    #[error("cannot make a snapshot: {0}")]
    Manifest(#[from] ManifestError),
    #[error("cannot encode a chunk: {0}")]
    Chunk(#[from] ChunkError),
    /// Verified chunks do not form a tree. This is a bug in tintype.
    #[error(
        "the chunks of snapshot {id} do not form a tree ({source}); this is a bug, please report it"
    )]
    Join { id: ManifestId, source: JoinError },
}

impl StoreError {
    /// Whether the disk or the file system has lost the content. ZFS and Btrfs report a flipped bit so.
    pub(super) fn is_bad_medium(&self) -> bool {
        /// The same number on Linux and macOS.
        const EIO: i32 = 5;
        matches!(self, Self::Io { source, .. } if source.raw_os_error() == Some(EIO))
    }
}

impl From<ledger::store::StoreError> for StoreError {
    fn from(error: ledger::store::StoreError) -> Self {
        use ledger::store::StoreError::Io;
        match error {
            // The help texts differ: a node can go on without a snapshot, but not without a block.
            Io {
                doing,
                path,
                source,
            } => Self::Io {
                doing,
                path,
                source,
            },
            other => Self::Disk(other),
        }
    }
}

pub type Result<T, E = StoreError> = std::result::Result<T, E>;

/// Advice for the operator about an error of the operating system.
fn help(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free some space, or keep fewer snapshots; complete snapshots are not affected"
        }
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "give the user that runs the node write access"
        }
        io::ErrorKind::NotFound => "check that no other process changes this folder",
        _ => "check the disk",
    }
}

/// Adds the path and the failed operation to an I/O error.
pub(super) trait IoContext<T> {
    fn at(self, doing: &'static str, path: &std::path::Path) -> Result<T>;
}

impl<T> IoContext<T> for io::Result<T> {
    fn at(self, doing: &'static str, path: &std::path::Path) -> Result<T> {
        self.map_err(|source| StoreError::Io {
            doing,
            path: path.to_owned(),
            source,
        })
    }
}
