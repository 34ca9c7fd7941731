//! Record files: append-only files of checksummed records. The segments of the block log and the WAL are record files.
//!
//! `docs/internals/formats.md` describes the bytes. In short: a file header, followed by records, each with a header of 36 bytes and a
//! payload. Integers are big-endian and have a fixed width.
//!
//! # Torn tails and damage
//!
//! After a crash, the bytes after the last `fsync` can be in any state, page by page. None of them was acknowledged. Bytes before
//! it must never change. To tell the two apart, each record stores **how much of the file was durable when it was written**. When
//! a scan finds an incomplete record, it searches for a later record header that says this position was durable. If there is one,
//! the file is damaged, and opening fails. If there is none, the tail is torn, and is cut off after the last complete record.
//!
//! Damage to the bytes that were synced last, with nothing written after them, looks like a torn tail. That is why the owner of
//! the log compares its end with the last decision in the WAL.
//!
//! # Salted checksums
//!
//! Payloads contain bytes that anybody may have chosen. While searching for a later record, the scan must not mistake a transaction that
//! contains the image of a record for a real one. So each file has a random salt that is never sent to anyone, and each checksum
//! covers the salt and the offset of the record. A record that was moved, or that belongs to another file, is therefore invalid
//! too.
//!
//! # After a failure
//!
//! A failed write or `fsync` is not repeated: the kernel may have dropped the page and would report success. The handle refuses
//! all further operations. On the next start, bytes that are not known to be durable may exist only in the page cache. So opening
//! the file writes them again and syncs them before it relies on them.

use super::Result;
use super::disk;
use super::error::{IoContext, StoreError};
use super::format::{
    Checksum, FILE_HEADER_BYTES, FileHeader, FileKind, PAYLOAD_BYTES_MAX, RecordHeader, RecordKind,
};
use super::scan::{self, TornTail};
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most bytes of the write buffer to keep after use, so that one large block does not use memory forever.
const FRAME_BYTES_KEPT: usize = 1 << 20;
/// The number of bytes to copy at once when the tail is written again.
const COPY_BYTES: usize = 1 << 20;

/// A record file, open for appending.
#[derive(Debug)]
pub(super) struct RecordFile {
    file: Arc<File>,
    path: PathBuf,
    header: FileHeader,
    len: u64,
    durable_len: u64,
    latch: FailureLatch,
    frame: Vec<u8>,
}

impl RecordFile {
    /// Creates a file under a temporary name. It counts only after [`RecordFile::publish`].
    pub fn prepare(path: &Path, header: FileHeader) -> Result<Self> {
        let temporary = disk::temporary_name(path);
        let file = disk::create(&temporary)?;
        Ok(Self {
            file: Arc::new(file),
            path: temporary,
            header,
            len: FILE_HEADER_BYTES,
            durable_len: FILE_HEADER_BYTES,
            latch: FailureLatch::default(),
            frame: Vec::new(),
        })
    }

    /// Makes a prepared file durable and renames it to `path`, replacing the file there.
    pub fn publish(mut self, path: &Path) -> Result<Self> {
        self.header.initial_len = self.len;
        self.guarded(|this| {
            disk::write_at(&this.file, &this.path, &this.header.encode(), 0)?;
            disk::sync_all(&this.file, &this.path)?;
            disk::publish(&this.path, path)
        })?;
        self.durable_len = self.len;
        self.path = path.to_owned();
        Ok(self)
    }

    /// Opens a file, cuts off a torn tail, and makes the rest durable before anyone relies on it.
    ///
    /// `visit` is called for every complete record in order.
    pub fn open(
        path: &Path,
        kind: FileKind,
        visit: impl FnMut(&scan::Record<'_>) -> Result<()>,
    ) -> Result<(Self, Option<TornTail>)> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .open(path)
            .at("open", path)?;
        let found = scan::scan(&file, path, kind, visit)?;
        if let Some(tail) = &found.torn_tail {
            tracing::warn!(
                file = %path.display(), offset = tail.offset, bytes = tail.bytes, what = %tail.what,
                "cut off a torn tail that was never acknowledged"
            );
            disk::set_len(&file, path, found.len)?;
        }
        write_again(&file, path, found.durable_len, found.len)?;
        disk::sync_all(&file, path)?;
        let opened = Self {
            file: Arc::new(file),
            path: path.to_owned(),
            header: found.header,
            len: found.len,
            durable_len: found.len,
            latch: FailureLatch::default(),
            frame: Vec::new(),
        };
        Ok((opened, found.torn_tail))
    }

    /// Appends a record in one write and returns its offset. It is durable after the next [`RecordFile::sync`].
    pub fn append(&mut self, kind: RecordKind, height: u64, parts: &[&[u8]]) -> Result<u64> {
        let bytes = parts.iter().map(|part| part.len() as u64).sum::<u64>();
        let payload_len = u32::try_from(bytes)
            .ok()
            .filter(|len| *len <= PAYLOAD_BYTES_MAX)
            .ok_or_else(|| StoreError::TooLarge {
                path: self.path.clone(),
                bytes,
                max: u64::from(PAYLOAD_BYTES_MAX),
            })?;
        let offset = self.len;
        let checksum = Checksum::new(self.header.salt, offset);
        let header = RecordHeader {
            kind,
            height,
            durable_len: self.durable_len,
            payload_len,
            payload_checksum: parts
                .iter()
                .fold(checksum, |sum, part| sum.add(part))
                .finish(),
        };
        let mut frame = std::mem::take(&mut self.frame);
        frame.clear();
        frame.extend_from_slice(&header.encode(self.header.salt, offset));
        for part in parts {
            frame.extend_from_slice(part);
        }
        self.guarded(|this| disk::write_at(&this.file, &this.path, &frame, offset))?;
        self.len = offset + header.record_bytes();
        if frame.capacity() <= FRAME_BYTES_KEPT {
            self.frame = frame;
        }
        Ok(offset)
    }

    /// Makes all appended records durable. After a failure all further calls fail.
    pub fn sync(&mut self) -> Result<()> {
        self.guarded(|this| {
            if this.durable_len == this.len {
                return Ok(());
            }
            disk::sync_data(&this.file, &this.path)
        })?;
        self.durable_len = self.len;
        Ok(())
    }

    /// Runs an operation that writes, unless an earlier one failed.
    fn guarded<T>(&mut self, act: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.latch.check(&self.path)?;
        let result = act(self);
        self.latch.record(result)
    }

    pub fn file(&self) -> &Arc<File> {
        &self.file
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn header(&self) -> &FileHeader {
        &self.header
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == FILE_HEADER_BYTES
    }
}

/// Stores the first failed write. Nothing is written after it.
#[derive(Debug, Default)]
pub(super) struct FailureLatch {
    cause: Option<String>,
}

impl FailureLatch {
    /// Returns an error if an earlier write failed.
    pub fn check(&self, path: &Path) -> Result<()> {
        match &self.cause {
            None => Ok(()),
            Some(cause) => Err(StoreError::Stopped {
                path: path.to_owned(),
                cause: cause.clone(),
            }),
        }
    }

    /// Stores the failure, if there is one. Refused requests that wrote nothing do not count.
    pub fn record<T>(&mut self, result: Result<T>) -> Result<T> {
        if let Err(error) = &result
            && !matches!(
                error,
                StoreError::TooLarge { .. } | StoreError::NotConsecutive { .. }
            )
        {
            self.cause.get_or_insert_with(|| error.to_string());
        }
        result
    }
}

/// Writes the bytes `from..to` again, so that the next fsync covers them even if an earlier one lost the page's dirty flag.
fn write_again(file: &File, path: &Path, from: u64, to: u64) -> Result<()> {
    let mut buffer = Vec::new();
    let mut at = from;
    while at < to {
        let count = usize::try_from(to - at).map_or(COPY_BYTES, |left| left.min(COPY_BYTES));
        buffer.resize(count, 0);
        file.read_exact_at(&mut buffer, at).at("read", path)?;
        disk::write_at(file, path, &buffer, at)?;
        at += count as u64;
    }
    Ok(())
}
