//! A tree of which only some parts are stored, on a node that follows only some spaces.
//!
//! The parts that [`Tree::split_by_size`] returns fold to the root. So the hash and the totals of each part are known, whether its entries
//! are stored or not. Entries in stored parts are read and proven as in a whole tree, against the same root. For everything else
//! the answer is [`NotStored`], never "absent".
//!
//! # What a proof needs
//! - A [`Proof`] for a place needs the part that the place's bits lead to ([`part_for_place`]).
//! - A [`RangeProof`] needs the parts that may contain places of the range, and one more on each side, with the last leaf before
//!   the range and the first one after it ([`parts_for_range`]).
//!
//! [`part_for_place`]: PartialTree::part_for_place
//! [`parts_for_range`]: PartialTree::parts_for_range

use super::fold::{FoldError, Part, fold, parent};
use super::node::Subtree;
use super::place::{Place, Prefix, bit, first_difference};
use super::proof::{Proof, Step, path_to_leaf};
use super::range::{PageLimits, PlaceRange, RangeProof, RangeSearch};
use super::summary::Summary;
use super::{EntryRef, Tree};
use crate::hash::StateRoot;
use std::{ops::Range, sync::Arc};

/// The answer is in a part whose entries this node does not store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the entries below {0} are not stored on this node")]
pub struct NotStored(pub Prefix);

/// A tree of which some parts are stored. Cloning it copies a pointer.
#[derive(Clone, Debug)]
pub struct PartialTree {
    root: StateRoot,
    shared: Arc<Parts>,
}

#[derive(Debug)]
struct Parts {
    parts: Vec<Part>,
    /// The stored subtrees, by the index of the part.
    stored: Vec<Option<Subtree>>,
    /// The node above all parts; `None` in an empty tree.
    top: Option<UpperNode>,
}

/// A part or an inner node above the parts, with its summary.
#[derive(Debug)]
struct UpperNode {
    sum: Summary,
    kind: UpperNodeKind,
}

#[derive(Debug)]
enum UpperNodeKind {
    Part(usize),
    Inner {
        bit: u16,
        children: Box<(UpperNode, UpperNode)>,
    },
}

impl PartialTree {
    /// Creates the tree that consists of `parts`, sorted by prefix. Those whose subtree is in `entries` are stored.
    ///
    /// Fails if the parts do not make a tree.
    pub fn new(parts: Vec<Part>, entries: &Tree) -> Result<Self, FoldError> {
        let stored = parts.iter().map(|part| {
            let subtree = entries.subtree(&part.prefix);
            subtree.filter(|subtree| subtree.part() == *part)
        });
        let stored = stored.collect();
        let root = fold(&parts)?.root;
        let top = build_upper(&parts, 0..parts.len())?;
        let shared = Arc::new(Parts { parts, stored, top });
        Ok(Self { root, shared })
    }

    /// The parts that must be stored to prove everything in `range`: those that may contain places of the range, and one on each
    /// side.
    pub fn parts_for_range(parts: &[Part], range: PlaceRange) -> Range<usize> {
        let of = |part: &Part| PlaceRange::from(part.prefix);
        let first = parts.partition_point(|part| of(part).to < range.from);
        let behind = parts.partition_point(|part| of(part).from <= range.to);
        first.saturating_sub(1)..(behind.max(first) + 1).min(parts.len())
    }

    /// The part that must be stored to prove what is at `place`; `None` if the tree is empty.
    pub fn part_for_place(parts: &[Part], place: &Place) -> Option<usize> {
        let mut range = 0..parts.len();
        while range.len() > 1 {
            let (at, middle) = split_parts(parts, &range)?;
            range = match bit(&place.0, at) {
                true => middle..range.end,
                false => range.start..middle,
            };
        }
        range.next()
    }

    pub const fn root(&self) -> StateRoot {
        self.root
    }

    pub fn get(&self, place: &Place) -> Result<Option<EntryRef<'_>>, NotStored> {
        let (_, subtree) = self.path_to(place)?;
        Ok(subtree.and_then(|subtree| subtree.get(place)))
    }

    /// Calls `f` with the entry at `place`, like [`Tree::read`].
    pub fn read<T>(
        &self,
        place: &Place,
        f: impl FnOnce(Option<EntryRef<'_>>) -> T,
    ) -> Result<T, NotStored> {
        Ok(match self.path_to(place)?.1 {
            Some(subtree) => subtree.read(place, f),
            None => f(None),
        })
    }

    /// Proves what is at `place`, like [`Tree::prove`].
    pub fn prove(&self, place: &Place) -> Result<Proof, NotStored> {
        let (steps, subtree) = self.path_to(place)?;
        Ok(Proof::from_path(steps, subtree, place))
    }

    /// Proves what is in `range`, like [`Tree::prove_range`].
    pub fn prove_range(
        &self,
        range: PlaceRange,
        limits: PageLimits,
    ) -> Result<RangeProof, NotStored> {
        let parts = &self.shared.parts;
        let begins_before = |part: &Part| PlaceRange::from(part.prefix).from < range.from;
        let mut first = parts.partition_point(begins_before).saturating_sub(1);
        // A part that starts before the range may still have no entry before it. Then the part to its left has the last one.
        if first > 0 && !has_entry_before(self.stored(first)?, &range.from) {
            first -= 1;
        }
        let mut found = RangeSearch::new(range, limits);
        for index in first..parts.len() {
            if found.search(self.stored(index)?).is_break() {
                break;
            }
        }
        // All leaves in the proof are in stored parts, so this never fails.
        Ok(found.proof(|place| {
            let Ok((mut steps, subtree)) = self.path_to(place) else {
                return Vec::new();
            };
            if let Some(subtree) = subtree {
                path_to_leaf(&subtree.view(), place, &mut steps);
            }
            steps
        }))
    }

    /// Everything below `prefix`, like [`Tree::subtree`].
    pub fn subtree(&self, prefix: &Prefix) -> Result<Option<Subtree>, NotStored> {
        // This needs the neighbours too, because the prefix of a part that is not stored is not proven.
        let indices = Self::parts_for_range(&self.shared.parts, (*prefix).into());
        let subtrees = indices.map(|index| self.stored(index).cloned());
        let subtrees = subtrees.collect::<Result<Vec<Subtree>, NotStored>>()?;
        // The parts are sorted and fold to a root, so they can be joined.
        let tree = Tree::join(&subtrees).unwrap_or_default();
        Ok(tree.subtree(prefix))
    }

    /// The path to the part that the bits of `place` lead to, and that part; `None` in an empty tree.
    fn path_to(&self, place: &Place) -> Result<(Vec<Step>, Option<&Subtree>), NotStored> {
        let mut steps = Vec::new();
        let Some(mut child) = self.shared.top.as_ref() else {
            return Ok((steps, None));
        };
        loop {
            match &child.kind {
                UpperNodeKind::Part(index) => return Ok((steps, Some(self.stored(*index)?))),
                UpperNodeKind::Inner { bit: at, children } => {
                    let (left, right) = &**children;
                    let (entered, other) = match bit(&place.0, *at) {
                        true => (right, left),
                        false => (left, right),
                    };
                    steps.push(Step {
                        bit: *at,
                        sibling: other.sum,
                    });
                    child = entered;
                }
            }
        }
    }

    fn stored(&self, index: usize) -> Result<&Subtree, NotStored> {
        let Parts { parts, stored, .. } = &*self.shared;
        let not_stored = || NotStored(parts.get(index).map_or(Prefix::ROOT, |part| part.prefix));
        stored
            .get(index)
            .and_then(Option::as_ref)
            .ok_or_else(not_stored)
    }
}

impl From<Tree> for PartialTree {
    fn from(tree: Tree) -> Self {
        let root = tree.root();
        let stored = Vec::from_iter(tree.top().cloned());
        let parts: Vec<Part> = stored.iter().map(Subtree::part).collect();
        let top = stored.first().map(|top| UpperNode {
            sum: top.sum,
            kind: UpperNodeKind::Part(0),
        });
        let stored = stored.into_iter().map(Some).collect();
        let shared = Arc::new(Parts { parts, stored, top });
        Self { root, shared }
    }
}

fn has_entry_before(subtree: &Subtree, place: &Place) -> bool {
    let first = subtree.view().iter().next().map(|e| e.place);
    first.is_some_and(|first| first < *place)
}

/// The bit at which the parts in `range`, at least two, split, and the index of the first part that has this bit set.
fn split_parts(parts: &[Part], range: &Range<usize>) -> Option<(u16, usize)> {
    let parts = parts.get(range.clone())?;
    let (first, last) = (parts.first()?, parts.last()?);
    let at = first_difference(&first.prefix.bits().0, &last.prefix.bits().0);
    let middle = parts.partition_point(|part| !bit(&part.prefix.bits().0, at));
    Some((at, range.start + middle))
}

/// Builds the inner nodes above the parts in `range`; `None` if the range is empty.
fn build_upper(parts: &[Part], range: Range<usize>) -> Result<Option<UpperNode>, FoldError> {
    if let ([part], index) = (parts.get(range.clone()).unwrap_or_default(), range.start) {
        let (sum, kind) = (part.summary(), UpperNodeKind::Part(index));
        return Ok(Some(UpperNode { sum, kind }));
    }
    let Some((bit, middle)) = split_parts(parts, &range) else {
        return Ok(None);
    };
    let left = build_upper(parts, range.start..middle)?;
    let right = build_upper(parts, middle..range.end)?;
    let (Some(left), Some(right)) = (left, right) else {
        return Ok(None);
    };
    let sum = parent(bit, &left.sum, &right.sum)?;
    let children = Box::new((left, right));
    let kind = UpperNodeKind::Inner { bit, children };
    Ok(Some(UpperNode { sum, kind }))
}
