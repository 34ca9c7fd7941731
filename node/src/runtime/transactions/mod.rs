//! Shares the [`StatusTable`] between threads, writes its file, and wakes the clients that wait.

pub mod pictured;
pub mod verifier;
mod waiters;

use crate::runtime::{
    chain_view::index::TransactionIndex,
    lock,
    monitoring::jobs::{Job, Jobs},
};
use ledger::{
    hash::{ChainId, TxId},
    state::State,
    store::StoreError,
    transaction::VerifiedTransaction,
    units::Height,
};
use node_folder::accepted_file::{Accepted, AcceptedFile, SYNC_AFTER, StoredRecords};
use replica::{
    Refusal,
    mempool::MempoolChange,
    status::{
        CommittedIndex, Inclusion, RestoredTransactions, StatusEntry, StatusTable,
        TransactionStatus,
    },
};
use std::{
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, Weak,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};
use waiters::Waiters;

/// Owns the pending and dropped transactions, and the clients that wait for them.
pub struct TransactionTracker {
    index: TransactionIndex,
    table: Mutex<StatusTable>,
    /// The moment from which the table's times are measured.
    opened: Instant,
    /// The file's records at the start, until they are restored.
    stored: Mutex<StoredRecords>,
    waited: Mutex<WaitTotal>,
    waiters: Waiters,
    path: PathBuf,
    /// `None` once the node stops. Lock this before `table`.
    file: Mutex<Option<AcceptedFile>>,
    /// Wakes the thread that syncs the file.
    written: SyncSender<()>,
    jobs: Jobs,
}

/// How long the transactions waited that were committed since this was last read.
#[derive(Default)]
struct WaitTotal {
    time: Duration,
    count: u32,
}

impl CommittedIndex for TransactionIndex {
    fn committed(&self, id: &TxId) -> Option<Inclusion> {
        Self::committed(self, id)
    }

    fn has_all_above(&self, height: Height) -> bool {
        Self::has_all_above(self, height)
    }
}

impl TransactionTracker {
    /// Opens the file at `path`. Its records wait for [`TransactionTracker::take_restored`]. Also returns the thread that syncs the file. It
    /// ends when nothing uses the tracker and its index any more.
    pub fn open(
        path: &Path,
        index: TransactionIndex,
        jobs: &Jobs,
    ) -> Result<(Arc<Self>, JoinHandle<()>), StoreError> {
        let (file, stored) = AcceptedFile::open(path)?;
        let (written, to_sync) = sync_channel(1);
        let tracker = Arc::new(Self {
            index,
            table: Mutex::new(StatusTable::new(!stored.is_empty())),
            opened: Instant::now(),
            stored: Mutex::new(stored),
            waited: Mutex::default(),
            waiters: Waiters::default(),
            path: path.to_owned(),
            file: Mutex::new(Some(file)),
            written,
            jobs: jobs.clone(),
        });
        let weak = Arc::downgrade(&tracker);
        let sync = move || sync_if_running(&weak);
        let spawned = jobs.spawn("accepted", move || {
            sync_after_writes(&to_sync, std::thread::sleep, sync)
        });
        let thread = spawned.map_err(|source| StoreError::Io {
            doing: "start a thread for",
            path: path.to_owned(),
            source,
        })?;
        Ok((tracker, thread))
    }

    /// See [`StatusTable::restore`].
    pub fn take_restored(&self, chain: &ChainId, state: &State) -> Vec<Accepted> {
        let records = std::mem::take(&mut *lock(&self.stored));
        let restored = RestoredTransactions::verify(records, chain, state);
        let waiting = lock(&self.table).restore(restored, self.opened.elapsed());
        let count = waiting.len();
        if count > 0 {
            tracing::info!(count, "returning accepted transactions to the mempool");
        }
        waiting
    }

    pub fn apply(&self, changes: Vec<MempoolChange>, now: Instant) {
        let mut table = lock(&self.table);
        let dropped = table.apply(changes, now.duration_since(self.opened));
        // The replica's thread must not wait for the file.
        if !dropped.is_empty() && table.has_unwritten() {
            let _ = self.written.try_send(());
        }
        drop(table);
        self.waiters.wake(&dropped);
    }

    /// Records the transactions of a block. Call this after the index has them. Returns how long
    /// those have waited that were pending.
    pub fn record_block(&self, height: Height, block: &[VerifiedTransaction]) -> Vec<Duration> {
        let settled = lock(&self.table).record_block(height, block, self.opened.elapsed());
        self.waiters.wake(&settled.ids);
        let mut waited = lock(&self.waited);
        for wait in &settled.waits {
            waited.time += *wait;
            waited.count += 1;
        }
        settled.waits
    }

    pub fn entry(&self, id: &TxId) -> StatusEntry {
        lock(&self.table).entry(id)
    }

    pub fn status(&self, id: &TxId) -> TransactionStatus {
        self.entry(id).status(&self.index)
    }

    /// See [`StatusEntry::status_of_refused`].
    pub fn status_of_refused(
        &self,
        id: &TxId,
        last_valid: Height,
        why: Refusal,
    ) -> TransactionStatus {
        self.entry(id)
            .status_of_refused(last_valid, why, &self.index)
    }

    /// The ids of all transactions in the mempool, oldest first.
    pub fn pending(&self) -> Vec<TxId> {
        let mut pending: Vec<_> = lock(&self.table).pending().collect();
        pending.sort_unstable_by_key(|(id, since)| (*since, *id));
        pending.into_iter().map(|(id, _)| id).collect()
    }

    /// The average wait of the transactions that were committed since the last call, if there were any.
    pub fn take_latency(&self) -> Option<Duration> {
        let waited = std::mem::take(&mut *lock(&self.waited));
        waited.time.checked_div(waited.count)
    }

    /// Waits until a transaction is committed or dropped, or `timeout` has passed. Returns its status.
    pub async fn wait_for(&self, id: TxId, timeout: Duration) -> TransactionStatus {
        let waiter = self.waiters.wait_for(id);
        let deadline = tokio::time::Instant::now() + timeout;
        loop {
            // Subscribe before reading the status, so that no change between the two is missed.
            let end = waiter.end();
            let entry = self.entry(&id);
            let status = entry.status(&self.index);
            if !entry.is_open(&status) {
                return status;
            }
            if tokio::time::timeout_at(deadline, end).await.is_err() {
                return self.status(&id);
            }
        }
    }

    /// Writes transactions that the mempool has accepted to the file, before their client gets the answer. `height` is the node's current
    /// height.
    ///
    /// # Errors
    /// The reason why the transactions may not survive a restart.
    pub fn store(
        &self,
        height: Height,
        accepted_transactions: &[VerifiedTransaction],
    ) -> Result<(), String> {
        let mut file = lock(&self.file);
        let file = file.as_mut().ok_or("the node is stopping")?;
        let new = lock(&self.table).mark_for_file(height, accepted_transactions);
        if file.has_failed() || file.append(&new).is_err() {
            let rewritten = self.jobs.record(Job::StoreAccepted, self.rewrite(file));
            rewritten.map_err(|error| error.to_string())?;
        }
        // If the channel is full, the thread has not yet seen the last write.
        let _ = self.written.try_send(());
        Ok(())
    }

    /// Replaces the file with one that has only pending and undecided transactions.
    fn rewrite(&self, file: &mut AcceptedFile) -> Result<(), StoreError> {
        let records = lock(&self.table).take_for_rewrite();
        *file = AcceptedFile::create(&self.path, &records)?;
        Ok(())
    }

    /// Appends the drops that the file lacks. After a failure the file gets rewritten.
    fn append_drops(&self, file: &mut AcceptedFile) {
        let drops = lock(&self.table).take_unwritten();
        if !file.has_failed() {
            let _ = file.append(&drops);
        }
    }

    /// Makes the file durable. Clients can submit more transactions meanwhile.
    fn sync(&self) -> Result<(), String> {
        let shared = {
            let mut file = lock(&self.file);
            let Some(file) = file.as_mut() else {
                return Ok(());
            };
            self.append_drops(file);
            file.share()
        };
        let synced = shared.and_then(|file| file.sync_data());
        let mut file = lock(&self.file);
        let Some(file) = file.as_mut() else {
            return Ok(());
        };
        if synced.is_err() {
            // The operating system may have discarded the written data. Write everything into a new file.
            file.set_failed();
        } else if !file.is_large() {
            return Ok(());
        }
        // This takes longer than an fsync. Clients get no answer meanwhile, so nothing that was reported can be lost.
        self.rewrite(file).map_err(|error| error.to_string())
    }

    /// Stops writing to the file, since the next run may open it, and makes it durable. Removes the committed transactions, so that the next run
    /// starts faster. But if some were dropped, all stay: the next run tells their clients why.
    pub fn close(&self) {
        let Some(mut file) = lock(&self.file).take() else {
            return;
        };
        self.append_drops(&mut file);
        let stays = lock(&self.table).needs_whole_file();
        let is_rewritten = !stays && self.rewrite(&mut file).is_ok();
        let synced = || file.share().and_then(|file| file.sync_data());
        if !is_rewritten && let Err(error) = synced() {
            tracing::error!(%error, "cannot make accepted transactions durable: a power failure would lose them");
        }
    }
}

/// Calls `sync` shortly after each write, until it returns `Break`.
fn sync_after_writes(
    written: &Receiver<()>,
    pause: impl Fn(Duration),
    sync: impl Fn() -> ControlFlow<()>,
) {
    while written.recv().is_ok() {
        // Writes during the pause share the fsync.
        pause(SYNC_AFTER);
        if sync().is_break() {
            return;
        }
    }
}

/// Syncs the file, unless the tracker was dropped.
fn sync_if_running(tracker: &Weak<TransactionTracker>) -> ControlFlow<()> {
    let Some(tracker) = tracker.upgrade() else {
        return ControlFlow::Break(());
    };
    tracker.jobs.report(Job::StoreAccepted, tracker.sync());
    ControlFlow::Continue(())
}

#[cfg(test)]
mod tests;
