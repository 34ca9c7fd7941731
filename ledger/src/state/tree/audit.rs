//! Checks a tree in memory against its hashes.
//!
//! A batch trusts the hashes of the nodes that it does not change, so a wrong one would stay unnoticed. This checks
//! the pieces that an earlier process has written, and the trees of tests.

use super::digest;
use super::node::{Loaded, Subtree};
use super::page::{self, PAGE_ENTRIES_MAX, Page, Slot};
use super::place::{Prefix, bit, first_difference, masked};
use super::summary::Summary;

/// The tree in memory does not match its hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the state in memory is damaged below {prefix}")]
pub(crate) struct Damage {
    /// The smallest subtree that does not match its hash.
    pub prefix: Prefix,
}

impl Subtree {
    /// Recomputes the hashes of all entries and inner nodes, and checks that all entries are at the right position.
    pub(crate) fn audit(&self) -> Result<(), Damage> {
        let sound = match self.node.loaded() {
            Loaded::Page(page) => is_sound(page, &self.sum),
            Loaded::Inner(inner) => {
                inner.left.audit()?;
                inner.right.audit()?;
                let (left, right) = (&inner.left, &inner.right);
                let belongs = |child: &Self, right: bool| {
                    let at = first_difference(child.leading_bits(), &inner.prefix);
                    at >= inner.bit
                        && child.split_bit() > inner.bit
                        && bit(child.leading_bits(), inner.bit) == right
                };
                self.sum.hash == digest::inner(inner.bit, &left.sum, &right.sum)
                    && self.sum.totals == left.sum.totals.plus(right.sum.totals)
                    && !page::fits(self.sum.totals)
                    && inner.prefix == masked(&inner.prefix, inner.bit)
                    && belongs(left, false)
                    && belongs(right, true)
            }
        };
        if sound {
            return Ok(());
        }
        Err(Damage {
            prefix: self.prefix(),
        })
    }
}

/// Whether the entries of a page are sorted, not too many, and match the hashes in the page and the one above it.
fn is_sound(page: &Page, sum: &Summary) -> bool {
    let sorted = page.places().is_sorted_by(|a, b| a < b);
    if !sorted || !(1..=PAGE_ENTRIES_MAX).contains(&page.len()) {
        return false;
    }
    let unhashed = page.slots().map(|slot| Slot { hash: None, ..slot });
    let mut slots: Vec<Slot<'_>> = unhashed.collect();
    page::hash_slots(slots.iter_mut());
    let rebuilt = Subtree::from_page(Page::pack(&slots));
    let same_hashes =
        matches!(rebuilt.node.loaded(), Loaded::Page(rebuilt) if rebuilt.hashes() == page.hashes());
    same_hashes && rebuilt.sum == *sum && page::fits(sum.totals)
}
