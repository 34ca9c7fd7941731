//! Knows the status of each transaction that is in no block: pending, undecided or dropped.
//!
//! [`StatusTable`] is a state machine beside the replica. It gets the mempool's changes and each
//! block, and says what belongs in the file `accepted`, from which the transactions of this node's
//! clients return after a restart. All times are measured from any fixed moment.

mod answers;
mod dropped;
mod filed;
pub mod records;
mod restore;

pub use answers::{CommittedIndex, Inclusion, StatusEntry, TransactionStatus};
pub use restore::RestoredTransactions;

use crate::{digest_map::DigestMap, mempool::MempoolChange};
use dropped::{Dropped, DroppedTransactions};
use filed::FiledTransactions;
use ledger::{hash::TxId, transaction::VerifiedTransaction, units::Height};
use records::Accepted;
use std::time::Duration;

#[derive(Default)]
pub struct StatusTable {
    /// The transactions in the mempool, which limits their number, and since when each is there.
    pending: DigestMap<TxId, Duration>,
    dropped: DroppedTransactions,
    filed: FiledTransactions,
    /// Whether the file may also have transactions that were dropped for good.
    has_dropped_in_file: bool,
    /// Whether the file may have transactions whose status is not known yet.
    is_restoring: bool,
    /// The height of the last block.
    height: Height,
}

/// What a block has decided.
pub struct SettledTransactions {
    /// The transactions in the block, and those that it excludes for good.
    pub ids: Vec<TxId>,
    /// How long each pending transaction in the block has waited.
    pub waits: Vec<Duration>,
}

impl StatusTable {
    /// `is_restoring` says whether the file has records that wait for [`Self::restore`].
    pub fn new(is_restoring: bool) -> Self {
        Self {
            is_restoring,
            ..Self::default()
        }
    }

    /// Returns the ids of the dropped transactions.
    pub fn apply(&mut self, changes: Vec<MempoolChange>, now: Duration) -> Vec<TxId> {
        let mut ended = Vec::new();
        for (change, position) in changes.into_iter().zip(0..) {
            match change {
                MempoolChange::Added(id) => {
                    // Transactions that arrive together keep their order in lists by age.
                    self.pending
                        .insert(id, now + Duration::from_nanos(position));
                    self.dropped.forget(&id);
                }
                MempoolChange::Dropped {
                    id,
                    sender,
                    why,
                    accepted,
                } => {
                    self.pending.remove(&id);
                    self.dropped.add(Dropped {
                        id,
                        sender,
                        why,
                        absent_up_to: Height::GENESIS,
                        accepted,
                        at: now,
                    });
                    self.file_drop(&id);
                    ended.push(id);
                }
            }
        }
        ended
    }

    /// Call this after the index has the block.
    pub fn record_block(
        &mut self,
        height: Height,
        block: &[VerifiedTransaction],
        now: Duration,
    ) -> SettledTransactions {
        self.height = height;
        let mut ids: Vec<TxId> = block.iter().map(VerifiedTransaction::id).collect();
        let mut waits = Vec::new();
        for id in &ids {
            // An old reason would show again once the block is pruned.
            self.dropped.forget(id);
            self.filed.remove(id);
            if let Some(since) = self.pending.remove(id) {
                waits.push(now.saturating_sub(since));
            }
        }
        for excluded in self.dropped.decide(height, block, now) {
            self.file_drop(&excluded);
            ids.push(excluded);
        }
        SettledTransactions { ids, waits }
    }

    pub fn entry(&self, id: &TxId) -> StatusEntry {
        let uncommitted = match self.dropped.status(id) {
            Some(status) => status,
            None if self.pending.contains_key(id) => TransactionStatus::Pending,
            None => TransactionStatus::Unknown,
        };
        StatusEntry {
            id: *id,
            uncommitted,
            is_filed: self.filed.contains(id),
            absent_up_to: self
                .dropped
                .get(id)
                .map_or(Height::GENESIS, |one| one.absent_up_to),
            is_restoring: self.is_restoring,
        }
    }

    /// The pending transactions in any order, and since when each is pending.
    pub fn pending(&self) -> impl ExactSizeIterator<Item = (TxId, Duration)> {
        self.pending.iter().map(|(id, since)| (*id, *since))
    }

    pub const fn has_unwritten(&self) -> bool {
        self.filed.has_unwritten()
    }

    /// The records to append to the file.
    pub fn take_unwritten(&mut self) -> Vec<Accepted> {
        self.filed.take_unwritten()
    }

    /// The records of a new file, which has only pending and undecided transactions.
    pub fn take_for_rewrite(&mut self) -> Vec<Accepted> {
        self.has_dropped_in_file = false;
        self.filed.take_all()
    }

    /// Whether the next run needs records that a rewrite would remove, to tell clients of a drop.
    pub const fn needs_whole_file(&self) -> bool {
        self.has_dropped_in_file || self.is_restoring
    }

    /// Brings the file's entry of a dropped transaction up to date. A final reason needs no record:
    /// the state shows it.
    fn file_drop(&mut self, id: &TxId) {
        match self.dropped.undecided(id) {
            Some(why) => self.filed.mark_dropped(id, (self.height, why.into())),
            None => {
                self.has_dropped_in_file |= self.filed.contains(id);
                self.filed.remove(id);
            }
        }
    }

    /// Records which of these transactions belong into the file, and returns the records that it
    /// lacks. Some transactions may be in a block or dropped by now.
    pub fn mark_for_file(
        &mut self,
        height: Height,
        accepted_transactions: &[VerifiedTransaction],
    ) -> Vec<Accepted> {
        for transaction in accepted_transactions {
            let id = transaction.id();
            if self.pending.contains_key(&id) {
                self.filed.accept(height, transaction);
            } else if self.dropped.undecided(&id).is_some() {
                self.filed.accept(height, transaction);
                self.file_drop(&id);
            }
        }
        self.filed.take_unwritten()
    }
}
