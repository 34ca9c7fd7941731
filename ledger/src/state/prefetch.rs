//! Fetches what transactions will need, so that executing them waits for no disk.

use super::{Outcome, State, entries::Key, subjects::subjects};
use crate::transaction::Transaction;

impl State {
    /// Reads the accounts, spaces and records that the transactions name. It does nothing if the
    /// state is in memory. What programs read cannot be known before.
    pub fn prefetch<'t>(&self, transactions: impl IntoIterator<Item = &'t Transaction>) {
        if self.tree.memory().is_none() {
            return;
        }
        for transaction in transactions {
            // Anybody can sign, so a stranger must not cause more than one read.
            let sender = Key::Account(transaction.account());
            if self.tree.contains(&sender.place()) {
                self.read_ahead(transaction);
            }
        }
    }

    pub(super) fn read_ahead(&self, transaction: &Transaction) {
        for key in subjects(transaction, &Outcome::APPLIED) {
            self.tree.read_ahead(&key.place());
        }
    }
}
