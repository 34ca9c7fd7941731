//! Brings an index on disk up to date with the block log.

use crate::runtime::NodeError;
use ledger::{
    store::{BlockEntry, BlockRecord, Index, LogReader},
    units::Height,
};
use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

/// Entries that are indexed at once while the index catches up with the log.
const ENTRIES_AT_ONCE: usize = 1 << 16;
/// Indexing more blocks than this is logged, since it takes a while.
const LOGGED_BLOCKS_MIN: u64 = 1_000;

pub struct LogFollower<'a> {
    /// The name of the index, for people.
    pub what: &'static str,
    pub disk: &'a Index,
    pub log: &'a LogReader,
    /// Ends the work early. What is missing is added the next time.
    pub stop: &'a AtomicBool,
    /// Called after each batch of new blocks, with the time that it took.
    pub after_batch: &'a dyn Fn(Duration),
    pub read_entry: &'a dyn Fn(&[u8]) -> Result<BlockEntry, String>,
}

impl LogFollower<'_> {
    /// Empties the index unless the log has its last block. The index may be of another log, or
    /// ahead of this one. After a fast sync or pruning, the log may also begin above it.
    pub fn clear_if_foreign(&self) -> Result<(), NodeError> {
        let Some((height, hash)) = self.disk.last_block() else {
            return Ok(());
        };
        let is_same = |record: BlockRecord| self.entry(&record).is_ok_and(|e| e.hash == hash);
        if !self.log.read(height)?.is_some_and(is_same) {
            tracing::info!("rebuilding the {} from the block log", self.what);
            self.disk.clear()?;
        }
        Ok(())
    }

    /// Adds blocks that the log has below the index. This happens after a crash between writing the log and the index, when earlier
    /// blocks are fetched, and when a part of the index was damaged.
    pub fn add_earlier_blocks(&self) -> Result<(), NodeError> {
        // From the top down, since blocks can only be added directly below the lowest one.
        while let Some(from) = self.disk.from().filter(|_| !self.is_stopped()) {
            let (mut entries, mut count, started) = (Vec::new(), 0, Instant::now());
            for height in (1..from.0).rev() {
                let record = self.log.read(Height(height))?;
                let Some(record) = record.filter(|_| count < ENTRIES_AT_ONCE) else {
                    break;
                };
                let entry = self.entry(&record)?;
                count += 1 + entry.keys.len();
                entries.push(entry);
            }
            if entries.is_empty() {
                break;
            }
            self.disk.prepend_blocks(entries.iter().rev())?;
            (self.after_batch)(started.elapsed());
        }
        Ok(())
    }

    /// Adds blocks that the log has above the index, up to a height.
    pub fn add_later_blocks(&self, until: Height) -> Result<(), NodeError> {
        let above = self.disk.up_to().unwrap_or(Height::GENESIS);
        let Some(first) = self.log.first().map(|first| first.max(above.next())) else {
            return Ok(());
        };
        let (what, last) = (self.what, self.log.last());
        let many = last.filter(|last| last.0.saturating_sub(first.0) > LOGGED_BLOCKS_MIN);
        if let Some(last) = many {
            tracing::info!(%first, %last, "adding blocks to the {what}, which may take a while");
        }
        let mut waiting: Vec<BlockEntry> = Vec::new();
        let mut count = 0;
        let mut started = Instant::now();
        for record in self.log.iter_from(first) {
            let record = record?;
            if record.height > until {
                break;
            }
            let entry = self.entry(&record)?;
            // Empty blocks take memory, too.
            count += 1 + entry.keys.len();
            waiting.push(entry);
            if count >= ENTRIES_AT_ONCE {
                self.disk.append_blocks(&waiting)?;
                waiting.clear();
                count = 0;
                (self.after_batch)(started.elapsed());
                if self.is_stopped() {
                    return Ok(());
                }
                started = Instant::now();
            }
        }
        self.disk.append_blocks(&waiting)?;
        (self.after_batch)(started.elapsed());
        if many.is_some() {
            tracing::info!("the {what} is up to date");
        }
        Ok(())
    }

    fn entry(&self, record: &BlockRecord) -> Result<BlockEntry, NodeError> {
        (self.read_entry)(&record.payload).map_err(|why| NodeError::Log {
            height: record.height,
            why,
        })
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}
