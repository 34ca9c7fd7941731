//! Chooses the transactions of a block that this node proposes.

use super::{Mempool, queue::PendingTransaction};
use crate::digest_map::DigestMap;
use ledger::{
    block::Block,
    hash::Address,
    program::receipt::Receipt,
    state::Execution,
    transaction::VerifiedTransaction,
    units::{Nonce, TimestampMs},
};
use std::time::Duration;

/// A block is closed after this many accounts whose next transaction does not fit into it. Searching further would read the whole pool
/// for a few bytes.
const TOO_LARGE_MAX: usize = 64;

impl Mempool {
    /// Fills a block with at most `max` ready transactions: the oldest first, and those of each account in the order of their nonces. A
    /// transaction that does not fit into the rest of the block only holds back its own account, and so does one that must
    /// wait for fuel.
    pub fn fill(&self, execution: &mut Execution<'_>, max: usize) -> Vec<VerifiedTransaction> {
        let mut taken = self.reports.fill(execution);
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
                if taken.len() >= max || too_large >= TOO_LARGE_MAX {
                    return taken;
                }
                let fits = transaction.encoded_bytes() <= execution.bytes_left();
                too_large += usize::from(!fits);
                let has_fuel = fuel.allows(execution, transaction);
                if !fits || !has_fuel || execution.apply(transaction).is_err() {
                    // No later transaction of this sender can be in this block.
                    taken_to.insert(*sender, Nonce(u64::MAX));
                    break;
                }
                fuel.count(execution, transaction);
                taken_to.insert(*sender, nonce.next());
                taken.push(transaction.clone());
            }
        }
        taken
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
                && first.transaction.uses_programs()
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
    pub fn record_fuel(&mut self, block: &Block, receipts: &[Receipt]) {
        let used = receipts.iter().filter_map(|receipt| {
            let transaction = block.transactions.get(receipt.index as usize)?;
            Some((transaction.sender(), receipt.fuel))
        });
        self.fuel.record_block(block.header.time, used);
    }
}

#[cfg(test)]
mod tests {
    use crate::replica::mempool::{Limits, Mempool, Source};
    use ledger::{
        hash::ChainId,
        program::Action,
        state::{Execution, State},
        test_chain::{self, key},
        transaction::{Operation, Transaction, VerifiedTransaction},
        units::{Amount, Height, Nonce},
        untrusted::Untrusted,
    };

    fn sign(from: u8, nonce: u64, operation: Operation) -> VerifiedTransaction {
        let chain = ChainId::default();
        let transaction = Transaction {
            chain,
            sender: key(from).public_key(),
            nonce: Nonce(nonce),
            last_valid: Height(100),
            operations: vec![operation],
        };
        Untrusted::new(transaction.sign(&key(from)))
            .verify(&chain)
            .unwrap()
    }

    #[test]
    fn neither_burning_fuel_nor_calling_large_programs_closes_a_block_to_others() {
        let mut accounts = [1, 2, 3].map(|n| test_chain::alice(&key(n), 10_000));
        (accounts[1].name, accounts[2].name) = ("bob".into(), "carol".into());
        let genesis = test_chain::genesis("pool", &[key(9)], accounts.into());
        let mut state = State::genesis(&genesis).unwrap();
        for (nonce, name) in (0..).zip(["a", "b", "c"]) {
            let methods = r#"(func (export "run")) (func (export "burn") (loop br 0))"#;
            let data = name.repeat(if name == "c" { 1 } else { 240_000 });
            let text =
                format!(r#"(module (memory (export "memory") 1) {methods} (data "{data}"))"#);
            let code = &wat::parse_str(text).unwrap();
            let deployment = sign(3, nonce, Action::Deploy { code }.operation(name));
            state = Execution::run_body(&state, &[deployment]).unwrap().state;
        }
        let call = |name, method| {
            Action::Call {
                method,
                amount: Amount(0),
                arguments: b"",
            }
            .operation(name)
        };
        for (names, method, taken) in [(["c"; 3], "burn", 1), (["a", "a", "b"], "run", 2)] {
            let mut pool = Mempool::new(Limits::default(), Height::GENESIS);
            let heavy = (0..)
                .zip(names)
                .map(|(nonce, name)| sign(1, nonce, call(name, method)));
            let other = sign(2, 0, call("c", "run"));
            for transaction in heavy.chain([other.clone()]) {
                pool.add(transaction, Source::Client, &state).unwrap();
            }
            let block = pool.fill(&mut Execution::new(&state), 100);
            assert_eq!((block.len(), block.last()), (taken + 1, Some(&other)));
        }
    }
}
