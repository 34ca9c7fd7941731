//! The state tree: a persistent, path-compressed, binary radix Merkle tree over 32-byte places.
//!
//! It gives the root after every block, proofs of what is and is not in the state, snapshots of the state that cost one pointer,
//! and pieces of the state that can be fetched and verified alone. It is not durable: the block log and the snapshots store the
//! state on disk. It does not know what the entries mean: their owner derives a [`Place`] from each key, so that different keys
//! get different places.
//!
//! # The tree
//! Places are bit strings, bit 0 first. An *inner node* exists wherever the places below it split: it has two children, and its
//! hash covers the bit at which they differ. There are no inner nodes with one child, so a tree of n entries has n - 1 of them.
//! The tree depends only on its entries, not on the order, the batches or the threads that inserted them.
//!
//! ```text
//! H            = SHA-256, the first byte being the tag of a `Domain`
//! empty        = H(TreeEmpty)
//! value hash   = H(TreeValue ‖ value)
//! leaf         = H(TreeLeaf ‖ place 32 ‖ key length u32 ‖ value length u32 ‖ key ‖ value hash 32)
//! inner        = H(TreeInner ‖ bit u16 ‖ left ‖ right)       left, right = hash 32 ‖ entries u64 ‖ bytes u64
//! ```
//! Numbers are big-endian. The bytes of an entry are those of its key and its value, and [`ENTRY_OVERHEAD_BYTES`]. The parent's
//! hash covers the totals of each child, so they are as certain as the root: the size of a subtree is proven before any of it is
//! fetched. (Hashing only their sum would not be enough: counts could be shifted between siblings.)
//!
//! # Why another entry proves absence
//! A [`Proof`] follows the bits of the requested place down from the root. Every hash on the path is part of the preimage of the
//! hash above it, so each step is an inner node of the real tree, and the place's own bit chooses the side. Suppose that the
//! place had an entry. At each inner node above it, the entry would be on the side of its own bit, so the same path would lead to
//! that entry. But the path leads to a leaf of *another* place, so there is no such entry. It does not matter that path
//! compression skips bits: the two places may differ in a skipped stretch, and nothing needs to be proven about it.
//!
//! # In memory
//! A subtree with a few small entries is one allocation (`page`), with the hashes of all its nodes but the topmost. The levels
//! above are nodes that contain the summaries of their children. Versions of the tree share both through `Arc`. Cloning a
//! [`Tree`] copies one pointer. A batch copies what it changes, unless no other version uses it. An entry of 80 bytes takes about
//! 215 bytes, with its place and all hashes.
//!
//! Parts of a tree can be [deferred](Subtree::deferred): the first read of an entry then loads its part, for example from disk.
//! A tree that outgrows its [`StateMemory`] keeps most of its entries in a scratch file (`memory`).
//!
//! # Cost
//! To update one of a million entries, in a batch of 10,000, about 19 blocks of SHA-256 are hashed: 3 for the entry, 5 inside its
//! page, and those of the few nodes above that are not shared with other updates. Several nodes are hashed at a
//! time (`digest`). So a batch first puts its changes in place, and then hashes the nodes that are still pending, level by level
//! (`seal`).
//!
//! Most of the other time goes to memory access: nodes that are far apart, which are prefetched for a whole group of changes
//! (`prefetch`, and `prefetch_paths` in `apply`), copies of what older versions still use, and freeing old versions
//! (`drop_tree`). Prefetching gains a quarter, and so does freeing in parallel.
//!
//! The benchmark is `ledger/benches/tree`. `just benchmark jmt` compares it with another tree.
//!
//! # Trust
//! All input from outside goes through [`Tree::build`], [`Tree::join`], [`fold`], [`Proof::verify`] or [`RangeProof::verify`],
//! which return errors. No recursion is deeper than [`PLACE_BITS`].

mod apply;
mod audit;
mod build;
mod changes;
mod digest;
mod drop_tree;
mod fold;
mod memory;
mod node;
mod page;
mod partial;
mod place;
mod prefetch;
mod proof;
mod range;
mod seal;
mod sha256_pair;
mod summary;
mod views;
mod walk;

#[cfg(test)]
mod tests;

pub use build::{BuildError, JoinError};
pub use changes::{Changes, Difference};
pub use fold::{FoldError, FoldedTree, Part, fold, fold_split};
pub use memory::MemoryUsage;
#[cfg(feature = "store")]
pub(crate) use memory::saved::{PieceList, PieceLists, SavedTree};
pub use node::{PartSource, Subtree};
pub use partial::{NotStored, PartialTree};
pub use place::{PLACE_BITS, Place, Prefix, PrefixError};
pub use proof::{Proof, ProofError};
pub use range::{
    PageLimits, PlaceRange, ProvenRange, RANGE_PROOF_BYTES_MAX, RangeError, RangeProof,
};
pub use summary::{ENTRY_OVERHEAD_BYTES, Summary, Totals};
pub use walk::Iter;

use crate::hash::StateRoot;

/// The most bytes that a key may have. The state allows far less. (A page stores the ends of its keys in 16 bits.)
pub const KEY_BYTES_MAX: usize = 64 * 1024 - 1;
/// The most bytes that a value may have. The state allows far less.
pub const VALUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// One version of the state. Cloning it copies a pointer, and later changes do not affect the clone.
#[derive(Clone, Default)]
pub struct Tree {
    top: Option<Subtree>,
}

/// A budget of memory for trees, with a place for what does not fit. Clones share both.
#[derive(Clone)]
pub struct StateMemory(std::sync::Arc<memory::Cache>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryRef<'a> {
    pub place: Place,
    pub key: &'a [u8],
    pub value: &'a [u8],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change<'a> {
    pub place: Place,
    pub op: Op<'a>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op<'a> {
    /// Inserts an entry, or replaces the one at this place.
    Put { key: &'a [u8], value: &'a [u8] },
    /// Removes the entry at this place, if there is one.
    Remove,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the entry at {place} has a key of {key_bytes} bytes and a value of {value_bytes}, \
     the most are {KEY_BYTES_MAX} and {VALUE_BYTES_MAX}"
)]
pub struct TooLarge {
    pub place: Place,
    pub key_bytes: u64,
    pub value_bytes: u64,
}

impl TooLarge {
    fn check(place: &Place, key: &[u8], value: &[u8]) -> Result<(), Self> {
        if key.len() <= KEY_BYTES_MAX && value.len() <= VALUE_BYTES_MAX {
            return Ok(());
        }
        Err(Self {
            place: *place,
            key_bytes: key.len() as u64,
            value_bytes: value.len() as u64,
        })
    }
}

impl Tree {
    pub fn root(&self) -> StateRoot {
        self.top
            .as_ref()
            .map_or_else(digest::empty, Subtree::hash)
            .into()
    }

    /// The number of entries and their bytes.
    pub fn totals(&self) -> Totals {
        self.top.as_ref().map(Subtree::totals).unwrap_or_default()
    }

    /// For a tree that may not fit into memory, see [`Self::read`].
    pub fn get(&self, place: &Place) -> Option<EntryRef<'_>> {
        self.top.as_ref()?.get(place)
    }

    /// The whole tree as a subtree; `None` if the tree is empty.
    pub fn top(&self) -> Option<&Subtree> {
        self.top.as_ref()
    }
}

impl From<Subtree> for Tree {
    fn from(top: Subtree) -> Self {
        Self { top: Some(top) }
    }
}

impl std::fmt::Debug for Tree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Totals { entries, bytes } = self.totals();
        write!(
            f,
            "Tree({:.8}, {entries} entries, {bytes} bytes)",
            self.root()
        )
    }
}

impl std::fmt::Debug for Subtree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.part().fmt(f)
    }
}
