//! Reads trees of any size within their [budget](super::memory).

use super::node::{InnerNode, Node, PartSource, Piece, Storage, Subtree};
use super::place::{Place, bit, first_difference};
use super::summary::PIECE_BYTES_MAX;
use super::{EntryRef, Part, Tree};
use super::{page::PAGE_BYTES_MAX, prefetch};
use crate::hash::Hash;
use std::{borrow::Cow, sync::Arc};

/// The most bytes of a tree that a scan or a comparison has in memory at a time.
const SCANNED_BYTES_MAX: u64 = 256 << 10;
/// The most reads that a [prefetch](Tree::prefetch) has waiting for the disk.
const PREFETCH_DEPTH: usize = 16;
/// A tree with fewer entries stays in the processor's cache.
const PREPARED_ENTRIES_MIN: u64 = 2048;

impl Tree {
    /// Calls `f` with the entry at `place`, if there is one.
    pub fn read<T>(&self, place: &Place, f: impl FnOnce(Option<EntryRef<'_>>) -> T) -> T {
        match &self.top {
            Some(top) => top.read(place, f),
            None => f(None),
        }
    }

    pub fn contains(&self, place: &Place) -> bool {
        self.read(place, |entry| entry.is_some())
    }

    /// The hash of the piece that the path of a place leads to, whether or not this tree is cut,
    /// and how often it counts: twice if it is one entry that is larger than other pieces.
    pub(crate) fn piece_of(&self, place: &Place) -> Option<(Hash, usize)> {
        let mut subtree = self.top.as_ref()?;
        while subtree.totals().memory_bytes() > PIECE_BYTES_MAX {
            subtree = match subtree.inner_node() {
                Some(InnerNode::Loaded(inner)) => inner.child(bit(&place.0, inner.bit)),
                Some(InnerNode::Deferred(deferred)) => deferred.subtree(),
                // Only with a single entry is a piece or a page this large.
                Some(InnerNode::Piece(_)) | None => return Some((subtree.hash(), 2)),
            };
        }
        Some((subtree.hash(), 1))
    }

    /// Begins to fetch the piece of a place from disk, if it is there.
    pub fn read_ahead(&self, place: &Place) {
        if let Some(piece) = self.stored_piece(place) {
            piece.memory.0.read_ahead(piece.id);
        }
    }

    pub(crate) fn gains_from_preparing(&self) -> bool {
        self.totals().entries >= PREPARED_ENTRIES_MIN || self.is_cold()
    }

    /// Prepares to read about a hundred places. It goes down one level for all of them at a time, so
    /// that the processor waits for many nodes at once, and the disk for many pieces.
    pub(crate) fn prepare_reads(&self, places: impl Iterator<Item = Place>) {
        let Some(top) = self.top.as_ref().filter(|_| self.gains_from_preparing()) else {
            return;
        };
        let mut paths = Vec::from_iter(places.map(|place| (place, top)));
        while !paths.is_empty() {
            paths.retain_mut(|(place, subtree)| {
                *subtree = match subtree.inner_node() {
                    Some(InnerNode::Loaded(inner)) => inner.child(bit(&place.0, inner.bit)),
                    Some(InnerNode::Deferred(part)) if part.is_loaded() => part.subtree(),
                    Some(InnerNode::Piece(piece)) => {
                        piece.memory.0.read_ahead(piece.id);
                        return false;
                    }
                    Some(InnerNode::Deferred(_)) | None => return false,
                };
                match &subtree.node {
                    Node::Inner(inner) => prefetch::value(&**inner),
                    Node::Page(page) => page.prefetch(subtree.totals().bytes <= PAGE_BYTES_MAX),
                }
                true
            });
        }
    }

    /// Like [`Self::read_ahead`] for a later block. It keeps the disk's queue short, because the reads
    /// of the running block wait behind it.
    pub(crate) fn prefetch(&self, places: impl Iterator<Item = Place>) {
        let pieces = places.filter_map(|place| self.stored_piece(&place));
        let fetched = pieces.filter(|piece| piece.memory.0.read_ahead(piece.id));
        for (piece, count) in fetched.zip(1_usize..) {
            if count.is_multiple_of(PREFETCH_DEPTH) {
                // Waiting for this read lets the disk finish the earlier ones.
                piece.memory.0.peek(piece);
            }
        }
    }

    fn stored_piece(&self, place: &Place) -> Option<&Piece> {
        let mut subtree = self.top.as_ref()?;
        loop {
            subtree = match subtree.inner_node()? {
                InnerNode::Loaded(inner) => inner.child(bit(&place.0, inner.bit)),
                InnerNode::Deferred(deferred) => deferred.subtree(),
                InnerNode::Piece(piece) => return Some(piece),
            };
        }
    }

    /// The same tree. What is read through it stays in memory only as long as the result.
    #[must_use]
    pub fn view(&self) -> Self {
        let top = self.top.as_ref().map(Subtree::view);
        Self { top }
    }

    /// The same tree, independent of the files that it came from. `None` unless all of its entries
    /// are in memory. This loads nothing.
    pub fn detached(&self) -> Option<Self> {
        match &self.top {
            Some(top) => Some(detached(top)?.into_owned().into()),
            None => Some(Self::default()),
        }
    }

    /// The whole tree as small [views](Self::view), sorted by place.
    pub fn scan(&self) -> impl Iterator<Item = Self> + use<> {
        Self::default().differing_parts(self).map(|(_, part)| part)
    }

    /// Pairs of small [views](Self::view) of this tree and of `new`, sorted by place. Their
    /// [changes](Self::changes) together are those of the two trees.
    pub fn differing_parts(&self, new: &Self) -> impl Iterator<Item = (Self, Self)> + use<> {
        let mut pending = vec![[self.top.clone(), new.top.clone()]];
        std::iter::from_fn(move || {
            loop {
                let pair = pending.pop()?;
                let [old, new] = pair.each_ref().map(|side| side.as_ref().map(Subtree::hash));
                if old == new {
                    continue;
                }
                if pair.iter().flatten().all(is_small) {
                    let [old, new] = pair.map(|top| Self { top }.view());
                    return Some((old, new));
                }
                let at = first_split(&pair);
                let [old, new] = pair.map(|side| halves(side, at));
                pending.extend([[old.1, new.1], [old.0, new.0]]);
            }
        })
    }
}

/// Borrows a subtree that has no deferred part.
fn detached(subtree: &Subtree) -> Option<Cow<'_, Subtree>> {
    let inner = match subtree.inner_node() {
        None => return Some(Cow::Borrowed(subtree)),
        Some(InnerNode::Loaded(inner)) => inner,
        Some(InnerNode::Deferred(part)) if part.is_loaded() => {
            return Some(Cow::Owned(detached(part.subtree())?.into_owned()));
        }
        Some(InnerNode::Deferred(_) | InnerNode::Piece(_)) => return None,
    };
    match (detached(&inner.left)?, detached(&inner.right)?) {
        (Cow::Borrowed(_), Cow::Borrowed(_)) => Some(Cow::Borrowed(subtree)),
        (left, right) => {
            let mut copy = Subtree::from_children(
                inner.bit,
                &inner.prefix,
                left.into_owned(),
                right.into_owned(),
            );
            copy.sum = subtree.sum;
            Some(Cow::Owned(copy))
        }
    }
}

fn is_small(subtree: &Subtree) -> bool {
    let totals = subtree.totals();
    totals.entries == 1 || totals.bytes <= SCANNED_BYTES_MAX
}

/// The first bit in which any two places of the subtrees differ.
fn first_split(pair: &[Option<Subtree>; 2]) -> u16 {
    let between = match pair {
        [Some(a), Some(b)] => first_difference(a.leading_bits(), b.leading_bits()),
        _ => u16::MAX,
    };
    let within = pair.iter().flatten().map(Subtree::split_bit);
    within.fold(between, u16::min)
}

/// The entries without bit `at`, and those with it. All share the bits before.
fn halves(subtree: Option<Subtree>, at: u16) -> (Option<Subtree>, Option<Subtree>) {
    match subtree {
        Some(subtree) if subtree.split_bit() == at => subtree.children().unzip(),
        Some(subtree) if bit(subtree.leading_bits(), at) => (None, Some(subtree)),
        left => (left, None),
    }
}

impl Subtree {
    /// The same subtree. What is read through it stays in memory only as long as the result.
    #[must_use]
    pub fn view(&self) -> Self {
        match self.storage() {
            Storage::Memory => self.clone(),
            _ => Self::defer(self.part(), Arc::new(Viewed(self.clone())), None),
        }
    }
}

/// A view copies a node when it is first read, and so owns the pieces that it has met.
struct Viewed(Subtree);

impl PartSource for Viewed {
    fn load(&self, _: &Part, _: &dyn Fn() -> bool) -> Option<Subtree> {
        let opened = self.0.opened();
        let Some(inner) = opened.inner().filter(|i| i.storage != Storage::Memory) else {
            return Some(opened.into_owned());
        };
        let (left, right) = (inner.left.view(), inner.right.view());
        let mut copy = Subtree::from_children(inner.bit, &inner.prefix, left, right);
        copy.sum = opened.sum;
        Some(copy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_is_detached_from_its_source_once_all_parts_are_loaded() {
        let entry = |number| EntryRef {
            place: Place([number; 32]),
            key: b"key",
            value: b"value",
        };
        let whole = Tree::build((0..=u8::MAX).map(entry)).unwrap();
        let (left, right) = whole.top().unwrap().children().unwrap();
        let source: Arc<dyn PartSource> = Arc::new(Viewed(right.clone()));
        let deferred = Subtree::deferred(right.part(), Arc::clone(&source)).unwrap();
        let tree = Tree::join(&[left, deferred]).unwrap();
        assert!(tree.detached().is_none());

        assert!(tree.contains(&Place([200; 32])));
        let detached = tree.detached().unwrap();
        drop(tree);
        assert_eq!(Arc::strong_count(&source), 1);
        assert_eq!(detached.root(), whole.root());
        assert_eq!(detached.top().unwrap().audit(), Ok(()));
    }
}
