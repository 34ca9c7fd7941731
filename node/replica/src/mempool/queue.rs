//! The pending transactions of one account, in the order of their nonces.

use ledger::{
    transaction::VerifiedTransaction,
    units::{Height, Nonce},
};
use std::collections::{BTreeMap, BTreeSet};

/// The pending transactions of one account. Never empty.
#[derive(Debug)]
pub(super) struct Queue {
    /// The first missing nonce. Everything between the account's own nonce and this one is ready.
    pub(super) next: Nonce,
    pub(super) pending: BTreeMap<Nonce, PendingTransaction>,
}

/// When a released transaction is announced next, and the pause after that, in ticks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Announcement {
    pub(super) due: u64,
    pub(super) pause: u64,
}

#[derive(Debug)]
pub(super) struct PendingTransaction {
    pub(super) transaction: VerifiedTransaction,
    pub(super) arrival: u64,
    /// The last snapshot height that was committed when the first node accepted the transaction.
    pub(super) epoch: Height,
    /// Whether it came from another validator, which reports it.
    pub(super) from_validator: bool,
    pub(super) is_of_client: bool,
    /// Whether this node has sent it, and a validator has sent it back.
    pub(super) has_returned: bool,
    /// `None` unless this node sends it, and no longer holds it.
    pub(super) announcement: Option<Announcement>,
}

impl Queue {
    /// Moves `next` to `from`, if that is higher, and then to the first missing nonce. Everything before it becomes ready.
    pub(super) fn advance(&mut self, from: Nonce, ahead: &mut BTreeSet<u64>) {
        self.next = self.next.max(from);
        while let Some(pending) = self.pending.get(&self.next) {
            ahead.remove(&pending.arrival);
            self.next = self.next.next();
        }
    }

    /// Handles a missing nonce: the transactions after it are no longer ready.
    pub(super) fn split_at(&mut self, missing: Nonce, ahead: &mut BTreeSet<u64>) {
        if missing < self.next {
            let after_gap = self.pending.range(missing..self.next);
            ahead.extend(after_gap.map(|(_, pending)| pending.arrival));
            self.next = missing;
        }
    }
}
