//! Looks for record files and records of a newer program, without changing anything.
//!
//! The only error is [`StoreError::Newer`], and a checksum must confirm it. Damage and failed reads
//! are left to the code that opens the files, which knows what to do about them.
//!
//! The search jumps from record header to record header, and computes the checksum only of a
//! payload that looks newer.

use super::format::{
    FILE_HEADER_BYTES, FileHeader, FileKind, RECORD_HEADER_BYTES, RECORD_HEADER_LEN, RecordHeader,
};
use super::{Result, StoreError, disk, scan, segment_files, wal};
use crate::{hash::Hash, newer::NewerData};
use std::{fs::File, io::Read, path::Path};

/// How much of each payload is read: the hash of a block, and some bytes for its version.
const START_BYTES: usize = 48;

/// Checks the header of each segment of the log in `dir`, and the blocks of the last one that has
/// any. `is_newer` gets the first bytes of each block.
pub fn check_log(dir: &Path, is_newer: impl Fn(&[u8]) -> Option<NewerData>) -> Result<()> {
    // An interrupted reset leaves the log under its temporary name.
    for dir in [dir, &disk::temporary_name(dir)] {
        let mut has_seen_block = false;
        for first in segment_files::names(dir)
            .unwrap_or_default()
            .into_iter()
            .rev()
        {
            let path = segment_files::segment_path(dir, first);
            check_header(&path)?;
            if !has_seen_block {
                let found = find_record(&path, FileKind::LogSegment, |start| {
                    has_seen_block = true;
                    is_newer(start.get(size_of::<Hash>()..)?)
                });
                StoreError::refuse_newer(&path, found)?;
            }
        }
    }
    Ok(())
}

/// Checks the write-ahead log in `dir`. `is_newer` gets the first bytes of each record.
pub fn check_wal(dir: &Path, is_newer: impl Fn(&[u8]) -> Option<NewerData>) -> Result<()> {
    let path = dir.join(wal::NAME);
    check_header(&path)?;
    StoreError::refuse_newer(&path, find_record(&path, FileKind::Wal, is_newer))
}

/// Fails if `path` is a record file of a newer format, whatever its kind.
pub fn check_header(path: &Path) -> Result<()> {
    // The version is checked before the kind.
    match File::open(path).map(|file| FileHeader::read(&file, path, FileKind::LogSegment)) {
        Ok(Err(error @ StoreError::Newer { .. })) => Err(error),
        _ => Ok(()),
    }
}

fn find_record(
    path: &Path,
    kind: FileKind,
    mut is_newer: impl FnMut(&[u8]) -> Option<NewerData>,
) -> Option<NewerData> {
    let file = File::open(path).ok()?;
    let salt = FileHeader::read(&file, path, kind).ok()?.salt;
    let end = file.metadata().ok()?.len();
    let mut offset = FILE_HEADER_BYTES;
    let mut reader = scan::reader_at(&file, path, offset).ok()?;
    while offset + RECORD_HEADER_BYTES <= end {
        let mut bytes = [0; RECORD_HEADER_LEN];
        reader.read_exact(&mut bytes).ok()?;
        let Ok(header) = RecordHeader::decode(&bytes, salt, offset) else {
            if let Some(found) = RecordHeader::newer_kind(&bytes, salt, offset) {
                return Some(found);
            }
            // Newer records after the damage must not be set aside with it.
            offset = scan::find_later_record(&file, path, salt, offset, end).ok()??;
            reader = scan::reader_at(&file, path, offset).ok()?;
            continue;
        };
        if header.record_bytes() > end - offset {
            break;
        }
        let len = header.payload_len as usize;
        let start = &mut [0; START_BYTES][..len.min(START_BYTES)];
        reader.read_exact(start).ok()?;
        let at = scan::RecordPosition { salt, offset, end };
        if let Some(found) = is_newer(start)
            && scan::read_record(&file, path, at, &mut []).is_ok()
        {
            return Some(found);
        }
        let rest = i64::try_from(len - start.len()).ok()?;
        reader.seek_relative(rest).ok()?;
        offset += header.record_bytes();
    }
    None
}
