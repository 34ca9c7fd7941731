//! Chooses the transactions of a block that this node proposes.
//!
//! The oldest go first. But if transactions have already missed a block, each account first gets an
//! equal share of the block, so that a payment does not wait behind another account's backlog. A
//! transaction overtakes older ones only if it succeeds: one of them may be what funds it.

use super::{
    Mempool,
    fuel::{BlockShares, counted_fuel},
    protocol_10::STEP_FUEL,
    queue::PendingTransaction,
};
use crate::{digest_map::DigestMap, timing::CallTimes};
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

/// A share has at least so many transactions, so that small accounts keep their order. It has at most
/// so many, so that a block that ends by its time still reaches every account.
const SHARE_TRANSACTIONS_MIN: usize = 16;
const SHARE_TRANSACTIONS_MAX: usize = 128;

/// A block while it is being filled.
struct BlockFilling<'a> {
    taken: Vec<VerifiedTransaction>,
    /// How many of them are not from the accounts' queues.
    taken_before: usize,
    max: usize,
    is_late: bool,
    takes_calls: bool,
    too_large: usize,
    fuel: BlockShares<'a>,
    /// The next nonce that each account may add.
    taken_to: DigestMap<Address, Nonce>,
    /// For each account whose next transaction has failed before its own place: that place.
    waits_until: DigestMap<Address, u64>,
    /// The arrival of the oldest transaction that did not fit. Later ones overtake it.
    first_too_large: u64,
    /// A call that fails to overtake takes the block's time and pays nothing, so no other may try.
    has_failed_call: bool,
    is_closed: bool,
}

impl BlockFilling<'_> {
    fn close_if_full(&mut self, execution: &Execution<'_>) -> bool {
        self.is_closed |= self.taken.len() >= self.max
            || self.too_large >= TOO_LARGE_MAX
            || execution.has_read_many_pieces()
            || self.is_late && self.taken.len() > self.taken_before;
        self.is_closed
    }

    /// Whether the block has the bytes and the fuel for a transaction.
    fn admits(&mut self, execution: &Execution<'_>, pending: &PendingTransaction) -> bool {
        let transaction = &pending.transaction;
        let fits = transaction.encoded_bytes() <= execution.bytes_left();
        if !fits {
            self.too_large += 1;
            self.first_too_large = self.first_too_large.min(pending.arrival);
        }
        let has_fuel = (self.takes_calls || !transaction.uses_programs())
            && self.fuel.allows(execution, transaction);
        fits && has_fuel
    }

    /// No later transaction of this sender can be in this block.
    fn exclude(&mut self, sender: Address) {
        self.taken_to.insert(sender, Nonce(u64::MAX));
    }

    /// Applies a transaction if it succeeds, and returns whether it did.
    fn overtake(
        &mut self,
        execution: &mut Execution<'_>,
        transaction: &VerifiedTransaction,
    ) -> bool {
        let is_call = transaction.uses_programs();
        let succeeds =
            !(is_call && self.has_failed_call) && execution.apply_unless_it_fails(transaction);
        self.has_failed_call |= is_call && !succeeds;
        succeeds
    }

    /// Returns whether the block has the transaction now, whatever its outcome.
    fn offer(&mut self, execution: &mut Execution<'_>, transaction: &VerifiedTransaction) -> bool {
        let height = execution.parent().height().next();
        match execution.offer(transaction) {
            Ok(Progress::Applied) => return true,
            // Those that came later must not keep a long one waiting.
            Ok(_) => self.is_closed = transaction.last_valid > height,
            Err(_) => {}
        }
        false
    }
}

/// The part of a block that each account may fill before the oldest transactions get the rest.
struct FairShares {
    transactions: usize,
    bytes: u64,
    /// The transactions and bytes of each account so far.
    used: DigestMap<Address, (usize, u64)>,
    /// Whether further transactions overtake an older one.
    has_skipped: bool,
}

impl FairShares {
    /// Counts a transaction against its account's share, unless that is used up.
    fn allows(&mut self, transaction: &VerifiedTransaction) -> bool {
        let (count, bytes) = self.used.entry(transaction.sender()).or_default();
        let has_room = *count == 0 || *count < self.transactions && *bytes < self.bytes;
        if has_room {
            *count += 1;
            *bytes += transaction.encoded_bytes();
        }
        self.has_skipped |= !has_room;
        has_room
    }

    /// Lets an account wait for its place in the order.
    fn end_share(&mut self, sender: Address) {
        self.used.insert(sender, (usize::MAX, 0));
    }
}

impl Mempool {
    /// Fills a block with at most `max` ready transactions, those of each account in the order of their nonces. A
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
        let mut taken = Vec::new();
        let mut is_late = false;
        if let Some(long) = self.long_transaction(parent) {
            let is_finished = execution.offer(long) == Ok(Progress::Applied);
            is_late = is_time_up(long);
            taken.extend(is_finished.then(|| long.clone()));
        }
        // The rest of a long transaction's last block is for those that pass all waiting calls.
        let takes_calls = parent.long_transaction().is_none();
        taken.extend(self.reports.fill(execution));
        let mut block = BlockFilling {
            taken_before: taken.len(),
            taken,
            max,
            is_late,
            takes_calls,
            too_large: 0,
            fuel: self.fuel.begin_block(),
            taken_to: DigestMap::default(),
            waits_until: DigestMap::default(),
            first_too_large: u64::MAX,
            has_failed_call: false,
            is_closed: false,
        };
        if let Some(share) = self.fair_share(execution, max) {
            self.fill_in_order(&mut block, execution, Some(share), &mut is_time_up);
        }
        self.fill_in_order(&mut block, execution, None, &mut is_time_up);
        block.taken
    }

    /// What each account gets first, if there is a backlog. Together that is half of the block.
    fn fair_share(&self, execution: &Execution<'_>, max: usize) -> Option<FairShares> {
        let accounts = self.senders.len();
        let mut old = self.by_arrival.range(..self.arrivals_at_blocks[0]);
        let has_backlog = accounts > 1 && old.any(|(arrival, _)| !self.ahead.contains(arrival));
        has_backlog.then(|| FairShares {
            transactions: (max / 2 / accounts)
                .clamp(SHARE_TRANSACTIONS_MIN, SHARE_TRANSACTIONS_MAX),
            bytes: execution.bytes_left() / 2 / accounts as u64,
            used: DigestMap::default(),
            has_skipped: false,
        })
    }

    fn fill_in_order<'a>(
        &'a self,
        block: &mut BlockFilling<'a>,
        execution: &mut Execution<'_>,
        mut shares: Option<FairShares>,
        is_time_up: &mut impl FnMut(&VerifiedTransaction) -> bool,
    ) {
        for (arrival, (sender, nonce)) in &self.by_arrival {
            if block.is_closed {
                return;
            }
            let from = block.taken_to.get(sender).copied().unwrap_or_default();
            let is_waiting = block.waits_until.get(sender) > Some(arrival);
            if *nonce < from || is_waiting || self.ahead.contains(arrival) {
                continue;
            }
            let Some(queue) = self.senders.get(sender) else {
                continue;
            };
            // Transactions may have arrived out of order. So each one also adds all its
            // predecessors, and the successors that have waited for it.
            let is_due = |one: &&PendingTransaction| {
                one.transaction.nonce <= *nonce
                    || one.arrival < *arrival && !self.ahead.contains(&one.arrival)
            };
            for pending in queue
                .pending
                .range(from..)
                .map(|(_, one)| one)
                .take_while(is_due)
            {
                let transaction = &pending.transaction;
                if block.close_if_full(execution) {
                    return;
                }
                if shares.as_mut().is_some_and(|s| !s.allows(transaction)) {
                    break;
                }
                if self.backlog.is_unsent(pending.arrival) || !block.admits(execution, pending) {
                    block.exclude(*sender);
                    break;
                }
                execution.look_ahead(self.pending_from(*arrival));
                let is_early = pending.arrival > *arrival;
                let overtakes = is_early
                    || *arrival > block.first_too_large
                    || shares.as_ref().is_some_and(|shares| shares.has_skipped);
                let is_taken = if overtakes {
                    block.overtake(execution, transaction)
                } else {
                    block.offer(execution, transaction)
                };
                block.is_late = is_time_up(transaction);
                if !is_taken {
                    match &mut shares {
                        Some(shares) if overtakes => shares.end_share(*sender),
                        None if is_early => _ = block.waits_until.insert(*sender, pending.arrival),
                        _ => block.exclude(*sender),
                    }
                    break;
                }
                block.fuel.count(execution, transaction);
                block.taken_to.insert(*sender, transaction.nonce.next());
                block.taken.push(transaction.clone());
            }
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
        let mut held = 0;
        let mut shortest_ms = None::<u64>;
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
        shortest_ms
            .filter(|_| held >= self.ready_count() as u64)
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
