//! Keeps the blocks after the last damage of a log, and sets the earlier ones aside.
//!
//! A log has no gaps, so one side of the damage must go. A node whose snapshot is beyond the damage
//! needs only the end, and may be the only one that has it.
//!
//! Segments leave oldest first, and the damaged one only after its intact blocks have a new file.
//! So after a crash the log is still damaged, and a second attempt finds the same end.

use super::{
    Result, disk,
    error::IoContext,
    format::{FileHeader, FileKind, RecordKind},
    records::RecordFile,
    remains::SegmentRemains,
    salvage::check,
    segment_files::{names, segment_path},
    volume,
};
use crate::units::Height;
use std::{
    fs::File,
    ops::Range,
    path::{Path, PathBuf},
};

/// The blocks after the last damage of a log.
#[derive(Debug)]
pub struct IntactEnd {
    dir: PathBuf,
    /// The first heights of the segments up to the damaged one.
    leaving: Vec<u64>,
    damaged: SegmentRemains,
    /// The blocks of the damaged segment that stay.
    kept: Range<u64>,
    is_last: bool,
}

impl IntactEnd {
    /// Reads the log in `dir` from its end. `None` if it has no damage, or no block after that.
    pub fn find(dir: &Path) -> Result<Option<Self>> {
        let (mut leaving, mut after) = (names(dir)?, None::<FileHeader>);
        while let Some(&first) = leaving.last() {
            let path = segment_path(dir, first);
            match check(dir, first, None, after.is_none()) {
                Ok(info) if after.is_none_or(|after| info.is_followed_by(&after)) => {
                    let file = File::open(&path).at("open", &path)?;
                    after = Some(FileHeader::read(&file, &path, FileKind::LogSegment)?);
                    leaving.pop();
                    continue;
                }
                Err(error) if !error.is_damage() => return Err(error),
                _ => {}
            }
            let mut damaged = SegmentRemains::new(path);
            let kept = intact_blocks(&mut damaged, first, after.map(|after| after.first))?;
            return Ok((after.is_some() || !kept.is_empty()).then(|| Self {
                dir: dir.to_owned(),
                leaving,
                damaged,
                kept,
                is_last: after.is_none(),
            }));
        }
        Ok(None)
    }

    /// The heights that [`Self::keep`] takes out of the log.
    pub fn lost(&self) -> Range<Height> {
        Height(self.leaving.first().copied().unwrap_or_default())..Height(self.kept.start)
    }

    /// Moves the earlier blocks to a new folder `DIR.damaged-N`, and returns that.
    pub fn keep(self) -> Result<PathBuf> {
        let Range { start, end } = self.kept;
        if start < end {
            let header = match self.is_last {
                true => FileHeader::new(FileKind::LogSegment, start, None),
                false => FileHeader::prepended(start, end),
            };
            let path = segment_path(&self.dir, start);
            let mut file = RecordFile::prepare(&path, header)?;
            for height in start..end {
                if let Some((hash, payload)) = self.damaged.read(height)? {
                    file.append(RecordKind::Block, height, &[&hash, &payload])?;
                }
            }
            file.publish(&path)?;
        }
        let aside = volume::aside_path(&self.dir, "damaged")?;
        disk::create_dir(&aside)?;
        for first in self.leaving {
            disk::publish(
                &segment_path(&self.dir, first),
                &segment_path(&aside, first),
            )?;
            disk::fsync_dir(&self.dir)?;
        }
        Ok(aside)
    }
}

/// The last run of readable blocks in a damaged segment. `next` is where the one after it begins.
fn intact_blocks(
    segment: &mut SegmentRemains,
    first: u64,
    next: Option<u64>,
) -> Result<Range<u64>> {
    match segment.scan() {
        Err(error) if !error.is_damage() => return Err(error),
        _ => {}
    }
    let is_intact = |height| match segment.read(height) {
        Err(error) if error.is_damage() => Ok(false),
        read => read.map(|block| block.is_some()),
    };
    let end = match (next, segment.last()) {
        (Some(next), _) => next,
        // A crash may have torn the last block.
        (None, Some(last)) => last + u64::from(is_intact(last)?),
        (None, None) => first,
    };
    let mut start = end;
    // The new file needs another name than the damaged one.
    while start > first + 1 && is_intact(start - 1)? {
        start -= 1;
    }
    Ok(start..end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        hash::Hash,
        store::{Log, LogOptions},
    };

    #[test]
    fn a_changed_byte_leaves_all_later_blocks() {
        let payload = |height: u64| format!("block {height:02}").into_bytes();
        for damaged in 1..12 {
            let folder = tempfile::tempdir().unwrap();
            let (dir, segment_bytes_max) = (folder.path().join("ledger"), 300);
            let (mut log, _) = Log::open_with(&dir, LogOptions { segment_bytes_max }).unwrap();
            let mut places = Vec::new();
            for height in 1..=12 {
                let place = log.append(Height(height), &Hash::default(), &payload(height));
                places.push(place.unwrap());
                log.sync().unwrap();
            }
            assert!(IntactEnd::find(&dir).unwrap().is_none());
            let place = places[usize::try_from(damaged).unwrap() - 1];
            let path = segment_path(&dir, place.segment.0);
            let mut bytes = std::fs::read(&path).unwrap();
            bytes[usize::try_from(place.offset + damaged * 6).unwrap()] ^= 1;
            std::fs::write(&path, &bytes).unwrap();

            // The second time is after a crash before the damaged file had left.
            for _ in 0..2 {
                std::fs::write(&path, &bytes).unwrap();
                let end = IntactEnd::find(&dir).unwrap().unwrap();
                assert_eq!(end.lost().end, Height(damaged + 1));
                end.keep().unwrap();
                let (log, _) = Log::open(&dir).unwrap();
                let left = log.iter_from(log.first().unwrap());
                let left = Vec::from_iter(left.map(|block| block.unwrap().payload));
                assert_eq!(left, Vec::from_iter((damaged + 1..=12).map(payload)));
            }
        }
    }
}
