//! Iterates over entries in the order of their places, finds the subtree below a prefix, and cuts a tree into subtrees of limited
//! size.

use super::node::{InnerNode, Loaded, Subtree};
use super::page::{Page, Slot};
use super::place::{Place, Prefix, bit};
use super::{EntryRef, Part, Tree};
use std::ops::Range;

impl Tree {
    /// All entries, sorted by place. For a tree that may not fit into memory, see [`Self::scan`].
    pub fn iter(&self) -> Iter<'_> {
        Iter::over(self.top.as_ref())
    }

    /// Everything below `prefix`; `None` if there is nothing. The prefix of the result may be longer.
    pub fn subtree(&self, prefix: &Prefix) -> Option<Subtree> {
        self.top.as_ref()?.below(prefix)
    }

    /// Whether [`Self::subtree`] finds anything. This copies and hashes nothing.
    pub(crate) fn has_any(&self, prefix: &Prefix) -> bool {
        self.top.as_ref().is_some_and(|top| top.has_any(prefix))
    }

    /// Cuts the tree into the largest subtrees with at most `bytes_max` bytes, sorted by place. A single larger entry is a
    /// subtree of its own.
    ///
    /// The result depends only on the content. The cost is a few steps for each subtree.
    pub fn split_by_size(&self, bytes_max: u64) -> Vec<Subtree> {
        let mut subtrees = Vec::new();
        let mut pending = Vec::from_iter(self.top.clone());
        while let Some(subtree) = pending.pop() {
            if subtree.sum.totals.bytes <= bytes_max {
                subtrees.push(subtree);
            } else if let Some((left, right)) = subtree.children() {
                pending.extend([right, left]);
            } else {
                subtrees.push(subtree);
            }
        }
        subtrees
    }
}

impl Subtree {
    fn below(&self, prefix: &Prefix) -> Option<Self> {
        if self.split_bit() >= prefix.bit_count() {
            let inside = prefix.contains(&Place(*self.leading_bits()));
            return inside.then(|| self.clone());
        }
        match self.opened().node.loaded() {
            Loaded::Inner(inner) => inner.child(bit(&prefix.bits().0, inner.bit)).below(prefix),
            Loaded::Page(page) => {
                let inside = |slot: &Slot<'_>| prefix.contains(&Place(*slot.place));
                let slots: Vec<Slot<'_>> = page.slots().filter(inside).collect();
                (!slots.is_empty()).then(|| Self::from_page(Page::pack(&slots)))
            }
        }
    }

    fn has_any(&self, prefix: &Prefix) -> bool {
        if self.split_bit() >= prefix.bit_count() {
            return prefix.contains(&Place(*self.leading_bits()));
        }
        if self.first_difference(&prefix.bits().0) < self.split_bit() {
            return false;
        }
        // Each transaction asks this, so the piece belongs into the cache.
        if let Some(InnerNode::Piece(piece)) = self.inner_node() {
            return piece.memory.0.get(piece).has_any(prefix);
        }
        match self.opened().node.loaded() {
            Loaded::Inner(inner) => inner
                .child(bit(&prefix.bits().0, inner.bit))
                .has_any(prefix),
            Loaded::Page(page) => page
                .slots()
                .any(|slot| prefix.contains(&Place(*slot.place))),
        }
    }

    /// All entries, sorted by place.
    pub fn iter(&self) -> Iter<'_> {
        Iter::over(Some(self))
    }

    /// Splits the subtree into `count` parts, sorted by place, by splitting the largest part again and again. If it has fewer
    /// entries, each entry is a part. The parts fold to the subtree's hash.
    ///
    /// Two nodes use this to find where their states differ. They start at the root and need a few messages for each difference.
    pub fn parts(&self, count: usize) -> Vec<Part> {
        let mut subtrees = vec![self.clone()];
        while subtrees.len() < count
            && let Some((at, largest)) = subtrees
                .iter()
                .enumerate()
                .max_by_key(|(_, subtree)| subtree.totals().entries)
            && let Some((left, right)) = largest.children()
        {
            subtrees.splice(at..=at, [left, right]);
        }
        subtrees.iter().map(Self::part).collect()
    }
}

/// An iterator over entries, sorted by place.
pub struct Iter<'a> {
    /// The subtrees still to visit, the next one last.
    pending: Vec<&'a Subtree>,
    page: Option<(&'a Page, Range<usize>)>,
}

impl<'a> Iter<'a> {
    pub(super) fn over(subtree: Option<&'a Subtree>) -> Self {
        Self {
            pending: Vec::from_iter(subtree),
            page: None,
        }
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = EntryRef<'a>;

    fn next(&mut self) -> Option<EntryRef<'a>> {
        loop {
            if let Some((page, range)) = &mut self.page
                && let Some(index) = range.next()
            {
                return Some(page.entry(index));
            }
            match self.pending.pop()?.node.loaded() {
                Loaded::Page(page) => self.page = Some((page, 0..page.len())),
                Loaded::Inner(inner) => {
                    self.pending.extend([&inner.right, &inner.left]);
                }
            }
        }
    }
}

impl<'a> IntoIterator for &'a Tree {
    type Item = EntryRef<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

impl<'a> IntoIterator for &'a Subtree {
    type Item = EntryRef<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}
