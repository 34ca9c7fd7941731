//! Final blocks that are not yet in the index on disk, and the thread that writes them there.

use crate::runtime::{
    chain_view::index::IndexedBlock,
    lock,
    monitoring::jobs::{Job, Jobs},
    threads::background,
};
use ledger::{
    store::{Index, StoreError},
    units::Height,
};
use std::{
    collections::VecDeque,
    sync::{Arc, Condvar, Mutex, PoisonError},
    thread::JoinHandle,
    time::Duration,
};

/// Transactions that may wait: 30 MB, or what four nodes on one machine commit in half a minute.
pub const TRANSACTIONS_MAX: usize = 1 << 19;
/// Transactions that are enough to write a batch without waiting for more.
const BATCH_TRANSACTIONS: usize = 1 << 15;
/// How long a smaller batch waits for more transactions.
const LINGER: Duration = Duration::from_secs(1);
/// The lowest priority: threads that vote, execute or answer clients go first.
const NICENESS: i32 = 19;

#[derive(Default)]
pub struct Backlog {
    waiting: Mutex<Waiting>,
    /// Wakes the worker: a block was added, or it is time to stop.
    added: Condvar,
    /// Wakes threads that wait for room: blocks were removed.
    removed: Condvar,
}

#[derive(Default)]
struct Waiting {
    blocks: VecDeque<Arc<IndexedBlock>>,
    transactions: usize,
    stop: bool,
    /// Whether the index has failed. Then nothing is written any more, and the oldest blocks are dropped when there are too many.
    failed: bool,
    /// The highest block that was dropped for this reason.
    dropped: Option<Height>,
}

impl Backlog {
    pub fn push(&self, block: IndexedBlock) {
        let mut waiting = lock(&self.waiting);
        waiting.transactions += block.transactions.len();
        waiting.blocks.push_back(Arc::new(block));
        if waiting.failed {
            while waiting.transactions > TRANSACTIONS_MAX {
                waiting.dropped = waiting.pop().map(|block| block.height);
            }
        }
        // The worker waits for more transactions unless these are enough.
        if waiting.transactions >= BATCH_TRANSACTIONS || waiting.blocks.len() == 1 {
            self.added.notify_one();
        }
    }

    pub fn wait_for_room(&self) {
        let full = |w: &mut Waiting| w.transactions >= TRANSACTIONS_MAX && !w.failed && !w.stop;
        drop(
            self.removed
                .wait_while(lock(&self.waiting), full)
                .unwrap_or_else(PoisonError::into_inner),
        );
    }

    #[cfg(test)]
    pub fn wait_until_empty(&self) {
        let some = |w: &mut Waiting| !w.blocks.is_empty();
        drop(self.removed.wait_while(lock(&self.waiting), some).unwrap());
    }

    /// The highest block that is neither here nor on disk, because the index has failed.
    pub fn dropped(&self) -> Option<Height> {
        lock(&self.waiting).dropped
    }

    /// Returns the first answer that a waiting block gives, beginning with the newest.
    pub fn find<T>(&self, lookup: impl Fn(&IndexedBlock) -> Option<T>) -> Option<T> {
        lock(&self.waiting)
            .blocks
            .iter()
            .rev()
            .find_map(|b| lookup(b))
    }

    /// Returns all answers that the waiting blocks give.
    pub fn collect<T>(&self, lookup: impl Fn(&IndexedBlock) -> Vec<T>) -> Vec<T> {
        lock(&self.waiting)
            .blocks
            .iter()
            .flat_map(|b| lookup(b))
            .collect()
    }

    /// Waits until there are enough blocks for a batch. Returns `None` when it is time to stop.
    fn next_batch(&self) -> Option<Vec<Arc<IndexedBlock>>> {
        let nothing = |w: &mut Waiting| w.blocks.is_empty() && !w.stop;
        let waiting = self
            .added
            .wait_while(lock(&self.waiting), nothing)
            .unwrap_or_else(PoisonError::into_inner);
        let few = |w: &mut Waiting| w.transactions < BATCH_TRANSACTIONS && !w.stop;
        let (waiting, _) = self
            .added
            .wait_timeout_while(waiting, LINGER, few)
            .unwrap_or_else(PoisonError::into_inner);
        if waiting.stop {
            return None;
        }
        let mut transactions = 0;
        let batch = waiting.blocks.iter().take_while(|block| {
            let more = transactions < BATCH_TRANSACTIONS;
            transactions += block.transactions.len();
            more
        });
        Some(batch.cloned().collect())
    }

    pub fn remove_written(&self, count: usize) {
        // Drop the blocks without the lock: this thread has the lowest priority and could hold it for long.
        let written: Vec<_> = {
            let mut waiting = lock(&self.waiting);
            (0..count).map_while(|_| waiting.pop()).collect()
        };
        self.removed.notify_all();
        drop(written);
    }
}

impl Waiting {
    fn pop(&mut self) -> Option<Arc<IndexedBlock>> {
        let block = self.blocks.pop_front()?;
        self.transactions -= block.transactions.len();
        Some(block)
    }
}

/// The thread that writes blocks to disk. Dropping this handle stops the thread.
pub struct Worker {
    backlog: Arc<Backlog>,
    thread: Option<JoinHandle<()>>,
}

impl Worker {
    pub fn start(backlog: Arc<Backlog>, disk: Index, jobs: &Jobs) -> std::io::Result<Self> {
        let (shared, results) = (Arc::clone(&backlog), jobs.clone());
        let thread = jobs.spawn("index", move || {
            write_in_background(&shared, &disk, &results)
        })?;
        Ok(Self {
            backlog,
            thread: Some(thread),
        })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        lock(&self.backlog.waiting).stop = true;
        self.backlog.added.notify_all();
        self.backlog.removed.notify_all();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn write_in_background(backlog: &Backlog, disk: &Index, jobs: &Jobs) {
    background::lower_priority(NICENESS);
    if let Err(error) = write_batches(backlog, disk) {
        jobs.fails(
            Job::WriteIndex,
            format!("{error}; the next start completes it"),
        );
        lock(&backlog.waiting).failed = true;
        backlog.removed.notify_all();
    }
}

/// Writes batches until it is time to stop.
fn write_batches(backlog: &Backlog, disk: &Index) -> Result<(), StoreError> {
    while let Some(batch) = backlog.next_batch() {
        let entries: Vec<_> = batch.iter().map(|block| block.entry()).collect();
        disk.append_blocks(&entries)?;
        backlog.remove_written(batch.len());
    }
    Ok(())
}
