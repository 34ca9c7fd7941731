//! Single entries that stay in memory without their pieces. A [long transaction](crate::state::long)
//! reads thousands of them again in each step, and their
//! pieces would take a hundred times as much.
//!
//! A piece never changes, and no other gets its id. So a kept entry is never out of date.

use crate::state::tree::{EntryRef, Place};
use hashlink::LruCache;
use std::sync::Arc;

/// The memory of a kept entry besides its key and its value.
const OVERHEAD_BYTES: usize = 192;

/// A key and a value, or the knowledge that a place has none.
#[derive(Clone)]
pub(in crate::state::tree) struct KeptEntry(Option<Arc<[Vec<u8>; 2]>>);

impl KeptEntry {
    pub fn entry(&self, place: Place) -> Option<EntryRef<'_>> {
        let [key, value] = self.0.as_deref()?;
        Some(EntryRef { place, key, value })
    }

    fn bytes(&self) -> u64 {
        let parts = self.0.as_deref().into_iter().flatten();
        (OVERHEAD_BYTES + parts.map(Vec::len).sum::<usize>()) as u64
    }
}

pub(super) struct KeptEntries {
    /// By piece and place.
    entries: LruCache<(u64, Place), KeptEntry>,
    bytes: u64,
    bytes_max: u64,
}

impl KeptEntries {
    pub fn new(bytes_max: u64) -> Self {
        Self {
            entries: LruCache::new_unbounded(),
            bytes: 0,
            bytes_max,
        }
    }

    pub fn get(&mut self, piece: u64, place: &Place) -> Option<KeptEntry> {
        self.entries.get(&(piece, *place)).cloned()
    }

    pub fn insert(&mut self, piece: u64, place: &Place, entry: Option<EntryRef<'_>>) -> KeptEntry {
        let kept = KeptEntry(entry.map(|entry| Arc::new([entry.key.into(), entry.value.into()])));
        if self.entries.insert((piece, *place), kept.clone()).is_none() {
            self.bytes += kept.bytes();
        }
        while self.bytes > self.bytes_max
            && let Some((_, oldest)) = self.entries.remove_lru()
        {
            self.bytes -= oldest.bytes();
        }
        kept
    }
}
