//! Proofs that an entry is in a tree, or that there is none at a place.
//!
//! A proof is the path from the root to the leaf that the place's own bits lead to. For every inner node on it, the proof has the
//! bit at which the children split, and the summary of the child that is not on the path. See [`super`] for why a leaf of
//! *another* place proves absence.
//!
//! Everything in a proof is hashed. The sides follow from the requested place, and the totals of the children on the path from
//! the leaf and the siblings below. So whoever changes a byte changes the root that it leads to.

use super::digest::{self, len_u32};
use super::fold::parent;
use super::node::{Loaded, Subtree};
use super::page::{self, Page};
use super::place::{PLACE_BITS, Place, bit};
use super::summary::{Summary, Totals};
use super::{EntryRef, Tree};
use crate::hash::{Hash, StateRoot};

/// A proof of what is at a place, to be verified against a root.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Proof {
    /// The inner nodes on the path, from the root down.
    steps: Vec<Step>,
    /// The leaf at the end of the path.
    end: End,
}

/// An inner node on the path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Step {
    pub(super) bit: u16,
    pub(super) sibling: Summary,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Leaf {
    pub(super) place: Place,
    key: Vec<u8>,
    value_len: u32,
    value_hash: Hash,
}

impl Leaf {
    pub(super) fn of(entry: EntryRef<'_>) -> Self {
        Self {
            place: entry.place,
            key: entry.key.to_vec(),
            value_len: len_u32(entry.value.len()),
            value_hash: digest::value(entry.value),
        }
    }

    pub(super) fn summary(&self) -> Summary {
        Summary {
            hash: digest::leaf(&self.place.0, &self.key, self.value_len, &self.value_hash),
            totals: Totals::of_entry(self.key.len(), self.value_len as usize),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
enum End {
    Empty,
    /// The entry at the requested place.
    Entry {
        key: Vec<u8>,
        value: Vec<u8>,
    },
    /// An entry at another place, without its value. It proves that there is none at the requested place.
    Other(Leaf),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    #[error("the proof leads to root {found:.16}, not {expected:.16}")]
    Root {
        expected: StateRoot,
        found: StateRoot,
    },
    /// No tree can have such a path.
    #[error(
        "step {step} of the proof splits at bit {bit}, which is not below the step above it or is after the end of a place"
    )]
    Step { step: u64, bit: u16 },
    /// The proof has the entry at the requested place, but claims that it is at another one. Or the tree is empty, but has inner
    /// nodes.
    #[error("the proof contradicts itself")]
    Contradiction,
    #[error("the totals in the proof overflow")]
    Overflow,
}

impl Tree {
    /// Proves what is at `place`: an entry, or nothing.
    pub fn prove(&self, place: &Place) -> Proof {
        Proof::from_path(Vec::new(), self.top.as_ref(), place)
    }
}

/// Follows the bits of `place` to a leaf, and collects the siblings on the path.
pub(super) fn path_to_leaf<'a>(
    top: &'a Subtree,
    place: &Place,
    steps: &mut Vec<Step>,
) -> EntryRef<'a> {
    let mut subtree = top;
    loop {
        match subtree.node.loaded() {
            Loaded::Inner(inner) => {
                let right = bit(&place.0, inner.bit);
                steps.push(Step {
                    bit: inner.bit,
                    sibling: inner.child(!right).sum,
                });
                subtree = inner.child(right);
            }
            Loaded::Page(page) => return path_in_page(page, place, steps),
        }
    }
}

fn path_in_page<'a>(page: &'a Page, place: &Place, steps: &mut Vec<Step>) -> EntryRef<'a> {
    let mut range = 0..page.len();
    while range.len() > 1 {
        let (at, middle) = page::split(page.places(), range.clone());
        let (left, right) = (range.start..middle, middle..range.end);
        let (entered, sibling) = if bit(&place.0, at) {
            (right, left)
        } else {
            (left, right)
        };
        steps.push(Step {
            bit: at,
            sibling: page.summary_of(sibling),
        });
        range = entered;
    }
    page.entry(range.start)
}

impl End {
    fn of(entry: EntryRef<'_>, place: &Place) -> Self {
        if entry.place == *place {
            return Self::Entry {
                key: entry.key.to_vec(),
                value: entry.value.to_vec(),
            };
        }
        Self::Other(Leaf::of(entry))
    }
}

impl Proof {
    /// Extends the path `steps`, which leads to `subtree`, to the leaf. `None` is the empty tree.
    pub(super) fn from_path(
        mut steps: Vec<Step>,
        subtree: Option<&Subtree>,
        place: &Place,
    ) -> Self {
        let end = match subtree {
            None => End::Empty,
            Some(subtree) => End::of(path_to_leaf(&subtree.view(), place, &mut steps), place),
        };
        Self { steps, end }
    }

    /// The entry at `place` in the tree with this root, or `None` if the proof shows that there is none.
    pub fn verify(
        &self,
        root: StateRoot,
        place: &Place,
    ) -> Result<Option<EntryRef<'_>>, ProofError> {
        self.check_steps()?;
        let (entry, mut sum) = match &self.end {
            End::Empty => {
                if !self.steps.is_empty() {
                    return Err(ProofError::Contradiction);
                }
                let hash = digest::empty();
                let totals = Totals::default();
                (None, Summary { hash, totals })
            }
            End::Entry { key, value } => {
                let hash = digest::entry(&place.0, key, value);
                let totals = Totals::of_entry(key.len(), value.len());
                let place = *place;
                (
                    Some(EntryRef { place, key, value }),
                    Summary { hash, totals },
                )
            }
            End::Other(other) if other.place == *place => {
                return Err(ProofError::Contradiction);
            }
            End::Other(other) => (None, other.summary()),
        };
        for step in self.steps.iter().rev() {
            let (left, right) = if bit(&place.0, step.bit) {
                (&step.sibling, &sum)
            } else {
                (&sum, &step.sibling)
            };
            sum = parent(step.bit, left, right).map_err(|_| ProofError::Overflow)?;
        }
        let found = StateRoot::from(sum.hash);
        if found != root {
            return Err(ProofError::Root {
                expected: root,
                found,
            });
        }
        Ok(entry)
    }

    /// Checks that the bits increase on the way down and are within a place. So there are at most [`PLACE_BITS`] steps.
    fn check_steps(&self) -> Result<(), ProofError> {
        let mut bit_min = 0;
        for (step, &Step { bit, .. }) in self.steps.iter().enumerate() {
            if bit < bit_min || bit >= PLACE_BITS {
                let step = step as u64;
                return Err(ProofError::Step { step, bit });
            }
            bit_min = bit + 1;
        }
        Ok(())
    }
}
