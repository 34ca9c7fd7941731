//! Removes the oldest segments of a log while it is read and appended to.
//!
//! A log may begin at any height, but must have no gap. So segments go oldest first, and each
//! removal is durable before the next one begins. The last segment always stays.

use super::{Result, disk};
use super::{segment_files, segments::LogReader};
use crate::units::Height;
use std::path::PathBuf;

/// When a segment is finished. Smaller segments let a log keep closer to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentLimits {
    pub bytes: u64,
    pub blocks: u64,
}

/// A segment that gets no more blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinishedSegment {
    pub first: Height,
    /// The first height of the next segment.
    pub end: Height,
    pub bytes: u64,
}

#[derive(Debug)]
pub struct Pruner {
    reader: LogReader,
    /// A segment that readers see no more, but that may still be on disk.
    unfinished: Option<PathBuf>,
}

impl Pruner {
    pub(super) const fn new(reader: LogReader) -> Self {
        Self {
            reader,
            unfinished: None,
        }
    }

    /// The segments that can be removed, oldest first, and the bytes of the whole log.
    pub fn segments(&self) -> (Vec<FinishedSegment>, u64) {
        let segments = self.reader.segments();
        let last = segments.last.as_ref();
        let ends = segments.old.iter().skip(1).map(|next| next.first);
        let ends = ends.chain(last.map(|(first, _)| *first));
        let finished = segments
            .old
            .iter()
            .zip(ends)
            .map(|(old, end)| FinishedSegment {
                first: Height(old.first),
                end: Height(end),
                bytes: old.bytes,
            });
        let bytes: u64 = segments.old.iter().map(|old| old.bytes).sum();
        (
            finished.collect(),
            bytes + last.map_or(0, |(_, table)| table.len),
        )
    }

    /// Removes the segments that have only blocks below `first`. After an error it can be called
    /// again.
    pub fn remove_below(&mut self, first: Height) -> Result<()> {
        loop {
            if let Some(path) = &self.unfinished {
                disk::remove_file(path)?;
                disk::fsync_dir(self.reader.dir())?;
            }
            self.unfinished = self.hide_oldest(first);
            if self.unfinished.is_none() {
                return Ok(());
            }
        }
    }

    /// Readers take a missing file for an error, so the segment leaves their list first.
    fn hide_oldest(&self, first: Height) -> Option<PathBuf> {
        let mut segments = self.reader.segments_mut();
        let oldest = segments.old.first()?.first;
        let last = segments.last.as_ref().map(|(first, _)| *first);
        let end = segments.old.get(1).map(|next| next.first).or(last);
        let end = end.filter(|end| *end <= first.0)?;
        segments.old.remove(0);
        drop(segments);
        self.reader.drop_tables_below(end);
        Some(segment_files::segment_path(self.reader.dir(), oldest))
    }
}
