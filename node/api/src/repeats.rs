//! Finds the transaction that has used a reference, for the answer about a later one.
//!
//! A block records only that the later transaction has failed. Its sender must also learn whether
//! the first one had the same operations, because then the payment has been made.

use super::types::{FirstTransaction, TransactionAnswer};
use crate::handle::NodeView;
use ledger::{
    codec,
    hash::Hash,
    reference::{self, AppliedReference},
    state::entries::Record,
    transaction::Transaction,
};

/// The advice if the first transaction is not known.
pub(super) const USED_HELP: &str =
    "this transaction changed nothing; see the first one with `tintype query reference`";

/// The reference of a transaction.
pub(super) struct SentReference {
    record_key: String,
    operations_hash: Hash,
}

pub(super) struct FirstUse {
    pub first: FirstTransaction,
    /// Whether the first transaction had the same operations.
    pub is_repeat: bool,
}

impl SentReference {
    pub fn of(transaction: &Transaction) -> Option<Self> {
        let operations = &transaction.operations;
        let text = reference::text_in(operations)?;
        let account = reference::account_in(transaction.account(), operations);
        Some(Self {
            record_key: reference::record_key(&account, text),
            operations_hash: reference::operations_hash(operations),
        })
    }

    /// `None` if the newest state has no record of the reference, or cannot be read.
    pub fn first_use(&self, node: &dyn NodeView) -> Option<FirstUse> {
        let name = (reference::SPACE.into(), self.record_key.as_str().into());
        let record = node.state(None).ok()?.entry::<Record>(&name).ok()??;
        let applied: AppliedReference = codec::decode(&record.value, record.value.len()).ok()?;
        Some(FirstUse {
            first: FirstTransaction {
                id: applied.id,
                height: record.written_at,
            },
            is_repeat: applied.operations_hash == self.operations_hash,
        })
    }

    /// Adds `first` and `repeated` to the answer about a transaction that was not applied. A use
    /// after that transaction's block is left out.
    pub fn add_first_use(&self, node: &dyn NodeView, answer: &mut TransactionAnswer) {
        if let Some(used) = self.first_use(node)
            && answer.height.is_none_or(|own| used.first.height <= own)
        {
            (answer.repeated, answer.first) = (Some(used.is_repeat), Some(used.first));
            answer.help = Some(used.help().into());
        }
    }
}

impl FirstUse {
    pub const fn help(&self) -> &'static str {
        if self.is_repeat {
            "the transaction in `first` has applied these operations, so do not send them again"
        } else {
            "the transaction in `first` has used this reference with other operations; choose another reference only if you mean a further transaction"
        }
    }
}
