//! Finds the transactions of an account, a space or a record, newest first. Derived from the block log and the movements.
//!
//! # How
//! A thread of the lowest priority reads new blocks from the log, and writes their transactions to an index of its own
//! ([`ledger::store::Index`]). The key of an entry is the start of the hash of its account, space or record. So a history is a range of
//! entries. Each block's transactions are read from the log.
//!
//! # Bounds
//! While blocks are large, the thread rests most of the time and lags behind. Up to [`UNINDEXED_BLOCKS_MAX`] newer blocks are then searched
//! directly, and an answer says which blocks it covers.
//!
//! # Trust
//! An index that is damaged or belongs to another log is rebuilt.

use super::index::log_follower::LogFollower;
use crate::{
    handle::{HistoryPage, Position, ReadError},
    runtime::{
        NodeError, lock,
        monitoring::jobs::{Job, Jobs},
        movement_log::MovementLog,
        threads::background,
    },
};
use ledger::{
    block::CommittedBlock,
    hash::{Domain, Hash, hash, hash_each},
    movement::{BlockMovements, Movement},
    protocol::Rules,
    state::{block_subjects, entries::Key, indirect_movements},
    store::{BlockEntry, Index, IndexFolder, IndexKey, LogReader, StoreError},
    units::Height,
};
use std::{
    collections::BTreeSet,
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::JoinHandle,
    time::Duration,
};

/// The newest blocks that are searched directly if they are not in the index yet.
const UNINDEXED_BLOCKS_MAX: u64 = 64;
/// How long new blocks wait for others, so that many are written at once.
const LINGER: Duration = Duration::from_millis(500);
/// While blocks are larger than this, the thread rests.
const BUSY_BLOCK_BYTES: usize = 64 << 10;
/// How much longer it rests than it works.
const REST: u32 = 50;
/// The lowest priority: threads that vote, execute or answer clients go first.
const NICENESS: i32 = 19;

/// The history index. Dropping it stops its thread.
pub struct History {
    disk: Index,
    blocks: Blocks,
    signals: Arc<UpdateSignals>,
    thread: Option<JoinHandle<()>>,
}

/// What the index is derived from.
#[derive(Clone)]
struct Blocks {
    log: LogReader,
    movements: MovementLog,
}

#[derive(Default)]
struct UpdateSignals {
    /// The last block whose movements are stored. The log may have the next one already.
    published: AtomicU64,
    stop: AtomicBool,
    /// Whether the index has failed and is not used any more.
    failed: AtomicBool,
    has_new: Mutex<bool>,
    changed: Condvar,
}

impl UpdateSignals {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Waits for this time, or until the index is dropped.
    fn rest(&self, time: Duration) {
        let has_new = lock(&self.has_new);
        let is_running = |_: &mut bool| !self.is_stopped();
        drop(self.changed.wait_timeout_while(has_new, time, is_running));
    }
}

impl History {
    /// Opens the index in a folder, and updates it in the background.
    pub fn open(
        dir: impl Into<IndexFolder>,
        log: LogReader,
        movements: MovementLog,
        jobs: &Jobs,
    ) -> Result<Self, NodeError> {
        let disk = Index::open(dir)?;
        let signals = Arc::new(UpdateSignals::default());
        let last = log.last().unwrap_or_default();
        signals.published.store(last.0, Ordering::Release);
        let blocks = Blocks { log, movements };
        let read_entry = |payload: &[u8]| blocks.read_entry(payload);
        if follower(&disk, &blocks.log, &signals.stop, &|_| (), &read_entry)
            .clear_if_foreign()
            .is_err()
        {
            disk.clear()?;
        }
        let thread = {
            let (disk, blocks, signals) = (disk.clone(), blocks.clone(), Arc::clone(&signals));
            let results = jobs.clone();
            let update = move || update_in_background(&disk, &blocks, &signals, &results);
            jobs.spawn("history", update)
                .map_err(NodeError::os("cannot start the history's thread"))?
        };
        Ok(Self {
            disk,
            blocks,
            signals,
            thread: Some(thread),
        })
    }

    pub const fn disk(&self) -> &Index {
        &self.disk
    }

    /// The lowest height that is indexed.
    pub fn begins_at(&self) -> Option<Height> {
        self.disk.from()
    }

    /// Tells the index that the block of this height and its movements are stored.
    pub fn notify(&self, height: Height) {
        self.signals
            .published
            .fetch_max(height.0, Ordering::Release);
        *lock(&self.signals.has_new) = true;
        self.signals.changed.notify_all();
    }

    #[cfg(test)]
    pub(super) fn wait_until_indexed(&self) {
        let is_behind = |_: &mut bool| self.disk.up_to() < self.blocks.log.last();
        let has_new = lock(&self.signals.has_new);
        drop(self.signals.changed.wait_while(has_new, is_behind).unwrap());
    }

    /// The newest transactions that are about `subject`, from block `first` to before a position.
    pub fn page(
        &self,
        subject: &Key,
        first: Height,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError> {
        if self.signals.failed.load(Ordering::Relaxed) {
            let why = "its history index has failed, and is completed at the next start";
            return Err(ReadError::NotReady(why.into()));
        }
        let failed = |error: StoreError| ReadError::Failed(error.to_string());
        let before = before.unwrap_or(Position::LAST);
        let last = self.blocks.log.last().unwrap_or_default();
        let indexed = self.disk.up_to();
        // The log may have been pruned past the index.
        let up_to = indexed
            .unwrap_or_default()
            .max(Height(first.0.saturating_sub(1)));
        // The page before may have ended in blocks that are not indexed. So this looks at the blocks up to `before`, not up to the last.
        let end = before.height.min(last);
        let is_near = |height: Height| height.0.saturating_sub(up_to.0) <= UNINDEXED_BLOCKS_MAX;
        let mut found = if end > up_to && is_near(end) {
            self.search_log(subject, up_to, before)?
        } else {
            Vec::new()
        };
        let to = if is_near(last) { last } else { up_to };
        // Blocks that are indexed meanwhile were searched in the log.
        let newest = Position {
            height: up_to,
            index: u32::MAX,
        };
        let end = before.previous().min(newest);
        let range = key(subject).at(first, 0)..=key(subject).at(end.height, end.index);
        let listed = self.disk.find(&range, limit + 1).map_err(failed)?;
        found.extend(listed.into_iter().map(|at| Position {
            height: at.height,
            index: at.position,
        }));
        let has_more = found.len() > limit;
        found.truncate(limit);
        Ok(HistoryPage {
            next: found.last().copied().filter(|_| has_more),
            positions: found,
            from: first,
            to,
        })
    }

    /// The transactions about `subject` in the blocks above `above`, newest first.
    fn search_log(
        &self,
        subject: &Key,
        above: Height,
        before: Position,
    ) -> Result<Vec<Position>, ReadError> {
        let mut found = Vec::new();
        for record in self.blocks.log.iter_from(above.next()) {
            let record = record.map_err(|e| ReadError::Failed(e.to_string()))?;
            if record.height > before.height {
                break;
            }
            let block = CommittedBlock::from_log(&record.payload);
            let block = block.map_err(|e| ReadError::Failed(e.to_string()))?;
            let movements = self.blocks.movements.get(&block.block.header);
            for (index, subjects) in (0..).zip(all_subjects(&block, movements.as_ref())) {
                let at = Position {
                    height: record.height,
                    index,
                };
                if at < before && subjects.contains(subject) {
                    found.push(at);
                }
            }
        }
        found.reverse();
        Ok(found)
    }
}

impl Drop for History {
    fn drop(&mut self) {
        self.signals.stop.store(true, Ordering::Relaxed);
        self.notify(Height::GENESIS);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn key(subject: &Key) -> IndexKey {
    IndexKey::of(&hash(Domain::Place, &subject.encode()))
}

/// The subjects of each transaction, with the other accounts whose balances it has changed.
fn all_subjects(
    block: &CommittedBlock,
    movements: Option<&BlockMovements>,
) -> impl Iterator<Item = BTreeSet<Key>> {
    let transactions = (0..).zip(block.block.transactions.iter().zip(&block.outcomes));
    let all = block_subjects(block).zip(transactions);
    all.map(move |(mut subjects, (index, (signed, outcome)))| {
        let its = movements.map(|all| all.of(index, signed, outcome.code));
        for account in its.iter().flatten().flat_map(Movement::accounts) {
            if !subjects.contains(&Key::Account(account)) {
                subjects.insert(indirect_movements(&account));
            }
        }
        subjects
    })
}

impl Blocks {
    /// What the index keeps of a block.
    fn read_entry(&self, payload: &[u8]) -> Result<BlockEntry, String> {
        let block = CommittedBlock::from_log(payload).map_err(|e| e.to_string())?;
        let header = &block.block.header;
        let movements = self.movements.get(header);
        let mut subjects = Vec::new();
        for (index, its) in (0..).zip(all_subjects(&block, movements.as_ref())) {
            subjects.extend(its.into_iter().map(|subject| (subject, index)));
        }
        let hashes = hash_each(Domain::Place, &subjects, |(subject, _), message| {
            ledger::codec::append(subject, message);
        });
        let positions = subjects.iter().map(|(_, index)| *index);
        let keys = hashes.iter().map(IndexKey::of).zip(positions).collect();
        // Release d95cb58 indexes neither failed calls nor movements, and notes the block's own
        // hash. With another hash, each of the two takes the index of the other for foreign, and
        // rebuilds it.
        let has_programs =
            Rules::of(header.protocol_version).is_ok_and(|rules| rules.runs_programs);
        let additions = usize::from(has_programs) + usize::from(movements.is_some());
        let noted = (0..additions).fold(header.hash().into(), |noted: Hash, _| {
            hash(Domain::Place, &noted.0)
        });
        Ok(BlockEntry {
            height: header.height,
            hash: noted,
            keys,
        })
    }
}

fn follower<'a>(
    disk: &'a Index,
    log: &'a LogReader,
    stop: &'a AtomicBool,
    after_batch: &'a dyn Fn(Duration),
    read_entry: &'a dyn Fn(&[u8]) -> Result<BlockEntry, String>,
) -> LogFollower<'a> {
    LogFollower {
        what: "history index",
        disk,
        log,
        stop,
        after_batch,
        read_entry,
    }
}

fn update_in_background(disk: &Index, blocks: &Blocks, signals: &UpdateSignals, jobs: &Jobs) {
    background::lower_priority(NICENESS);
    if let Err(error) = update_until_stopped(disk, blocks, signals) {
        jobs.fails(
            Job::WriteHistory,
            format!("{error}; the next start completes it"),
        );
        signals.failed.store(true, Ordering::Relaxed);
    }
}

/// Leaves the processor to the other threads while the chain has large blocks. Its low priority alone does not do this: systems give each node
/// of a testnet the same share.
fn rest_while_busy(log: &LogReader, signals: &UpdateSignals, worked: Duration) {
    let is_busy = || {
        let newest = log.last().and_then(|last| log.read(last).ok()?);
        newest.is_some_and(|record| record.payload.len() > BUSY_BLOCK_BYTES)
    };
    // `worked` includes the time that this thread has waited for a processor. So a rest could
    // outlast the large blocks by minutes.
    let mut left = worked * REST;
    while !left.is_zero() && !signals.is_stopped() && is_busy() {
        signals.rest(left.min(LINGER));
        left = left.saturating_sub(LINGER);
    }
}

fn update_until_stopped(
    disk: &Index,
    blocks: &Blocks,
    signals: &UpdateSignals,
) -> Result<(), NodeError> {
    let rest = |worked: Duration| rest_while_busy(&blocks.log, signals, worked);
    let read_entry = |payload: &[u8]| blocks.read_entry(payload);
    let follower = follower(disk, &blocks.log, &signals.stop, &rest, &read_entry);
    while !signals.is_stopped() {
        follower.add_later_blocks(Height(signals.published.load(Ordering::Acquire)))?;
        follower.add_earlier_blocks()?;
        #[cfg(test)]
        {
            let _waiting = lock(&signals.has_new);
            signals.changed.notify_all();
        }
        let none_new = |has_new: &mut bool| !*has_new && !signals.is_stopped();
        let has_new = lock(&signals.has_new);
        let waited = signals.changed.wait_while(has_new, none_new);
        *waited.unwrap_or_else(PoisonError::into_inner) = false;
        signals.rest(LINGER);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
