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
//! The index holds only positions. A block's hash and state root are read from its record in the log.
//!
//! # Bounds
//! The backlog holds [`backlog::TRANSACTIONS_MAX`] transactions. A replica that commits faster than the disk can write waits
//! ([`TransactionIndex::wait_for_room`]), as it waits for its log.
//!
//! # Trust
//! An index that is damaged, has another format, or belongs to another log is set aside and rebuilt. If the index fails while the node
//! runs, it is no longer used: the newest blocks are answered from memory, and older transactions are unknown until the next start.

mod backlog;
pub mod log_follower;
#[cfg(test)]
mod tests;

use crate::handle::{Inclusion, ReadError};
use crate::runtime::{
    NodeError,
    chain_view::index::backlog::{Backlog, Worker},
    jobs::{Job, Jobs},
    lock,
};
use ledger::{
    block::{Block, CommittedBlock},
    hash::{BlockHash, Hash, StateRoot, TxId},
    hash_prefix::HashPrefix,
    state::{Code, Outcome, State},
    store::{
        BlockEntry, BlockRecord, Index, IndexFolder, LogReader, PrefixMatch, RecordedOutcome,
        StoreError, TxLocation,
    },
    units::Height,
};
use log_follower::{LogFollower, Update};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, atomic::AtomicBool},
};

/// Blocks whose hash and state root are kept in memory.
const ROOTS_MAX: usize = 1024;

/// What the index keeps of a block.
pub struct IndexedBlock {
    root: StateRoot,
    /// The block's transactions in the order of their ids.
    entry: BlockEntry,
}

impl IndexedBlock {
    pub fn new(block: &Block, state: &State, outcomes: &[(TxId, Outcome)]) -> Self {
        let (height, hash) = (block.header.height, block.hash());
        Self::from_parts(height, hash, state.root(), outcomes)
    }

    fn from_parts(
        height: Height,
        hash: BlockHash,
        root: StateRoot,
        outcomes: &[(TxId, Outcome)],
    ) -> Self {
        let transaction = |(position, (id, outcome)): (u32, &(TxId, Outcome))| {
            let outcome = RecordedOutcome {
                code: u32::from(outcome.code as u16),
                found: outcome.found,
            };
            (Hash::from(*id), position, outcome)
        };
        let mut transactions: Vec<_> = (0..).zip(outcomes).map(transaction).collect();
        transactions.sort_unstable_by_key(|(id, ..)| *id);
        let entry = BlockEntry {
            height,
            hash: hash.into(),
            transactions,
        };
        Self { root, entry }
    }

    /// Reads a block from its record in the log.
    fn from_log(payload: &[u8]) -> Result<Self, String> {
        let committed = CommittedBlock::from_log(payload).map_err(|e| e.to_string())?;
        let outcomes = committed.verified_outcomes().map_err(|e| e.to_string())?;
        let header = &committed.block.header;
        let (height, hash, root) = (header.height, header.hash(), header.state_root);
        Ok(Self::from_parts(height, hash, root, &outcomes))
    }

    fn location(&self, id: &Hash) -> Option<TxLocation> {
        let transactions = &self.entry.transactions;
        let at = transactions.binary_search_by_key(id, |(id, ..)| *id).ok()?;
        let (_, position, outcome) = *transactions.get(at)?;
        let height = self.entry.height;
        Some(TxLocation {
            height,
            position,
            outcome,
        })
    }
}

fn follower<'a>(disk: &'a Index, log: &'a LogReader, stop: &'a AtomicBool) -> LogFollower<'a> {
    LogFollower {
        what: "transaction index",
        disk,
        log,
        stop,
        after_batch: &|_| (),
        read_entry: |payload| IndexedBlock::from_log(payload).map(|block| block.entry),
    }
}

/// The transaction index. Clones share it.
#[derive(Clone)]
pub struct TransactionIndex {
    backlog: Arc<Backlog>,
    disk: Index,
    log: LogReader,
    /// The hashes and state roots of blocks that were recently asked for.
    roots: Arc<Mutex<HashMap<Height, (BlockHash, StateRoot)>>>,
    jobs: Jobs,
    /// The thread ends when the last clone is dropped.
    _worker: Arc<Worker>,
}

impl TransactionIndex {
    /// Opens the index in a folder and brings it up to date with the log.
    pub fn open(
        dir: impl Into<IndexFolder>,
        log: LogReader,
        jobs: &Jobs,
    ) -> Result<Self, NodeError> {
        let (mut disk, mut state) = Index::open(dir)?;
        let never = AtomicBool::new(false);
        let update = |disk: &Index, up_to| follower(disk, &log, &never).update(up_to);
        if let Update::Unusable(reason) = update(&disk, state.up_to)? {
            tracing::warn!(
                reason,
                "rebuilding the transaction index from the block log"
            );
            (disk, state) = disk.start_over()?;
            follower(&disk, &log, &never).add_later_blocks()?;
        }
        let backlog = Arc::new(Backlog::default());
        let worker = Worker::start(Arc::clone(&backlog), disk.clone(), state.is_checked, jobs)
            .map_err(NodeError::os("cannot start the index's thread"))?;
        Ok(Self {
            backlog,
            disk,
            log,
            roots: Arc::default(),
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
        Some(self.begins_at().map_or(first, |at| at.max(first)))
    }

    /// Whether all blocks above a height are indexed. Then a transaction that the index does not know is in none of them.
    pub fn has_all_above(&self, height: Height) -> bool {
        // The first blocks are in memory for a while, and not yet on disk.
        let first = self.begins_at().or_else(|| self.log.first());
        first.is_some_and(|first| first <= height.next())
    }

    /// Adds blocks that were put before the first block of the log.
    ///
    /// # Errors
    /// [`StoreError`]; then the next start adds them.
    pub fn add_earlier(&self, records: &[BlockRecord]) -> Result<(), StoreError> {
        let decode =
            |record: &BlockRecord| IndexedBlock::from_log(&record.payload).map(|block| block.entry);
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
        let hash = Hash::from(*id);
        // Search memory first: a block leaves the backlog only when it is on disk.
        let recent = self.backlog.find(|block| {
            let block_hash = BlockHash::from(block.entry.hash);
            Some((block.location(&hash)?, block_hash, block.root))
        });
        let (place, block, state_root) = match recent {
            Some(found) => found,
            None => {
                let place = self
                    .jobs
                    .record(Job::ReadIndex, self.disk.transaction(&hash))
                    .ok()??;
                let (block_hash, root) = self.hash_and_root(place.height)?;
                (place, block_hash, root)
            }
        };
        Some(Inclusion {
            height: place.height,
            block,
            state_root,
            index: place.position,
            outcome: Outcome {
                code: Code::from_number(u16::try_from(place.outcome.code).ok()?)?,
                found: place.outcome.found,
            },
        })
    }

    pub fn root(&self, height: Height) -> Option<StateRoot> {
        let recent = |block: &IndexedBlock| (block.entry.height == height).then_some(block.root);
        self.backlog
            .find(recent)
            .or_else(|| Some(self.hash_and_root(height)?.1))
    }

    pub fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        let recent = |block: &IndexedBlock, hash_prefix: &HashPrefix| {
            let ids = &block.entry.transactions;
            let from =
                ids.partition_point(|(id, ..)| id.as_bytes().as_slice() < hash_prefix.lowest());
            let hits = ids.iter().skip(from).map(|(id, ..)| *id);
            hits.take_while(|id| hash_prefix.matches(id))
                .take(2)
                .collect()
        };
        let found = self.by_prefix(prefix, recent, |hash_prefix| {
            self.disk
                .find_transaction(hash_prefix)
                .map(MatchingHash::from)
        })?;
        Ok(found.into())
    }

    pub fn block_height(&self, prefix: &str) -> Result<Height, ReadError> {
        let recent = |block: &IndexedBlock, hash_prefix: &HashPrefix| {
            let hash = Some(block.entry.hash);
            hash.filter(|hash| hash_prefix.matches(hash))
                .into_iter()
                .collect()
        };
        let hash = self.by_prefix(prefix, recent, |hash_prefix| {
            self.disk.find_block(hash_prefix).map(MatchingHash::from)
        })?;
        let recent =
            |block: &IndexedBlock| (block.entry.hash == hash).then_some(block.entry.height);
        let found = match self.backlog.find(recent) {
            Some(height) => Ok(Some(height)),
            None => self.disk.block_height(&hash),
        };
        found
            .map_err(|e| ReadError::Failed(e.to_string()))?
            .ok_or_else(|| ReadError::Unknown(prefix.into()))
    }

    /// The one hash that begins with the given digits, in memory or on disk. A block that is just being written is in both.
    fn by_prefix(
        &self,
        prefix: &str,
        recent: impl Fn(&IndexedBlock, &HashPrefix) -> Vec<Hash>,
        on_disk: impl Fn(&HashPrefix) -> Result<MatchingHash, StoreError>,
    ) -> Result<Hash, ReadError> {
        let unknown = || ReadError::Unknown(prefix.into());
        let hash_prefix: HashPrefix = prefix.parse().map_err(|_| unknown())?;
        let mut hits = self.backlog.collect(|block| recent(block, &hash_prefix));
        match on_disk(&hash_prefix).map_err(|e| ReadError::Failed(e.to_string()))? {
            MatchingHash::Many => return Err(ReadError::Ambiguous(prefix.into())),
            MatchingHash::One(hash) => hits.push(hash),
            MatchingHash::None => {}
        }
        hits.sort_unstable();
        hits.dedup();
        match hits.as_slice() {
            [] => Err(unknown()),
            [one] => Ok(*one),
            _ => Err(ReadError::Ambiguous(prefix.into())),
        }
    }

    /// A block's hash and state root. Reading them from the log takes as long as reading the whole block, so the latest answers are kept.
    fn hash_and_root(&self, height: Height) -> Option<(BlockHash, StateRoot)> {
        if let Some(known) = lock(&self.roots).get(&height) {
            return Some(*known);
        }
        let record = self
            .jobs
            .record(Job::ReadBlocks, self.log.read(height))
            .ok()??;
        let header = CommittedBlock::logged_header(&record.payload).ok()?;
        let found = (header.hash(), header.state_root);
        let mut roots = lock(&self.roots);
        if roots.len() >= ROOTS_MAX {
            roots.clear();
        }
        roots.insert(height, found);
        Some(found)
    }
}

/// What the disk has for a hash prefix.
enum MatchingHash {
    None,
    One(Hash),
    Many,
}

impl<T> From<PrefixMatch<T>> for MatchingHash {
    fn from(found: PrefixMatch<T>) -> Self {
        match found {
            PrefixMatch::None => Self::None,
            PrefixMatch::One(hash, _) => Self::One(hash),
            PrefixMatch::Many => Self::Many,
        }
    }
}
