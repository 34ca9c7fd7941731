//! Finds the intact entries of a damaged WAL, for a restore. No validator may vote by them.

use super::super::{
    Result,
    error::IoContext,
    format::{FILE_HEADER_BYTES, FileHeader, FileKind, RecordKind},
    scan::{RecordPosition, read_record},
};
use super::{NAME, WalEntry, synced_length::SyncedLength};
use crate::units::Height;
use std::{fs::File, path::Path};

#[derive(Debug, Default)]
#[non_exhaustive]
pub struct WalRemains {
    pub entries: Vec<WalEntry>,
    /// The highest height up to the first entry after the last damage. A node appends height by
    /// height, so no lost entry is above it. `None` if the end of the file is lost.
    pub lost_up_to: Option<Height>,
}

impl WalRemains {
    /// Reads the entries from a height on. `dir` must be writable, so pass a copy.
    pub fn read(dir: &Path, from: Height) -> Result<Self> {
        let path = dir.join(NAME);
        let file = File::open(&path).at("open", &path)?;
        let salt = FileHeader::read(&file, &path, FileKind::Wal)?.salt;
        let end = file.metadata().at("read the length of", &path)?.len();
        let mut remains = Self::default();
        let mut highest = Height::GENESIS;
        let mut offset = FILE_HEADER_BYTES;
        while offset < end {
            let at = RecordPosition { salt, offset, end };
            // The checksum of a header covers its offset, so the next one can be searched.
            let Ok((header, payload)) = read_record(&file, &path, at, &mut []) else {
                remains.lost_up_to = None;
                offset += 1;
                continue;
            };
            offset += header.record_bytes();
            let height = Height(header.height);
            highest = highest.max(height);
            remains.lost_up_to.get_or_insert(highest);
            if header.kind == RecordKind::Promise && height >= from {
                remains.entries.push(WalEntry { height, payload });
            }
        }
        if end < SyncedLength::open(dir)?.bytes_of(salt) {
            remains.lost_up_to = None;
        }
        Ok(remains)
    }
}
