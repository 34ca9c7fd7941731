//! Has the processor and the disk fetch what the next operations of a block name. Both are faster
//! with many reads at once. It changes no result.

use super::Execution;
use crate::{
    meaning::own_operations,
    state::{
        entries::Key,
        prefetch::{named_places, reference_place},
    },
    transaction::{Operation, VerifiedTransaction},
};

/// The operations, or small transactions, that are read ahead at once.
const AHEAD_OPERATIONS: usize = 64;
/// A larger transaction is read ahead by itself.
const SMALL_OPERATIONS_MAX: usize = 2;
/// After so many failures in a block, none is. One that fails early leaves the disk with reads for
/// which no stopwatch has waited.
const FAILURES_MAX: usize = 10;

impl Execution<'_> {
    /// Comes before the operation at `position`.
    pub(super) fn read_ahead(&self, operations: &[Operation], position: usize) {
        if position.is_multiple_of(AHEAD_OPERATIONS)
            && own_operations(operations).len() > SMALL_OPERATIONS_MAX
            && self.failed_operations.len() < FAILURES_MAX
        {
            let end = operations.len().min(position + AHEAD_OPERATIONS);
            self.parent
                .tree()
                .prepare_reads(named_places(&operations[position..end]));
        }
    }

    /// Fetches what the next small transactions name. Call it before each transaction, with that
    /// one first.
    pub fn look_ahead<'t>(&self, next: impl Iterator<Item = &'t VerifiedTransaction>) {
        if self.outcomes.len() < self.looked_ahead_to.get() {
            return;
        }
        self.looked_ahead_to
            .set(self.outcomes.len() + AHEAD_OPERATIONS);
        let small = next
            .take(AHEAD_OPERATIONS)
            .filter(|one| one.own_operations().len() <= SMALL_OPERATIONS_MAX);
        self.parent.tree().prepare_reads(small.flat_map(|one| {
            named_places(one.own_operations())
                .chain([Key::Account(one.sender()).place()])
                .chain(reference_place(one.sender(), &one.operations))
        }));
    }
}
