//! What a proposer needs only for the long transactions of protocol 10.
//!
//! A long transaction holds up the chain, and pays nothing if it expires between its steps. Only a
//! *hurried* one can: it is valid for few blocks. So an account's hurried transactions wait for the
//! steps that it has not paid for.

use super::Mempool;
use ledger::{
    block::Block,
    hash::Address,
    program::limits::TRANSACTION_FUEL_MAX,
    state::{Execution, Progress},
    transaction::VerifiedTransaction,
    units::{Height, TimestampMs},
};
use std::collections::BTreeMap;

/// What a step counts against its sender's share of fuel. So one account's long transactions keep
/// the others waiting for only a part of the time.
pub(super) const STEP_FUEL: u64 = TRANSACTION_FUEL_MAX / 2;
/// A transaction with no more operations, and without programs, is never long.
const SHORT_OPERATIONS_MAX: usize = 64;
/// A transaction that is valid for this many blocks has time for all its steps.
const STEPS_MAX: u64 = 200;
/// About a hundred times as long as a step takes.
const UNPAID_STEP_MS: u64 = 10_000;

/// Such a transaction needs its sender's share of fuel, because steps count against that.
pub(super) fn may_be_long(transaction: &VerifiedTransaction) -> bool {
    transaction.operations.len() > SHORT_OPERATIONS_MAX || transaction.uses_programs()
}

impl Mempool {
    /// Offers the transaction that is under way to the block. Returns it if the block finishes it.
    pub(super) fn continue_long_transaction(
        &self,
        execution: &mut Execution<'_>,
    ) -> Option<VerifiedTransaction> {
        let parent = execution.parent();
        let id = parent.long_transaction()?.id;
        let long = parent
            .carried_transaction()
            .or_else(|| self.by_id.get(&id))?;
        (execution.offer(long) == Ok(Progress::Applied)).then(|| long.clone())
    }
}

#[derive(Debug, Default)]
pub(super) struct UnpaidSteps {
    /// Until when an account's hurried transactions wait. A block adds at most one.
    waits: BTreeMap<Address, TimestampMs>,
    /// The height of the last block, and whose long transaction it left under way.
    height: Height,
    under_way: Option<Address>,
}

impl UnpaidSteps {
    /// `under_way` is the sender of the long transaction that the block leaves unfinished.
    pub fn record_block(&mut self, block: &Block, under_way: Option<Address>) {
        let time = block.header.time;
        self.height = block.header.height;
        self.waits.retain(|_, until| *until > time);
        // No other transaction of a user can come before the long one.
        if let Some(sender) = std::mem::replace(&mut self.under_way, under_way)
            && block.transactions.iter().any(|one| one.uses_nonce())
        {
            self.waits.remove(&sender);
        }
        if let Some(sender) = under_way {
            let until = self.waits.entry(sender).or_insert(time);
            until.0 = until.0.saturating_add(UNPAID_STEP_MS);
        }
    }

    pub fn senders(&self) -> impl Iterator<Item = &Address> {
        self.waits.keys()
    }

    /// How long a transaction that may be long must wait from this time on, if at all.
    pub fn wait_ms(&self, transaction: &VerifiedTransaction, time: TimestampMs) -> Option<u64> {
        let is_hurried = transaction.last_valid < self.height.after(STEPS_MAX);
        let until = self.waits.get(&transaction.sender())?;
        (is_hurried && *until > time).then(|| until.0 - time.0)
    }
}
