//! Fetches what transactions will need, so that executing them waits for no disk.

use super::{
    State,
    entries::{Key, account_place},
    places::places_of,
    subjects::add_subjects,
};
use crate::{
    hash::Address,
    reference,
    transaction::{Operation, Transaction, VerifiedTransaction},
};
use std::collections::BTreeSet;

/// The operations that are prefetched before a block begins. It then reads ahead by itself.
const PREFETCHED_OPERATIONS_MAX: usize = 640;

impl State {
    /// Reads the accounts, spaces and records that the transactions name. It does nothing if the
    /// state is in memory or in the system's cache.
    /// What programs read cannot be known before.
    pub fn prefetch<'t>(&self, transactions: impl IntoIterator<Item = &'t Transaction>) {
        if !self.tree.is_cold() {
            return;
        }
        // Anybody can sign, so a stranger must not cause more than one read.
        let has_account =
            |one: &&Transaction| self.tree.contains(&Key::Account(one.account()).place());
        let known = transactions.into_iter().filter(has_account);
        self.tree.prefetch(known.flat_map(|one| {
            let reference = reference_key(one.account(), &one.operations);
            places_of(named_keys(one.own_operations()).chain(reference))
        }));
    }

    /// Makes reading the accounts of some dozen senders faster, if that follows at once.
    pub fn prepare_senders(&self, transactions: &[VerifiedTransaction]) {
        let accounts = transactions
            .iter()
            .map(|one| account_place(one.hashed_sender().key_hash));
        self.tree.prepare_reads(accounts);
    }

    /// Like [`Self::prefetch`], but only for the first transactions of a block or of several.
    pub fn prefetch_first<'t>(&self, transactions: impl IntoIterator<Item = &'t Transaction>) {
        let mut operations = 0;
        self.prefetch(transactions.into_iter().take_while(|transaction| {
            operations += transaction.operations.len();
            operations <= PREFETCHED_OPERATIONS_MAX
        }));
    }
}

pub(super) fn reference_key(sender: Address, operations: &[Operation]) -> Option<Key> {
    let key = reference::record_key(&sender, reference::text_in(operations)?).into();
    let space = reference::SPACE.into();
    Some(Key::Record { space, key })
}

pub(super) fn named_keys(operations: &[Operation]) -> impl Iterator<Item = Key> {
    let mut subjects = BTreeSet::new();
    // Most transactions are one transfer, which needs no set.
    let payee = match operations {
        [Operation::Transfer { to, .. }] => Some(Key::Account(*to)),
        _ => {
            add_subjects(&mut subjects, operations);
            None
        }
    };
    payee.into_iter().chain(subjects)
}
