//! The block log: all blocks that a node has committed, in the order of their heights. Everything else can be derived from it.
//!
//! The log is a folder of segments. Each segment is a record file ([`super::records`]) named after its first height. When a
//! segment reaches [`LogOptions::segment_bytes_max`], it is synced and the next one is started, so only the last segment can have
//! a torn tail. A log may start at any height: after a sync from a snapshot at height H it starts at H + 1.
//!
//! A block is durable when [`Log::sync`] has returned after its [`Log::append`]. Do not acknowledge it before.
//!
//! Earlier blocks can be added in front of the log, one segment at a time: see [`super::prepend`]. The oldest
//! segments can be removed: see [`Pruner`].
//!
//! The log cannot detect that blocks at its very end are missing (see [`super::records`]). So its owner compares
//! [`OpenReport::last`] with the last decision in the WAL.

use super::error::{IoContext, StoreError};
use super::format::{FileHeader, FileKind, RecordKind, SegmentRef};
use super::prepend::Prepender;
use super::prune::{Pruner, SegmentLimits};
use super::records::{FailureLatch, RecordFile};
use super::scan::TornTail;
use super::segments::{
    self, BlockRecord, Blocks, Location, LogReader, OffsetTable, OpenReport, SEGMENT_BYTES_LIMIT,
    Segments,
};
use super::{Result, disk, salvage, segment_files, volume};
use crate::{hash::Hash, units::Height};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The default size at which a segment is finished. Opening a log scans its last segment, which takes a few seconds at worst. A
/// GiB of blocks has 16 files.
pub const SEGMENT_BYTES_MAX: u64 = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// The size at which a segment is finished. The last record may exceed it.
    pub segment_bytes_max: u64,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            segment_bytes_max: SEGMENT_BYTES_MAX,
        }
    }
}

/// The block log, open for appending. A process opens it once; [`Log::reader`] returns any number of readers.
#[derive(Debug)]
pub struct Log {
    reader: LogReader,
    options: LogOptions,
    segment_blocks_max: u64,
    active: Option<RecordFile>,
    durable: Option<Height>,
    latch: FailureLatch,
}

impl Log {
    /// Opens the log in the folder `dir`. Creates the folder if it is missing.
    ///
    /// Cuts off a torn tail and reports it. Everything that remains in the log is durable when this returns.
    pub fn open(dir: &Path) -> Result<(Self, OpenReport)> {
        Self::open_with(dir, LogOptions::default())
    }

    /// Like [`Log::open`], with options.
    pub fn open_with(dir: &Path, options: LogOptions) -> Result<(Self, OpenReport)> {
        finish_reset(dir)?;
        disk::create_dir(dir)?;
        for name in disk::names(dir)? {
            if name.ends_with(disk::TEMPORARY_END) {
                disk::remove_file(&dir.join(name))?;
            }
        }
        // After a crash, names that are visible need not be durable, just like bytes.
        disk::fsync_dir(dir)?;
        disk::fsync_dir(disk::parent_of(dir))?;
        let (old, last) = segment_files::list(dir)?;
        let mut segments = Segments { old, last: None };
        let (active, torn_tail) = match last {
            None => (None, None),
            Some(first) => {
                let (active, table, torn_tail) = open_active(dir, first)?;
                segments.last = Some((first, table));
                (Some(active), torn_tail)
            }
        };
        let durable = segments.last().map(Height);
        let reader = LogReader::new(dir, segments);
        let report = reader.report(torn_tail);
        let log = Self {
            reader,
            options,
            segment_blocks_max: u64::MAX,
            active,
            durable,
            latch: FailureLatch::default(),
        };
        Ok((log, report))
    }

    /// Repairs a log whose [`Log::open`] failed with [`StoreError::Damaged`]: keeps the blocks before the first damage and moves
    /// everything after it to a new folder `DIR.damaged-N`. Returns that folder, or `None` if the log is not damaged.
    ///
    /// The node then fetches the missing blocks from its peers and verifies them like any others. This reads and checks the whole
    /// log.
    pub fn set_aside_damage(dir: &Path) -> Result<Option<PathBuf>> {
        finish_reset(dir)?;
        salvage::set_aside_damage(dir)
    }

    /// Appends a block in one write. It is durable after the next [`Log::sync`].
    pub fn append(
        &mut self,
        height: Height,
        block_hash: &Hash,
        payload: &[u8],
    ) -> Result<Location> {
        self.latch.check(self.reader.dir())?;
        if let Some(expected) = self.next()
            && expected != height
        {
            return Err(StoreError::NotConsecutive {
                path: self.reader.dir().to_owned(),
                expected,
                found: height,
            });
        }
        let result = self.append_checked(height.0, block_hash, payload);
        self.latch.record(result)
    }

    fn append_checked(&mut self, height: u64, hash: &Hash, payload: &[u8]) -> Result<Location> {
        let full = self.options.segment_bytes_max.min(SEGMENT_BYTES_LIMIT);
        let has_room =
            |active: &RecordFile| height - active.header().first < self.segment_blocks_max;
        let mut active = match self.active.take() {
            Some(active) if has_room(&active) && takes_more(&active, full) => active,
            before => self.begin_segment(before, height)?,
        };
        let appended = active.append(RecordKind::Block, height, &[hash.as_bytes(), payload]);
        let (segment, len, path) = (
            active.header().first,
            active.len(),
            active.path().to_owned(),
        );
        self.active = Some(active);
        let offset = appended?;
        let short = u32::try_from(offset)
            .map_err(|_| StoreError::damaged(&path, offset, 0, "the segment is too long"))?;
        if let Some((_, table)) = &mut self.reader.segments_mut().last {
            table.offsets.push(short);
            table.len = len;
        }
        Ok(Location {
            segment: Height(segment),
            offset,
            bytes: segments::block_bytes(payload.len()),
        })
    }

    /// Finishes the last segment and starts the next one.
    fn begin_segment(&mut self, before: Option<RecordFile>, height: u64) -> Result<RecordFile> {
        let previous = match before {
            None => None,
            Some(mut before) => {
                before.sync()?;
                Some(SegmentRef {
                    first: before.header().first,
                    bytes: before.len(),
                })
            }
        };
        let path = segment_files::segment_path(self.reader.dir(), height);
        let header = FileHeader::new(FileKind::LogSegment, height, previous);
        let active = RecordFile::prepare(&path, header)?.publish(&path)?;
        let table = OffsetTable {
            file: Arc::clone(active.file()),
            salt: active.header().salt,
            len: active.len(),
            offsets: Vec::new(),
        };
        let mut segments = self.reader.segments_mut();
        let finished = segments.last.replace((height, table));
        segments.old.extend(previous);
        drop(segments);
        if let (Some(previous), Some((_, table))) = (previous, finished) {
            self.reader.cache_table(previous, Arc::new(table));
        }
        Ok(active)
    }

    /// Makes all appended blocks durable. After a failure the log refuses all further writes.
    pub fn sync(&mut self) -> Result<()> {
        self.latch.check(self.reader.dir())?;
        if let Some(active) = &mut self.active {
            let result = active.sync();
            self.latch.record(result)?;
        }
        self.durable = self.last();
        Ok(())
    }

    /// Empties the log, so that the next block must have the height `next`. This is for a sync from a snapshot at `next - 1`.
    ///
    /// The old log is moved to `DIR.set-aside-N`. That path is returned if the log had blocks. A crash leaves either the old log
    /// or the new one. In a fixed folder ([`volume`]) it may also leave a beginning of the old one.
    pub fn reset_to(&mut self, next: Height) -> Result<Option<PathBuf>> {
        self.latch.check(self.reader.dir())?;
        let result = self.reset_checked(next.0);
        self.latch.record(result)
    }

    fn reset_checked(&mut self, next: u64) -> Result<Option<PathBuf>> {
        let dir = self.reader.dir().to_owned();
        let held_blocks = self.first().is_some();
        self.active = None;
        let aside = replace_folder(&dir, next)?;
        let (active, table, _) = open_active(&dir, next)?;
        *self.reader.segments_mut() = Segments {
            old: Vec::new(),
            last: Some((next, table)),
        };
        self.reader.clear_tables();
        self.active = Some(active);
        self.durable = None;
        if held_blocks {
            tracing::info!(folder = %aside.display(), next, "started a new block log, set the old one aside");
            return Ok(Some(aside));
        }
        disk::remove_dir(&aside)?;
        Ok(None)
    }

    /// Returns a writer for earlier blocks, which can run on another thread. Use only one at a time, and do not call
    /// [`Log::reset_to`] while it exists.
    pub fn prepender(&self) -> Prepender {
        Prepender::new(self.reader.clone())
    }

    /// Returns a remover of the oldest segments, which can run on another thread. New segments keep
    /// to `limits` from now on. Use only one at a time, and neither a [`Prepender`] nor
    /// [`Log::reset_to`] while it removes anything.
    pub fn pruner(&mut self, limits: SegmentLimits) -> Pruner {
        self.options.segment_bytes_max = self.options.segment_bytes_max.min(limits.bytes);
        self.segment_blocks_max = limits.blocks.max(1);
        Pruner::new(self.reader.clone())
    }

    pub fn reader(&self) -> LogReader {
        self.reader.clone()
    }

    pub fn first(&self) -> Option<Height> {
        self.reader.first()
    }

    /// The height of the last block, which may not be durable yet.
    pub fn last(&self) -> Option<Height> {
        self.reader.last()
    }

    pub fn durable(&self) -> Option<Height> {
        self.durable
    }

    /// The height that the next block must have; `None` if it may have any.
    pub fn next(&self) -> Option<Height> {
        self.reader.next_height()
    }

    pub fn read(&self, height: Height) -> Result<Option<BlockRecord>> {
        self.reader.read(height)
    }

    pub fn iter_from(&self, height: Height) -> Blocks {
        self.reader.iter_from(height)
    }
}

/// Whether a block can be appended to this segment. A prepended segment is always finished. It can be the last one if those after
/// it were damaged.
fn takes_more(active: &RecordFile, full: u64) -> bool {
    active.is_empty() || (active.len() < full && active.header().next.is_none())
}

fn open_active(dir: &Path, first: u64) -> Result<(RecordFile, OffsetTable, Option<TornTail>)> {
    let path = segment_files::segment_path(dir, first);
    let mut offsets = Vec::new();
    let (active, torn_tail) = RecordFile::open(&path, FileKind::LogSegment, |record| {
        offsets.push(segments::check_block(&path, first, record)?);
        Ok(())
    })?;
    let table = OffsetTable {
        file: Arc::clone(active.file()),
        salt: active.header().salt,
        len: active.len(),
        offsets,
    };
    Ok((active, table, torn_tail))
}

/// Sets the log in `dir` aside, and puts an empty one there that begins at `next`.
fn replace_folder(dir: &Path, next: u64) -> Result<PathBuf> {
    let begin_in = |folder: &Path| {
        let path = segment_files::segment_path(folder, next);
        let header = FileHeader::new(FileKind::LogSegment, next, None);
        RecordFile::prepare(&path, header)?.publish(&path)
    };
    if volume::is_fixed(dir) {
        let aside = volume::set_aside(dir, "set-aside")?;
        return begin_in(dir).map(|_| aside);
    }
    let fresh = disk::temporary_name(dir);
    disk::remove_dir(&fresh)?;
    disk::create_dir(&fresh)?;
    begin_in(&fresh)?;
    // If a crash comes after the first rename, `finish_reset` does the second one.
    let aside = volume::set_aside(dir, "set-aside")?;
    disk::publish(&fresh, dir).map(|()| aside)
}

/// Completes a [`Log::reset_to`] that a crash interrupted. The new folder is complete when the old one has been renamed.
fn finish_reset(dir: &Path) -> Result<()> {
    let fresh = disk::temporary_name(dir);
    if !fresh.try_exists().at("look for", &fresh)? {
        return Ok(());
    }
    if dir.try_exists().at("look for", dir)? {
        return disk::remove_dir(&fresh);
    }
    disk::rename(&fresh, dir)?;
    disk::fsync_dir(disk::parent_of(dir))
}
