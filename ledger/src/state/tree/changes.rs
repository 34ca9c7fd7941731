//! Iterates over the differences between two trees, in time proportional to their number.
//!
//! Two versions of a tree share most of their nodes. Shared nodes, and nodes with equal hashes, are skipped without looking
//! inside.

use super::node::{Loaded, Subtree};
use super::page::Page;
use super::place::{Place, bit, first_difference};
use super::walk::Iter;
use super::{EntryRef, Tree};
use std::iter::Peekable;

/// A place at which two trees differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference<'a> {
    pub place: Place,
    pub old: Option<EntryRef<'a>>,
    pub new: Option<EntryRef<'a>>,
}

impl Tree {
    /// The differences from this tree to `new`, sorted by place. For trees that may not fit into
    /// memory, see [`Self::differing_parts`].
    pub fn changes<'a>(&'a self, new: &'a Self) -> Changes<'a> {
        Changes {
            pending: vec![(self.top.as_ref(), new.top.as_ref())],
            comparison: None,
        }
    }
}

/// An iterator over the differences between two trees, sorted by place.
pub struct Changes<'a> {
    /// Pairs still to compare, the next one last. The places of the pairs do not overlap.
    pending: Vec<(Option<&'a Subtree>, Option<&'a Subtree>)>,
    /// The pair that is being compared entry by entry.
    comparison: Option<Comparison<'a>>,
}

/// Two sequences of entries that are being compared.
#[expect(clippy::large_enum_variant, reason = "there is one at a time")]
enum Comparison<'a> {
    /// Two pages, which is by far the most common case. Their entries are compared by hash, without looking at keys and values.
    Pages(PageCursor<'a>, PageCursor<'a>),
    /// Two subtrees of any other kind.
    Entries(Peekable<Iter<'a>>, Peekable<Iter<'a>>),
}

/// The rest of a page.
struct PageCursor<'a> {
    page: &'a Page,
    next: usize,
}

impl<'a> Iterator for Changes<'a> {
    type Item = Difference<'a>;

    fn next(&mut self) -> Option<Difference<'a>> {
        loop {
            if let Some(comparison) = &mut self.comparison {
                let difference = match comparison {
                    Comparison::Pages(old, new) => next_page_difference(old, new),
                    Comparison::Entries(old, new) => next_entry_difference(old, new),
                };
                if difference.is_some() {
                    return difference;
                }
                self.comparison = None;
            }
            let (old, new) = self.pending.pop()?;
            self.compare(old, new);
        }
    }
}

impl<'a> Changes<'a> {
    /// Splits a pair into smaller ones, or starts to compare it entry by entry.
    fn compare(&mut self, old: Option<&'a Subtree>, new: Option<&'a Subtree>) {
        let (Some(a), Some(b)) = (old, new) else {
            self.compare_entries(old, new);
            return;
        };
        if a.is_same_node(b) || a.sum.hash == b.sum.hash {
            return;
        }
        let (x, y) = match (a.node.loaded(), b.node.loaded()) {
            (Loaded::Inner(x), Loaded::Inner(y)) => (x, y),
            (Loaded::Page(x), Loaded::Page(y)) => {
                self.comparison = Some(Comparison::Pages(PageCursor::of(x), PageCursor::of(y)));
                return;
            }
            // All entries of the larger subtree are differences, except those of one page, so it may be read completely.
            _ => {
                self.compare_entries(old, new);
                return;
            }
        };
        let first_difference_bit = first_difference(&x.prefix, &y.prefix);
        if first_difference_bit < x.bit.min(y.bit) {
            // The left one comes next, so it is pushed last.
            let (old, new) = ((old, None), (None, new));
            let old_is_right = bit(&x.prefix, first_difference_bit);
            self.pending
                .extend(if old_is_right { [old, new] } else { [new, old] });
        } else if x.bit == y.bit {
            let right = (Some(&x.right), Some(&y.right));
            self.pending.extend([right, (Some(&x.left), Some(&y.left))]);
        } else if x.bit < y.bit {
            let in_right = bit(&y.prefix, x.bit);
            let with = |side| if side == in_right { new } else { None };
            let right = (Some(&x.right), with(true));
            self.pending.extend([right, (Some(&x.left), with(false))]);
        } else {
            let in_right = bit(&x.prefix, y.bit);
            let with = |side| if side == in_right { old } else { None };
            let right = (with(true), Some(&y.right));
            self.pending.extend([right, (with(false), Some(&y.left))]);
        }
    }

    fn compare_entries(&mut self, old: Option<&'a Subtree>, new: Option<&'a Subtree>) {
        let (old, new) = (Iter::over(old), Iter::over(new));
        self.comparison = Some(Comparison::Entries(old.peekable(), new.peekable()));
    }
}

impl<'a> PageCursor<'a> {
    fn of(page: &'a Page) -> Self {
        Self { page, next: 0 }
    }

    fn place(&self) -> Option<&'a [u8; 32]> {
        self.page.places().get(self.next)
    }

    fn hash(&self) -> Option<&'a [u8; 32]> {
        self.page.hashes().get(self.next)
    }

    fn next_entry(&mut self) -> EntryRef<'a> {
        self.next += 1;
        self.page.entry(self.next - 1)
    }
}

/// The next difference between two pages.
fn next_page_difference<'a>(
    old: &mut PageCursor<'a>,
    new: &mut PageCursor<'a>,
) -> Option<Difference<'a>> {
    loop {
        let (in_old, in_new) = match (old.place(), new.place()) {
            (Some(a), Some(b)) => (a <= b, b <= a),
            (None, None) => return None,
            (a, b) => (a.is_some(), b.is_some()),
        };
        if in_old && in_new && old.hash() == new.hash() {
            old.next += 1;
            new.next += 1;
            continue;
        }
        let old = in_old.then(|| old.next_entry());
        let new = in_new.then(|| new.next_entry());
        let place = old.or(new)?.place;
        return Some(Difference { place, old, new });
    }
}

/// The next difference between two sequences of entries.
fn next_entry_difference<'a>(
    old: &mut Peekable<Iter<'a>>,
    new: &mut Peekable<Iter<'a>>,
) -> Option<Difference<'a>> {
    loop {
        let place = match (old.peek(), new.peek()) {
            (Some(a), Some(b)) => a.place.min(b.place),
            (Some(one), None) | (None, Some(one)) => one.place,
            (None, None) => return None,
        };
        let old = old.next_if(|entry| entry.place == place);
        let new = new.next_if(|entry| entry.place == place);
        if old != new {
            return Some(Difference { place, old, new });
        }
    }
}
