//! Builds a tree from sorted entries, or from the subtrees that it was cut into.

use super::node::Subtree;
use super::page::{self, PAGE_ENTRIES_MAX, Page, Slot};
use super::place::{Place, bit, first_difference};
use super::seal::seal;
use super::summary::Totals;
use super::{EntryRef, TooLarge, Tree};

/// The most entries that are hashed together. Larger sets are split and built in parallel.
/// The top levels of each group leave vector lanes idle, so a usual chunk is one group.
const GROUP_ENTRIES_MAX: usize = 2048;

/// Why entries do not make a tree.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    /// The place of an entry is not after that of the entry before it.
    #[error("the entry at {0} is out of order or duplicate")]
    Order(Place),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

/// Why subtrees do not make a tree.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    #[error("the subtree at {0} overlaps the one before it, or is out of order")]
    Order(super::Prefix),
}

impl Tree {
    /// Builds the tree of these entries, which must be sorted by place, each place occurring once.
    ///
    /// The cost is one hash for each entry and one for each inner node, on all cores.
    pub fn build<'a>(entries: impl IntoIterator<Item = EntryRef<'a>>) -> Result<Self, BuildError> {
        let entries: Vec<EntryRef<'a>> = entries.into_iter().collect();
        for entry in &entries {
            TooLarge::check(&entry.place, entry.key, entry.value)?;
        }
        for pair in entries.windows(2) {
            if let [before, next] = pair
                && before.place >= next.place
            {
                return Err(BuildError::Order(next.place));
            }
        }
        let mut slots: Vec<Slot<'_>> = entries
            .iter()
            .map(|entry| Slot {
                place: &entry.place.0,
                hash: None,
                key: entry.key,
                value: entry.value,
            })
            .collect();
        let top = sealed(build(&mut slots));
        Ok(Self { top })
    }

    /// Joins subtrees, sorted by prefix, to one tree. Fails if they overlap or are out of order.
    ///
    /// The tree shares their nodes. Only the inner nodes above them are created and hashed.
    pub fn join(subtrees: &[Subtree]) -> Result<Self, JoinError> {
        for pair in subtrees.windows(2) {
            if let [before, next] = pair {
                let at = first_difference(before.leading_bits(), next.leading_bits());
                let apart = at < before.split_bit() && at < next.split_bit();
                if !apart || bit(before.leading_bits(), at) {
                    return Err(JoinError::Order(next.prefix()));
                }
            }
        }
        let top = sealed(join(subtrees));
        Ok(Self { top })
    }
}

pub(super) fn sealed(mut subtree: Option<Subtree>) -> Option<Subtree> {
    if let Some(subtree) = &mut subtree {
        seal(subtree);
    }
    subtree
}

/// Builds the subtree of sorted slots; `None` if there are none. The caller must seal it.
pub(super) fn build(slots: &mut [Slot<'_>]) -> Option<Subtree> {
    if slots.len() <= GROUP_ENTRIES_MAX {
        page::hash_slots(slots.iter_mut());
        return build_group(slots);
    }
    let leading_bits = slots.first()?.place;
    let (at, middle) = split(slots)?;
    let (left, right) = slots.split_at_mut(middle);
    let half = |slots: &mut [Slot<'_>]| sealed(build(slots));
    let (left, right) = crate::parallel::join(|| half(left), || half(right));
    join_neighbours(at, leading_bits, left, right)
}

/// Like [`build`], for a few slots that are already hashed.
pub(super) fn build_group(slots: &[Slot<'_>]) -> Option<Subtree> {
    if slots.len() <= PAGE_ENTRIES_MAX {
        let totals = slots
            .iter()
            .fold(Totals::default(), |sum, slot| sum.plus(slot.totals()));
        if !slots.is_empty() && page::fits(totals) {
            return Some(Subtree::unsealed(Page::pack(slots)));
        }
    }
    let leading_bits = slots.first()?.place;
    let (at, middle) = split(slots)?;
    let (left, right) = slots.split_at(middle);
    join_neighbours(at, leading_bits, build_group(left), build_group(right))
}

/// The bit at which the slots split, and the index of the first slot that has this bit set.
fn split(slots: &[Slot<'_>]) -> Option<(u16, usize)> {
    let at = first_difference(slots.first()?.place, slots.last()?.place);
    Some((at, slots.partition_point(|slot| !bit(slot.place, at))))
}

/// Joins sorted subtrees that do not overlap; `None` if there are none. The caller must seal the result.
fn join(subtrees: &[Subtree]) -> Option<Subtree> {
    let (first, last) = (subtrees.first()?, subtrees.last()?);
    if subtrees.len() == 1 {
        return Some(first.clone());
    }
    let at = first_difference(first.leading_bits(), last.leading_bits());
    let middle = subtrees.partition_point(|subtree| !bit(subtree.leading_bits(), at));
    let (left, right) = subtrees.split_at(middle);
    join_neighbours(at, first.leading_bits(), join(left), join(right))
}

/// Joins two neighbours, either of which may be empty.
fn join_neighbours(
    at: u16,
    leading_bits: &[u8; 32],
    left: Option<Subtree>,
    right: Option<Subtree>,
) -> Option<Subtree> {
    match (left, right) {
        (Some(left), Some(right)) => Some(Subtree::from_children(at, leading_bits, left, right)),
        (one, other) => one.or(other),
    }
}
