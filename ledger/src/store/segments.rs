//! The segments of the block log, and the position of each block in them.
//!
//! The offsets in the last segment are known from the scan at opening and from the appends since. Those in an older segment are
//! read when one of its blocks is first needed, by jumping from record header to record header. So opening a long log costs two
//! small reads for each segment. Only a few of these offset tables stay in memory. Every read checks the checksum, the height and
//! the kind of the record.

use super::Result;
use super::error::{IoContext, StoreError};
use super::format::{FileHeader, FileKind, RecordKind, SegmentRef};
use super::scan::{self, TornTail};
use super::segment_files::{list, segment_path};
use crate::{hash::Hash, units::Height};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// The number of offset tables of older segments to keep in memory. A table takes 4 bytes for each block.
const CACHED_TABLES_MAX: usize = 8;
/// The most bytes that any segment may have, whatever the options say: offsets are stored in 32 bits.
pub(super) const SEGMENT_BYTES_LIMIT: u64 = 1 << 30;
/// The payload of a record starts with the hash of the block.
const HASH_BYTES: usize = 32;

/// The position of a block on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Location {
    /// The first height of the segment, which is also its name.
    pub segment: Height,
    pub offset: u64,
    /// The length of the record, header included.
    pub bytes: u64,
}

/// A block as it was logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockRecord {
    pub height: Height,
    pub block_hash: Hash,
    /// The block and its certificate, encoded by the caller.
    pub payload: Vec<u8>,
}

/// What [`Log::open`](super::Log::open) found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenReport {
    pub first: Option<Height>,
    pub last: Option<Height>,
    /// The number of files.
    pub segments: usize,
    /// The torn tail that was cut off, or ignored by [`LogReader::open`]. No block in it was acknowledged.
    pub torn_tail: Option<TornTail>,
}

/// The offsets of the records in a segment.
#[derive(Debug)]
pub(super) struct OffsetTable {
    pub file: Arc<File>,
    pub salt: u64,
    pub len: u64,
    pub offsets: Vec<u32>,
}

/// Everything that is needed to read one block without holding a lock.
struct BlockPosition {
    segment: u64,
    file: Arc<File>,
    salt: u64,
    offset: u64,
    end: u64,
}

impl BlockPosition {
    fn new(segment: u64, table: &OffsetTable, offset: u32) -> Self {
        Self {
            segment,
            file: Arc::clone(&table.file),
            salt: table.salt,
            offset: u64::from(offset),
            end: table.len,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Segments {
    /// All segments except the last one, oldest first.
    pub old: Vec<SegmentRef>,
    /// The first height of the last segment, and its offsets. `None` if the log has no files.
    pub last: Option<(u64, OffsetTable)>,
}

impl Segments {
    pub fn first(&self) -> Option<u64> {
        match (self.old.first(), &self.last) {
            (Some(old), _) => Some(old.first),
            (None, Some((first, table))) => (!table.offsets.is_empty()).then_some(*first),
            (None, None) => None,
        }
    }

    /// The height that the next block must have; `None` if it may have any.
    pub fn next(&self) -> Option<u64> {
        let (first, table) = self.last.as_ref()?;
        Some(first.saturating_add(table.offsets.len() as u64))
    }

    pub fn last(&self) -> Option<u64> {
        self.first().and(self.next()?.checked_sub(1))
    }

    fn count(&self) -> usize {
        self.old.len() + usize::from(self.last.is_some())
    }
}

#[derive(Debug)]
struct LogState {
    dir: PathBuf,
    segments: RwLock<Segments>,
    /// The offset tables of older segments. The one that was used last is at the end.
    tables: Mutex<Vec<(SegmentRef, Arc<OffsetTable>)>>,
}

/// Reads blocks from a log. It can be cloned and shared, and never waits for a write or an fsync.
#[derive(Clone, Debug)]
pub struct LogReader {
    shared: Arc<LogState>,
}

impl LogReader {
    /// Opens a log for reading only. Changes nothing: a torn tail is ignored, not cut off.
    ///
    /// This can inspect a log that a node has open. It does not see blocks that are appended later.
    pub fn open(dir: &Path) -> Result<(Self, OpenReport)> {
        let (reader, report, damage) = Self::open_to_damage(dir)?;
        match damage {
            Some(damage) => Err(damage),
            None => Ok((reader, report)),
        }
    }

    /// Like [`LogReader::open`], but damage in the last segment ends the log there and is returned beside it. An audit uses this
    /// to check the blocks before the damage. Older segments are checked when they are read.
    pub fn open_to_damage(dir: &Path) -> Result<(Self, OpenReport, Option<StoreError>)> {
        let (old, last) = list(dir)?;
        let mut segments = Segments { old, last: None };
        let (mut torn_tail, mut damage) = (None, None);
        if let Some(first) = last {
            let path = segment_path(dir, first);
            let file = File::open(&path).at("open", &path)?;
            let header = FileHeader::read(&file, &path, FileKind::LogSegment)?;
            let mut offsets = Vec::new();
            let mut len = 0;
            let scanned = scan::scan(&file, &path, FileKind::LogSegment, |record| {
                offsets.push(check_block(&path, first, record)?);
                len = record.offset
                    + super::format::RECORD_HEADER_BYTES
                    + record.payload.len() as u64;
                Ok(())
            });
            match scanned {
                Ok(found) => (torn_tail, len) = (found.torn_tail, found.len),
                Err(error) if error.is_damage() => damage = Some(error),
                Err(error) => return Err(error),
            }
            let table = OffsetTable {
                file: Arc::new(file),
                salt: header.salt,
                len,
                offsets,
            };
            segments.last = Some((first, table));
        }
        let reader = Self::new(dir, segments);
        let report = reader.report(torn_tail);
        Ok((reader, report, damage))
    }

    pub(super) fn new(dir: &Path, segments: Segments) -> Self {
        Self {
            shared: Arc::new(LogState {
                dir: dir.to_owned(),
                segments: RwLock::new(segments),
                tables: Mutex::default(),
            }),
        }
    }

    pub(super) fn report(&self, torn_tail: Option<TornTail>) -> OpenReport {
        let segments = self.segments();
        OpenReport {
            first: segments.first().map(Height),
            last: segments.last().map(Height),
            segments: segments.count(),
            torn_tail,
        }
    }

    /// The height of the first block.
    pub fn first(&self) -> Option<Height> {
        self.segments().first().map(Height)
    }

    /// The height of the last block, which may not be durable yet.
    pub fn last(&self) -> Option<Height> {
        self.segments().last().map(Height)
    }

    /// The height that the next block must have; `None` if it may have any.
    pub fn next_height(&self) -> Option<Height> {
        self.segments().next().map(Height)
    }

    /// The block at `height`; `None` if the log does not have it. If it is damaged, the error names its position.
    pub fn read(&self, height: Height) -> Result<Option<BlockRecord>> {
        let Some(found) = self.find(height.0)? else {
            return Ok(None);
        };
        let path = segment_path(&self.shared.dir, found.segment);
        let number = height.0 - found.segment;
        let damaged = |what: &str| StoreError::damaged(&path, found.offset, number, what);
        let mut hash = [0; HASH_BYTES];
        let at = scan::RecordPosition {
            salt: found.salt,
            offset: found.offset,
            end: found.end,
        };
        let (header, payload) = scan::read_record(&found.file, &path, at, &mut hash)
            .map_err(|error| error.at(&path, found.offset, number))?;
        if (header.kind, header.height) != (RecordKind::Block, height.0) {
            return Err(damaged("the record is not the expected block"));
        }
        Ok(Some(BlockRecord {
            height,
            block_hash: Hash(hash),
            payload,
        }))
    }

    /// The file with the block at `height`, and the offset of its record. For messages to people.
    pub fn place(&self, height: Height) -> Option<(PathBuf, u64)> {
        let found = self.find(height.0).ok()??;
        Some((segment_path(&self.shared.dir, found.segment), found.offset))
    }

    /// Iterates over the blocks from `height` on, including blocks that are appended meanwhile. Ends after an error.
    pub fn iter_from(&self, height: Height) -> Blocks {
        Blocks {
            reader: self.clone(),
            next: Some(height),
        }
    }

    pub fn dir(&self) -> &Path {
        &self.shared.dir
    }

    pub(super) fn segments(&self) -> RwLockReadGuard<'_, Segments> {
        // A panic on another thread cannot leave the list half changed, because each change is one assignment or push.
        let lock = self.shared.segments.read();
        lock.unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn segments_mut(&self) -> RwLockWriteGuard<'_, Segments> {
        let lock = self.shared.segments.write();
        lock.unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn clear_tables(&self) {
        self.tables().clear();
    }

    /// Closes the files of removed segments, so that their space is free.
    pub(super) fn drop_tables_below(&self, first: u64) {
        let is_removed = |(segment, _): &mut (SegmentRef, _)| segment.first < first;
        // Closing takes time, so it comes after the lock is released.
        let _removed: Vec<_> = self.tables().extract_if(.., is_removed).collect();
    }

    /// Finds the block at `height`.
    fn find(&self, height: u64) -> Result<Option<BlockPosition>> {
        let (segment, after) = {
            let segments = self.segments();
            if let Some((first, table)) = &segments.last
                && height >= *first
            {
                let index = usize::try_from(height - first).ok();
                let offset = index.and_then(|index| table.offsets.get(index));
                return Ok(offset.map(|offset| BlockPosition::new(*first, table, *offset)));
            }
            let count = segments.old.partition_point(|old| old.first <= height);
            let Some(segment) = count.checked_sub(1).and_then(|i| segments.old.get(i)) else {
                return Ok(None);
            };
            let next = segments.old.get(count).map(|old| old.first);
            let after = next.or(segments.last.as_ref().map(|(first, _)| *first));
            (*segment, after.unwrap_or(u64::MAX))
        };
        let table = match self.table(segment, after) {
            // The segment was removed meanwhile.
            Err(_) if !self.segments().old.contains(&segment) => return Ok(None),
            other => other?,
        };
        let index = usize::try_from(height - segment.first).ok();
        let offset = index.and_then(|index| table.offsets.get(index));
        Ok(offset.map(|offset| BlockPosition::new(segment.first, &table, *offset)))
    }

    /// The offsets of an older segment. Fails if its last block is not directly below the height `after`.
    fn table(&self, segment: SegmentRef, after: u64) -> Result<Arc<OffsetTable>> {
        {
            let mut tables = self.tables();
            if let Some(i) = tables.iter().position(|(of, _)| *of == segment) {
                let entry = tables.remove(i);
                let table = Arc::clone(&entry.1);
                tables.push(entry);
                return Ok(table);
            }
        }
        let path = segment_path(&self.shared.dir, segment.first);
        let file = File::open(&path).at("open", &path)?;
        let header = FileHeader::read(&file, &path, FileKind::LogSegment)?;
        let offsets = scan::offsets(&file, &path, &header, segment.bytes)?;
        if segment.first.checked_add(offsets.len() as u64) != Some(after) {
            let what = format!("it ends before block {after}, where the next segment starts");
            let records = offsets.len() as u64;
            return Err(StoreError::damaged(&path, segment.bytes, records, what));
        }
        let table = Arc::new(OffsetTable {
            file: Arc::new(file),
            salt: header.salt,
            len: segment.bytes,
            offsets,
        });
        self.cache_table(segment, Arc::clone(&table));
        Ok(table)
    }

    pub(super) fn cache_table(&self, segment: SegmentRef, table: Arc<OffsetTable>) {
        let mut tables = self.tables();
        if tables.len() >= CACHED_TABLES_MAX {
            tables.remove(0);
        }
        tables.push((segment, table));
    }

    fn tables(&self) -> MutexGuard<'_, Vec<(SegmentRef, Arc<OffsetTable>)>> {
        let lock = self.shared.tables.lock();
        lock.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Iterates over blocks in the order of their heights.
#[derive(Clone, Debug)]
pub struct Blocks {
    reader: LogReader,
    next: Option<Height>,
}

impl Iterator for Blocks {
    type Item = Result<BlockRecord>;

    fn next(&mut self) -> Option<Self::Item> {
        let height = self.next?;
        let result = self.reader.read(height).transpose();
        self.next = match &result {
            Some(Ok(_)) => Some(height.next()),
            _ => None,
        };
        result
    }
}

/// Checks that a scanned record is the expected block, and returns its offset.
pub(super) fn check_block(path: &Path, first: u64, record: &scan::Record<'_>) -> Result<u32> {
    let expected = first.checked_add(record.number);
    let damaged = |what: &str| StoreError::damaged(path, record.offset, record.number, what);
    if record.kind != RecordKind::Block
        || Some(record.height) != expected
        || record.payload.len() < HASH_BYTES
    {
        return Err(damaged("the record is not the expected block"));
    }
    u32::try_from(record.offset).map_err(|_| damaged("the segment is too long"))
}

/// The length of a block's record, header included.
pub(super) fn block_bytes(payload_len: usize) -> u64 {
    super::format::RECORD_HEADER_BYTES + (HASH_BYTES + payload_len) as u64
}
