//! Finds every intact block of a log, also behind damage. Nothing is changed.
//!
//! The checksum of a record's header covers its offset, so the next one can be searched.

use super::{
    Result, disk,
    error::{IoContext, StoreError},
    format::{
        FILE_HEADER_BYTES, FileHeader, FileKind, RECORD_HEADER_BYTES, RECORD_HEADER_LEN,
        RecordHeader,
    },
    scan::{RecordPosition, read_record, reader_at},
    segment_files::parse_name,
};
use crate::units::Height;
use std::{
    collections::BTreeMap,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

/// What is left of a block log. It takes 16 bytes of memory for each block.
#[derive(Debug, Default)]
pub struct LogRemains {
    segments: BTreeMap<u64, SegmentRemains>,
    /// Why the log may have had blocks after [`Self::last`].
    pub damaged_end: Option<StoreError>,
}

#[derive(Debug, Default)]
pub(super) struct SegmentRemains {
    path: PathBuf,
    salt: u64,
    end: u64,
    /// Heights and offsets, in order.
    records: Vec<(u64, u64)>,
}

impl LogRemains {
    pub fn open(dir: &Path) -> Result<Self> {
        let names = disk::names(dir)?;
        let files: BTreeMap<u64, &String> = names
            .iter()
            .filter_map(|name| Some((parse_name(name)?, name)))
            .collect();
        let mut remains = Self::default();
        for (first, name) in files {
            let mut segment = SegmentRemains::new(dir.join(name));
            remains.damaged_end = segment.scan().err();
            remains.segments.insert(first, segment);
        }
        Ok(remains)
    }

    /// The height at which the log begins. It may have no block yet.
    pub fn first(&self) -> Option<Height> {
        self.segments.keys().next().copied().map(Height)
    }

    /// The highest block that the chain is known to have had.
    pub fn last(&self) -> Option<Height> {
        let (first, segment) = self.segments.last_key_value()?;
        Some(Height(segment.last().unwrap_or(first.saturating_sub(1))))
    }

    /// The payload of a block. `None` if its record was not found.
    pub fn read(&self, height: Height) -> Result<Option<Vec<u8>>> {
        let Some((_, segment)) = self.segments.range(..=height.0).next_back() else {
            return Ok(None);
        };
        Ok(segment.read(height.0)?.map(|(_, payload)| payload))
    }
}

impl SegmentRemains {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            ..Self::default()
        }
    }

    pub(super) fn last(&self) -> Option<u64> {
        self.records.last().map(|(height, _)| *height)
    }

    /// The hash and the payload of a block.
    pub(super) fn read(&self, height: u64) -> Result<Option<([u8; 32], Vec<u8>)>> {
        let Ok(index) = self.records.binary_search_by_key(&height, |(at, _)| *at) else {
            return Ok(None);
        };
        let (path, offset, mut hash) = (&self.path, self.records[index].1, [0; 32]);
        let at = RecordPosition {
            salt: self.salt,
            offset,
            end: self.end,
        };
        let read = read_record(&File::open(path).at("open", path)?, path, at, &mut hash);
        let (_, payload) = read.map_err(|error| error.at(path, offset, index as u64))?;
        Ok(Some((hash, payload)))
    }

    /// Fails if the file ends with anything but a record, or the start of one as a crash leaves it.
    pub(super) fn scan(&mut self) -> Result<()> {
        let path = &self.path;
        let file = File::open(path).at("open", path)?;
        self.salt = FileHeader::read(&file, path, FileKind::LogSegment)?.salt;
        self.end = file.metadata().at("read the length of", path)?.len();
        let mut reader = reader_at(&file, path, FILE_HEADER_BYTES)?;
        let (mut at, mut damage, mut bytes) = (FILE_HEADER_BYTES, None, [0; RECORD_HEADER_LEN]);
        while at + RECORD_HEADER_BYTES <= self.end {
            reader.read_exact(&mut bytes).at("read", path)?;
            let step = match RecordHeader::decode(&bytes, self.salt, at) {
                Ok(record) if at + record.record_bytes() > self.end => break,
                Ok(record) => {
                    self.records.push((record.height, at));
                    damage = None;
                    record.record_bytes()
                }
                Err(what) => {
                    damage.get_or_insert((at, what));
                    1
                }
            };
            at += step;
            reader
                .seek_relative(step.cast_signed() - RECORD_HEADER_BYTES.cast_signed())
                .at("read", path)?;
        }
        damage.map_or(Ok(()), |(at, what)| {
            Err(StoreError::damaged(
                path,
                at,
                self.records.len() as u64,
                what,
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{hash::Hash, store::Log};

    #[test]
    fn a_changed_byte_costs_one_block_and_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("ledger");
        let (mut log, _) = Log::open(&dir).unwrap();
        for height in 1..=3 {
            log.append(Height(height), &Hash::default(), b"block")
                .unwrap();
        }
        let path = dir.join(&disk::names(&dir).unwrap()[0]);
        let intact = std::fs::read(&path).unwrap();
        for at in usize::try_from(FILE_HEADER_BYTES).unwrap()..intact.len() {
            let mut bytes = intact.clone();
            bytes[at] ^= 1;
            std::fs::write(&path, bytes).unwrap();
            let remains = LogRemains::open(&dir).unwrap();
            let found = (1..=3).filter_map(|height| remains.read(Height(height)).ok()?);
            assert_eq!(Vec::from_iter(found), [b"block"; 2], "byte {at}");
            assert!(remains.last() == Some(Height(3)) || remains.damaged_end.is_some());
        }
    }
}
