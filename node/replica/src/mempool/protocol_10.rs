//! What a proposer needs only for the long transactions of protocol 10.
//!
//! A long transaction holds up the chain, and pays nothing if it expires between its steps. Only a
//! *hurried* one can: it is valid for few blocks. So an account's hurried transactions wait for the
//! steps that it has not paid for.

use super::{Mempool, Source};
use ledger::{
    block::Block,
    hash::Address,
    program::limits::TRANSACTION_FUEL_MAX,
    protocol::Rules,
    state::State,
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

impl Mempool {
    /// The transaction that is under way after this state, if this node has it.
    pub(super) fn long_transaction<'a>(
        &'a self,
        state: &'a State,
    ) -> Option<&'a VerifiedTransaction> {
        let id = state.long_transaction()?.id;
        state.carried_transaction().or_else(|| self.by_id.get(&id))
    }

    /// Adds the transaction that was under way, if the block after `parent` has left protocol 10
    /// without it. Only its steps may have had it.
    pub(crate) fn keep_long_transaction(&mut self, parent: &State, head: &State) {
        if let Some(long) = parent.carried_transaction()
            && !head.rules().limits_pieces
            && !self.by_id.contains_key(&long.id())
        {
            let epoch = parent.last_snapshot_height();
            let from_validator = false;
            // It is refused if the block has it.
            let _ = self.add(
                long.clone(),
                Source::Peer {
                    epoch,
                    from_validator,
                },
                head,
            );
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct UnpaidSteps {
    /// Until when an account's hurried transactions wait. A block adds at most one.
    waits: BTreeMap<Address, TimestampMs>,
    /// The height of the last block, and whose long transaction it left under way.
    height: Height,
    under_way: Option<Address>,
    is_protocol_10: bool,
}

impl UnpaidSteps {
    /// `under_way` is the sender of the long transaction that the block leaves unfinished.
    pub fn record_block(&mut self, block: &Block, under_way: Option<Address>) {
        let time = block.header.time;
        self.height = block.header.height;
        let rules = Rules::of(block.header.protocol_version);
        self.is_protocol_10 = rules.is_ok_and(|rules| rules.limits_pieces);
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

    /// Whether a transaction without programs may take steps, which count against its sender's fuel.
    pub fn may_be_long(&self, transaction: &VerifiedTransaction) -> bool {
        self.is_protocol_10 && transaction.operations.len() > SHORT_OPERATIONS_MAX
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
