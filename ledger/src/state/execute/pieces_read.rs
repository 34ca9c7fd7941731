//! Counts the pieces of its parent's state that a block reads.
//!
//! The count decides whether a block is valid, so it must not depend on any cache or budget. A piece
//! counts once, also if it lacks the entry or the transaction fails. Counting entries instead would
//! cost a chain with many records and 20,000 accounts over a third of its rate.

use super::Execution;
use crate::{
    hash::Hash,
    protocol::{BLOCK_PIECES_MAX, LARGE_STATE_BYTES, LARGE_STATE_ENTRIES},
    state::{
        long::LongTransaction,
        prefetch::PREFETCHED_OPERATIONS_MAX,
        tree::{EntryRef, Place, Totals},
    },
    transaction::Transaction,
};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
};

pub(super) struct PiecesRead {
    /// At most [`BLOCK_PIECES_MAX`].
    hashes: RefCell<BTreeSet<Hash>>,
    counts: Cell<bool>,
    operations_read_ahead: usize,
}

/// The reads of one run of a transaction's programs.
pub(super) struct Step {
    /// As the steps before this one have left it.
    pub before: LongTransaction,
    /// Whether the transaction expires after this block.
    pub is_last: bool,
    pub reads: u32,
    /// Those of the reads that go beyond the earlier steps.
    pub pieces: BTreeSet<Hash>,
}

impl PiecesRead {
    pub(super) fn of(parent: Totals) -> Self {
        let is_large = parent.entries >= LARGE_STATE_ENTRIES || parent.bytes >= LARGE_STATE_BYTES;
        Self {
            hashes: RefCell::default(),
            counts: Cell::new(is_large),
            operations_read_ahead: 0,
        }
    }
}

impl Execution<'_> {
    /// How many pieces of a large state the block has read, up to [`BLOCK_PIECES_MAX`].
    pub fn pieces_read(&self) -> usize {
        self.pieces_read.hashes.borrow().len()
    }

    /// Whether the block has read [`BLOCK_PIECES_MAX`] pieces of a large state, under any protocol.
    pub fn has_read_many_pieces(&self) -> bool {
        self.pieces_read() >= BLOCK_PIECES_MAX
    }

    /// Whether the pieces that the block has read allow it another transaction of a user.
    pub fn has_room_for_pieces(&self) -> bool {
        !self.rules.limits_pieces || !self.has_read_many_pieces()
    }

    /// Whether the protocol limits the pieces of this block.
    pub(super) fn limits_pieces(&self) -> bool {
        self.rules.limits_pieces && self.pieces_read.counts.get()
    }

    /// The system may have dropped what was prefetched, and a disk is faster with many reads at once.
    /// These reads need a bound of their own: a transaction may fail before it counts any of them.
    pub(super) fn read_ahead(&mut self, transaction: &Transaction) {
        let (count, done) = (
            transaction.operations.len(),
            &mut self.pieces_read.operations_read_ahead,
        );
        if count > 2 && *done < PREFETCHED_OPERATIONS_MAX && self.parent.tree().memory().is_some() {
            *done += count;
            self.parent.read_ahead(transaction);
        }
    }

    /// Runs reads that not every node makes. Fuel must bound them, or they must all lead to one piece.
    pub(super) fn uncounted<R>(&self, read: impl FnOnce() -> R) -> R {
        let counted = self.pieces_read.counts.replace(false);
        let result = read();
        self.pieces_read.counts.set(counted);
        result
    }

    pub(super) fn read_parent<R>(
        &self,
        place: &Place,
        read: impl FnOnce(Option<EntryRef<'_>>) -> R,
    ) -> R {
        if self.pieces_read.counts.get() && !self.has_read_many_pieces() {
            let piece = self.parent.tree().piece_of(place);
            self.pieces_read.hashes.borrow_mut().extend(piece);
        }
        self.parent.tree().read(place, read)
    }
}
