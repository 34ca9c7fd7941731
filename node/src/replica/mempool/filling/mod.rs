//! Chooses the transactions of a block that this node proposes.

use super::{Mempool, fuel::counted_fuel, protocol_10::STEP_FUEL, queue::PendingTransaction};
use crate::{digest_map::DigestMap, replica::timing::CallTimes};
use ledger::{
    block::Block,
    hash::Address,
    state::{ExecutedBlock, Execution, Progress},
    transaction::VerifiedTransaction,
    units::{Nonce, TimestampMs},
};
use std::{collections::BTreeMap, time::Duration};

/// A block is closed after this many accounts whose next transaction does not fit into it. Searching further would read the whole pool
/// for a few bytes.
const TOO_LARGE_MAX: usize = 64;
/// A replica sets one timer at a time, and the next account may have a shorter wait.
const WAIT_MS_MAX: u64 = 300;

impl Mempool {
    /// Fills a block with at most `max` ready transactions: the oldest first, and those of each account in the order of their nonces. A
    /// transaction that does not fit into the rest of the block only holds back its own account, and so does one that must
    /// wait for fuel.
    pub fn fill(&self, execution: &mut Execution<'_>, max: usize) -> Vec<VerifiedTransaction> {
        self.fill_until(execution, max, |_| false)
    }

    /// Like [`Self::fill`]. It calls `is_time_up` after each transaction that it has run, and ends
    /// the block if that returns true and the block has taken a transaction from the queues.
    pub(crate) fn fill_until(
        &self,
        execution: &mut Execution<'_>,
        max: usize,
        mut is_time_up: impl FnMut(&VerifiedTransaction) -> bool,
    ) -> Vec<VerifiedTransaction> {
        let parent = execution.parent();
        let (mut taken, mut is_late) = (Vec::new(), false);
        if let Some(long) = self.long_transaction(parent) {
            let is_finished = execution.offer(long) == Ok(Progress::Applied);
            is_late = is_time_up(long);
            taken.extend(is_finished.then(|| long.clone()));
        }
        // The rest of a long transaction's last block is for those that pass all waiting calls.
        let takes_calls = parent.long_transaction().is_none();
        taken.extend(self.reports.fill(execution));
        let taken_before = taken.len();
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
                let is_full = taken.len() >= max
                    || too_large >= TOO_LARGE_MAX
                    || execution.has_read_many_pieces();
                if is_full || is_late && taken.len() > taken_before {
                    return taken;
                }
                let fits = transaction.encoded_bytes() <= execution.bytes_left();
                too_large += usize::from(!fits);
                let has_fuel = (takes_calls || !transaction.uses_programs())
                    && fuel.allows(execution, transaction);
                let offer = || {
                    execution.look_ahead(self.pending_from(*arrival));
                    let progress = execution.offer(transaction);
                    is_late = is_time_up(transaction);
                    progress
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
        self.record_calls(block, executed, &CallTimes::new());
    }

    /// Like [`Self::record_fuel`]. Calls that were slow for their fuel count by their time, if other
    /// accounts had to wait for them.
    pub(crate) fn record_calls(
        &mut self,
        block: &Block,
        executed: &ExecutedBlock,
        times: &CallTimes,
    ) {
        let mut used = BTreeMap::<Address, u64>::new();
        for receipt in &executed.receipts {
            if let Some(transaction) = block.transactions.get(receipt.index as usize) {
                *used.entry(transaction.sender()).or_default() += receipt.fuel;
            }
        }
        // This includes steps, and calls of rounds that have failed.
        for (sender, time) in times {
            if self.have_others_waited(sender, block) {
                let fuel = used.entry(*sender).or_default();
                *fuel = counted_fuel(*fuel, *time);
            }
        }
        let under_way = executed
            .state
            .carried_transaction()
            .map(VerifiedTransaction::sender);
        let step = under_way.map(|sender| (sender, STEP_FUEL));
        self.fuel
            .record_block(block.header.time, used.into_iter().chain(step));
        self.fuel.unpaid_steps.record_block(block, under_way);
    }

    fn have_others_waited(&self, sender: &Address, block: &Block) -> bool {
        let is_of_other = |one: &VerifiedTransaction| one.uses_nonce() && one.sender() != *sender;
        self.senders.len() > usize::from(self.senders.contains_key(sender))
            || block.transactions.iter().any(is_of_other)
    }
}

#[cfg(test)]
mod tests;
