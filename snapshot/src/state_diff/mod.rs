//! Finds the differences between two states on remote nodes. It asks for the parts that each state consists of, then
//! for the parts of those that differ, and so on down to the entries. So the number of messages depends on the size of
//! the difference, not on the size of the states.
//!
//! # Trust
//! Neither node is trusted. The parts in an answer must together have the hash of the part that was asked for. Entries
//! must be proven against the node's own state root, and must be all entries of their part. Which of the two roots is
//! right is another question, which a certificate answers.

use crate::compare::{DifferingParts, differing_parts};
use ledger::{
    codec::{self, CodecError},
    hash::StateRoot,
    state::tree::{
        BuildError, Difference, EntryRef, FoldError, FoldedTree, Part, Place, PlaceRange, Prefix,
        RangeError, RangeProof, Tree, fold,
    },
};

pub const PARTS_PER_ANSWER: usize = 64;
/// The maximum size of [`PARTS_PER_ANSWER`] encoded parts.
const PARTS_BYTES_MAX: usize = PARTS_PER_ANSWER * 128;
/// For parts with at most this many entries the entries themselves are fetched. Larger parts are split further.
const READ_ENTRIES_MAX: u64 = 64;

/// Decodes the parts in a node's answer.
///
/// # Errors
/// If there are too many parts, or their encoding is not canonical.
pub fn decode_parts(bytes: &[u8]) -> Result<Vec<Part>, CodecError> {
    codec::decode(bytes, PARTS_BYTES_MAX)
}

/// A remote node that has a state. Its answers are not trusted.
pub trait StateHolder {
    /// Returned when the node does not answer, or answers falsely.
    type Error;

    /// Asks for the subtree below a prefix, split into a few parts (see [`ledger::state::tree::Subtree::parts`]). The
    /// answer is empty if the state has nothing there.
    fn parts(&self, below: &Prefix) -> Result<Vec<Part>, Self::Error>;

    /// Asks for the entries of a range with their proof. The answer may contain only the first of them.
    fn entries(&self, range: PlaceRange) -> Result<RangeProof, Self::Error>;

    /// Converts a proven fault of this node into the caller's error.
    fn fault_error(&self, fault: ProvenFault) -> Self::Error;
}

/// Proves that a node's answer contradicts its own state root.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProvenFault {
    #[error("its parts do not form a tree: {0}")]
    Fold(#[from] FoldError),
    /// The parts do not add up to the subtree that the node reported earlier.
    #[error("its parts below {0} do not match the hash that it reported before")]
    WrongParts(Prefix),
    /// The proof of the entries is invalid.
    #[error("its entries are not proven by its state root: {0}")]
    Range(#[from] RangeError),
    #[error("its entries do not form a tree: {0}")]
    Build(#[from] BuildError),
    /// The entries do not add up to the part that the node reported earlier.
    #[error("its entries below {0} do not match the hash that it reported before")]
    WrongEntries(Prefix),
}

/// A state that a remote node claims to have.
#[derive(Debug)]
pub struct ClaimedState<'a, H> {
    pub root: StateRoot,
    pub holder: &'a H,
}

impl<H: StateHolder> ClaimedState<'_, H> {
    fn fail<T>(&self, fault: impl Into<ProvenFault>) -> Result<T, H::Error> {
        Err(self.holder.fault_error(fault.into()))
    }

    fn fold(&self, parts: &[Part]) -> Result<FoldedTree, H::Error> {
        fold(parts).or_else(|error| self.fail(error))
    }

    /// Fetches the parts of the whole state.
    fn top(&self) -> Result<Vec<Part>, H::Error> {
        let parts = self.holder.parts(&Prefix::ROOT)?;
        if self.fold(&parts)?.root != self.root {
            return self.fail(ProvenFault::WrongParts(Prefix::ROOT));
        }
        Ok(parts)
    }

    /// Splits the parts that have too many entries to fetch, and keeps the others.
    fn split_large(&self, parts: &[Part]) -> Result<Vec<Part>, H::Error> {
        let mut smaller = Vec::new();
        for part in parts {
            if part.totals.entries <= READ_ENTRIES_MAX {
                smaller.push(*part);
                continue;
            }
            let below = self.holder.parts(&part.prefix)?;
            let FoldedTree { root, totals } = self.fold(&below)?;
            let matches_part = (root, totals) == (part.hash.into(), part.totals)
                && below.len() > 1
                && below.iter().all(|child| part.prefix.covers(&child.prefix));
            if !matches_part {
                return self.fail(ProvenFault::WrongParts(part.prefix));
            }
            smaller.extend(below);
        }
        Ok(smaller)
    }

    /// Fetches the entries of some parts.
    fn read(&self, parts: &[Part]) -> Result<Tree, H::Error> {
        let mut entries = Vec::new();
        for part in parts {
            self.read_one(part, &mut entries)?;
        }
        tree(&entries).or_else(|error| self.fail(error))
    }

    fn read_one(&self, part: &Part, all: &mut Vec<OwnedEntry>) -> Result<(), H::Error> {
        let wrong_entries = ProvenFault::WrongEntries(part.prefix);
        let mut entries = Vec::new();
        let mut rest = Some(PlaceRange::from(part.prefix));
        while let Some(range) = rest {
            let proof = self.holder.entries(range)?;
            let proven = match proof.verify(self.root, range) {
                Ok(proven) => proven,
                Err(error) => return self.fail(error),
            };
            entries.extend(proven.entries.iter().map(OwnedEntry::from));
            let has_too_many = entries.len() as u64 > part.totals.entries;
            if has_too_many || (proven.entries.is_empty() && proven.next.is_some()) {
                return self.fail(wrong_entries);
            }
            rest = proven.next.map(|from| PlaceRange { from, ..range });
        }
        // The hash of a part does not cover its prefix, but the entries determine it.
        match tree(&entries) {
            Ok(tree) if tree.top().is_some_and(|top| top.part() == *part) => all.extend(entries),
            Ok(_) => return self.fail(wrong_entries),
            Err(error) => return self.fail(error),
        }
        Ok(())
    }
}

struct OwnedEntry {
    place: Place,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl From<&EntryRef<'_>> for OwnedEntry {
    fn from(entry: &EntryRef<'_>) -> Self {
        Self {
            place: entry.place,
            key: entry.key.to_vec(),
            value: entry.value.to_vec(),
        }
    }
}

fn tree(entries: &[OwnedEntry]) -> Result<Tree, BuildError> {
    Tree::build(entries.iter().map(|entry| EntryRef {
        place: entry.place,
        key: &entry.key,
        value: &entry.value,
    }))
}

/// Calls `on_difference` for every entry that differs, in tree order. It fetches only what differs, and keeps little
/// more than the entries of one pair of differing parts in memory.
///
/// # Errors
/// If one of the nodes does not answer, or answers falsely.
pub fn state_diff<A: StateHolder, B: StateHolder<Error = A::Error>>(
    old: &ClaimedState<'_, A>,
    new: &ClaimedState<'_, B>,
    mut on_difference: impl FnMut(Difference<'_>),
) -> Result<(), A::Error> {
    let split = |olds: Vec<Part>, news: Vec<Part>| {
        let mut differing = differing_parts(&olds, &news);
        // Equal content can be split differently, when other places have more entries on one side. Skip it.
        let is_same = |at: &DifferingParts| match (fold(&at.old), fold(&at.new)) {
            (Ok(old), Ok(new)) => old == new,
            _ => false,
        };
        differing.retain(|at| !is_same(at));
        // The last element is processed first.
        differing.reverse();
        differing
    };
    if old.root == new.root {
        return Ok(());
    }
    let mut pending = split(old.top()?, new.top()?);
    while let Some(DifferingParts {
        old: olds,
        new: news,
    }) = pending.pop()
    {
        let mut all = olds.iter().chain(&news);
        if all.any(|part| part.totals.entries > READ_ENTRIES_MAX) {
            pending.extend(split(old.split_large(&olds)?, new.split_large(&news)?));
        } else {
            let (before, after) = (old.read(&olds)?, new.read(&news)?);
            before.changes(&after).for_each(&mut on_difference);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
