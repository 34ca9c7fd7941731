//! Chooses the transactions of a block that this node proposes.

use super::{Mempool, queue::PendingTransaction};
use crate::digest_map::DigestMap;
use ledger::{
    block::Block,
    hash::Address,
    program::limits::TRANSACTION_FUEL_MAX,
    state::{ExecutedBlock, Execution, Progress},
    transaction::VerifiedTransaction,
    units::{Nonce, TimestampMs},
};
use std::time::Duration;

/// A block is closed after this many accounts whose next transaction does not fit into it. Searching further would read the whole pool
/// for a few bytes.
const TOO_LARGE_MAX: usize = 64;
/// What a step counts against its sender's share of fuel. So one account's long transactions keep
/// the others waiting for only a part of the time.
const STEP_FUEL: u64 = TRANSACTION_FUEL_MAX / 2;
/// A replica sets one timer at a time, and the next account may have a shorter wait.
const WAIT_MS_MAX: u64 = 300;

impl Mempool {
    /// Fills a block with at most `max` ready transactions: the oldest first, and those of each account in the order of their nonces. A
    /// transaction that does not fit into the rest of the block only holds back its own account, and so does one that must
    /// wait for fuel.
    pub fn fill(&self, execution: &mut Execution<'_>, max: usize) -> Vec<VerifiedTransaction> {
        let (mut taken, parent) = (Vec::new(), execution.parent());
        execution.limit_loads();
        if let Some(long) = parent.long_transaction() {
            let known = parent
                .carried_transaction()
                .or_else(|| self.by_id.get(&long.id));
            let finished = known.filter(|one| execution.offer(one) == Ok(Progress::Applied));
            taken.extend(finished.cloned());
        }
        // The rest of a long transaction's last block is for those that pass all waiting calls.
        let takes_calls = parent.long_transaction().is_none();
        taken.extend(self.reports.fill(execution));
        let (mut too_large, mut fuel) = (0, self.fuel.begin_block());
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
                // Only protocol 10 demands this, but validators need it under older ones, too.
                let lacks_pieces =
                    execution.has_read_many_pieces() || execution.has_loaded_many_chunks();
                if taken.len() >= max || too_large >= TOO_LARGE_MAX || lacks_pieces {
                    return taken;
                }
                let fits = transaction.encoded_bytes() <= execution.bytes_left();
                too_large += usize::from(!fits);
                let has_fuel = (takes_calls || !transaction.uses_programs())
                    && fuel.allows(execution, transaction);
                let offer = || {
                    execution.look_ahead(self.pending_from(*arrival));
                    execution.offer(transaction)
                };
                match (fits && has_fuel).then(offer) {
                    Some(Ok(Progress::Applied)) => {}
                    // Those that came later must not keep a long one waiting.
                    Some(Ok(_)) if transaction.last_valid > parent.height().next() => return taken,
                    _ => {
                        // No later transaction of this sender can be in this block.
                        taken_to.insert(*sender, Nonce(u64::MAX));
                        break;
                    }
                }
                fuel.count(execution, transaction);
                taken_to.insert(*sender, nonce.next());
                taken.push(transaction.clone());
            }
        }
        taken
    }

    /// This transaction, and those that arrived after it.
    fn pending_from(&self, arrival: u64) -> impl Iterator<Item = &VerifiedTransaction> {
        // Most callers never ask for the first one, so it is looked up only then.
        let later = std::iter::once(arrival).flat_map(|first| self.by_arrival.range(first..));
        later.filter_map(|(_, (sender, nonce))| {
            Some(&self.senders.get(sender)?.pending.get(nonce)?.transaction)
        })
    }

    /// If all ready transactions wait for fuel: the time until the first of them gets some.
    pub fn wait_for_fuel(&self, now: TimestampMs) -> Option<Duration> {
        let (mut held, mut shortest_ms) = (0, None::<u64>);
        for sender in self.fuel.debtors() {
            let queue = self.senders.get(sender);
            let first =
                queue.and_then(|queue| Some((queue.next, queue.pending.first_key_value()?)));
            if let Some((next, (nonce, first))) = first
                && *nonce < next
                && let Some(ms) = self.fuel.wait_ms(&first.transaction, now)
            {
                held += next.0 - nonce.0;
                shortest_ms = Some(shortest_ms.unwrap_or(WAIT_MS_MAX).min(ms));
            }
        }
        let ready = (self.by_arrival.len() - self.ahead.len()) as u64;
        shortest_ms
            .filter(|_| held == ready)
            .map(Duration::from_millis)
    }

    /// Ends all waits for fuel. While the chain's time is ahead of the clocks, it advances by 1 ms
    /// a block, so an account would wait for hundreds of blocks after one long call.
    pub fn forget_fuel(&mut self) {
        self.fuel = Default::default();
    }

    /// Counts the fuel of a committed block against the shares of its senders.
    pub fn record_fuel(&mut self, block: &Block, executed: &ExecutedBlock) {
        let used = executed.receipts.iter().filter_map(|receipt| {
            let transaction = block.transactions.get(receipt.index as usize)?;
            Some((transaction.sender(), receipt.fuel))
        });
        let long = executed.state.carried_transaction();
        let step = long.map(|long| (long.sender(), STEP_FUEL));
        self.fuel.record_block(block.header.time, used.chain(step));
        self.fuel
            .record_steps(block, long.map(VerifiedTransaction::sender));
    }
}

#[cfg(test)]
mod tests;
