//! Finds the places in blocks where a key occurs. An index is derived from the block log, and
//! nothing durable depends on it.
//!
//! It is partitioned by height. The newest blocks are in the *open* partition, a small sled
//! database that is also kept in memory (`open`). When it is full, its entries become a *sealed*
//! partition: a sorted file that never changes (`sealed`). So a start reads one header for each
//! file, whatever the age of the chain, and pruning deletes whole files. [`Index::merge`] keeps
//! their number small (`merge`).
//!
//! At its start, the owner checks that the log has [`Index::last_block`]. If not, the index belongs
//! to another log or is ahead of it, and [`Index::clear`] empties it. Then
//! [`Index::append_blocks`] adds the blocks of the log above it, and [`Index::prepend_blocks`] those
//! below [`Index::from`].
//!
//! # Crashes and damage
//! The indexed blocks never have a gap. A partition that is missing or damaged takes all older ones
//! with it, so [`Index::from`] rises, and the owner adds their blocks again. Damage is found when a
//! page is read. It is an error, and never taken for a key that does not occur.

mod entry;
mod filter;
mod folder;
mod merge;
mod open;
mod sealed;
mod sled_guard;

pub use entry::{BlockEntry, IndexEntry, IndexKey};
pub use folder::IndexFolder;
#[cfg(test)]
pub(super) use sled_guard::open_sled;

use super::{Result, StoreError, disk};
use crate::{hash::Hash, units::Height};
use entry::{Extent, Span};
use open::OpenPartition;
use sealed::Partition;
use std::{
    cmp::Reverse,
    io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// The open partition is sealed when it has this many entries or blocks.
pub const OPEN_ENTRIES_MAX: usize = 1 << 14;
/// The most bytes that a merge may write. It needs that much free space for a moment.
pub const PARTITION_BYTES_MAX: u64 = 4 << 30;
/// The folder of the sealed partitions, in that of the index.
pub const SEALED_FOLDER: &str = "sealed";
/// The version of the encoding of the entries. An older index is rebuilt, a newer one refused.
const FORMAT_VERSION: u32 = 4;

const META: &str = "meta";
const KEY_VERSION: &str = "version";

/// An index on disk. Clones share it.
#[derive(Clone, Debug)]
pub struct Index(Arc<IndexFiles>);

#[derive(Debug)]
struct IndexFiles {
    sealed_dir: PathBuf,
    open: OpenPartition,
    /// Replaced whole, so a lookup never waits for a writer, which has a low priority.
    partitions: Mutex<Arc<Partitions>>,
    writing: Mutex<()>,
}

#[derive(Clone, Debug, Default)]
struct Partitions {
    /// Oldest first.
    sealed: Vec<Arc<Partition>>,
    /// `None` in an empty index. After sealing it has no blocks: it begins above its last one.
    open_span: Option<Span>,
    open_entries: Arc<[IndexEntry]>,
}

impl Partitions {
    fn from(&self) -> Option<Height> {
        let oldest = self.sealed.first().map(|partition| *partition.span());
        oldest.or(self.open_span).map(|span| span.first)
    }

    /// Adds the newest sealed partition, and leaves the open one empty.
    fn push(&mut self, sealed: Partition) {
        let span = *sealed.span();
        let first = span.last.next();
        self.open_span = Some(Span { first, ..span });
        self.open_entries = Arc::default();
        self.sealed.push(Arc::new(sealed));
    }
}

impl Index {
    /// Opens the index in a folder. Creates the folder if it is missing, and never renames it.
    ///
    /// What is damaged or has an older format is deleted. Fails if the format is a newer one, if
    /// another process uses the index, or if the disk cannot be read or written.
    pub fn open(folder: impl Into<IndexFolder>) -> Result<Self> {
        let (open, content) = OpenPartition::open(folder.into())?;
        let sealed_dir = open.path().join(SEALED_FOLDER);
        let mut partitions = Partitions::default();
        for partition in open_sealed(&sealed_dir)? {
            partitions.push(partition);
        }
        let next = partitions.open_span.map(|span| span.first);
        match content {
            Some((extent, entries)) if next.is_none_or(|next| next == extent.span.first) => {
                partitions.open_span = Some(extent.span);
                partitions.open_entries = entries.into();
            }
            _ => open.clear()?,
        }
        Ok(Self(Arc::new(IndexFiles {
            sealed_dir,
            open,
            partitions: Mutex::new(Arc::new(partitions)),
            writing: Mutex::default(),
        })))
    }

    /// The lowest indexed height. There is no gap up to [`Index::up_to`].
    pub fn from(&self) -> Option<Height> {
        self.partitions().from()
    }

    /// The highest indexed height.
    pub fn up_to(&self) -> Option<Height> {
        self.last_block().map(|(height, _)| height)
    }

    /// The height and the hash of the highest indexed block.
    pub fn last_block(&self) -> Option<(Height, Hash)> {
        let span = self.partitions().open_span?;
        Some((span.last, span.last_hash))
    }

    pub fn bytes(&self) -> Result<u64> {
        let sealed: u64 = self.partitions().sealed.iter().map(|p| p.bytes()).sum();
        Ok(sealed + self.0.open.bytes()?)
    }

    /// Up to `limit` entries in `range`. Those of one key come from new to old.
    pub fn find(
        &self,
        range: &RangeInclusive<IndexEntry>,
        limit: usize,
    ) -> Result<Vec<IndexEntry>> {
        let partitions = self.partitions();
        let open = sealed::highest_in(&partitions.open_entries, range);
        let mut found: Vec<IndexEntry> = open.take(limit).collect();
        for partition in partitions.sealed.iter().rev() {
            if found.len() == limit {
                break;
            }
            found.extend(self.drop_if_damaged(partition.find(range, limit - found.len()))?);
        }
        Ok(found)
    }

    /// Adds consecutive blocks. Ignores those up to [`Index::up_to`]. If the others do not follow
    /// it directly, the log was pruned past the index, which then begins anew with them.
    pub fn append_blocks<'a>(
        &self,
        blocks: impl IntoIterator<Item = &'a BlockEntry>,
    ) -> Result<()> {
        let writing = self.lock_writes();
        let up_to = self.up_to();
        let new = blocks
            .into_iter()
            .filter(|block| Some(block.height) > up_to);
        let Some((added, new)) = Span::with_entries(&new.collect::<Vec<_>>()) else {
            return Ok(());
        };
        if up_to.is_some_and(|up_to| up_to.next() != added.first) {
            self.remove(Height(u64::MAX), &writing)?;
        }
        let mut partitions = Partitions::clone(&self.partitions());
        let first = partitions.open_span.map_or(added.first, |span| span.first);
        let span = Span { first, ..added };
        let mut entries = [&partitions.open_entries, &new[..]].concat();
        // This sort merges two sorted halves in linear time.
        entries.sort();
        if entries.len() < OPEN_ENTRIES_MAX && span.blocks() < OPEN_ENTRIES_MAX as u64 {
            let extent = Extent {
                span,
                entries: entries.len() as u64,
            };
            self.0.open.add(added.first, &new, &extent)?;
            (partitions.open_span, partitions.open_entries) = (Some(span), entries.into());
        } else {
            let entries = entries.into_iter().map(Ok);
            partitions.push(Partition::write(&self.0.sealed_dir, span, entries)?);
            self.0.open.clear()?;
        }
        self.publish(partitions, &writing);
        Ok(())
    }

    /// Adds consecutive blocks that end directly below [`Index::from`]. Ignores those from that
    /// height on, and all of them if there is a gap. Each call writes a file.
    pub fn prepend_blocks<'a>(
        &self,
        blocks: impl IntoIterator<Item = &'a BlockEntry>,
    ) -> Result<()> {
        let writing = self.lock_writes();
        let mut partitions = Partitions::clone(&self.partitions());
        let from = partitions.from();
        let new = blocks.into_iter().filter(|block| Some(block.height) < from);
        let new = Span::with_entries(&new.collect::<Vec<_>>());
        if let Some((span, entries)) = new.filter(|(span, _)| Some(span.last.next()) == from) {
            let entries = entries.into_iter().map(Ok);
            let partition = Partition::write(&self.0.sealed_dir, span, entries)?;
            partitions.sealed.insert(0, Arc::new(partition));
            self.publish(partitions, &writing);
        }
        Ok(())
    }

    /// Deletes the partitions whose blocks are all below `first`.
    pub fn remove_below(&self, first: Height) -> Result<()> {
        let partitions = self.partitions();
        let oldest = partitions.sealed.first().map(|partition| *partition.span());
        match oldest.or(partitions.open_span) {
            Some(span) if span.last < first => self.remove(first, &self.lock_writes()),
            _ => Ok(()),
        }
    }

    pub fn clear(&self) -> Result<()> {
        self.remove(Height(u64::MAX), &self.lock_writes())?;
        // Entries of another log must not come back after a crash.
        disk::fsync_dir(&self.0.sealed_dir)?;
        self.flush()
    }

    fn remove(&self, first: Height, writing: &MutexGuard<'_, ()>) -> Result<()> {
        let mut partitions = Partitions::clone(&self.partitions());
        let count = partitions.sealed.partition_point(|p| p.span().last < first);
        let removed: Vec<_> = partitions.sealed.drain(..count).collect();
        let open = partitions.open_span;
        if open.is_some_and(|span| span.last < first && span.first < first) {
            self.0.open.clear()?;
            partitions = Partitions::default();
        }
        self.publish(partitions, writing);
        removed.iter().try_for_each(|p| disk::remove_file(&p.path))
    }

    /// Does one merge that is due, and returns whether there was one. The new partition has no
    /// blocks below `first`, and at most `bytes_max` bytes. Gives up as soon as `is_stopped`.
    ///
    /// Other threads may add blocks meanwhile, but only one may merge.
    pub fn merge(
        &self,
        first: Height,
        bytes_max: u64,
        is_stopped: impl Fn() -> bool,
    ) -> Result<bool> {
        self.remove_below(first)?;
        let before = self.partitions();
        let extents: Vec<Extent> = before.sealed.iter().map(|p| p.extent).collect();
        let entries_max = bytes_max.min(PARTITION_BYTES_MAX) / sealed::ENTRY_BYTES;
        let group =
            merge::choose(&extents, first, entries_max).and_then(|at| before.sealed.get(at));
        let Some(group @ ([oldest, .., newest] | [oldest @ newest])) = group else {
            return Ok(false);
        };
        let first = oldest.span().first.max(first);
        let span = Span {
            first,
            ..*newest.span()
        };
        let stopped = || StoreError::Io {
            doing: "merge",
            path: self.0.sealed_dir.clone(),
            source: io::ErrorKind::Interrupted.into(),
        };
        let written = merge::merged(group.iter().map(|p| p.entries()).collect()).and_then(|all| {
            let all = all.map(|entry| if is_stopped() { Err(stopped()) } else { entry });
            let kept = all.filter(|entry| !entry.as_ref().is_ok_and(|entry| entry.height < first));
            Partition::write(&self.0.sealed_dir, span, kept)
        });
        match self.drop_if_damaged(written) {
            Err(_) if is_stopped() => Ok(false),
            written => self.replace(group, written?).map(|()| true),
        }
    }

    fn replace(&self, group: &[Arc<Partition>], merged: Partition) -> Result<()> {
        let writing = self.lock_writes();
        let mut partitions = Partitions::clone(&self.partitions());
        let is_group = |found: &[Arc<Partition>]| {
            let mut pairs = found.iter().zip(group);
            pairs.all(|(found, wanted)| Arc::ptr_eq(found, wanted))
        };
        let Some(start) = partitions.sealed.windows(group.len()).position(is_group) else {
            // Some of them were deleted meanwhile.
            return disk::remove_file(&merged.path);
        };
        let merged = [Arc::new(merged)];
        partitions.sealed.splice(start..start + group.len(), merged);
        self.publish(partitions, &writing);
        drop(writing);
        group.iter().try_for_each(|p| disk::remove_file(&p.path))
    }

    /// If `result` names a damaged partition, deletes it and all older ones.
    fn drop_if_damaged<T>(&self, result: Result<T>) -> Result<T> {
        if let Err(StoreError::Index { path, .. }) = &result {
            let writing = self.lock_writes();
            if let Some(damaged) = self.partitions().sealed.iter().find(|p| p.path == *path) {
                self.remove(damaged.span().last.next(), &writing)?;
            }
        }
        result
    }

    /// Makes the open partition durable. sled also does this by itself every ten seconds.
    pub fn flush(&self) -> Result<()> {
        self.0.open.flush()
    }

    fn partitions(&self) -> Arc<Partitions> {
        Arc::clone(&lock(&self.0.partitions))
    }

    fn lock_writes(&self) -> MutexGuard<'_, ()> {
        lock(&self.0.writing)
    }

    fn publish(&self, partitions: Partitions, _writing: &MutexGuard<'_, ()>) {
        let new = Arc::new(partitions);
        let old = std::mem::replace(&mut *lock(&self.0.partitions), new);
        // Closing a deleted file frees its space, which takes time. The lock is released by now.
        drop(old);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Opens the newest partitions that have no gap between them, oldest first. Deletes all others:
/// what a crash left of a write or a merge, and what is damaged or lies below a gap.
fn open_sealed(dir: &Path) -> Result<Vec<Partition>> {
    disk::create_dir(dir)?;
    let mut found = Vec::new();
    for name in disk::names(dir)? {
        let path = dir.join(&name);
        if name.ends_with(disk::TEMPORARY_END) {
            disk::remove_file(&path)?;
        } else if name.ends_with(sealed::NAME_END) {
            match Partition::open(path.clone()) {
                Err(StoreError::Index { what, .. }) => {
                    tracing::warn!(file = %path.display(), reason = what, "deleting a part of an index");
                    disk::remove_file(&path)?;
                }
                opened => found.push(opened?),
            }
        }
    }
    found.sort_by_key(|partition| (Reverse(partition.span().last), partition.span().first));
    let mut kept: Vec<Partition> = Vec::new();
    for partition in found {
        let next = partition.span().last.next();
        match kept.last().is_none_or(|above| above.span().first == next) {
            true => kept.push(partition),
            false => disk::remove_file(&partition.path)?,
        }
    }
    kept.reverse();
    Ok(kept)
}
