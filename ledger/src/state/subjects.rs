//! Which accounts, spaces and records a transaction is about. The history of an entry has the transactions that are about it.

use super::{Outcome, entries::Key};
use crate::transaction::{Operation, Transaction};
use std::collections::BTreeSet;

/// The entries that a transaction is about: its sender and, if it was applied, whoever it transferred something to, and the spaces and
/// records that it changed.
pub fn subjects(transaction: &Transaction, outcome: &Outcome) -> BTreeSet<Key> {
    let sender = Key::Account(transaction.sender.address());
    let mut subjects = BTreeSet::from([sender]);
    if *outcome != Outcome::APPLIED || transaction.approved_protocol().is_some() {
        return subjects;
    }
    for operation in &transaction.operations {
        match operation {
            Operation::Transfer { to: account, .. } | Operation::ActAs { account } => {
                subjects.insert(Key::Account(*account));
            }
            Operation::CreateSpace { space, .. } | Operation::SetWriters { space, .. } => {
                subjects.insert(Key::Space(space.clone()));
            }
            // The approval of a change of the validators.
            Operation::Put { space, .. } if space.is_empty() => {}
            Operation::Put { space, key, .. } | Operation::Delete { space, key, .. } => {
                subjects.insert(Key::Space(space.clone()));
                let (space, key) = (space.clone(), key.clone());
                subjects.insert(Key::Record { space, key });
            }
            Operation::Approve { .. } | Operation::ReportWaiting(_) | Operation::TakeSnapshot => {}
        }
    }
    subjects
}
