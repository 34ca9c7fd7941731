//! Reads the files that a user names. `-` is standard input everywhere.

use crate::error::{io_error, usage};
use client::{Error, ErrorKind, Result};
use node_folder::config::{KEY_BYTES_MAX, decode_text, is_stdin, keys_in, open_input, read_bytes};
use std::{
    fs::File,
    io::{self, Read, Seek},
    path::Path,
};

pub use node_folder::config::TEXT_BYTES_MAX;

/// The most that is copied from standard input to a temporary file. No state that fits into memory
/// makes a larger archive.
const SPOOL_BYTES_MAX: u64 = 1 << 40;

/// The content of a file, unchanged.
pub fn bytes(path: &Path, bytes_max: u64) -> Result<Vec<u8>> {
    read_bytes(path, bytes_max).map_err(|error| failure(path, &error))
}

/// The text of a file in UTF-8 or UTF-16. A key file is refused, because a parser would quote it.
pub fn text(path: &Path, bytes_max: u64) -> Result<String> {
    let content = bytes(path, bytes_max)?;
    if content.len() as u64 <= KEY_BYTES_MAX && !keys_in(&content).is_empty() {
        let message = format!("{} looks like a secret key", name(path));
        return Err(usage(message).help("check the order of the arguments"));
    }
    decode_text(content).map_err(|error| failure(path, &error))
}

/// Opens a file of any size for a reader that seeks.
pub fn seekable(path: &Path) -> Result<File> {
    let open = || {
        let mut file = open_input(path)?;
        if file.stream_position().is_ok_and(|at| at == 0) {
            return Ok(file);
        }
        let mut spool = tempfile::tempfile()?;
        if io::copy(&mut file.take(SPOOL_BYTES_MAX + 1), &mut spool)? > SPOOL_BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        spool.rewind().map(|()| spool)
    };
    open().map_err(|error| io_error("cannot open", path, &error))
}

/// A file in a message.
pub fn name(path: &Path) -> String {
    match is_stdin(path) {
        true => "standard input".to_owned(),
        false => path.display().to_string(),
    }
}

fn failure(path: &Path, error: &io::Error) -> Error {
    let message = format!("cannot use {}: {error}", name(path));
    match error.kind() {
        io::ErrorKind::FileTooLarge => Error::new(ErrorKind::Refused, "too_large", message)
            .help("check that this is the right file"),
        io::ErrorKind::InvalidData => usage(message),
        _ => io_error("cannot read", path, error),
    }
}
