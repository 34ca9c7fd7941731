//! Makes a [`client::Error`] for what a client never meets: files, stores and invalid settings.

use client::{Error, ErrorKind};
use ledger::{store::StoreError, text::secrets::concealed};
use std::{
    io::{self, Write},
    path::Path,
};

/// The caller has asked for something invalid, so trying again does not help.
pub const USAGE_CODE: &str = "usage";

pub(crate) fn usage(message: impl Into<String>) -> Error {
    Error::failed(USAGE_CODE, message)
}

pub(crate) fn not_found(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Refused, "not_found", message)
}

pub(crate) fn not_verified(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::NotVerified, "verification_failed", message)
}

/// Whether the disk or the user's quota has no space left.
pub fn is_disk_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// Finds out with a write whether a folder's disk is full, after a failure that does not say why.
pub fn probe_disk_full(folder: &Path) -> bool {
    let written =
        tempfile::NamedTempFile::new_in(folder).and_then(|mut file| file.write_all(&[0; 4096]));
    written.is_err_and(|error| is_disk_full(&error))
}

/// A failed file operation. `what` says which one, such as "cannot read".
pub fn io_error(what: &str, path: &Path, error: &io::Error) -> Error {
    let code = match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => "not_writable",
        _ if is_disk_full(error) => "disk_full",
        _ => "io",
    };
    let help = match code {
        "not_writable" => "choose a writable folder with --dir or TINTYPE_DIR",
        "disk_full" => "free some disk space",
        _ => "",
    };
    let path = match error.kind() {
        // A secret may have been typed in the place of its file.
        io::ErrorKind::NotFound if path.components().count() == 1 => {
            concealed(&path.to_string_lossy())
        }
        _ => path.display().to_string(),
    };
    Error::failed(code, format!("{what} {path}: {error}")).help(help)
}

pub fn store_error(error: StoreError) -> Error {
    match error {
        StoreError::Io {
            doing,
            path,
            source,
        } => io_error(&format!("cannot {doing}"), &path, &source),
        StoreError::Newer { .. } | StoreError::NewerIndex { .. } => {
            Error::failed(error.code(), error.to_string())
        }
        _ => Error::failed("io", error.to_string()),
    }
}
