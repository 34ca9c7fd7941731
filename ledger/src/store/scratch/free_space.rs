//! Finds room in the scratch file. Freed space is joined with its neighbours and used again, and
//! nothing is ever moved.

use super::padded;
use crate::scratch::Extent;
use std::collections::{BTreeMap, BTreeSet};

/// The gaps in a file. No two touch, and none touches the end.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct FreeSpace {
    end: u64,
    by_offset: BTreeMap<u64, u64>,
    by_len: BTreeSet<(u64, u64)>,
}

impl FreeSpace {
    /// The gaps between these extents. `None` if two overlap.
    pub fn around(taken: impl Iterator<Item = Extent>) -> Option<Self> {
        let mut taken = Vec::from_iter(taken.map(|extent| (extent.offset, padded(extent.len))));
        taken.sort_unstable();
        let mut space = Self::default();
        for (offset, len) in taken {
            if let gap @ 1.. = offset.checked_sub(space.end)? {
                space.insert(space.end, gap);
            }
            space.end = offset.checked_add(len)?;
        }
        Some(space)
    }

    pub const fn end(&self) -> u64 {
        self.end
    }

    /// Takes `len` bytes from the smallest gap that has them, or at the end. Returns their offset.
    pub fn take(&mut self, len: u64) -> u64 {
        let Some(&(gap, offset)) = self.by_len.range((len, 0)..).next() else {
            self.end += len;
            return self.end - len;
        };
        self.remove(offset);
        if gap > len {
            self.insert(offset + len, gap - len);
        }
        offset
    }

    pub fn give_back(&mut self, mut offset: u64, mut len: u64) {
        len += self.remove(offset + len);
        if let Some((&before, &gap)) = self.by_offset.range(..offset).next_back()
            && before + gap == offset
        {
            (offset, len) = (before, len + self.remove(before));
        }
        match offset + len == self.end {
            true => self.end = offset,
            false => self.insert(offset, len),
        }
    }

    fn insert(&mut self, offset: u64, len: u64) {
        self.by_offset.insert(offset, len);
        self.by_len.insert((len, offset));
    }

    /// Removes the gap that begins at `offset`. Returns its length, or 0.
    fn remove(&mut self, offset: u64) -> u64 {
        let len = self.by_offset.remove(&offset).unwrap_or_default();
        self.by_len.remove(&(len, offset));
        len
    }
}
