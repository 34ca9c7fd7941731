//! Adds earlier blocks in front of a log. A node that started from a snapshot uses this to fetch the history before it.
//!
//! The newest blocks are added first, so the log never has a gap. Each segment is written completely under a temporary name,
//! synced, and then renamed, so a crash leaves the log with the segment or without it. The header of such a segment names the
//! first height of the segment after it and its own length, because the header of the next segment cannot be changed any more.
//!
//! This module does not verify the blocks. The caller must have checked each one against the parent hash in the block after it.

use super::error::StoreError;
use super::format::{FileHeader, RecordKind, SegmentRef};
use super::records::{FailureLatch, RecordFile};
use super::segment_files;
use super::segments::{self, BlockRecord, LogReader, SEGMENT_BYTES_LIMIT};
use super::{Result, disk};
use crate::units::Height;

/// Adds blocks in front of a log. Readers of the log see them as soon as they are durable.
#[derive(Debug)]
pub struct Prepender {
    reader: LogReader,
    latch: FailureLatch,
}

impl Prepender {
    pub(super) fn new(reader: LogReader) -> Self {
        let latch = FailureLatch::default();
        Self { reader, latch }
    }

    /// Adds `blocks`, which must be sorted by height and end directly below the first block of the log. Either all of them are
    /// added or none. They are durable when this returns.
    ///
    /// Returns [`StoreError::NotConsecutive`] if the blocks do not fit. After an error of the disk the log is unchanged, and all
    /// further calls fail: the segment may already have its final name, and must not be written again.
    pub fn prepend(&mut self, blocks: &[BlockRecord]) -> Result<()> {
        let Some(first) = blocks.first().map(|block| block.height) else {
            return Ok(());
        };
        self.latch.check(self.reader.dir())?;
        let after = self.check(first, blocks)?;
        let path = segment_files::segment_path(self.reader.dir(), first.0);
        let written = write(&path, first, after, blocks);
        if written.is_err() {
            // A remaining temporary file would only waste space until the next start.
            let _ = disk::remove_file(&disk::temporary_name(&path));
        }
        let bytes = self.latch.record(written)?;
        let first = first.0;
        let mut segments = self.reader.segments_mut();
        segments.old.insert(0, SegmentRef { first, bytes });
        Ok(())
    }

    /// Checks that the blocks end directly below the first block of the log, and returns the height of that block.
    fn check(&self, first: Height, blocks: &[BlockRecord]) -> Result<Height> {
        let not_consecutive = |expected, found| StoreError::NotConsecutive {
            path: self.reader.dir().to_owned(),
            expected,
            found,
        };
        let mut next = first;
        for block in blocks {
            if block.height != next {
                return Err(not_consecutive(next, block.height));
            }
            next = next.next();
        }
        // There is no block of height 0. In front of a log without blocks nothing can be added.
        match self.reader.first() {
            Some(held) if held == next && first > Height::GENESIS => {}
            held => return Err(not_consecutive(held.unwrap_or_default(), next)),
        }
        let bytes: u64 = blocks
            .iter()
            .map(|block| segments::block_bytes(block.payload.len()))
            .sum();
        if bytes > SEGMENT_BYTES_LIMIT {
            return Err(StoreError::TooLarge {
                path: self.reader.dir().to_owned(),
                bytes,
                max: SEGMENT_BYTES_LIMIT,
            });
        }
        Ok(next)
    }
}

/// Writes a whole segment and returns its length.
fn write(
    path: &std::path::Path,
    first: Height,
    after: Height,
    blocks: &[BlockRecord],
) -> Result<u64> {
    let mut file = RecordFile::prepare(path, FileHeader::prepended(first.0, after.0))?;
    for block in blocks {
        let parts: [&[u8]; 2] = [block.block_hash.as_bytes(), &block.payload];
        file.append(RecordKind::Block, block.height.0, &parts)?;
    }
    Ok(file.publish(path)?.len())
}
