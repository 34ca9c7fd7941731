//! Which accounts, spaces and records a transaction is about. The history of an entry has the transactions that are about it.

use super::{Outcome, entries::Key};
use crate::{
    block::CommittedBlock,
    hash::Address,
    meaning::Meaning,
    program::{
        Action, address_of,
        receipt::{BlockReceipts, Receipt},
    },
    transaction::{Operation, SPACE_NAME_BYTES_MAX, SignedTransaction, Transaction},
};
use std::collections::BTreeSet;

const FAILED_CALLS: &str = "failed/";

impl Meaning<'_> {
    /// The entries in whose histories the applied operation appears, besides the sender's account.
    pub fn subjects(&self) -> impl Iterator<Item = Key> + use<> {
        let (space, other) = match *self {
            Self::ActAs { account } => (None, Some(Key::Account(account))),
            Self::CreateSpace { space, .. } | Self::SetWriters { space, .. } => (Some(space), None),
            Self::SetSpaceOwner { space, owner } => (Some(space), Some(Key::Account(owner))),
            Self::SetProgramOwner { program, owner } => (Some(program), Some(Key::Account(owner))),
            Self::Program { program, action } => {
                let changes_code = !matches!(action, Action::Call { .. });
                let account = changes_code.then(|| Key::Account(address_of(program)));
                (Some(program), account)
            }
            Self::Put { space, key, .. } | Self::Delete { space, key, .. } => {
                let record = Key::Record {
                    space: space.into(),
                    key: key.into(),
                };
                (Some(space), Some(record))
            }
            Self::Transfer { .. }
            | Self::ApproveValidator(_)
            | Self::ApproveParameters(_)
            | Self::ApproveFees(_)
            | Self::ApproveProtocol(_)
            | Self::ApproveNetwork(_)
            | Self::ReportWaiting(_)
            | Self::Receipts(_)
            | Self::Step { .. }
            | Self::TakeSnapshot
            | Self::ReplaceKey(_)
            | Self::SignFor { .. }
            | Self::Reference(_)
            | Self::Memo(_)
            | Self::Salt(_)
            | Self::ApproveUnit(_)
            | Self::Unknown(_) => (None, None),
        };
        let payee = self.payment().map(|(to, _)| Key::Account(to));
        let space = space.map(|name| Key::Space(name.into()));
        [space, other, payee].into_iter().flatten()
    }
}

/// The entries that a transaction is about: its sender and, if it was applied, whoever it transferred something to, and the spaces and
/// records that it changed. If it has failed, it is among the [`failed_calls`] of its programs.
pub fn subjects(transaction: &Transaction, outcome: &Outcome) -> BTreeSet<Key> {
    subjects_with_receipt(transaction, outcome, None)
}

fn direct_subjects(sender: Address, transaction: &Transaction, outcome: &Outcome) -> BTreeSet<Key> {
    let mut subjects = BTreeSet::from([Key::Account(sender)]);
    if *outcome != Outcome::APPLIED {
        for operation in &transaction.operations {
            if let Meaning::Program { program, .. } = operation.meaning() {
                subjects.insert(failed_calls(program));
            }
        }
        return subjects;
    }
    add_subjects(&mut subjects, &transaction.operations);
    subjects
}

/// Adds the entries that applied operations are about.
pub(super) fn add_subjects(subjects: &mut BTreeSet<Key>, operations: &[Operation]) {
    subjects.extend(operations.iter().flat_map(|one| one.meaning().subjects()));
}

/// The subject of the failed transactions that call, deploy or renounce a program. It is no entry of
/// the state: its name is too long for a space.
pub fn failed_calls(program: &str) -> Key {
    Key::Space(format!("{FAILED_CALLS}{}", address_of(program)))
}

/// Whether [`failed_calls`] has made this subject.
pub fn is_failed_calls(subject: &Key) -> bool {
    matches!(subject, Key::Space(name) if name.len() > SPACE_NAME_BYTES_MAX && name.starts_with(FAILED_CALLS))
}

/// The subject of the transactions that change an account's balance, but are not about it: they pay
/// it a fee, or return its deposit. It is no entry of the state either.
pub fn indirect_movements(account: &Address) -> Key {
    Key::Space(format!("moved/{account}"))
}

/// Like [`subjects`], with the accounts that its programs paid and the records that they changed.
pub fn subjects_with_receipt(
    transaction: &Transaction,
    outcome: &Outcome,
    receipt: Option<&Receipt>,
) -> BTreeSet<Key> {
    with_receipt(
        direct_subjects(transaction.account(), transaction, outcome),
        receipt,
    )
}

fn with_receipt(mut subjects: BTreeSet<Key>, receipt: Option<&Receipt>) -> BTreeSet<Key> {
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
    let senders = Transaction::accounts(transactions.iter().map(|signed| &signed.transaction));
    let of = move |(index, (signed, outcome)): (u32, (&SignedTransaction, _))| {
        let direct = direct_subjects(senders[index as usize], &signed.transaction, outcome);
        with_receipt(direct, receipts.get(index))
    };
    (0..)
        .zip(transactions.iter().zip(&committed.outcomes))
        .map(of)
}
