//! Has the disk fetch what the next operations of a block name. It changes no result.
//!
//! The system may have dropped what was [prefetched](crate::state::State::prefetch), and a disk is
//! faster with many reads at once.

use super::Execution;
use crate::{
    state::{entries::Key, prefetch::named_places, tree::Place},
    transaction::{Operation, VerifiedTransaction},
};

/// The operations, or small transactions, that are read ahead at once.
const AHEAD_OPERATIONS: usize = 64;
/// A larger transaction is read ahead by itself.
const SMALL_OPERATIONS_MAX: usize = 2;
/// With fewer reads of the scratch file since the last look ahead, one costs more than it saves.
const COLD_READS_MIN: u64 = 4;

impl Execution<'_> {
    /// Comes before the operation at `position`.
    pub(super) fn read_ahead(&self, operations: &[Operation], position: usize) {
        if operations.len() > SMALL_OPERATIONS_MAX
            && position.is_multiple_of(AHEAD_OPERATIONS)
            && self.parent.tree().memory().is_some()
        {
            let end = operations.len().min(position + AHEAD_OPERATIONS);
            self.fetch(named_places(&operations[position..end]));
        }
    }

    /// Has the disk fetch what the next small transactions name, if those before had to wait for
    /// it. Call it before each transaction, with that one first.
    pub fn look_ahead<'t>(&self, next: impl Iterator<Item = &'t VerifiedTransaction>) {
        let is_due = self.outcomes.len().is_multiple_of(AHEAD_OPERATIONS);
        let Some(memory) = is_due.then(|| self.parent.tree().memory()).flatten() else {
            return;
        };
        let reads = memory.usage().reads;
        if reads - self.scratch_reads.replace(reads) < COLD_READS_MIN {
            return;
        }
        let next = next.take(AHEAD_OPERATIONS);
        for small in next.filter(|one| one.operations.len() <= SMALL_OPERATIONS_MAX) {
            let sender = Key::Account(small.sender()).place();
            self.fetch(named_places(&small.operations).chain([sender]));
        }
    }

    fn fetch(&self, places: impl Iterator<Item = Place>) {
        places.for_each(|place| self.parent.tree().read_ahead(&place));
    }
}
