//! Which accounts, spaces and records a transaction is about. The history of an entry has the transactions that are about it.

use super::{Outcome, entries::Key};
use crate::{
    block::CommittedBlock,
    program::{
        Action, address_of,
        receipt::{BlockReceipts, Receipt},
    },
    transaction::{Operation, SignedTransaction, Transaction},
};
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
            // Otherwise it is an approval, or a page of receipts.
            Operation::Put { space, .. } if space.is_empty() => {
                if let Some((program, action)) = operation.program_action() {
                    subjects.insert(Key::Space(program.to_owned()));
                    if !matches!(action, Action::Call { amount, .. } if amount.0 == 0) {
                        subjects.insert(Key::Account(address_of(program)));
                    }
                }
            }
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

/// Like [`subjects`], with the accounts that its programs paid and the records that they changed.
pub fn subjects_with_receipt(
    transaction: &Transaction,
    outcome: &Outcome,
    receipt: Option<&Receipt>,
) -> BTreeSet<Key> {
    let mut subjects = subjects(transaction, outcome);
    for call in receipt.iter().flat_map(|receipt| &receipt.calls) {
        let payer = call.paid.first().map(|_| address_of(&call.program));
        subjects.extend(call.paid.iter().copied().chain(payer).map(Key::Account));
        subjects.extend(call.written.iter().map(|key| Key::Record {
            space: call.program.clone(),
            key: key.clone().into_bytes(),
        }));
    }
    subjects
}

/// [`subjects_with_receipt`] for each transaction of a block, in order.
pub fn block_subjects(committed: &CommittedBlock) -> impl Iterator<Item = BTreeSet<Key>> {
    let transactions = &committed.block.transactions;
    let receipts = BlockReceipts::of(transactions);
    let of = move |(index, (signed, outcome)): (u32, (&SignedTransaction, _))| {
        subjects_with_receipt(&signed.transaction, outcome, receipts.get(index))
    };
    (0..)
        .zip(transactions.iter().zip(&committed.outcomes))
        .map(of)
}
