//! Chooses the transactions of a block that this node proposes.

use super::{
    Mempool,
    fuel::{BlockShares, waits_for_fuel},
    queue::PendingTransaction,
};
use crate::digest_map::DigestMap;
use ledger::{
    block::Block,
    hash::Address,
    program::limits::TRANSACTION_FUEL_MAX,
    state::{ExecutedBlock, Execution, Progress},
    transaction::VerifiedTransaction,
    units::{Height, Nonce, TimestampMs},
};
use std::{ops::ControlFlow, time::Duration};

/// A block is closed after this many accounts whose next transaction does not fit into it. Searching further would read the whole pool
/// for a few bytes.
const TOO_LARGE_MAX: usize = 64;
/// What a step counts against its sender's share of fuel. So one account's long transactions keep
/// the others waiting for only a part of the time.
const STEP_FUEL: u64 = TRANSACTION_FUEL_MAX / 2;
/// More steps than any transaction needs. One that may be long and is valid for fewer blocks is *hurried*.
const STEPS_MAX: u64 = 200;
/// A hurried transaction may hold up the chain, and then expire without a fee. So for this many
/// blocks after an expiry, all others go first.
const HURRIED_LAST_BLOCKS: u64 = 5 * STEPS_MAX;

/// A block that is being filled.
struct Filling<'p> {
    taken: Vec<VerifiedTransaction>,
    max: usize,
    too_large: usize,
    fuel: BlockShares<'p>,
    /// The next nonce of each account, or the highest if the block takes no more of it.
    taken_to: DigestMap<Address, Nonce>,
    /// While hurried transactions wait for the others: the first of each account.
    hurried: Option<Vec<(Address, Nonce)>>,
}

impl Mempool {
    /// Fills a block with at most `max` ready transactions: the oldest first, and those of each account in the order of their nonces. A
    /// transaction that does not fit into the rest of the block only holds back its own account, and so does one that must
    /// wait for fuel.
    pub fn fill(&self, execution: &mut Execution<'_>, max: usize) -> Vec<VerifiedTransaction> {
        let (mut taken, parent) = (Vec::new(), execution.parent());
        if let Some(long) = parent.long_transaction() {
            let known = parent
                .carried_transaction()
                .or_else(|| self.by_id.get(&long.id));
            let finished = known.filter(|one| execution.offer(one) == Ok(Progress::Applied));
            taken.extend(finished.cloned());
        }
        taken.extend(self.reports.fill(execution));
        let hurried_go_last =
            parent.height() < self.hurried_last_until && execution.limits_pieces();
        let mut block = Filling {
            taken,
            max,
            too_large: 0,
            fuel: self.fuel.begin_block(),
            taken_to: DigestMap::default(),
            hurried: hurried_go_last.then(Vec::new),
        };
        if self.add_oldest(&mut block, execution).is_continue()
            && let Some(hurried) = block.hurried.take().filter(|all| !all.is_empty())
        {
            block.taken_to.extend(hurried);
            let _ = self.add_oldest(&mut block, execution);
        }
        block.taken
    }

    /// Breaks if the block takes nothing more.
    fn add_oldest<'p>(
        &'p self,
        block: &mut Filling<'p>,
        execution: &mut Execution<'_>,
    ) -> ControlFlow<()> {
        // The rest of a long transaction's last block is for those that pass all waiting calls.
        let takes_calls = execution.parent().long_transaction().is_none();
        let hurried_below = execution.parent().height().after(STEPS_MAX);
        for (arrival, (sender, nonce)) in &self.by_arrival {
            let Some(queue) = self.senders.get(sender) else {
                continue;
            };
            let from = block.taken_to.get(sender).copied().unwrap_or_default();
            if *nonce < from || self.ahead.contains(arrival) {
                continue;
            }
            // Transactions may have arrived out of order, so each one also adds all its predecessors.
            for (nonce, PendingTransaction { transaction, .. }) in
                queue.pending.range(from..=*nonce)
            {
                // Only protocol 10 demands this, but validators need it under older ones, too.
                let lacks_pieces = execution.has_read_many_pieces();
                if block.taken.len() >= block.max
                    || block.too_large >= TOO_LARGE_MAX
                    || lacks_pieces
                {
                    return ControlFlow::Break(());
                }
                let fits = transaction.encoded_bytes() <= execution.bytes_left();
                block.too_large += usize::from(!fits);
                let mut has_turn = (takes_calls || !transaction.uses_programs())
                    && block.fuel.allows(execution, transaction);
                if let Some(hurried) = &mut block.hurried
                    && transaction.last_valid < hurried_below
                    && waits_for_fuel(transaction)
                {
                    hurried.push((*sender, *nonce));
                    has_turn = false;
                }
                let offer = || {
                    execution.look_ahead(self.pending_from(*arrival));
                    execution.offer(transaction)
                };
                match (fits && has_turn).then(offer) {
                    Some(Ok(Progress::Applied)) => {}
                    // Those that came later must not keep a long one waiting.
                    Some(Ok(_)) => return ControlFlow::Break(()),
                    None | Some(Err(_)) => {
                        // No later transaction of this sender can come next.
                        block.taken_to.insert(*sender, Nonce(u64::MAX));
                        break;
                    }
                }
                block.fuel.count(execution, transaction);
                block.taken_to.insert(*sender, nonce.next());
                block.taken.push(transaction.clone());
            }
        }
        ControlFlow::Continue(())
    }

    /// Call this for each transaction that is no longer valid at this height.
    pub(super) fn note_expired(&mut self, transaction: &VerifiedTransaction, height: Height) {
        if waits_for_fuel(transaction) {
            self.hurried_last_until = height.after(HURRIED_LAST_BLOCKS);
        }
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
        for (sender, ms) in self.fuel.waiting(now) {
            let queue = self.senders.get(sender);
            let first =
                queue.and_then(|queue| Some((queue.next, queue.pending.first_key_value()?)));
            if let Some((next, (nonce, first))) = first
                && *nonce < next
                && waits_for_fuel(&first.transaction)
            {
                held += next.0 - nonce.0;
                shortest_ms = Some(shortest_ms.map_or(ms, |other| other.min(ms)));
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
    }
}

#[cfg(test)]
mod tests;
