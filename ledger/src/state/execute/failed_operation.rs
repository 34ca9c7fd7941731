//! Which operation of a transaction has failed. No block or hash contains this: only whoever
//! executes the transaction learns it.

use crate::{
    outcome::Outcome,
    transaction::{Operation, outcome_message},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedOperation {
    /// Its position in the transaction, from 0.
    pub position: usize,
    /// The number of the transaction's operations.
    pub of: usize,
}

impl FailedOperation {
    /// The failure of a transaction that has a single operation.
    pub const ONLY: Self = Self { position: 0, of: 1 };

    /// A message for people, such as "operation 2 of 3: the space does not exist". `operations`
    /// are the transaction's, and may be empty if they are not at hand.
    pub fn message(&self, outcome: &Outcome, operations: &[Operation]) -> String {
        let failed = operations.get(self.position..=self.position);
        self.before(outcome_message(outcome, failed.unwrap_or_default()))
    }

    /// Puts the operation's position before a message, unless it is the only one.
    pub fn before(&self, message: String) -> String {
        match self.of {
            // The reference comes after the operations that are counted.
            of if of == 1 || self.position >= of => message,
            of => format!("operation {} of {of}: {message}", self.position + 1),
        }
    }
}
