//! Chooses the transactions of a block that this node proposes.

use super::{Mempool, queue::PendingTransaction};
use crate::digest_map::DigestMap;
use ledger::{
    block::Block, hash::Address, program::receipt::Receipt, state::Execution,
    transaction::VerifiedTransaction, units::Nonce,
};

/// A block is closed after this many accounts whose next transaction does not fit into it. Searching further would read the whole pool
/// for a few bytes.
const TOO_LARGE_MAX: usize = 64;

impl Mempool {
    /// Fills a block with at most `max` ready transactions: the oldest first, and those of each account in the order of their nonces. A
    /// transaction that does not fit into the rest of the block only holds back its own account, and so does one that must
    /// wait for fuel.
    pub fn fill(&self, execution: &mut Execution<'_>, max: usize) -> Vec<VerifiedTransaction> {
        let mut taken = self.reports.fill(execution);
        let (mut too_large, mut fuel_used) = (0, DigestMap::<Address, u64>::default());
        let mut taken_to = DigestMap::<Address, Nonce>::default();
        for (arrival, (sender, nonce)) in &self.by_arrival {
            let Some(queue) = self.senders.get(sender) else {
                continue;
            };
            let behind = taken_to.get(sender).is_some_and(|to| nonce < to);
            if behind || self.ahead.contains(arrival) {
                continue;
            }
            // Transactions may have arrived out of order, so each one also adds all its predecessors.
            let from = taken_to.get(sender).copied().unwrap_or_default();
            for (nonce, PendingTransaction { transaction, .. }) in
                queue.pending.range(from..=*nonce)
            {
                if taken.len() >= max || too_large >= TOO_LARGE_MAX {
                    return taken;
                }
                let fits = transaction.encoded_bytes() <= execution.bytes_left();
                too_large += usize::from(!fits);
                let used = transaction
                    .uses_programs()
                    .then(|| fuel_used.entry(*sender).or_default());
                let has_fuel = used.as_ref().is_none_or(|used| {
                    execution.has_room_for_programs()
                        && self.fuel.allows(sender, execution.time(), **used)
                });
                if !fits || !has_fuel || execution.apply(transaction).is_err() {
                    // No later transaction of this sender can be in this block.
                    taken_to.insert(*sender, Nonce(u64::MAX));
                    break;
                }
                if let Some((used, receipt)) = used.zip(execution.last_receipt()) {
                    *used += receipt.fuel;
                }
                taken_to.insert(*sender, nonce.next());
                taken.push(transaction.clone());
            }
        }
        taken
    }

    /// Counts the fuel of a committed block against the shares of its senders.
    pub fn record_fuel(&mut self, block: &Block, receipts: &[Receipt]) {
        let used = receipts.iter().filter_map(|receipt| {
            let transaction = block.transactions.get(receipt.index as usize)?;
            Some((transaction.sender(), receipt.fuel))
        });
        self.fuel.record_block(block.header.time, used);
    }
}
