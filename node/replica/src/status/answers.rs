//! The status that a client is told, from what the table and the index of blocks know.

use crate::{DropCause, Refusal};
use ledger::{
    hash::{BlockHash, StateRoot, TxId},
    state::{Inadmissible, Outcome},
    units::Height,
};

#[derive(Clone, Debug, PartialEq)]
pub enum TransactionStatus {
    /// This node has no record of the transaction.
    Unknown,
    /// The transaction is in the mempool, and in no block yet.
    Pending,
    Committed(Inclusion),
    /// The mempool has refused the transaction at first sight, or no later block can contain it.
    Dropped(Refusal),
    /// A node had accepted the transaction, and this one does not have it. Others may.
    Undecided {
        why: Refusal,
        last_valid: Height,
    },
}

/// The block that contains a transaction, and the transaction's outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inclusion {
    pub height: Height,
    pub block: BlockHash,
    /// The state root after the block.
    pub state_root: StateRoot,
    /// The position of the transaction in the block, from 0.
    pub index: u32,
    pub outcome: Outcome,
}

/// The transactions in the blocks that a node has. Pruning and backfill may change them at any time.
pub trait CommittedIndex {
    fn committed(&self, id: &TxId) -> Option<Inclusion>;
    /// Whether all blocks above `height` are indexed.
    fn has_all_above(&self, height: Height) -> bool;
}

/// A copy of what the table knows of one transaction, so that no lock is held while the index reads
/// the disk. The table is asked first: a transaction enters the index before it ceases to be pending.
pub struct StatusEntry {
    pub(super) id: TxId,
    pub(super) uncommitted: TransactionStatus,
    /// Whether a client of this node has submitted it.
    pub(super) is_filed: bool,
    pub(super) absent_up_to: Height,
    pub(super) is_restoring: bool,
}

impl StatusEntry {
    pub fn status(&self, index: &dyn CommittedIndex) -> TransactionStatus {
        // A restored or resent transaction may have used its nonce itself, in a block that is pruned by now.
        let explained = |status| match status {
            TransactionStatus::Dropped(why) => {
                TransactionStatus::Dropped(explain(why, self.absent_up_to, index))
            }
            status => status,
        };
        let uncommitted = explained(self.uncommitted.clone());
        match index.committed(&self.id) {
            Some(inclusion) => TransactionStatus::Committed(inclusion),
            None => explained(uncommitted),
        }
    }

    /// Whether a client that waits for the transaction keeps waiting at this status.
    pub fn is_open(&self, status: &TransactionStatus) -> bool {
        match status {
            TransactionStatus::Unknown | TransactionStatus::Pending => true,
            // Other nodes may have it. An envelope may also be refused by a node that is behind.
            TransactionStatus::Undecided { why, .. } => {
                !DropCause::from(why).holds_everywhere() || !self.is_filed
            }
            TransactionStatus::Dropped(_) | TransactionStatus::Committed(_) => false,
        }
    }

    /// The status of a transaction that was just refused. A client that got no answer sends its
    /// transaction again, so the refusal is a failure only if nothing else is known.
    pub fn status_of_refused(
        &self,
        last_valid: Height,
        why: Refusal,
        index: &dyn CommittedIndex,
    ) -> TransactionStatus {
        let is_nonce_used = matches!(
            why,
            Refusal::NonceTaken { .. }
                | Refusal::NonceUsed { .. }
                | Refusal::Inadmissible(Inadmissible::StaleNonce { .. })
        );
        let explained = explain(why.clone(), Height::GENESIS, index);
        match self.status(index) {
            status @ TransactionStatus::Committed(_) => status,
            TransactionStatus::Pending if is_nonce_used => TransactionStatus::Pending,
            TransactionStatus::Pending | TransactionStatus::Undecided { .. } if !why.is_final() => {
                TransactionStatus::Undecided { why, last_valid }
            }
            _ if self.is_restoring && matches!(why, Refusal::NotReady(_)) => {
                TransactionStatus::Undecided { why, last_valid }
            }
            _ => TransactionStatus::Dropped(explain(explained, Height::GENESIS, index)),
        }
    }
}

/// Adapts a refusal for clients. A used nonce proves that the transaction has failed only if this
/// node has all blocks above `since`. Otherwise the transaction itself may be in a missing block.
///
/// Call this before and after a search: meanwhile a backfill adds blocks, or pruning takes some.
fn explain(why: Refusal, since: Height, index: &dyn CommittedIndex) -> Refusal {
    match why {
        Refusal::Inadmissible(Inadmissible::StaleNonce { found: nonce, .. })
            if !index.has_all_above(since) =>
        {
            Refusal::NonceUsedElsewhere { nonce }
        }
        why => why,
    }
}
