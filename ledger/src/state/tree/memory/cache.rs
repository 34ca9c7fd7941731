//! Knows where each piece is, and keeps those in memory that are used most.
//!
//! # Invariants
//! - A piece is in the cache, [stored](super::stored), or both, until no tree has it any more.
//! - It is written at most once: when it is neither cached nor stored otherwise, or is saved.
//! - A shard is within its share of the budget whenever a piece has been added to it.
//! - A piece of an earlier process is verified before anything of it is returned or changed.

use super::stored::{PieceFile, StoredPiece};
#[cfg(feature = "store")]
use crate::scratch::Extent;
use crate::{
    scratch::Scratch,
    state::tree::{
        Change, EntryRef, Place,
        node::{Piece, Subtree},
        summary::PIECE_BYTES_MAX,
    },
};
use foldhash::fast::FixedState;
use hashlink::LruCache;
use std::{
    collections::HashMap,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};
use triomphe::Arc;

/// Each has its own lock, so that a thread that writes a piece seldom makes another one wait.
const SHARDS: usize = 16;
/// The memory of a piece that is not cached: its node, the one above it, and its extent.
const PIECE_OVERHEAD_BYTES: u64 = 480;
/// A full cache takes the piece of one in so many reads that miss it. Exchanging a piece costs
/// several times as much as reading one entry, and one that is used often still gets in soon.
const MISSES_PER_ADMISSION: u64 = 32;

/// How a budget is used, by all trees and versions together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemoryUsage {
    pub budget_bytes: u64,
    /// An estimate of what the cache, the nodes above the pieces and unwritten changes take.
    pub memory_bytes: u64,
    pub scratch_bytes: u64,
    /// How many pieces were read from the scratch file, and written to it.
    pub reads: u64,
    pub writes: u64,
    /// How many pieces the system was asked to fetch before they were needed.
    pub reads_ahead: u64,
    /// How many pieces stay in memory outside the budget, because entries were borrowed from them.
    pub borrowed: u64,
}

pub(in crate::state::tree) struct Cache {
    pub budget: u64,
    file: Arc<PieceFile>,
    shards: [Mutex<Shard>; SHARDS],
    last_id: AtomicU64,
    pieces: AtomicU64,
    reads_ahead: AtomicU64,
    borrowed: AtomicU64,
}

struct Shard {
    cached: LruCache<u64, Subtree>,
    /// Versions of a piece share most nodes, and each counts them all.
    cached_bytes: u64,
    stored: HashMap<u64, StoredPiece, FixedState>,
    misses: u64,
}

impl Shard {
    fn remove(&mut self, id: u64) -> Option<Subtree> {
        let subtree = self.cached.remove(&id)?;
        self.cached_bytes -= subtree.totals().memory_bytes();
        Some(subtree)
    }
}

impl Cache {
    pub fn new(budget: u64, scratch: Box<dyn Scratch>) -> Self {
        let shard = |_| Shard {
            cached: LruCache::new_unbounded(),
            cached_bytes: 0,
            stored: HashMap::default(),
            misses: 0,
        };
        Self {
            budget,
            file: PieceFile::new(scratch),
            shards: std::array::from_fn(shard).map(Mutex::new),
            last_id: AtomicU64::new(0),
            pieces: AtomicU64::new(0),
            reads_ahead: AtomicU64::new(0),
            borrowed: AtomicU64::new(0),
        }
    }

    pub fn scratch(&self) -> &dyn Scratch {
        &*self.file.scratch
    }

    /// Adds a piece to the cache, and returns its id.
    pub fn insert(&self, subtree: Subtree) -> u64 {
        let id = self.new_id();
        self.cache(id, subtree);
        id
    }

    /// Adds a piece to the scratch file, and returns its id.
    #[expect(clippy::needless_pass_by_value, reason = "it has the type of `insert`")]
    pub fn write_through(&self, subtree: Subtree) -> u64 {
        self.add_stored(StoredPiece::write(&self.file, &subtree))
    }

    /// Adds a piece that is in the scratch file already, and returns its id.
    #[cfg(feature = "store")]
    pub fn adopt(&self, extent: Extent) -> u64 {
        self.add_stored(StoredPiece::at(&self.file, extent))
    }

    /// Adds the piece that `changes` have made of `old`, and returns its id. It takes the place of
    /// `old` in the cache.
    pub fn add_version<'a>(
        &self,
        old: &Piece,
        subtree: Subtree,
        changes: impl ExactSizeIterator<Item = Change<'a>>,
    ) -> u64 {
        let mut shard = self.shard(old.id);
        let was_cached = shard.cached.contains_key(&old.id);
        let stored = shard.stored.get(&old.id).cloned();
        // It is freed without the lock.
        let _replaced = stored.is_some().then(|| shard.remove(old.id));
        drop(shard);
        let has_room = self.unwritten_bytes() < self.budget / 8 * 3;
        let id = match stored
            .filter(|_| has_room)
            .and_then(|old| old.with(changes))
        {
            Some(stored) => self.add_stored(stored),
            None if was_cached => self.new_id(),
            None => return self.write_through(subtree),
        };
        if was_cached {
            self.cache(id, subtree);
        }
        id
    }

    /// Calls `f` with one entry of a piece.
    pub fn read<T>(
        &self,
        piece: &Piece,
        place: &Place,
        f: impl FnOnce(Option<EntryRef<'_>>) -> T,
    ) -> T {
        let mut shard = self.shard(piece.id);
        if let Some(subtree) = shard.cached.get(&piece.id).cloned() {
            drop(shard);
            return f(subtree.get(place));
        }
        shard.misses += 1;
        let is_admitted = shard.misses.is_multiple_of(MISSES_PER_ADMISSION)
            || shard.cached_bytes + PIECE_BYTES_MAX <= self.shard_bytes_max();
        let stored = shard.stored[&piece.id].clone();
        drop(shard);
        match is_admitted || piece.needs_audit() {
            true => f(self.get(piece).get(place)),
            false => stored.read(place, f),
        }
    }

    /// Returns a piece, which is likely to be needed again.
    pub fn get(&self, piece: &Piece) -> Subtree {
        let id = piece.id;
        if let Some(subtree) = self.shard(id).cached.get(&id) {
            return subtree.clone();
        }
        let subtree = self.peek(piece);
        self.cache(id, subtree.clone());
        subtree
    }

    /// Returns a piece, and leaves the cache as it is.
    pub fn peek(&self, piece: &Piece) -> Subtree {
        let shard = self.shard(piece.id);
        if let Some(subtree) = shard.cached.peek(&piece.id) {
            return subtree.clone();
        }
        let stored = shard.stored[&piece.id].clone();
        drop(shard);
        let subtree = stored.load().filter(|read| piece.accepts(read));
        subtree.unwrap_or_else(|| self.scratch().reject())
    }

    /// Writes a piece now, unless the file has all of it. The extent is valid as long as the piece.
    #[cfg(feature = "store")]
    pub fn save(&self, piece: &Piece) -> Extent {
        let whole = |shard: &Shard| {
            let stored = shard.stored.get(&piece.id)?;
            stored.is_whole().then(|| stored.extent())
        };
        if let Some(extent) = whole(&self.shard(piece.id)) {
            return extent;
        }
        // A paced write may sleep, so it must not have the lock. Another thread may then be first.
        let written = StoredPiece::write(&self.file, &self.peek(piece));
        let mut shard = self.shard(piece.id);
        whole(&shard).unwrap_or_else(|| {
            let extent = written.extent();
            shard.stored.insert(piece.id, written);
            extent
        })
    }

    /// Has the system fetch a piece from disk. In the cache, the pieces of a long queue of
    /// transactions would displace those of the next block. Returns false if there is no need.
    pub fn read_ahead(&self, id: u64) -> bool {
        if !self.scratch().is_cold() {
            return false;
        }
        let shard = self.shard(id);
        let extent = shard.stored.get(&id).map(StoredPiece::extent);
        let extent = extent.filter(|_| !shard.cached.contains_key(&id));
        drop(shard);
        if let Some(extent) = extent {
            self.reads_ahead.fetch_add(1, Relaxed);
            self.scratch().read_ahead(extent);
        }
        extent.is_some()
    }

    /// Like [`Self::peek`], for a caller that keeps the result as long as the piece.
    pub fn borrow(&self, piece: &Piece) -> Subtree {
        self.borrowed.fetch_add(1, Relaxed);
        self.peek(piece)
    }

    /// Frees a piece that no tree has any more.
    pub fn free(&self, id: u64) {
        self.pieces.fetch_sub(1, Relaxed);
        let mut shard = self.shard(id);
        // They are freed without the lock.
        let _removed = (shard.remove(id), shard.stored.remove(&id));
        drop(shard);
    }

    pub fn usage(&self) -> MemoryUsage {
        let cached = self.shards.iter().map(|shard| lock(shard).cached_bytes);
        MemoryUsage {
            budget_bytes: self.budget,
            memory_bytes: cached.sum::<u64>() + self.overhead_bytes() + self.unwritten_bytes(),
            scratch_bytes: self.file.bytes.load(Relaxed),
            reads: self.file.reads.load(Relaxed),
            reads_ahead: self.reads_ahead.load(Relaxed),
            writes: self.file.writes.load(Relaxed),
            borrowed: self.borrowed.load(Relaxed),
            ..MemoryUsage::default()
        }
    }

    fn add_stored(&self, stored: StoredPiece) -> u64 {
        let id = self.new_id();
        self.shard(id).stored.insert(id, stored);
        id
    }

    fn cache(&self, id: u64, subtree: Subtree) {
        let shard = &mut *self.shard(id);
        let (bytes, bytes_max) = (subtree.totals().memory_bytes(), self.shard_bytes_max());
        if shard.cached.insert(id, subtree).is_none() {
            shard.cached_bytes += bytes;
        }
        while shard.cached_bytes > bytes_max
            && let Some((oldest, subtree)) = shard.cached.remove_lru()
        {
            shard.cached_bytes -= subtree.totals().memory_bytes();
            let stored = shard.stored.entry(oldest);
            stored.or_insert_with(|| StoredPiece::write(&self.file, &subtree));
        }
    }

    fn shard_bytes_max(&self) -> u64 {
        let taken = self.overhead_bytes() + self.unwritten_bytes();
        let share = (self.budget / 8 * 5).saturating_sub(taken);
        // Some pieces are needed by almost every transaction.
        share.max(self.budget / 16) / SHARDS as u64
    }

    fn unwritten_bytes(&self) -> u64 {
        self.file.unwritten_bytes.load(Relaxed)
    }

    fn new_id(&self) -> u64 {
        self.pieces.fetch_add(1, Relaxed);
        self.last_id.fetch_add(1, Relaxed)
    }

    pub fn overhead_bytes(&self) -> u64 {
        self.pieces.load(Relaxed) * PIECE_OVERHEAD_BYTES
    }

    fn shard(&self, id: u64) -> MutexGuard<'_, Shard> {
        lock(&self.shards[usize::from(id.to_le_bytes()[0]) % SHARDS])
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
