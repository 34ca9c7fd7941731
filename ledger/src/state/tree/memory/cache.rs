//! Knows where each piece is, and keeps the most recently used ones in memory.
//!
//! # Invariants
//! - A piece is in the cache, in the scratch file, or in both, until no tree has it any more.
//! - It is written at most once: when it first leaves the cache, or is saved. One that is freed
//!   before that is never written.
//! - A shard is within its share of the budget whenever a piece has been added to it.
//! - A piece of an earlier process is verified before anything of it is returned.

use super::encoding::{decode, encode};
use crate::{
    scratch::{Extent, Scratch},
    state::tree::{
        node::{Piece, Subtree},
        summary::PIECE_BYTES_MAX,
    },
};
use hashlink::LruCache;
use std::{
    collections::HashMap,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

/// Each has its own lock, so that a thread that writes a piece seldom makes another one wait.
const SHARDS: usize = 16;
/// The memory of a piece that is not cached: its node, the one above it, and its extent.
const PIECE_OVERHEAD_BYTES: u64 = 432;
/// The pieces for which a shard [makes room](Cache::make_room).
const ROOM_PIECES: usize = 64;

/// How a budget is used, by all trees and versions together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemoryUsage {
    pub budget_bytes: u64,
    /// An estimate of what the cache and the nodes above the pieces take.
    pub memory_bytes: u64,
    pub scratch_bytes: u64,
    /// How many pieces were read from the scratch file, and written to it.
    pub reads: u64,
    pub writes: u64,
    /// How many pieces the system was asked to fetch before they were needed.
    pub reads_ahead: u64,
    /// How many pieces stay in memory outside the budget, because entries were borrowed from them.
    pub borrowed: u64,
    #[deprecated(note = "is always 0: no block holds pieces")]
    pub held: u64,
}

pub(in crate::state::tree) struct Cache {
    pub budget: u64,
    pub scratch: Box<dyn Scratch>,
    shards: [Mutex<Shard>; SHARDS],
    last_id: AtomicU64,
    pieces: AtomicU64,
    scratch_bytes: AtomicU64,
    reads: AtomicU64,
    reads_ahead: AtomicU64,
    writes: AtomicU64,
    borrowed: AtomicU64,
}

struct Shard {
    cached: LruCache<u64, Subtree>,
    /// Versions of a piece share most nodes, and each counts them all.
    cached_bytes: u64,
    extents: HashMap<u64, Extent>,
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
            extents: HashMap::new(),
        };
        Self {
            budget,
            scratch,
            shards: std::array::from_fn(shard).map(Mutex::new),
            last_id: AtomicU64::new(0),
            pieces: AtomicU64::new(0),
            scratch_bytes: AtomicU64::new(0),
            reads: AtomicU64::new(0),
            reads_ahead: AtomicU64::new(0),
            writes: AtomicU64::new(0),
            borrowed: AtomicU64::new(0),
        }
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
        let (id, extent) = (self.new_id(), self.write(&subtree));
        self.shard(id).extents.insert(id, extent);
        id
    }

    /// Adds a piece that is in the scratch file already, and returns its id.
    #[cfg(feature = "store")]
    pub fn adopt(&self, extent: Extent) -> u64 {
        let id = self.new_id();
        self.scratch_bytes.fetch_add(extent.len.into(), Relaxed);
        self.shard(id).extents.insert(id, extent);
        id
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
        let (id, shard) = (piece.id, self.shard(piece.id));
        if let Some(subtree) = shard.cached.peek(&id) {
            return subtree.clone();
        }
        // The caller has the piece, so its extent is not freed meanwhile.
        let extent = shard.extents.get(&id).copied();
        drop(shard);
        self.reads.fetch_add(1, Relaxed);
        let extent = extent.unwrap_or_else(|| unreachable!("a piece is cached, or was written"));
        let subtree = decode(&self.scratch.read(extent)).filter(|read| piece.accepts(read));
        subtree.unwrap_or_else(|| self.scratch.reject())
    }

    /// Writes a piece now, unless the file has it. It can then be [forgotten](Self::forget).
    pub fn save(&self, piece: &Piece) -> Extent {
        let id = piece.id;
        if let Some(extent) = self.shard(id).extents.get(&id) {
            return *extent;
        }
        // A paced write may sleep, so it must not have the lock.
        let written = self.write(&self.peek(piece));
        let extent = *self.shard(id).extents.entry(id).or_insert(written);
        if extent != written {
            self.free_extent(written);
        }
        extent
    }

    /// Frees room for a block, but at most a quarter of the cache. It holds no lock while it writes.
    pub fn make_room(&self) {
        for _ in 0..ROOM_PIECES {
            let evicted = self.shards.iter().filter(|shard| self.evict_early(shard));
            if evicted.count() == 0 {
                return;
            }
        }
    }

    /// Evicts the oldest piece of a shard. Returns false if the shard has room enough.
    fn evict_early(&self, mutex: &Mutex<Shard>) -> bool {
        let mut shard = lock(mutex);
        let bytes_max = self.shard_bytes_max();
        let room = (ROOM_PIECES as u64 * PIECE_BYTES_MAX).min(bytes_max / 4);
        let is_full = shard.cached_bytes + room > bytes_max;
        let Some((&id, subtree)) = shard.cached.iter().next().filter(|_| is_full) else {
            return false;
        };
        let subtree = subtree.clone();
        if !shard.extents.contains_key(&id) {
            drop(shard);
            let written = self.write(&subtree);
            shard = lock(mutex);
            // Meanwhile, another thread may have freed or written the piece.
            if !shard.cached.contains_key(&id)
                || *shard.extents.entry(id).or_insert(written) != written
            {
                self.free_extent(written);
            }
        }
        shard.remove(id);
        // The entries are freed without the lock.
        drop(shard);
        true
    }

    /// Has the system fetch a piece from disk. In the cache, the pieces of a long queue of
    /// transactions would displace those of the next block. Returns false if it is in memory.
    pub fn read_ahead(&self, id: u64) -> bool {
        let shard = self.shard(id);
        let extent = shard.extents.get(&id).copied();
        let extent = extent.filter(|_| !shard.cached.contains_key(&id));
        drop(shard);
        if let Some(extent) = extent {
            self.reads_ahead.fetch_add(1, Relaxed);
            self.scratch.read_ahead(extent);
        }
        extent.is_some()
    }

    /// Like [`Self::peek`], for a caller that keeps the result as long as the piece.
    pub fn borrow(&self, piece: &Piece) -> Subtree {
        self.borrowed.fetch_add(1, Relaxed);
        self.peek(piece)
    }

    /// Takes a piece that has a newer version out of the cache, if that needs no write.
    pub fn forget(&self, id: u64) {
        let mut shard = self.shard(id);
        if shard.extents.contains_key(&id) {
            shard.remove(id);
        }
    }

    /// Frees a piece that no tree has any more.
    pub fn free(&self, id: u64) {
        self.pieces.fetch_sub(1, Relaxed);
        let mut shard = self.shard(id);
        let (_cached, extent) = (shard.remove(id), shard.extents.remove(&id));
        drop(shard);
        if let Some(extent) = extent {
            self.free_extent(extent);
        }
    }

    fn free_extent(&self, extent: Extent) {
        self.scratch_bytes.fetch_sub(extent.len.into(), Relaxed);
        self.scratch.free(extent);
    }

    pub fn usage(&self) -> MemoryUsage {
        let cached = self.shards.iter().map(|shard| lock(shard).cached_bytes);
        MemoryUsage {
            budget_bytes: self.budget,
            memory_bytes: cached.sum::<u64>() + self.overhead_bytes(),
            scratch_bytes: self.scratch_bytes.load(Relaxed),
            reads: self.reads.load(Relaxed),
            reads_ahead: self.reads_ahead.load(Relaxed),
            writes: self.writes.load(Relaxed),
            borrowed: self.borrowed.load(Relaxed),
            ..MemoryUsage::default()
        }
    }

    fn cache(&self, id: u64, subtree: Subtree) {
        let shard = &mut *self.shard(id);
        let bytes = subtree.totals().memory_bytes();
        if shard.cached.insert(id, subtree).is_none() {
            shard.cached_bytes += bytes;
        }
        self.evict(shard);
    }

    fn shard_bytes_max(&self) -> u64 {
        let share = (self.budget / 8 * 5).saturating_sub(self.overhead_bytes());
        // Without any cache, each transfer would read its pieces several times.
        share.max(self.budget / 16) / SHARDS as u64
    }

    fn evict(&self, shard: &mut Shard) {
        let bytes_max = self.shard_bytes_max();
        while shard.cached_bytes > bytes_max
            && let Some((oldest, subtree)) = shard.cached.remove_lru()
        {
            shard.cached_bytes -= subtree.totals().memory_bytes();
            let written = shard.extents.entry(oldest);
            written.or_insert_with(|| self.write(&subtree));
        }
    }

    fn write(&self, subtree: &Subtree) -> Extent {
        let extent = self.scratch.write(encode(subtree));
        self.writes.fetch_add(1, Relaxed);
        self.scratch_bytes.fetch_add(extent.len.into(), Relaxed);
        extent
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
