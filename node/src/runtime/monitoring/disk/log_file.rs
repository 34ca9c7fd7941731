//! Bounds `node.log`, to which a testnet's launcher sends the node's standard error.
//!
//! The process cannot reopen that stream, so a full log is copied to `node.log.1` and emptied.

use rustix::fs::{OFlags, fcntl_getfl, fstat, ftruncate, stat};
use std::{fs, io, os::fd::AsFd, path::Path};

/// Logging waits while this much is copied.
const LOG_BYTES_MAX: u64 = 16 << 20;

pub fn rotate_if_full(path: &Path) {
    let is_full = fs::metadata(path).is_ok_and(|file| file.len() > LOG_BYTES_MAX);
    // The lock keeps other threads from writing lines that the copy would miss.
    if is_full && let Err(error) = rotate(path, &io::stderr().lock()) {
        tracing::debug!(%error, "cannot rotate the log");
    }
}

/// Does nothing unless `output` appends to the file. Any other writer would go on at its old offset.
fn rotate(path: &Path, output: &impl AsFd) -> io::Result<()> {
    let (named, open) = (stat(path)?, fstat(output)?);
    let is_same = (named.st_dev, named.st_ino) == (open.st_dev, open.st_ino);
    if is_same && fcntl_getfl(output)?.contains(OFlags::APPEND) {
        fs::copy(path, path.with_extension("log.1"))?;
        ftruncate(output, 0)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs::File, io::Write};

    #[test]
    fn only_the_own_log_is_rotated_and_no_line_is_lost() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        fs::write(&path, "old\n").unwrap();
        rotate(&path, &tempfile::tempfile().unwrap()).unwrap();
        rotate(&path, &File::options().write(true).open(&path).unwrap()).unwrap();
        let mut output = File::options().append(true).open(&path).unwrap();
        rotate(&path, &output).unwrap();
        output.write_all(b"new\n").unwrap();
        let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!(["node.log.1", "node.log"].map(read), ["old\n", "new\n"]);
    }
}
