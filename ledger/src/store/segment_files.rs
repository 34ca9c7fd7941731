//! Names the files of the block log, and checks that those in a folder belong together.

use super::error::{IoContext, StoreError};
use super::format::{FileHeader, FileKind, SegmentRef};
use super::{Result, disk};
use std::fs::File;
use std::path::{Path, PathBuf};

/// The number of digits in the name of a segment. Every `u64` fits, and names sort like heights.
const NAME_DIGITS: usize = 20;
const NAME_END: &str = ".log";

pub(super) fn segment_path(dir: &Path, first: u64) -> PathBuf {
    dir.join(format!("{first:0width$}{NAME_END}", width = NAME_DIGITS))
}

pub(super) fn parse_name(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(NAME_END)?;
    let plain = digits.len() == NAME_DIGITS && digits.bytes().all(|b| b.is_ascii_digit());
    plain.then(|| digits.parse().ok()).flatten()
}

/// The first heights of the segments in a folder, sorted. Files with other names are ignored.
pub(super) fn names(dir: &Path) -> Result<Vec<u64>> {
    let names = disk::names(dir)?;
    Ok(names.iter().filter_map(|name| parse_name(name)).collect())
}

/// The identity of a segment, and what its header says about the next one.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentInfo {
    pub segment: SegmentRef,
    next: Option<u64>,
    initial_len: u64,
}

impl SegmentInfo {
    pub fn new(header: &FileHeader, bytes: u64) -> Self {
        let first = header.first;
        Self {
            segment: SegmentRef { first, bytes },
            next: header.next,
            initial_len: header.initial_len,
        }
    }

    /// Whether the segment with this header follows this one. Either it was started after this one, or this one was prepended to
    /// it.
    pub fn is_followed_by(&self, header: &FileHeader) -> bool {
        let is_prepended_to_it =
            self.next == Some(header.first) && self.segment.bytes == self.initial_len;
        header.previous == Some(self.segment) || is_prepended_to_it
    }
}

/// Lists the older segments in a folder, and the first height of the last one.
///
/// Of each two neighbours, one names the other and the length of the earlier one. So this detects segments that are missing,
/// truncated, or from another log.
pub(super) fn list(dir: &Path) -> Result<(Vec<SegmentRef>, Option<u64>)> {
    let mut old = Vec::new();
    let mut last: Option<SegmentInfo> = None;
    for first in names(dir)? {
        let path = segment_path(dir, first);
        let file = match File::open(&path) {
            // A running node has pruned it, and so all before it.
            Err(_) if names(dir)?.first().is_some_and(|oldest| *oldest > first) => {
                (old, last) = (Vec::new(), None);
                continue;
            }
            opened => opened.at("open", &path)?,
        };
        let header = FileHeader::read(&file, &path, FileKind::LogSegment)?;
        let bytes = file.metadata().at("read the length of", &path)?.len();
        check_name(&path, first, &header)?;
        if let Some(before) = last.take() {
            if !before.is_followed_by(&header) {
                return Err(broken_chain(dir, &path, &header, &before));
            }
            old.push(before.segment);
        }
        last = Some(SegmentInfo::new(&header, bytes));
    }
    Ok((old, last.map(|last| last.segment.first)))
}

/// Checks that the first height in the header matches the file name.
pub(super) fn check_name(path: &Path, first: u64, header: &FileHeader) -> Result<()> {
    if header.first == first {
        return Ok(());
    }
    let what = format!(
        "its name does not match its header: it has the blocks from {}",
        header.first
    );
    Err(StoreError::damaged(path, 0, 0, what))
}

fn broken_chain(dir: &Path, path: &Path, header: &FileHeader, before: &SegmentInfo) -> StoreError {
    let found = before.segment;
    let shortened = |bytes: u64| {
        let what = format!("it was {bytes} bytes long when it was finished");
        StoreError::damaged(&segment_path(dir, found.first), found.bytes, 0, what)
    };
    let missing = |first: u64| {
        let what = "this segment is missing";
        StoreError::damaged(&segment_path(dir, first), 0, 0, what)
    };
    match (header.previous, before.next) {
        (Some(expected), _) if expected.first == found.first => shortened(expected.bytes),
        (_, Some(next)) if next == header.first => shortened(before.initial_len),
        (_, Some(next)) => missing(next),
        (Some(expected), None) => missing(expected.first),
        (None, None) => {
            StoreError::damaged(path, 0, 0, "it does not belong after the segment before it")
        }
    }
}
