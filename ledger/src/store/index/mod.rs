//! Finds blocks and transactions by their hashes. The index is derived from the block log, and nothing durable depends on it.
//!
//! It is a `sled` database. In a crash, sled loses the newest writes, and rarely it cannot be opened afterwards (sled #1533,
//! #1527). Neither matters: missing entries are added again from the log ([`IndexState::up_to`] says from where), and a database
//! that cannot be opened is set aside and replaced by an empty one.
//!
//! At its start, the owner checks that the log has the block with which the index ends. If not, the index belongs to another log
//! or is ahead of it, and [`Index::start_over`] empties it. Then [`Index::append_blocks`] adds the blocks of the log above
//! `up_to`, and [`Index::prepend_blocks`] those below `from`.
//!
//! # Cost
//! Transaction ids are random. An on-disk tree with one entry for each would be changed all over, and the larger it is, the more
//! pages are written. So transactions are stored in sorted runs (`runs`). Adding many at once is cheaper: an entry costs one or
//! two microseconds of CPU time, however many there are (`cargo bench -p tintype-ledger --bench index`, docs/benchmarks.md).
//!
//! A lookup searches every run, and full runs are not merged any more. With 100 M transactions there are about a hundred, and a
//! lookup of an unknown id takes milliseconds. Another tier, or a filter for each run, would
//! limit that.
//!
//! # Failures of sled
//! What a crash leaves incomplete is not in the extent, which is written last, so it is added again. sled would use up to 1 GiB
//! of cache, so the size is set here. When sled finds invalid data it may panic instead of returning an error, so every call
//! catches panics.

mod extent;
mod folder;
mod location;
mod runs;
mod sled_guard;

pub use folder::IndexFolder;
pub use location::{BlockEntry, RecordedOutcome, TxLocation};

use extent::Extent;
use location::locations;
use runs::{Run, Runs};
#[cfg(test)]
pub(super) use sled_guard::open_sled;
use sled_guard::{guarded, set_aside};

use super::{Result, StoreError};
use crate::{hash::Hash, hash_prefix::HashPrefix, units::Height};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most bytes that sled may use for its cache.
pub const CACHE_BYTES: u64 = 64 << 20;
/// The most entries that opening counts. It counts about half a million in a second.
pub const COUNTED_ENTRIES_MAX: u64 = 1_000_000;
/// The version of the encoding of the entries. An older index is rebuilt, a newer one refused.
const FORMAT_VERSION: u32 = 3;

const META: &str = "meta";
const BLOCKS: &str = "blocks";
const KEY_VERSION: &str = "version";
const KEY_EXTENT: &str = "extent";

/// What [`Index::open`] found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexState {
    /// The highest indexed height; `None` in an empty index.
    pub up_to: Option<Height>,
    /// The folder to which an unusable index was moved.
    pub set_aside: Option<PathBuf>,
    /// Whether the index was checked by counting its entries. If not, there are more than [`COUNTED_ENTRIES_MAX`], and [`Index::check`]
    /// should run on a background thread.
    pub is_checked: bool,
}

/// What a hash prefix matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrefixMatch<T> {
    None,
    /// One hash, and its position.
    One(Hash, T),
    /// Several hashes. More digits are needed.
    Many,
}

#[derive(Clone, Debug)]
pub struct Index {
    path: PathBuf,
    db: sled::Db,
    meta: sled::Tree,
    blocks: sled::Tree,
    runs: Runs,
    /// The same value as in `meta`.
    extent: Arc<Mutex<Option<Arc<Extent>>>>,
    writing: Arc<Mutex<()>>,
}

impl Index {
    /// Opens the index in a folder. Creates the folder if it is missing.
    ///
    /// An index that is damaged or has an older format version is moved to `DIR.damaged-N`, and an empty one is created. Fails if
    /// it has a newer one, if another process uses it, or if the disk cannot be read or written.
    pub fn open(folder: impl Into<IndexFolder>) -> Result<(Self, IndexState)> {
        let folder = folder.into();
        let dir = &folder.path.clone();
        match Self::try_open(folder) {
            Err(error @ StoreError::Index { .. }) => {
                let aside = set_aside(dir)?;
                tracing::warn!(
                    %error, folder = aside.as_ref().map(|p| p.display().to_string()),
                    "the index is unusable and is rebuilt from the block log"
                );
                let (index, state) = Self::try_open(dir.into())?;
                let set_aside = aside;
                Ok((index, IndexState { set_aside, ..state }))
            }
            other => other,
        }
    }

    /// Closes the index, moves it to `DIR.damaged-N`, and opens an empty one. For an index that failed, is ahead of the log, or
    /// belongs to another log. All clones must have been dropped.
    pub fn start_over(self) -> Result<(Self, IndexState)> {
        let dir = self.path.clone();
        drop(self);
        let set_aside = set_aside(&dir)?;
        let (index, state) = Self::try_open(IndexFolder::from(&dir))?;
        Ok((index, IndexState { set_aside, ..state }))
    }

    fn try_open(folder: IndexFolder) -> Result<(Self, IndexState)> {
        let dir = &folder.path.clone();
        let db = folder.into_database()?;
        guarded(dir, || {
            let meta = db.open_tree(META)?;
            let blocks = db.open_tree(BLOCKS)?;
            let runs = Runs::open(&db)?;
            match meta.get(KEY_VERSION)? {
                Some(version) if *version == FORMAT_VERSION.to_be_bytes() => {}
                Some(_) => return Err(unsupported("it has another format version")),
                // There are entries but no version. Either a crash came between the two, or this is not our database.
                None if !(meta.is_empty() && blocks.is_empty() && runs.is_empty()) => {
                    return Err(unsupported("it has entries but no format version"));
                }
                None => {
                    meta.insert(KEY_VERSION, &FORMAT_VERSION.to_be_bytes())?;
                    db.flush()?;
                }
            }
            let extent = meta.get(KEY_EXTENT)?;
            let extent = extent.map(|extent| Extent::decode(&extent)).transpose()?;
            runs.remove_except(extent.as_ref().map_or(&[], |extent| &extent.runs))?;
            let entries = extent
                .as_ref()
                .map_or(0, |e| e.blocks.saturating_add(e.transactions()));
            let state = IndexState {
                up_to: extent.as_ref().map(|extent| extent.up_to),
                set_aside: None,
                is_checked: entries <= COUNTED_ENTRIES_MAX,
            };
            let index = Self {
                path: dir.to_owned(),
                db,
                meta,
                blocks,
                runs,
                extent: Arc::new(Mutex::new(extent.map(Arc::new))),
                writing: Arc::default(),
            };
            if state.is_checked {
                index.count()?;
            }
            Ok((index, state))
        })
    }

    /// Adds blocks, sorted by height. Ignores those at or below [`Index::up_to`]. The others must directly follow it: an index
    /// with a gap is useless and must be rebuilt. Adding many blocks at once is cheaper.
    pub fn append_blocks<'a>(
        &self,
        blocks: impl IntoIterator<Item = &'a BlockEntry>,
    ) -> Result<()> {
        let _lock = self.lock_writes();
        guarded(&self.path, || {
            let before = self.extent();
            let is_new = |block: &&BlockEntry| {
                before
                    .as_ref()
                    .is_none_or(|extent| block.height > extent.up_to)
            };
            let new: Vec<&BlockEntry> = blocks.into_iter().filter(is_new).collect();
            let (Some(first), Some(last)) = (new.first(), new.last()) else {
                return Ok(());
            };
            let nothing = || Extent {
                up_to: Height(first.height.0.saturating_sub(1)),
                blocks: 0,
                runs: Vec::new(),
            };
            let before = before.map_or_else(nothing, |extent| (*extent).clone());
            if first.height != before.up_to.next() {
                return Err(unsupported(
                    "the new blocks do not follow the last indexed one",
                ));
            }
            self.insert(before, last.height, &new)
        })
    }

    /// Adds blocks, sorted by height, that end directly below [`Index::from`]. Ignores those from that height on, and all of them
    /// if there is a gap. A crash leaves entries that do not count and are added again.
    pub fn prepend_blocks<'a>(
        &self,
        blocks: impl IntoIterator<Item = &'a BlockEntry>,
    ) -> Result<()> {
        let _lock = self.lock_writes();
        guarded(&self.path, || {
            let Some(before) = self.extent() else {
                return Ok(());
            };
            let from = before.from();
            let is_new = |block: &&BlockEntry| block.height < from;
            let new: Vec<&BlockEntry> = blocks.into_iter().filter(is_new).collect();
            if new.last().is_none_or(|last| last.height.next() != from) {
                return Ok(());
            }
            let up_to = before.up_to;
            self.insert((*before).clone(), up_to, &new)
        })
    }

    /// Adds the entries of these blocks. Then merges runs if there are many of the same size.
    fn insert(&self, extent: Extent, up_to: Height, new: &[&BlockEntry]) -> sled::Result<()> {
        let Extent {
            blocks, mut runs, ..
        } = extent;
        let places = locations(new);
        if !places.is_empty() {
            runs.push(self.runs.put(&runs, &places)?);
        }
        for block in new {
            self.blocks
                .insert(block.hash.as_bytes(), &block.height.0.to_be_bytes())?;
        }
        let mut extent = Extent {
            up_to,
            blocks: blocks.saturating_add(new.len() as u64),
            runs,
        };
        self.set_extent(&extent)?;
        while let Some(merged) = runs::find_mergeable(&extent.runs) {
            let whole = self.runs.merge(&extent.runs, &merged)?;
            let expected = merged.iter().map(|run| run.entries).sum();
            if whole.entries != expected {
                return Err(wrong_count(
                    "transactions in some runs",
                    whole.entries,
                    expected,
                ));
            }
            extent.runs.retain(|run| !merged.contains(run));
            extent.runs.push(whole);
            self.set_extent(&extent)?;
            for run in merged {
                self.runs.remove(run)?;
            }
        }
        Ok(())
    }

    /// Prevents other threads from writing to the index.
    fn lock_writes(&self) -> MutexGuard<'_, ()> {
        self.writing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the extent. Entries outside of it do not count.
    fn set_extent(&self, extent: &Extent) -> sled::Result<()> {
        self.meta.insert(KEY_EXTENT, extent.encode())?;
        let now = Some(Arc::new(extent.clone()));
        // Dropped after the lock is released. The writer has a low priority, and lookups must not wait for it.
        let before = std::mem::replace(&mut *self.lock_extent(), now);
        drop(before);
        Ok(())
    }

    fn lock_extent(&self) -> MutexGuard<'_, Option<Arc<Extent>>> {
        self.extent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn extent(&self) -> Option<Arc<Extent>> {
        self.lock_extent().clone()
    }

    /// Searches the runs in the extent. Runs may be merged and removed meanwhile. In that case the search is repeated, unless
    /// `is_enough` accepts the first result.
    fn search_runs<T>(
        &self,
        search: impl Fn(&[Run]) -> sled::Result<T>,
        is_enough: impl Fn(&T) -> bool,
    ) -> Result<T> {
        loop {
            let extent = self.extent();
            let runs = extent.as_ref().map_or(&[][..], |extent| &extent.runs);
            let found = guarded(&self.path, || search(runs))?;
            let now = self.extent();
            let same_runs = match (&extent, &now) {
                (Some(then), Some(now)) => Arc::ptr_eq(then, now),
                (then, now) => then.is_none() && now.is_none(),
            };
            if same_runs || is_enough(&found) {
                return Ok(found);
            }
        }
    }

    /// The lowest indexed height. There is no gap up to [`Index::up_to`].
    pub fn from(&self) -> Option<Height> {
        self.extent().map(|extent| extent.from())
    }

    /// The highest indexed height.
    pub fn up_to(&self) -> Option<Height> {
        self.extent().map(|extent| extent.up_to)
    }

    /// Marks the index as unusable, so that the next [`Index::open`] sets it aside. For an index that turns out to be damaged
    /// while it is in use.
    pub fn mark_damaged(&self) -> Result<()> {
        guarded(&self.path, || {
            self.meta.insert(KEY_VERSION, &[0; 4])?;
            self.db.flush().map(|_| ())
        })
    }

    /// Counts the entries and fails if some are missing. The caller should then use [`Index::start_over`]. Blocks may be added
    /// meanwhile.
    pub fn check(&self) -> Result<()> {
        guarded(&self.path, || self.count())
    }

    /// One flipped bit in sled's file can make it lose entries and answer "not found" without an error. This happened in 1 of 50
    /// such files with 90,000 entries.
    fn count(&self) -> sled::Result<()> {
        let Some(extent) = self.extent() else {
            return Ok(());
        };
        // An interrupted write may have left blocks outside of the extent.
        let mut blocks = 0u64;
        for value in self.blocks.iter().values() {
            blocks += u64::from(extent.covers(read_height(&value?)?));
        }
        if blocks != extent.blocks {
            return Err(wrong_count("blocks", blocks, extent.blocks));
        }
        for run in &extent.runs {
            let transactions = self.runs.count(*run)?;
            // A run that was merged meanwhile may be half removed by now. Its entries were counted before the merge.
            let counts = |extent: Arc<Extent>| extent.runs.contains(run);
            if transactions != run.entries && self.extent().is_some_and(counts) {
                return Err(wrong_count(
                    "transactions in one run",
                    transactions,
                    run.entries,
                ));
            }
        }
        Ok(())
    }

    /// The height of the block with this hash.
    pub fn block_height(&self, block_hash: &Hash) -> Result<Option<Height>> {
        guarded(&self.path, || {
            let value = self.blocks.get(block_hash.as_bytes())?;
            value.map(|value| read_height(&value)).transpose()
        })
    }

    /// The position of the transaction with this id.
    pub fn transaction(&self, id: &Hash) -> Result<Option<TxLocation>> {
        let search = |runs: &[Run]| {
            // Newer runs first, because newer transactions are requested more often.
            let mut found = runs.iter().rev().map(|run| self.runs.get(*run, id));
            found.find_map(Result::transpose).transpose()
        };
        self.search_runs(search, Option::is_some)
    }

    /// The block whose hash starts with `prefix`.
    pub fn find_block(&self, prefix: &HashPrefix) -> Result<PrefixMatch<Height>> {
        guarded(&self.path, || {
            let mut found = PrefixMatch::None;
            for entry in self.blocks.range(prefix.lowest()..) {
                let (hash, height) = entry?;
                if !prefix.matches_bytes(&hash) {
                    break;
                }
                found = found.combine(PrefixMatch::One(read_hash(&hash)?, read_height(&height)?));
            }
            Ok(found)
        })
    }

    /// The transaction whose id starts with `prefix`.
    pub fn find_transaction(&self, prefix: &HashPrefix) -> Result<PrefixMatch<TxLocation>> {
        let search = |runs: &[Run]| {
            let mut found = runs.iter().map(|run| self.runs.find(*run, prefix));
            found.try_fold(PrefixMatch::None, |all, one| Ok(all.combine(one?)))
        };
        self.search_runs(search, |_| false)
    }

    /// Up to `limit` transactions whose ids begin with `prefix`, from the id `start` on, in the order of their ids.
    pub fn list_transactions(
        &self,
        prefix: &[u8],
        start: &Hash,
        limit: usize,
    ) -> Result<Vec<(Hash, TxLocation)>> {
        let search = |runs: &[Run]| {
            let mut found = Vec::new();
            for run in runs {
                found.extend(self.runs.list(*run, prefix, start, limit)?);
            }
            found.sort_unstable_by_key(|(id, _)| *id);
            found.truncate(limit);
            Ok(found)
        };
        self.search_runs(search, |_| false)
    }

    /// Writes cached data to disk. sled also does this by itself twice a second.
    pub fn flush(&self) -> Result<()> {
        guarded(&self.path, || self.db.flush().map(|_| ()))
    }
}

impl<T> PrefixMatch<T> {
    /// Combines the matches of two searches.
    fn combine(self, other: Self) -> Self {
        match (self, other) {
            (Self::None, found) | (found, Self::None) => found,
            _ => Self::Many,
        }
    }
}

fn read_height(bytes: &[u8]) -> sled::Result<Height> {
    let bytes = bytes
        .try_into()
        .map_err(|_| unsupported("an entry has the wrong length"))?;
    Ok(Height(u64::from_be_bytes(bytes)))
}

fn read_hash(bytes: &[u8]) -> sled::Result<Hash> {
    let bytes = bytes
        .try_into()
        .map_err(|_| unsupported("a key has the wrong length"))?;
    Ok(Hash(bytes))
}

fn wrong_count(what: &str, found: u64, expected: u64) -> sled::Error {
    sled::Error::ReportableBug(format!("it has {found} {what}, expected {expected}"))
}

fn unsupported(what: &str) -> sled::Error {
    sled::Error::Unsupported(what.to_owned())
}
