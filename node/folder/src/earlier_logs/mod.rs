//! The block logs from before a jump to a snapshot, until the gap after them is filled.
//!
//! A block log has no gaps. So a node that jumps moves its log to `ledger.set-aside-N` and begins a
//! new one. The file `before-gap` in that folder says that its blocks are still part of the node's
//! history. The backfill fetches the gap from peers, and then copies these blocks into the new log.
//! It verifies them like a peer's, so a damaged or foreign block misleads nobody.
//!
//! A segment is removed once the new log contains it, or when the node's limits prune it. Segments
//! leave only at the ends of a log, so a crash leaves a valid one.

use ledger::{
    store::{FinishedSegment, LogReader, StoreError, disk, volume},
    units::Height,
};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

pub const MARK: &str = "before-gap";

/// Marks a log that is about to be set aside. The mark moves with it.
pub fn mark(ledger: &Path) -> Result<(), StoreError> {
    disk::write_atomic(&ledger.join(MARK), b"")
}

pub fn is_marked(folder: &Path) -> bool {
    folder.join(MARK).exists()
}

/// The folders of the earlier logs that belong to the block log in `ledger`.
pub fn folders(ledger: &Path) -> Vec<PathBuf> {
    let mut all = volume::aside_paths(ledger, "set-aside");
    all.retain(|folder| is_marked(folder));
    all
}

/// Ends the use of all earlier logs. Their blocks stay on disk.
pub fn unmark_all(ledger: &Path) -> Result<(), StoreError> {
    for folder in folders(ledger) {
        disk::remove_file(&folder.join(MARK))?;
        disk::fsync_dir(&folder)?;
    }
    Ok(())
}

struct EarlierLog {
    folder: PathBuf,
    /// `None` if its segments do not fit together. Peers must then supply its blocks.
    reader: Option<LogReader>,
    /// Oldest first.
    segments: Vec<(FinishedSegment, PathBuf)>,
}

impl EarlierLog {
    fn open(folder: PathBuf) -> Self {
        let opened = LogReader::open_to_damage(&folder).inspect_err(
            |error| tracing::warn!(target: "node::earlier_logs", %error, "cannot read the blocks from before a gap"),
        );
        let reader = opened.ok().map(|(reader, ..)| reader);
        let mut end = reader.as_ref().and_then(LogReader::next_height);
        let mut segments = Vec::new();
        for name in disk::names(&folder).unwrap_or_default().iter().rev() {
            let Some(Ok(first)) = name.strip_suffix(".log").map(str::parse) else {
                continue;
            };
            let (first, path) = (Height(first), folder.join(name));
            let segment = FinishedSegment {
                first,
                end: end.unwrap_or_else(|| first.next()),
                bytes: fs::metadata(&path).map_or(0, |file| file.len()),
            };
            segments.push((segment, path));
            end = Some(first);
        }
        segments.reverse();
        Self {
            folder,
            reader,
            segments,
        }
    }

    /// Removes these segments in this order, and the folder with its last one.
    fn remove(&self, paths: &[&PathBuf]) -> Result<(), StoreError> {
        for path in paths {
            disk::remove_file(path)?;
            disk::fsync_dir(&self.folder)?;
        }
        if paths.len() == self.segments.len() {
            disk::remove_dir(&self.folder)?;
        }
        Ok(())
    }
}

/// All earlier logs of a running node. Any thread may read them, but only one may remove segments.
pub struct EarlierLogs(Mutex<Vec<Arc<EarlierLog>>>);

impl EarlierLogs {
    pub fn open(ledger: &Path) -> Self {
        let logs = folders(ledger).into_iter().map(EarlierLog::open);
        Self(Mutex::new(logs.map(Arc::new).collect()))
    }

    fn all(&self) -> Vec<Arc<EarlierLog>> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// The segments that begin below this height, oldest first.
    pub fn segments_below(&self, height: Height) -> Vec<FinishedSegment> {
        let logs = self.all();
        let all = logs.iter().flat_map(|log| &log.segments);
        let mut below = Vec::from_iter(all.map(|(segment, _)| *segment));
        below.retain(|segment| segment.first < height);
        below.sort_by_key(|segment| segment.first);
        below
    }

    /// The names of their folders.
    pub fn names(&self) -> Vec<String> {
        let name = |log: &Arc<EarlierLog>| Some(log.folder.file_name()?.display().to_string());
        self.all().iter().filter_map(name).collect()
    }

    /// The lowest block of all earlier logs.
    pub fn first(&self) -> Option<Height> {
        Some(self.segments_below(Height(u64::MAX)).first()?.first)
    }

    /// The unverified block of this height, if it is there and readable.
    pub fn read(&self, height: Height) -> Option<Vec<u8>> {
        let read = |log: &Arc<EarlierLog>| log.reader.as_ref()?.read(height).ok()?;
        Some(self.all().iter().find_map(read)?.payload)
    }

    /// Removes the segments that begin at or below this height.
    pub fn prune_up_to(&self, height: Height) -> Result<(), StoreError> {
        self.remove(|log| {
            let older = log.segments.iter().filter(|(one, _)| one.first <= height);
            older.map(|(_, path)| path).collect()
        })
    }

    /// Removes the segments that a block log contains, which has the blocks `first` to `last`.
    pub fn remove_copied(&self, first: Height, last: Height) -> Result<(), StoreError> {
        self.remove(|log| {
            let is_copied = |one: &FinishedSegment| one.first >= first && one.end <= last.next();
            let newest_first = log.segments.iter().rev();
            let copied = newest_first.take_while(|(one, _)| is_copied(one));
            copied.map(|(_, path)| path).collect()
        })
    }

    /// Also forgets the logs that the operator has deleted or moved away.
    fn remove(&self, choose: impl Fn(&EarlierLog) -> Vec<&PathBuf>) -> Result<(), StoreError> {
        let mut remaining = Vec::new();
        for log in self.all().iter().filter(|log| is_marked(&log.folder)) {
            let paths = choose(log);
            log.remove(&paths)?;
            if paths.len() == log.segments.len() {
                continue;
            }
            // An open file would keep its space.
            remaining.push(match paths.is_empty() {
                true => Arc::clone(log),
                false => Arc::new(EarlierLog::open(log.folder.clone())),
            });
        }
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = remaining;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
