//! Keeps trees within a budget of memory, and the rest of them in a scratch file.
//!
//! A tree that fits is left alone. A larger one is cut into *pieces*, its largest subtrees of at
//! most [`PIECE_BYTES_MAX`]. Only the nodes above them stay in memory. A piece never changes, and
//! all versions of the tree share it. It is in the cache, stored in the file but for a few changes,
//! or both. Pieces are found through the tree, so the file needs no lookup and no compaction.
//! Hashes do not depend on any of this.
//!
//! | share of the budget | for |
//! |---|---|
//! | five eighths | the cache, the nodes above the pieces and changes that the file lacks (`stored`), or a whole tree and its last snapshot |
//! | a quarter | recent versions ([`StateMemory::versions_bytes_max`]) |
//! | an eighth | sorted keys ([`StateMemory::keys_bytes_max`]) |
//!
//! The nodes above the pieces take a fiftieth of a tree's size, and over twice that if most pieces
//! change between two snapshots.
//!
//! # Reading
//! A borrowed entry must stay valid as long as its tree. So [`Tree::get`], [`Tree::iter`] and
//! [`Tree::changes`] keep each piece that they meet in memory. Code that can meet a large state uses
//! [`Tree::read`], or calls these on a [view](Tree::view), a [scan](Tree::scan) or the
//! [differing parts](Tree::differing_parts).

mod cache;
mod encoding;
#[cfg(feature = "store")]
pub(super) mod saved;
mod stored;

pub(super) use cache::Cache;
pub use cache::MemoryUsage;

use super::node::{Inner, InnerNode, Node, Piece, Storage, Subtree};
use super::summary::{PIECE_BYTES_MAX, Totals};
use super::{Change, Op, StateMemory, Tree, seal::seal};
use crate::scratch::Scratch;
use std::sync::{Arc, OnceLock};

/// The most pieces that one batch creates besides those for its changes. A tree that has outgrown
/// its budget is so converted over many blocks, and delays none.
const CONVERTED_PIECES_MAX: usize = 4096;
/// What one change copies in a large tree: a page or the node of a piece, and some nodes above.
const PATH_BYTES: u64 = 5 << 10;
/// What a block with thousands of scattered changes copies. Larger ones can exceed the budget.
const BLOCK_COPIED_BYTES: u64 = 32 << 20;

static OF_PROCESS: OnceLock<StateMemory> = OnceLock::new();

impl StateMemory {
    /// The versions of a tree that a node keeps however small its budget is. Clients must have the
    /// time to ask for the height that they saw.
    pub const VERSIONS_MIN: usize = 8;

    /// A budget of `bytes` for all trees that are put [within](Self::within) it.
    pub fn new(bytes: u64, scratch: Box<dyn Scratch>) -> Self {
        Self(Arc::new(Cache::new(bytes, scratch)))
    }

    /// Makes this the budget for all that the process loads, and for each state that has not
    /// [its own](crate::state::State::with_budget). Only the first call counts.
    pub fn set_for_process(self) {
        let _ = OF_PROCESS.set(self);
    }

    pub fn of_process() -> Option<&'static Self> {
        OF_PROCESS.get()
    }

    /// The budget of the process, if a tree of this size does not fit into it.
    pub fn needed_for(totals: Totals) -> Option<&'static Self> {
        Self::of_process().filter(|memory| memory.spare_bytes(totals).is_none())
    }

    /// What is left of the budget if a tree of this size stays in memory. `None` if it does not fit.
    /// It must fit twice, because after many writes it shares nothing with its last snapshot.
    pub fn spare_bytes(&self, totals: Totals) -> Option<u64> {
        let bytes = totals.memory_bytes();
        let versions = (Self::VERSIONS_MIN as u64 - 1) * bytes.min(BLOCK_COPIED_BYTES);
        let others = versions.max(self.versions_bytes_max()) + self.keys_bytes_max();
        let needed = bytes.saturating_mul(2).saturating_add(others);
        self.0.budget.checked_sub(needed)
    }

    /// Like [`Self::needed_for`], for an old state that is read beside the current one.
    pub fn needed_for_old(totals: Totals) -> Option<&'static Self> {
        Self::of_process().filter(|memory| totals.memory_bytes() > memory.0.budget / 16)
    }

    /// What older versions of a tree may take.
    pub fn versions_bytes_max(&self) -> u64 {
        self.0.budget / 4
    }

    /// What [sorted keys](crate::state::key_order) may take.
    pub fn keys_bytes_max(&self) -> u64 {
        self.0.budget / 8
    }

    /// The least budget that has room for the nodes above the pieces.
    pub(crate) fn least_budget(&self) -> u64 {
        // They share five eighths with the least cache, which takes a sixteenth.
        self.0.overhead_bytes() * 16 / 9
    }

    pub fn usage(&self) -> MemoryUsage {
        self.0.usage()
    }

    /// The same subtree, with all entries in the scratch file. It and all later versions stay
    /// within this budget. Nothing is put into the cache.
    pub fn within(&self, subtree: &Subtree) -> Subtree {
        self.cut(subtree, &mut { usize::MAX }, Cache::write_through)
    }

    /// Turns the subtree that `changes` have made of `old` into pieces again.
    pub(super) fn next_version<'a>(
        &self,
        old: &Piece,
        subtree: &Subtree,
        changes: impl ExactSizeIterator<Item = Change<'a>>,
    ) -> Subtree {
        match fits_piece(subtree.totals()) {
            true => self.piece(subtree, self.0.add_version(old, subtree.clone(), changes)),
            false => self.cut(subtree, &mut { usize::MAX }, Cache::insert),
        }
    }

    fn piece(&self, subtree: &Subtree, id: u64) -> Subtree {
        let piece = Piece::new(subtree.prefix(), id, self.clone());
        in_place_of(subtree, InnerNode::Piece(piece))
    }

    /// Turns what is not in pieces yet into at most `quota` pieces. `add` returns a piece's id.
    fn cut(
        &self,
        subtree: &Subtree,
        quota: &mut usize,
        add: fn(&Cache, Subtree) -> u64,
    ) -> Subtree {
        if *quota == 0 || subtree.storage() == Storage::Pieces {
            return subtree.clone();
        }
        if fits_piece(subtree.totals()) {
            *quota -= 1;
            return self.piece(subtree, add(&self.0, in_memory(subtree)));
        }
        let Some((left, right)) = subtree.children() else {
            return subtree.clone();
        };
        let (left, right) = (self.cut(&left, quota, add), self.cut(&right, quota, add));
        let (at, bits) = (subtree.split_bit(), subtree.leading_bits());
        in_place_of(
            subtree,
            InnerNode::Loaded(Inner::new(at, bits, left, right)),
        )
    }
}

const fn fits_piece(totals: Totals) -> bool {
    totals.entries == 1 || totals.memory_bytes() <= PIECE_BYTES_MAX
}

fn in_place_of(subtree: &Subtree, node: InnerNode) -> Subtree {
    Subtree {
        sum: subtree.sum,
        node: Node::Inner(triomphe::Arc::new(node)),
    }
}

/// The same subtree without pieces and deferred parts.
fn in_memory(subtree: &Subtree) -> Subtree {
    let opened = subtree.opened();
    let Some(inner) = opened.inner() else {
        return opened.into_owned();
    };
    let (left, right) = (in_memory(&inner.left), in_memory(&inner.right));
    if left.is_same_node(&inner.left) && right.is_same_node(&inner.right) {
        return opened.into_owned();
    }
    // After removals, two pieces may fit into one page.
    let mut joined = Subtree::from_children(inner.bit, &inner.prefix, left, right);
    seal(&mut joined);
    joined
}

impl Tree {
    /// The budget that this tree's pieces belong to. `None` if it has none, and so is in memory.
    pub fn memory(&self) -> Option<&StateMemory> {
        self.top.as_ref()?.memory()
    }

    /// Whether it has pieces, and reading one may wait for the disk.
    pub fn is_cold(&self) -> bool {
        self.memory()
            .is_some_and(|memory| memory.0.scratch().is_cold())
    }

    /// An estimate of the memory that the version after `batch` does not share with this one.
    pub fn copied_bytes(&self, batch: &[Change<'_>]) -> u64 {
        let value_bytes = |change: &Change<'_>| match change.op {
            Op::Put { value, .. } => value.len() as u64,
            Op::Remove => 0,
        };
        let paths = PATH_BYTES.saturating_mul(batch.len() as u64);
        paths.min(self.totals().memory_bytes()) + batch.iter().map(value_bytes).sum::<u64>()
    }

    /// Cuts what a batch of `changes` has added into pieces, if the tree has some or needs them.
    pub(super) fn keep_within(&mut self, budget: Option<&StateMemory>, changes: usize) {
        let outgrown = || budget.filter(|budget| budget.spare_bytes(self.totals()).is_none());
        if let (Some(memory), Some(top)) = (self.memory().or_else(outgrown), &self.top) {
            let mut quota = changes.saturating_add(CONVERTED_PIECES_MAX);
            self.top = Some(memory.cut(top, &mut quota, Cache::insert));
        }
    }
}

impl std::fmt::Debug for StateMemory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StateMemory({} bytes)", self.0.budget)
    }
}
