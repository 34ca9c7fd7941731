//! Knows the status of each transaction, and which clients wait for it.
//!
//! The replica's thread reports what its mempool accepts and drops, and every block. Committed transactions are found in the chain's
//! index. Transactions that this node's clients have submitted are also stored in a file ([`accepted_file`]), and return to the
//! mempool when the node starts again ([`restore`]).

pub mod accepted_file;
mod dropped;
pub mod pictured;
mod restore;
mod waiters;

use crate::{
    digest_map::DigestMap,
    handle::{Refusal, TransactionStatus},
    replica::mempool::MempoolChange,
    runtime::{
        chain_view::index::TransactionIndex,
        jobs::{Job, Jobs},
        lock,
    },
};
use accepted_file::{Accepted, AcceptedFile, SYNC_AFTER, StoredRecords};
use dropped::DroppedTransactions;
use ledger::{
    hash::TxId, state::Inadmissible, store::StoreError, transaction::VerifiedTransaction,
    units::Height,
};
use std::{
    cmp::Reverse,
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
    tracked: Mutex<TrackedTransactions>,
    waiters: Waiters,
    path: PathBuf,
    /// `None` once the node stops. Lock this before `tracked`.
    file: Mutex<Option<AcceptedFile>>,
    /// Wakes the thread that syncs the file.
    written: SyncSender<()>,
    jobs: Jobs,
}

#[derive(Default)]
struct TrackedTransactions {
    /// The transactions in the mempool, which limits their number, and since when each is there.
    pending: DigestMap<TxId, Instant>,
    /// How long those waited that were committed since this was last read, in total, and their number.
    waited: (Duration, u32),
    /// The pending transactions that are in the file.
    accepted: DigestMap<TxId, Accepted>,
    /// Whether the file may also have transactions that were dropped.
    has_dropped_in_file: bool,
    dropped: DroppedTransactions,
    /// The lowest height at which a restored transaction with a used nonce was accepted.
    restored_since: Option<Height>,
    /// The file's records at the start, until they are restored.
    stored: StoredRecords,
}

impl TransactionTracker {
    /// Opens the file at `path`. Its records wait for [`TransactionTracker::take_restored`]. Also returns the thread that syncs the file. It
    /// ends when nothing uses the tracker and its index any more.
    ///
    /// # Errors
    /// If the file cannot be read or written, or the thread cannot be started.
    pub fn open(
        path: &Path,
        index: TransactionIndex,
        jobs: &Jobs,
    ) -> Result<(Arc<Self>, JoinHandle<()>), StoreError> {
        let (file, stored) = AcceptedFile::open(path)?;
        let (written, to_sync) = sync_channel(1);
        let tracked = TrackedTransactions {
            stored,
            ..TrackedTransactions::default()
        };
        let tracker = Arc::new(Self {
            index,
            tracked: Mutex::new(tracked),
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

    /// Applies the changes in the mempool.
    pub fn apply(&self, changes: Vec<MempoolChange>, now: Instant) {
        let mut ended = Vec::new();
        {
            let mut tracked = lock(&self.tracked);
            for change in changes {
                match change {
                    MempoolChange::Added(id) => {
                        tracked.pending.insert(id, now);
                        tracked.dropped.forget(&id);
                    }
                    MempoolChange::Dropped { id, sender, why } => {
                        tracked.has_dropped_in_file |= tracked.accepted.contains_key(&id);
                        tracked.remove(&id);
                        let why = self.explain(why, Height::GENESIS);
                        tracked.dropped.add(id, sender, why, now);
                        ended.push(id);
                    }
                }
            }
        }
        self.waiters.wake(&ended);
    }

    /// Records that transactions are in a block. Call this after the index has them. Returns how
    /// long those have waited that were pending.
    pub fn record_committed<'a>(
        &self,
        ids: impl Iterator<Item = &'a TxId> + Clone,
    ) -> Vec<Duration> {
        let mut waits = Vec::new();
        {
            let (mut tracked, now) = (lock(&self.tracked), Instant::now());
            for id in ids.clone() {
                // An old reason would show again once the block is pruned.
                tracked.dropped.forget(id);
                if let Some(since) = tracked.remove(id) {
                    let wait = now.saturating_duration_since(since);
                    tracked.waited.0 += wait;
                    tracked.waited.1 += 1;
                    waits.push(wait);
                }
            }
        }
        self.waiters.wake(ids);
        waits
    }

    pub fn status(&self, id: &TxId) -> TransactionStatus {
        let uncommitted_status = self.uncommitted_status(id);
        // Ask the index second: a transaction enters the index before it ceases to be pending.
        match (self.index.committed(id), uncommitted_status) {
            (Some(committed), _) => TransactionStatus::Committed(committed),
            // A restored transaction may have used its nonce itself, in a block that is pruned by now.
            (None, TransactionStatus::Dropped(why)) => {
                let since = lock(&self.tracked).restored_since;
                TransactionStatus::Dropped(match since {
                    Some(since) => self.explain(why, since),
                    None => why,
                })
            }
            (None, status) => status,
        }
    }

    /// The ids of all transactions in the mempool, newest first.
    pub fn pending(&self) -> Vec<TxId> {
        let pending = lock(&self.tracked).pending.clone();
        let mut pending: Vec<(TxId, Instant)> = pending.into_iter().collect();
        pending.sort_unstable_by_key(|(id, since)| (Reverse(*since), *id));
        pending.into_iter().map(|(id, _)| id).collect()
    }

    /// How long transactions waited in the mempool until they were committed, on average since the last call. `None` if there were none.
    pub fn take_latency(&self) -> Option<Duration> {
        let (total, count) = std::mem::take(&mut lock(&self.tracked).waited);
        total.checked_div(count)
    }

    fn uncommitted_status(&self, id: &TxId) -> TransactionStatus {
        let tracked = lock(&self.tracked);
        match tracked.dropped.reason(id) {
            Some(why) => TransactionStatus::Dropped(why.clone()),
            None if tracked.pending.contains_key(id) => TransactionStatus::Pending,
            None => TransactionStatus::Unknown,
        }
    }

    /// Waits until a transaction is committed or dropped, or until `timeout` has passed. Returns its status at that time.
    pub async fn wait_for(&self, id: TxId, timeout: Duration) -> TransactionStatus {
        let waiter = self.waiters.wait_for(id);
        let deadline = tokio::time::Instant::now() + timeout;
        loop {
            // Subscribe before reading the status, so that no change between the two is missed.
            let end = waiter.end();
            let status = self.status(&id);
            let is_open = match &status {
                TransactionStatus::Unknown | TransactionStatus::Pending => true,
                // Other nodes may still have the transaction, and a block may include it.
                TransactionStatus::Dropped(why) => {
                    matches!(why, Refusal::Evicted | Refusal::NonceTaken { .. })
                }
                TransactionStatus::Committed(_) => false,
            };
            if !is_open {
                return status;
            }
            if tokio::time::timeout_at(deadline, end).await.is_err() {
                return self.status(&id);
            }
        }
    }

    /// The status of a transaction that the mempool has refused. A client that got no answer sends its transaction again. Then its nonce
    /// is used by the transaction itself, which is pending or committed.
    pub fn status_of_refused(&self, id: &TxId, why: Refusal) -> TransactionStatus {
        let is_nonce_used = matches!(
            why,
            Refusal::NonceTaken { .. }
                | Refusal::NonceUsed { .. }
                | Refusal::Inadmissible(Inadmissible::StaleNonce { .. })
        );
        match self.status(id) {
            status @ (TransactionStatus::Pending | TransactionStatus::Committed(_))
                if is_nonce_used =>
            {
                status
            }
            _ => TransactionStatus::Dropped(self.explain(why, Height::GENESIS)),
        }
    }

    /// Adapts a refusal for clients. A used nonce proves that the transaction has failed only if this node has all blocks above the height
    /// `since`. Otherwise the transaction itself may be in a missing block.
    fn explain(&self, why: Refusal, since: Height) -> Refusal {
        match why {
            Refusal::Inadmissible(Inadmissible::StaleNonce { found: nonce, .. })
                if !self.index.has_all_above(since) =>
            {
                Refusal::NonceUsedElsewhere { nonce }
            }
            why => why,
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
        let new = lock(&self.tracked).mark_for_file(height, accepted_transactions);
        if file.has_failed() || file.append(&new).is_err() {
            let rewritten = self.jobs.record(Job::StoreAccepted, self.rewrite(file));
            rewritten.map_err(|error| error.to_string())?;
        }
        // If the channel is full, the thread has not yet seen the last write.
        let _ = self.written.try_send(());
        Ok(())
    }

    /// Replaces the file with one that has only pending transactions.
    fn rewrite(&self, file: &mut AcceptedFile) -> Result<(), StoreError> {
        let waiting: Vec<Accepted> = {
            let mut tracked = lock(&self.tracked);
            tracked.has_dropped_in_file = false;
            tracked.accepted.values().cloned().collect()
        };
        *file = AcceptedFile::create(&self.path, &waiting)?;
        Ok(())
    }

    /// Makes the file durable. Clients can submit more transactions meanwhile.
    fn sync(&self) -> Result<(), String> {
        let shared = {
            let mut file = lock(&self.file);
            let Some(file) = file.as_mut() else {
                return Ok(());
            };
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
        let stays = {
            let tracked = lock(&self.tracked);
            tracked.has_dropped_in_file || !tracked.stored.is_empty()
        };
        let is_rewritten = !stays && self.rewrite(&mut file).is_ok();
        let synced = || file.share().and_then(|file| file.sync_data());
        if !is_rewritten && let Err(error) = synced() {
            tracing::error!(%error, "cannot make accepted transactions durable: a power failure would lose them");
        }
    }
}

impl TrackedTransactions {
    /// A transaction is no longer pending. Returns since when it was.
    fn remove(&mut self, id: &TxId) -> Option<Instant> {
        self.accepted.remove(id);
        self.pending.remove(id)
    }

    /// Records which of these transactions belong into the file, and returns those that are not in it yet. Some may be in a block by now.
    fn mark_for_file(
        &mut self,
        height: Height,
        accepted_transactions: &[VerifiedTransaction],
    ) -> Vec<Accepted> {
        let mut new = Vec::new();
        for transaction in accepted_transactions {
            let id = transaction.id();
            if self.pending.contains_key(&id) && !self.accepted.contains_key(&id) {
                let accepted = (height, transaction.clone());
                self.accepted.insert(id, accepted.clone());
                new.push(accepted);
            }
        }
        new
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
