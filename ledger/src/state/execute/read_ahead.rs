//! Has the processor and the disk fetch what the next operations of a block name. Both are faster
//! with many reads at once. It changes no result.

use super::Execution;
use crate::{
    meaning::own_operations,
    state::{
        entries::account_place,
        places::places_of,
        prefetch::{named_keys, reference_key},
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
            && self.parent.tree().gains_from_preparing()
            && own_operations(operations).len() > SMALL_OPERATIONS_MAX
            && self.failed_operations.len() < FAILURES_MAX
        {
            let end = operations.len().min(position + AHEAD_OPERATIONS);
            self.parent
                .tree()
                .prepare_reads(places_of(named_keys(&operations[position..end])));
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
        if !self.parent.tree().gains_from_preparing() {
            return;
        }
        let small = next
            .take(AHEAD_OPERATIONS)
            .filter(|one| one.own_operations().len() <= SMALL_OPERATIONS_MAX);
        let mut accounts = Vec::with_capacity(2 * AHEAD_OPERATIONS);
        let mut keys = Vec::new();
        for one in small {
            accounts.push(one.hashed_sender());
            match (one.own_operations(), one.hashed_payee()) {
                ([_], Some(payee)) => accounts.push(payee),
                (operations, _) => keys.extend(named_keys(operations)),
            }
            keys.extend(reference_key(one.sender(), &one.operations));
        }
        let known = accounts
            .iter()
            .map(|account| account_place(account.key_hash));
        self.parent
            .tree()
            .prepare_reads(known.chain(places_of(keys)));
    }
}
