//! Keeps the block log and its indexes within the limits of `[ledger]`, and the indexes in few files.
//!
//! [`plan`] chooses the segments. First their headers that light clients need are kept, then the
//! segments go, and then the movements and the partitions of the indexes. A crash after any step leaves only more
//! than is needed, and the next round removes that.
//!
//! The [logs from before a jump](crate::earlier_logs) count towards the limits, and go first.
//!
//! A backfill changes the same end of the log and the indexes. So on a node with a limit, it locks
//! [`Pruning`] for each write, as this thread does for each round.

mod plan;

pub use plan::segment_limits;

use crate::{
    config::Retention,
    runtime::{
        chain_view::ChainView,
        lock,
        monitoring::jobs::{Job, Jobs},
        snapshots::SnapshotService,
        threads::background,
    },
};
use ledger::{
    store::{Pruner, StoreError},
    units::Height,
};
use plan::{Needed, Stored};
use std::{
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

const INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait after a failure. A merge that has filled the disk would do so again.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// With the lowest priority it would not keep up on a busy machine.
const NICENESS: i32 = 10;

pub struct Pruning {
    pub limits: Retention,
    pub log: Pruner,
    pub movements: Pruner,
    pub chain: Arc<ChainView>,
    pub snapshots: Arc<SnapshotService>,
    pub jobs: Jobs,
    /// Whether a segment was removed since the node started.
    pub has_pruned: bool,
}

/// Dropping this stops the thread, and waits for it.
pub struct PruningThread {
    pub shared: Arc<Mutex<Pruning>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for PruningThread {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

impl Pruning {
    pub fn start(self) -> io::Result<PruningThread> {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let jobs = self.jobs.clone();
        let shared = Arc::new(Mutex::new(self));
        let pruning = Arc::clone(&shared);
        let run = move || {
            background::lower_priority(NICENESS);
            let mut next_merge = Instant::now();
            while !stopped.load(Ordering::Relaxed) {
                lock(&pruning).run_round(&mut next_merge, &stopped);
                thread::park_timeout(INTERVAL);
            }
        };
        let thread = Some(jobs.spawn("pruning", run)?);
        Ok(PruningThread {
            shared,
            stop,
            thread,
        })
    }

    fn run_round(&mut self, next_merge: &mut Instant, stop: &AtomicBool) {
        let pruned = self.prune(stop);
        self.jobs.report(Job::Prune, pruned);
        if Instant::now() >= *next_merge {
            let merged = self.jobs.record(Job::MergeIndexes, self.merge(stop));
            let repaired = self
                .jobs
                .record(Job::RepairIndex, self.chain.repair_index(stop));
            if merged.is_err() || repaired.is_err() {
                *next_merge = Instant::now() + RETRY_AFTER;
            }
        }
    }

    /// Whether the limits allow another segment of older blocks.
    pub fn has_room(&self) -> Result<bool, StoreError> {
        let first = self.chain.first_block().unwrap_or_default();
        Ok(!self.has_pruned && self.stored()?.has_room_below(first, self.limits))
    }

    fn stored(&self) -> Result<Stored, StoreError> {
        let (segments, log_bytes) = self.log.segments();
        let index_bytes = self.chain.indexes().map(|index| index.bytes());
        Ok(Stored {
            segments,
            log_bytes,
            index_bytes: index_bytes.sum::<Result<u64, _>>()? + self.movements.segments().1,
            latest: self.chain.latest(),
        })
    }

    fn prune(&mut self, stop: &AtomicBool) -> Result<(), StoreError> {
        let (earlier_logs, latest) = (&self.chain.earlier_logs, self.chain.latest());
        let first = self.chain.first_block().unwrap_or_else(|| latest.next());
        earlier_logs.remove_copied(first, latest)?;
        // Until a repair ends, the next start may need an older snapshot and its blocks.
        if self.limits.keeps_all() || self.snapshots.needs_repair() {
            return Ok(());
        }
        let mut stored = self.stored()?;
        let leased = self.snapshots.oldest_height();
        let fetched = self.chain.fetched_blocks.lowest(Instant::now());
        let needed = Needed {
            by_snapshots: self.snapshots.oldest_kept_height(),
            by_peers: fetched.map_or(leased, |fetched| fetched.min(leased)),
        };
        match stored.cannot_keep_to(self.limits, needed) {
            true => self
                .jobs
                .fails(Job::KeepToLimit, "its snapshots need all blocks after them"),
            false => self.jobs.works(Job::KeepToLimit),
        }
        // Completes a removal that has failed.
        self.log.remove_below(Height::GENESIS)?;
        let earlier = earlier_logs.segments_below(first);
        stored.prepend(&earlier);
        let removable = stored.removable(self.limits, needed);
        let (of_earlier, of_log) = removable.split_at(earlier.len().min(removable.len()));
        if let Some(last) = of_earlier.last() {
            earlier_logs.prune_up_to(last.first)?;
        }
        for segment in of_log.iter().take_while(|_| !stop.load(Ordering::Relaxed)) {
            let last = segment.end.previous().unwrap_or_default();
            self.chain.keep_headers(segment.first..=last)?;
            self.has_pruned = true;
            self.log.remove_below(segment.end)?;
            tracing::debug!(earliest = %segment.end, bytes = segment.bytes, "pruned old blocks");
        }
        let first = self.chain.first_block().unwrap_or_default();
        let oldest = earlier_logs
            .first()
            .map_or(first, |oldest| oldest.min(first));
        self.movements.remove_below(oldest)?;
        self.chain
            .indexes()
            .try_for_each(|index| index.remove_below(first))
    }

    fn merge(&self, stop: &AtomicBool) -> Result<(), StoreError> {
        let first = self.chain.first_block().unwrap_or_default();
        let bytes_max = plan::partition_bytes_max(self.limits, self.log.segments().1);
        // Without pruning nothing goes, although a backfill may have moved the first block since.
        let first = if self.limits.keeps_all() {
            Height::GENESIS
        } else {
            first
        };
        for index in self.chain.indexes() {
            while index.merge(first, bytes_max, || stop.load(Ordering::Relaxed))? {}
        }
        Ok(())
    }
}
