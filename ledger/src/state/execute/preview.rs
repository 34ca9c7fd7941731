//! What a transaction would do, without a block.

use super::{Execution, FailedOperation, Inadmissible};
use crate::{
    codec,
    movement::{Movement, Shortfall},
    outcome::Outcome,
    program::receipt::Receipt,
    state::{
        State,
        entries::{KEY_BYTES_MAX, Key},
        tree::{Change, Op},
    },
    transaction::VerifiedTransaction,
    units::TimestampMs,
};

/// The result of a transaction in the next block, if that had no other transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preview {
    pub outcome: Outcome,
    pub failed_operation: Option<FailedOperation>,
    /// The entries that would change, sorted by place.
    pub changes: Vec<EntryChange>,
    /// `None` unless it uses programs.
    pub receipt: Option<Receipt>,
    pub movements: Vec<Movement>,
    pub shortfall: Option<Shortfall>,
}

/// An entry with its encoded value before and after a change. `None` means that there is no entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryChange {
    pub key: Key,
    pub before: Option<Vec<u8>>,
    pub after: Option<Vec<u8>>,
}

impl State {
    /// Applies a transaction to this state in a block of this time, and drops the result.
    ///
    /// # Errors
    /// If the next block may not contain it.
    pub fn preview(
        &self,
        transaction: &VerifiedTransaction,
        time: TimestampMs,
    ) -> Result<Preview, Inadmissible> {
        let mut execution = Execution::new(self).at(time);
        let outcome = execution.apply(transaction)?;
        execution.write_settings();
        let changes = execution.changes();
        let failed_operation = execution.failed_operations.pop().map(|(_, failed)| failed);
        Ok(Preview {
            outcome,
            failed_operation,
            changes,
            receipt: execution.programs.receipts.pop(),
            movements: execution
                .movements
                .of(0, transaction.signed(), outcome.code),
            shortfall: execution.movements.shortfall(0),
        })
    }
}

impl Execution<'_> {
    /// The changes by the transactions so far.
    fn changes(&self) -> Vec<EntryChange> {
        let change = |(key, change): (&[u8], Change<'_>)| {
            let tree = self.parent.tree();
            let before = tree.read(&change.place, |entry| Some(entry?.value.to_vec()));
            let key = codec::decode_unchecked(key, KEY_BYTES_MAX).ok()?;
            let after = match change.op {
                Op::Put { value, .. } => Some(value.to_vec()),
                Op::Remove => None,
            };
            (before != after).then_some(EntryChange { key, before, after })
        };
        let mut changes = Vec::from_iter(self.changed.changes());
        changes.sort_by_key(|(_, change)| change.place);
        changes.into_iter().filter_map(change).collect()
    }
}
