//! Decides without executing anything whether an older transaction may change the outcome of a
//! later one. In doubt, it may: a program can read any entry, and can pay any account.

use ledger::{
    hash::Address,
    meaning::Meaning,
    state::{State, entries::Record},
    transaction::{Operation, VerifiedTransaction},
};
use std::collections::BTreeSet;

/// The entries on which the outcome of a transaction depends.
pub(super) struct Dependencies<'a> {
    sender: Address,
    /// The sender pays a deposit for these accounts, unless an older transaction opens them.
    new_accounts: BTreeSet<Address>,
    spaces: BTreeSet<&'a str>,
    records: BTreeSet<(&'a str, &'a [u8])>,
}

impl<'a> Dependencies<'a> {
    /// `None` if the outcome may depend on any transaction.
    pub(super) fn of(transaction: &'a VerifiedTransaction, head: &State) -> Option<Self> {
        let mut found = Self {
            sender: transaction.sender(),
            new_accounts: BTreeSet::new(),
            spaces: BTreeSet::new(),
            records: BTreeSet::new(),
        };
        for operation in &transaction.operations {
            match operation.meaning() {
                Meaning::Transfer { to, .. } => {
                    let is_new = !head.has_account(&to);
                    found.new_accounts.extend(is_new.then_some(to));
                }
                Meaning::Put { space, key, .. } | Meaning::Delete { space, key, .. } => {
                    found.spaces.insert(space);
                    found.records.insert((space, key));
                }
                Meaning::CreateSpace { space, .. } | Meaning::SetWriters { space, .. } => {
                    found.spaces.insert(space);
                }
                other if concerns_only_its_sender(&other) => {}
                _ => return None,
            }
        }
        let collects_fees = !head.fees().are_zero() && head.fees().collector == found.sender;
        (!collects_fees).then_some(found)
    }

    pub(super) fn may_be_changed_by(&self, older: &Operation, head: &State) -> bool {
        match older.meaning() {
            Meaning::Transfer { to, .. } => to == self.sender || self.new_accounts.contains(&to),
            Meaning::Put { space, key, .. } => self.depends_on_record(space, key, head),
            // A deletion makes room for another entry in any space of the same owner.
            Meaning::Delete { space, key, .. } => {
                !self.spaces.is_empty() || self.depends_on_record(space, key, head)
            }
            Meaning::CreateSpace { space, .. } | Meaning::SetWriters { space, .. } => {
                self.spaces.contains(space)
            }
            other => !concerns_only_its_sender(&other),
        }
    }

    /// Whoever replaces a record returns the deposit to its last writer.
    fn depends_on_record(&self, space: &str, key: &[u8], head: &State) -> bool {
        self.records.contains(&(space, key))
            || match head.entry::<Record>(&(space.to_owned(), key.to_vec())) {
                Ok(record) => record.is_some_and(|record| record.writer == self.sender),
                Err(_) => true,
            }
    }
}

const fn concerns_only_its_sender(meaning: &Meaning<'_>) -> bool {
    matches!(
        meaning,
        Meaning::Reference(_)
            | Meaning::Memo(_)
            | Meaning::Salt(_)
            | Meaning::SignFor { .. }
            | Meaning::TakeSnapshot
    )
}
