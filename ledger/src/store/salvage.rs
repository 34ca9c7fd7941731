//! Keeps the undamaged beginning of a block log and sets the rest aside.

use super::error::{IoContext, StoreError};
use super::format::{FileHeader, FileKind};
use super::segment_files::SegmentInfo;
use super::{Result, disk, scan, segment_files, segments, volume};
use std::fs::{self, File, OpenOptions};
use std::path::{Path, PathBuf};

/// The position of the first damage in a log.
struct Damage {
    /// The first heights of the segments that are set aside completely.
    whole_files: Vec<u64>,
    /// The first height of the segment that is truncated, and its new length.
    shortened: Option<(u64, u64)>,
    what: String,
}

/// Implements [`super::Log::set_aside_damage`].
///
/// The newest segment is moved first. So after a crash in between, the rest is still a log with its damage at the end, and a
/// second call completes the work.
pub(super) fn set_aside_damage(dir: &Path) -> Result<Option<PathBuf>> {
    let Some(damage) = find_damage(dir)? else {
        return Ok(None);
    };
    let aside = volume::aside_path(dir, "damaged")?;
    disk::create_dir(&aside)?;
    for first in damage.whole_files.iter().rev() {
        let path = segment_files::segment_path(dir, *first);
        disk::rename(&path, &segment_files::segment_path(&aside, *first))?;
    }
    disk::fsync_dir(&aside)?;
    disk::fsync_dir(dir)?;
    if let Some((first, len)) = damage.shortened {
        let path = segment_files::segment_path(dir, first);
        copy(&path, &segment_files::segment_path(&aside, first))?;
        disk::fsync_dir(&aside)?;
        let file = OpenOptions::new()
            .write(true)
            .open(&path)
            .at("open", &path)?;
        disk::set_len(&file, &path, len)?;
        disk::sync_all(&file, &path)?;
    }
    tracing::warn!(
        folder = %aside.display(), what = %damage.what,
        "kept the undamaged beginning of the block log and set the rest aside"
    );
    Ok(Some(aside))
}

fn find_damage(dir: &Path) -> Result<Option<Damage>> {
    let firsts = segment_files::names(dir)?;
    let mut before: Option<SegmentInfo> = None;
    for (i, first) in firsts.iter().enumerate() {
        let is_last = i + 1 == firsts.len();
        match check(dir, *first, before, is_last) {
            Ok(info) => before = Some(info),
            Err(error) => {
                let what = error.to_string();
                let StoreError::Damaged { offset, record, .. } = error else {
                    return Err(error);
                };
                let rest = firsts.get(i + 1..).unwrap_or_default();
                let mut damage = Damage {
                    whole_files: rest.to_vec(),
                    shortened: Some((*first, offset)),
                    what,
                };
                // A prepended segment is set aside completely, because its header says how long it is.
                if record == 0 || is_prepended(dir, *first) {
                    damage.whole_files.insert(0, *first);
                    damage.shortened = None;
                }
                return Ok(Some(damage));
            }
        }
    }
    Ok(None)
}

fn is_prepended(dir: &Path, first: u64) -> bool {
    let path = segment_files::segment_path(dir, first);
    let header = File::open(&path)
        .ok()
        .and_then(|file| FileHeader::read(&file, &path, FileKind::LogSegment).ok());
    header.is_some_and(|header| header.next.is_some())
}

/// Reads and checks a whole segment.
pub(super) fn check(
    dir: &Path,
    first: u64,
    before: Option<SegmentInfo>,
    is_last: bool,
) -> Result<SegmentInfo> {
    let path = segment_files::segment_path(dir, first);
    let file = File::open(&path).at("open", &path)?;
    let header = FileHeader::read(&file, &path, FileKind::LogSegment)?;
    segment_files::check_name(&path, first, &header)?;
    if before.is_some_and(|before| !before.is_followed_by(&header)) {
        let what = "it does not belong after the segment before it";
        return Err(StoreError::damaged(&path, 0, 0, what));
    }
    let found = scan::scan(&file, &path, FileKind::LogSegment, |record| {
        segments::check_block(&path, first, record).map(|_| ())
    })?;
    if !is_last && let Some(tail) = found.torn_tail {
        return Err(StoreError::damaged(
            &path,
            tail.offset,
            tail.records,
            tail.what,
        ));
    }
    Ok(SegmentInfo::new(&header, found.len))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::copy(from, to).at("copy", from)?;
    let file = File::open(to).at("open", to)?;
    disk::sync_all(&file, to)
}
