//! Proofs of everything in a range of places: which entries exist, and that there are no others.
//!
//! A proof contains a sequence of neighbouring leaves: the last one *before* the range, the entries in it, and the first one
//! *after* it. The outer two come without their values. The proof also has the summaries of the subtrees to the left of the path
//! to the first leaf, and to the right of the path to the last leaf. If the tree ends before the range does, there is no leaf on
//! that side, and no summaries.
//!
//! # Why nothing can be missing
//! The bits at which neighbouring leaves split follow from their places, so leaves and summaries fold up to one root
//! ([`super::fold`] does the same with parts). If this is the root of the tree, every hash is part of the preimage of the one
//! above it: the leaves are leaves of the real tree, and the summaries are those of its subtrees. There is no summary between two
//! leaves, so the proof contains *all* leaves from the first to the last, in the order of their places. A missing entry of the
//! range would have to be to the left of the first leaf, which is before the range, or to the right of the last, which is after
//! it. Where there is no outer leaf, it would have to be in a summary on a side that has none.
//!
//! # Pages
//! A proof may end early because of its [`PageLimits`]. Then the leaf after the entries is *inside* the range, and the next page
//! starts there. The verifier always learns this from [`ProvenRange::next`]: a page cannot pass for the whole range.

use super::digest;
use super::fold::parent;
use super::node::{Loaded, Subtree};
use super::page::{self, Page};
use super::place::{PLACE_BITS, Place, Prefix, bit, first_difference};
use super::proof::{Leaf, Step, path_to_leaf};
use super::summary::{Summary, Totals};
use super::{EntryRef, Tree};
use crate::{
    codec,
    hash::{Hash, StateRoot},
};
use std::ops::{ControlFlow, Range};

/// The most bytes of an encoded proof that a verifier should read: a page with the usual limits, its largest entry, and the two
/// paths.
pub const RANGE_PROOF_BYTES_MAX: usize = 4 << 20;

/// The places from `from` to `to`, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlaceRange {
    pub from: Place,
    pub to: Place,
}

impl PlaceRange {
    pub const ALL: Self = Self {
        from: Place([0; 32]),
        to: Place([0xff; 32]),
    };

    /// The part of the range after `place`; `None` if it is empty.
    pub fn after(self, place: &Place) -> Option<Self> {
        let from = place.next()?.max(self.from);
        (from <= self.to).then_some(Self { from, ..self })
    }

    pub fn contains(&self, place: &Place) -> bool {
        (self.from..=self.to).contains(place)
    }
}

impl From<Prefix> for PlaceRange {
    /// All places that start with the prefix.
    fn from(prefix: Prefix) -> Self {
        let from = *prefix.bits();
        let mut to = from;
        let (whole, rest) = (usize::from(prefix.bit_count() >> 3), prefix.bit_count() & 7);
        for (index, byte) in to.0.iter_mut().enumerate().skip(whole) {
            *byte |= if index == whole { 0xff >> rest } else { 0xff };
        }
        Self { from, to }
    }
}

/// The most that one proof may contain. The first entry is included whatever its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageLimits {
    pub entries: u64,
    /// The bytes of their keys and values.
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct ProvenEntry {
    place: Place,
    #[serde(with = "codec::bytes")]
    key: Vec<u8>,
    #[serde(with = "codec::bytes")]
    value: Vec<u8>,
}

impl ProvenEntry {
    fn summary(&self) -> Summary {
        Summary {
            hash: digest::entry(&self.place.0, &self.key, &self.value),
            totals: Totals::of_entry(self.key.len(), self.value.len()),
        }
    }

    fn entry(&self) -> EntryRef<'_> {
        EntryRef {
            place: self.place,
            key: &self.key,
            value: &self.value,
        }
    }
}

/// A proof of the entries in a range, to be verified against a root.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RangeProof {
    /// The subtrees to the left of the path to the first leaf, from the root down.
    left: Vec<Step>,
    /// The last leaf before the range; `None` if there is none.
    before: Option<Leaf>,
    /// The entries in the range, sorted by place.
    entries: Vec<ProvenEntry>,
    /// The first leaf after the entries; `None` if there is none.
    after: Option<Leaf>,
    /// The subtrees to the right of the path to the last leaf, from the root down.
    right: Vec<Step>,
}

/// The entries that a proof proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProvenRange<'a> {
    /// Sorted by place.
    pub entries: Vec<EntryRef<'a>>,
    /// The place of the next entry in the range, if the proof ends before the range does. `None` if the entries are complete.
    pub next: Option<Place>,
}

/// Why a range proof is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RangeError {
    #[error("the proof leads to root {found:.16}, not {expected:.16}")]
    Root {
        expected: StateRoot,
        found: StateRoot,
    },
    #[error("the proof's entry at {0} is out of order")]
    Order(Place),
    #[error("the proof has an entry at {0}, which is outside the range")]
    Outside(Place),
    /// The leaf before the range is not before it, so entries between the two could be missing.
    #[error("the proof starts after {0}, which is not before the range")]
    BeginsLate(Place),
    /// The path has a sibling at a bit where no tree can have one.
    #[error("the proof has a subtree beside its path at bit {bit}, where no tree can have one")]
    Step { bit: u16 },
    /// There is no leaf on one side, but there are subtrees, which could contain entries of the range.
    #[error("the proof has subtrees on a side where it says that the tree ends")]
    Unbounded,
    #[error("the totals in the proof overflow")]
    Overflow,
}

impl Tree {
    /// Proves which entries are in `range`: all of them, or the first ones within `limits`.
    ///
    /// The cost is a few steps for the path down and one for each entry.
    pub fn prove_range(&self, range: PlaceRange, limits: PageLimits) -> RangeProof {
        let mut found = RangeSearch::new(range, limits);
        if let Some(top) = &self.top {
            // The search stops at the first leaf after the entries, so there is nothing to do with its result.
            let _ = found.search(top);
        }
        found.proof(|place| {
            let mut steps = Vec::new();
            if let Some(top) = &self.top {
                path_to_leaf(&top.view(), place, &mut steps);
            }
            steps
        })
    }
}

/// A node of the tree, either with an allocation of its own or inside a page.
#[derive(Clone)]
enum NodeRef<'a> {
    Subtree(&'a Subtree),
    InPage(&'a Page, Range<usize>),
}

impl<'a> NodeRef<'a> {
    /// The two children; `None` for a leaf.
    fn children(&self) -> Option<(Self, Self)> {
        match self {
            Self::Subtree(subtree) => match subtree.node.loaded() {
                Loaded::Inner(inner) => {
                    Some((Self::Subtree(&inner.left), Self::Subtree(&inner.right)))
                }
                Loaded::Page(page) => Self::InPage(page, 0..page.len()).children(),
            },
            Self::InPage(page, range) if range.len() > 1 => {
                let (_, middle) = page::split(page.places(), range.clone());
                Some((
                    Self::InPage(page, range.start..middle),
                    Self::InPage(page, middle..range.end),
                ))
            }
            Self::InPage(..) => None,
        }
    }

    /// The first entry of a page or of a node inside it. `None` for an inner node above the pages.
    fn entry(&self) -> Option<EntryRef<'a>> {
        match self {
            Self::Subtree(subtree) => match subtree.node.loaded() {
                Loaded::Page(page) => Some(page.entry(0)),
                Loaded::Inner(_) => None,
            },
            Self::InPage(page, range) => Some(page.entry(range.start)),
        }
    }

    /// The last entry below this node.
    fn last(mut self) -> EntryRef<'a> {
        while let Some((_, right)) = self.children() {
            self = right;
        }
        self.entry().unwrap_or(EntryRef {
            place: Place::default(),
            key: &[],
            value: &[],
        })
    }

    fn is_before(&self, place: &Place) -> bool {
        let last_of = |prefix: &[u8; 32], len: u16| {
            let at = first_difference(prefix, &place.0);
            // They differ inside the prefix, and `place` is on the right.
            at < len.min(PLACE_BITS) && bit(&place.0, at)
        };
        match self {
            Self::Subtree(subtree) => match subtree.page() {
                None => last_of(subtree.leading_bits(), subtree.split_bit()),
                Some(page) => page.places().last().is_some_and(|p| *p < place.0),
            },
            Self::InPage(page, range) => {
                let last = page.places().get(range.clone()).and_then(<[_]>::last);
                last.is_some_and(|p| *p < place.0)
            }
        }
    }
}

pub(super) struct RangeSearch {
    range: PlaceRange,
    limits: PageLimits,
    bytes: u64,
    before: Option<Leaf>,
    entries: Vec<ProvenEntry>,
    after: Option<Leaf>,
}

impl RangeSearch {
    pub(super) fn new(range: PlaceRange, limits: PageLimits) -> Self {
        Self {
            range,
            limits,
            bytes: 0,
            before: None,
            entries: Vec::new(),
            after: None,
        }
    }

    /// Visits a subtree from left to right. Breaks at the first leaf after the entries.
    pub(super) fn search(&mut self, subtree: &Subtree) -> ControlFlow<()> {
        let (view, mut before) = (subtree.view(), None);
        let flow = self.descend(NodeRef::Subtree(&view), &mut before);
        if let Some(before) = before {
            self.before = Some(Leaf::of(before.last()));
        }
        flow
    }

    /// `before` gets the last subtree before the range.
    fn descend<'a>(
        &mut self,
        at: NodeRef<'a>,
        before: &mut Option<NodeRef<'a>>,
    ) -> ControlFlow<()> {
        if at.is_before(&self.range.from) {
            *before = Some(at);
            return ControlFlow::Continue(());
        }
        if let Some((left, right)) = at.children() {
            self.descend(left, before)?;
            return self.descend(right, before);
        }
        at.entry()
            .map_or(ControlFlow::Continue(()), |entry| self.visit(entry))
    }

    fn visit(&mut self, entry: EntryRef<'_>) -> ControlFlow<()> {
        let bytes = (entry.key.len() as u64).saturating_add(entry.value.len() as u64);
        let sum = self.bytes.saturating_add(bytes);
        let count = self.entries.len() as u64;
        let full = count > 0 && (count >= self.limits.entries || sum > self.limits.bytes);
        if full || entry.place > self.range.to {
            self.after = Some(Leaf::of(entry));
            return ControlFlow::Break(());
        }
        self.bytes = sum;
        self.entries.push(ProvenEntry {
            place: entry.place,
            key: entry.key.to_vec(),
            value: entry.value.to_vec(),
        });
        ControlFlow::Continue(())
    }

    /// Creates the proof of what was found. `path` returns the steps from the root to a leaf.
    pub(super) fn proof(self, path: impl Fn(&Place) -> Vec<Step>) -> RangeProof {
        let (before, after) = (self.before, self.after);
        // The subtrees to the left or to the right of the path to a leaf.
        let beside = |leaf: &Option<Leaf>, left: bool| {
            let Some(Leaf { place, .. }) = leaf else {
                return Vec::new();
            };
            let mut steps = path(place);
            steps.retain(|step| bit(&place.0, step.bit) == left);
            steps
        };
        RangeProof {
            left: beside(&before, true),
            right: beside(&after, false),
            before,
            entries: self.entries,
            after,
        }
    }
}

impl RangeProof {
    /// The entries in `range` of the tree with this root. They are complete unless [`ProvenRange::next`] says that there are more.
    pub fn verify(
        &self,
        root: StateRoot,
        range: PlaceRange,
    ) -> Result<ProvenRange<'_>, RangeError> {
        if let Some(before) = self.before.as_ref().filter(|b| b.place >= range.from) {
            return Err(RangeError::BeginsLate(before.place));
        }
        let shown = self.entries.iter().map(|entry| entry.place);
        let after_leaf = self.after.iter().map(|leaf| leaf.place);
        let before_range = after_leaf.filter(|place| *place < range.from);
        if let Some(outside) = shown
            .filter(|p| !range.contains(p))
            .chain(before_range)
            .next()
        {
            return Err(RangeError::Outside(outside));
        }
        let unbounded = |leaf: &Option<Leaf>, steps: &[Step]| leaf.is_none() && !steps.is_empty();
        if unbounded(&self.before, &self.left) || unbounded(&self.after, &self.right) {
            return Err(RangeError::Unbounded);
        }
        let found = StateRoot::from(self.fold()?);
        if found != root {
            return Err(RangeError::Root {
                expected: root,
                found,
            });
        }
        let next = self.after.as_ref().map(|leaf| leaf.place);
        Ok(ProvenRange {
            entries: self.entries.iter().map(ProvenEntry::entry).collect(),
            next: next.filter(|place| *place <= range.to),
        })
    }

    /// The leaves with their summaries, from left to right.
    fn leaves(&self) -> impl Iterator<Item = (Place, Summary)> {
        let outer = |leaf: &Leaf| (leaf.place, leaf.summary());
        let shown = self.entries.iter().map(|e| (e.place, e.summary()));
        let before = self.before.iter().map(outer);
        before.chain(shown).chain(self.after.iter().map(outer))
    }

    /// Computes the root from the leaves and the subtrees beside them.
    ///
    /// `lefts` has the subtrees to the left of the path to the last leaf so far, with the bits at which they split off. These
    /// bits increase, and all of them are set in the place of that leaf. So each differs from the bit at which the next leaf
    /// splits off.
    fn fold(&self) -> Result<Hash, RangeError> {
        let mut leaves = self.leaves();
        let Some((mut place, mut sum)) = leaves.next() else {
            return Ok(digest::empty());
        };
        check_steps(&self.left, &place, true)?;
        let steps = self.left.iter();
        let mut lefts: Vec<(u16, Summary)> = steps.map(|step| (step.bit, step.sibling)).collect();
        for (next, next_sum) in leaves {
            if next <= place {
                return Err(RangeError::Order(next));
            }
            let at = first_difference(&place.0, &next.0);
            sum = fold_lefts(&mut lefts, sum, Some(at))?;
            lefts.push((at, sum));
            (place, sum) = (next, next_sum);
        }
        check_steps(&self.right, &place, false)?;
        for step in self.right.iter().rev() {
            sum = fold_lefts(&mut lefts, sum, Some(step.bit))?;
            sum = parent(step.bit, &sum, &step.sibling).map_err(|_| RangeError::Overflow)?;
        }
        Ok(fold_lefts(&mut lefts, sum, None)?.hash)
    }
}

/// Combines `sum` with the subtrees on its left that split off below bit `above`, or with all of them.
fn fold_lefts(
    lefts: &mut Vec<(u16, Summary)>,
    mut sum: Summary,
    above: Option<u16>,
) -> Result<Summary, RangeError> {
    while let Some((at, left)) = lefts.pop_if(|(at, _)| above.is_none_or(|above| *at > above)) {
        sum = parent(at, &left, &sum).map_err(|_| RangeError::Overflow)?;
    }
    Ok(sum)
}

/// Checks that the bits increase on the way down, are within a place, and are bits at which the path to `place` goes right (or
/// left).
fn check_steps(steps: &[Step], place: &Place, goes_right: bool) -> Result<(), RangeError> {
    let mut bit_min = 0;
    for &Step { bit: at, .. } in steps {
        if at < bit_min || at >= PLACE_BITS || bit(&place.0, at) != goes_right {
            return Err(RangeError::Step { bit: at });
        }
        bit_min = at + 1;
    }
    Ok(())
}
