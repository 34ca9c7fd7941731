//! Keeps the [movements](ledger::movement) of the blocks that this node has executed.
//!
//! It is a second log, with one record for each height, and is pruned with the block log. A record
//! is synced only before the next snapshot, because a start executes the blocks after that again.
//!
//! A node lacks the movements of blocks that it has backfilled, or that an earlier release has
//! executed. Such a height between two known ones gets an empty record. Each record names the first
//! height of its run of known or unknown ones, so that the gaps are found without a scan.

use crate::{
    earlier_logs,
    runtime::{
        lock,
        monitoring::jobs::{Job, Jobs},
    },
};
use ledger::{
    block::Header,
    codec,
    hash::Hash,
    movement::BlockMovements,
    store::{BlockRecord, Log, LogOptions, LogReader, Pruner, SegmentLimits, StoreError, disk},
    units::Height,
};
use std::{
    fs::File,
    io,
    ops::RangeInclusive,
    path::Path,
    sync::{Arc, Mutex},
};

/// A start scans the last segment.
const SEGMENT_BYTES_MAX: u64 = 8 << 20;
/// Older runs count as unknown. Each takes a read for every page of a statement.
const RUNS_MAX: usize = 64;

/// The first height of the record's run, and its movements if they are known.
type MovementRecord = (Height, Option<BlockMovements>);

/// Clones share the log.
#[derive(Clone)]
pub struct MovementLog {
    writer: Arc<Mutex<Writer>>,
    reader: LogReader,
    jobs: Jobs,
}

struct Writer {
    log: Log,
    blocks: LogReader,
    /// The first height of the last run, if that is a known one.
    known_from: Option<Height>,
}

impl MovementLog {
    /// Opens the log that belongs to `blocks`. What follows a damaged record is removed.
    pub fn open(dir: &Path, blocks: LogReader, jobs: &Jobs) -> Result<Self, StoreError> {
        let options = LogOptions {
            segment_bytes_max: SEGMENT_BYTES_MAX,
        };
        let (log, _) = match Log::open_with(dir, options) {
            Err(error @ StoreError::Damaged { .. }) => {
                // A power failure can leave this, since not each record is synced.
                tracing::warn!(%error, "removed the movements from a damaged record on");
                Log::set_aside_damage(dir)?
                    .iter()
                    .try_for_each(|aside| disk::remove_dir(aside))?;
                Log::open_with(dir, options)?
            }
            opened => opened?,
        };
        let reader = log.reader();
        let last = log.last().and_then(|last| decode(&log.read(last).ok()??));
        let writer = Writer {
            known_from: last.and_then(|(first, known)| known.map(|_| first)),
            log,
            blocks,
        };
        Ok(Self {
            writer: Arc::new(Mutex::new(writer)),
            reader,
            jobs: jobs.clone(),
        })
    }

    /// Adds the movements of an executed block, unless the log has that height. A failure is a
    /// problem in the node's status, and does not stop the node.
    pub fn record(&self, header: &Header, movements: &BlockMovements) {
        if let Err(error) = lock(&self.writer).record(header, movements) {
            self.jobs.fails(Job::WriteMovements, error.to_string());
        }
    }

    pub fn get(&self, header: &Header) -> Option<BlockMovements> {
        let record = self.reader.read(header.height).ok()??;
        let is_its = record.block_hash == header.hash().into();
        decode(&record)?.1.filter(|_| is_its)
    }

    /// The heights whose movements are known, highest first.
    pub fn known(&self) -> Vec<RangeInclusive<Height>> {
        let (mut known, mut next) = (Vec::new(), self.reader.last());
        for _ in 0..2 * RUNS_MAX {
            let read = |last| Some((last, decode(&self.reader.read(last).ok()??)?));
            let Some((last, (first, movements))) = next.and_then(read) else {
                break;
            };
            let kept = self.reader.first().unwrap_or(first);
            known.extend(movements.map(|_| first.max(kept)..=last));
            next = first.previous();
        }
        known
    }

    /// Makes all records durable. It takes no lock, so the replica does not wait for it.
    pub fn sync(&self) {
        let last = self.reader.last().and_then(|last| self.reader.place(last));
        let sync = |(segment, _)| File::open(segment)?.sync_data();
        match last.map(sync) {
            // A newer segment was begun, and this one was synced and pruned.
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                self.jobs.fails(Job::WriteMovements, error.to_string());
            }
            _ => {}
        }
    }

    pub fn pruner(&self, limits: SegmentLimits) -> Pruner {
        lock(&self.writer).log.pruner(limits)
    }
}

impl Writer {
    fn record(&mut self, header: &Header, movements: &BlockMovements) -> Result<(), StoreError> {
        let (height, hash) = (header.height, Hash::from(header.hash()));
        let next = self.log.next().unwrap_or(height);
        if height < next {
            let stored = self.log.read(height).ok().flatten();
            let is_foreign =
                |record: BlockRecord| ![hash, Hash::default()].contains(&record.block_hash);
            if !stored.is_some_and(is_foreign) {
                return Ok(());
            }
            self.begin_at(height)?;
        } else if next < height && !self.has_blocks_below(next) {
            // The records belong to none of the node's blocks.
            self.begin_at(height)?;
        } else if next < height {
            let unknown = codec::encode::<MovementRecord>(&(next, None));
            for missed in next.0..height.0 {
                self.log
                    .append(Height(missed), &Hash::default(), &unknown)?;
            }
            self.known_from = None;
        }
        let first = *self.known_from.get_or_insert(height);
        let record = codec::encode(&(first, Some(movements)));
        self.log.append(height, &hash, &record).map(drop)
    }

    fn has_blocks_below(&self, height: Height) -> bool {
        self.blocks.first().is_some_and(|first| first < height)
            || !earlier_logs::folders(self.blocks.dir()).is_empty()
    }

    fn begin_at(&mut self, height: Height) -> Result<(), StoreError> {
        self.known_from = None;
        let aside = self.log.reset_to(height)?;
        aside.iter().try_for_each(|aside| disk::remove_dir(aside))
    }
}

fn decode(record: &BlockRecord) -> Option<MovementRecord> {
    codec::decode_unchecked(&record.payload, record.payload.len()).ok()
}

#[cfg(test)]
mod tests;
