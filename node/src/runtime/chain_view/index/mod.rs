//! Finds the block that a transaction is in. Derived from the block log, and stored on disk in [`ledger::store::Index`].
//!
//! # How
//! A block that has just become final is found at once, in memory. [`TransactionIndex::add`] puts it into the [`backlog`], and a thread
//! of the lowest priority writes many blocks at a time to the disk, which is cheaper (see [`ledger::store::index`]). A crash or a stop
//! may leave blocks in the backlog. They are in the block log with their outcomes, so the next start indexes them without executing
//! anything.
//!
//! Earlier blocks that are fetched later are added below the others ([`TransactionIndex::add_earlier`]).
//!
//! The index holds only the start of each hash, and its height. The block in the log confirms a hit, and has the rest of the answer.
//!
//! # Bounds
//! The backlog holds [`backlog::TRANSACTIONS_MAX`] transactions. A replica that commits faster than the disk can write waits
//! ([`TransactionIndex::wait_for_room`]), as it waits for its log.
//!
//! # Trust
//! An index that is damaged, has an older format, or belongs to another log is rebuilt. As long as it lacks blocks,
//! [`TransactionIndex::history_start`] is above them.

mod backlog;
mod block;
pub mod log_follower;
#[cfg(test)]
mod tests;

pub use block::IndexedBlock;

use crate::{
    handle::{Inclusion, ReadError},
    runtime::{
        NodeError,
        chain_view::index::backlog::{Backlog, Worker},
        lock,
        monitoring::jobs::{Job, Jobs},
    },
};
use block::{BLOCK_POSITION, CachedBlocks};
use ledger::{
    block::CommittedBlock,
    hash::{Hash, StateRoot, TxId},
    hash_prefix::HashPrefix,
    store::{
        BlockEntry, BlockRecord, Index, IndexEntry, IndexFolder, IndexKey, LogReader, StoreError,
    },
    units::Height,
};
use log_follower::LogFollower;
use std::{
    ops::RangeInclusive,
    sync::{Arc, Mutex, atomic::AtomicBool},
};

/// A prefix that this many hashes begin with is ambiguous, without a look at their blocks.
const CANDIDATES_MAX: usize = 16;
/// A rebuild merges partitions up to this size at once, so that it does not open too many files.
const REBUILT_BYTES_MAX: u64 = 256 << 20;

fn follower<'a>(disk: &'a Index, log: &'a LogReader, stop: &'a AtomicBool) -> LogFollower<'a> {
    LogFollower {
        what: "transaction index",
        disk,
        log,
        stop,
        after_batch: &|_| (),
        read_entry: &block::read_entry,
    }
}

/// The transaction index. Clones share it.
#[derive(Clone)]
pub struct TransactionIndex {
    backlog: Arc<Backlog>,
    disk: Index,
    log: LogReader,
    cached: Arc<Mutex<CachedBlocks>>,
    unreadable: Arc<Mutex<Option<UnreadableBlock>>>,
    jobs: Jobs,
    /// The thread ends when the last clone is dropped.
    _worker: Arc<Worker>,
}

/// The highest block whose last read has failed.
#[derive(Clone, Copy, Debug)]
struct UnreadableBlock {
    height: Height,
    /// The last block of the log when that was noticed.
    noticed_at: Height,
}

impl TransactionIndex {
    /// Opens the index in a folder and brings it up to date with the log.
    pub fn open(
        dir: impl Into<IndexFolder>,
        log: LogReader,
        jobs: &Jobs,
    ) -> Result<Self, NodeError> {
        let (disk, never) = (Index::open(dir)?, AtomicBool::new(false));
        let merge = |_| {
            let merged = disk.merge(Height::GENESIS, REBUILT_BYTES_MAX, || false);
            jobs.report(Job::MergeIndexes, merged);
        };
        let follower = LogFollower {
            after_batch: &merge,
            ..follower(&disk, &log, &never)
        };
        follower.clear_if_foreign()?;
        follower.add_later_blocks(Height(u64::MAX))?;
        follower.add_earlier_blocks()?;
        let backlog = Arc::new(Backlog::default());
        let worker = Worker::start(Arc::clone(&backlog), disk.clone(), jobs)
            .map_err(NodeError::os("cannot start the index's thread"))?;
        Ok(Self {
            backlog,
            disk,
            log,
            cached: Arc::default(),
            unreadable: Arc::default(),
            jobs: jobs.clone(),
            _worker: Arc::new(worker),
        })
    }

    /// Waits while the disk is too far behind. Do not call this with a lock held that others need.
    pub fn wait_for_room(&self) {
        self.backlog.wait_for_room();
    }

    /// Adds the next block. Its transactions can be found from now on.
    pub fn add(&self, block: IndexedBlock) {
        self.backlog.push(block);
    }

    /// The lowest height that is indexed on disk.
    pub fn begins_at(&self) -> Option<Height> {
        self.disk.from()
    }

    /// The height from which on this node has all blocks and finds their transactions. Earlier blocks that were just fetched are in the log
    /// before they are in the index.
    pub fn history_start(&self) -> Option<Height> {
        let first = self.log.first()?;
        // A search that could not read a block must not count as complete.
        let unreadable = lock(&self.unreadable).map(|block| block.height);
        let missing = self.backlog.dropped().max(unreadable);
        let indexed = self.begins_at().max(missing.map(Height::next));
        // The first blocks are in memory for a while, and not yet on disk.
        Some(indexed.map_or(first, |indexed| indexed.max(first)))
    }

    pub(super) fn damage_noticed_at(&self) -> Option<Height> {
        lock(&self.unreadable).map(|block| block.noticed_at)
    }

    /// Whether all blocks above a height are indexed. Then a transaction that the index does not know is in none of them.
    pub fn has_all_above(&self, height: Height) -> bool {
        self.history_start()
            .is_some_and(|first| first <= height.next())
    }

    pub const fn disk(&self) -> &Index {
        &self.disk
    }

    /// Adds the blocks again that a damaged partition has taken with it.
    pub fn repair(&self, stop: &AtomicBool) -> Result<(), NodeError> {
        follower(&self.disk, &self.log, stop).add_earlier_blocks()
    }

    /// Adds blocks that were put before the first block of the log.
    ///
    /// # Errors
    /// [`StoreError`]; then the next start adds them.
    pub fn add_earlier(&self, records: &[BlockRecord]) -> Result<(), StoreError> {
        let decode = |record: &BlockRecord| block::read_entry(&record.payload);
        let entries: Result<Vec<BlockEntry>, String> = records.iter().map(decode).collect();
        match entries {
            Ok(entries) => self.disk.prepend_blocks(&entries),
            Err(error) => {
                self.jobs.fails(Job::IndexOlderBlocks, error);
                Ok(())
            }
        }
    }

    pub fn committed(&self, id: &TxId) -> Option<Inclusion> {
        // Search memory first: a block leaves the backlog only when it is on disk.
        if let Some(recent) = self.backlog.find(|block| block.inclusion(id)) {
            return Some(recent);
        }
        let key = IndexKey::of(&Hash::from(*id));
        let candidates = self.candidates(&(key..=key)).ok()?;
        let mut blocks = candidates
            .iter()
            .filter_map(|at| self.block(at.height).ok()?);
        blocks.find_map(|block| block.inclusion(id))
    }

    pub fn root(&self, height: Height) -> Option<StateRoot> {
        let recent = |block: &IndexedBlock| (block.height == height).then_some(block.root);
        self.backlog.find(recent).or_else(|| {
            let record = self.read(height).ok()??;
            Some(
                CommittedBlock::logged_header(&record.payload)
                    .ok()?
                    .state_root,
            )
        })
    }

    pub fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        let is_transaction = |at: &IndexEntry| at.position != BLOCK_POSITION;
        self.by_prefix(prefix, is_transaction, IndexedBlock::ids_with)
    }

    pub fn block_height(&self, prefix: &str) -> Result<Height, ReadError> {
        let is_block = |at: &IndexEntry| at.position == BLOCK_POSITION;
        self.by_prefix(prefix, is_block, |block, prefix| {
            Vec::from_iter(prefix.matches(&block.hash.into()).then_some(block.height))
        })
    }

    /// The one thing that `search` finds for the digits, in memory or on disk. A block that is just being written is in both.
    fn by_prefix<T: Ord + Copy>(
        &self,
        digits: &str,
        is_wanted: impl Fn(&IndexEntry) -> bool,
        search: impl Fn(&IndexedBlock, &HashPrefix) -> Vec<T>,
    ) -> Result<T, ReadError> {
        let unknown = || ReadError::Unknown(digits.into());
        let prefix: HashPrefix = digits.parse().map_err(|_| unknown())?;
        let mut hits = self.backlog.collect(|block| search(block, &prefix));
        let candidates = self.candidates(&IndexKey::with_prefix(&prefix))?;
        if candidates.len() == CANDIDATES_MAX {
            return Err(ReadError::Ambiguous(digits.into()));
        }
        for at in candidates.into_iter().filter(is_wanted) {
            hits.extend(
                self.block(at.height)?
                    .iter()
                    .flat_map(|block| search(block, &prefix)),
            );
        }
        hits.sort();
        hits.dedup();
        match hits.as_slice() {
            [] => Err(unknown()),
            [one] => Ok(*one),
            _ => Err(ReadError::Ambiguous(digits.into())),
        }
    }

    fn candidates(&self, keys: &RangeInclusive<IndexKey>) -> Result<Vec<IndexEntry>, ReadError> {
        let found = self.disk.find(&IndexEntry::all_of(keys), CANDIDATES_MAX);
        let found = self.jobs.record(Job::ReadIndex, found);
        found.map_err(|error| ReadError::Failed(error.to_string()))
    }

    /// A block of the log, unless it is pruned. Clients often ask for many transactions of one.
    fn block(&self, height: Height) -> Result<Option<Arc<IndexedBlock>>, ReadError> {
        let cached = lock(&self.cached).get(height);
        if cached.is_some() && self.log.first() <= Some(height) {
            return Ok(cached);
        }
        let failed = |error: StoreError| ReadError::Failed(error.to_string());
        let Some(record) = self.read(height).map_err(failed)? else {
            return Ok(None);
        };
        let block = Arc::new(IndexedBlock::from_log(&record.payload).map_err(ReadError::Failed)?);
        lock(&self.cached).add(Arc::clone(&block));
        Ok(Some(block))
    }

    /// Reads a block of the log, and reports a failure as a problem of the node.
    pub(super) fn read(&self, height: Height) -> Result<Option<BlockRecord>, StoreError> {
        let record = self.log.read(height);
        {
            let mut unreadable = lock(&self.unreadable);
            *unreadable = match record {
                Ok(_) => unreadable.filter(|other| other.height != height),
                Err(_) if unreadable.is_some_and(|other| other.height >= height) => *unreadable,
                Err(_) => {
                    let noticed_at = self.log.last().unwrap_or(height);
                    Some(UnreadableBlock { height, noticed_at })
                }
            };
        }
        self.jobs.record_read(record)
    }
}
