//! Holds the pending transactions: those that are in no block yet. For each account these are the *ready* ones, which follow each other
//! without a gap, and those after a missing nonce.
//!
//! A client's transaction must directly follow those that its account has pending. A peer's transaction may arrive before its
//! predecessor. Transactions after a gap cannot be in a block yet, so they have their own limit, and the oldest are dropped first.
//! Nobody can fill the pool with transactions that never become ready. The first transaction with a nonce stays; none replaces another.
//!
//! The cost of each call depends on what it adds, removes or returns, and not on the number of pending transactions.
//!
//! The transactions of this node's clients are held until the links have room for them, and are in no block before.
//!
//! Validators' reports of waiting transactions have a place of their own.
//!
//! Every transaction that enters or leaves the pool other than by a block is reported ([`Mempool::take_changes`]). So is every
//! refused one: its client may ask later.

mod backlog;
mod filling;
mod fuel;
mod invariants;
mod nonces;
mod protocol_10;
mod queue;
mod reports;
mod settling;
mod source;

use crate::{DropCause, Refusal, digest_map::DigestMap};
use ledger::{
    fees::Fees,
    genesis::Parameters,
    hash::{Address, TxId},
    state::{Inadmissible, State},
    transaction::VerifiedTransaction,
    units::{Height, Nonce},
};
pub use source::Source;

use backlog::Backlog;
use fuel::FuelShares;
use nonces::Nonces;
use queue::{PendingTransaction, Queue};
use reports::Reports;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Ready transactions. A quarter as many may be after a gap.
    pub transactions_max: usize,
    /// Bytes of all transactions, ready or not.
    pub bytes_max: u64,
    /// Transactions of one account. Also limits how far ahead of the next nonce a peer's one may be.
    pub per_sender_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            transactions_max: 100_000,
            bytes_max: 64 << 20,
            per_sender_max: 4096,
        }
    }
}

/// A change in the mempool that was not caused by a block.
#[derive(Clone, Debug, PartialEq)]
pub enum MempoolChange {
    /// The transaction is pending now.
    Added(TxId),
    /// The transaction was removed, or never accepted.
    Dropped {
        id: TxId,
        /// The sender. `None` if it has no account: such transactions cost nothing to create.
        sender: Option<Address>,
        why: Refusal,
        /// `None` if a client's transaction was refused. Otherwise a node had accepted it.
        accepted: Option<Validity>,
    },
}

/// A block can contain a transaction until its nonce is used, or its last valid height is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub sender: Address,
    pub nonce: Nonce,
    pub last_valid: Height,
}

impl From<&VerifiedTransaction> for Validity {
    fn from(transaction: &VerifiedTransaction) -> Self {
        Self {
            sender: transaction.sender(),
            nonce: transaction.nonce,
            last_valid: transaction.last_valid,
        }
    }
}

#[derive(Debug, Default)]
pub struct Mempool {
    limits: Limits,
    /// Use [`Self::queues`] wherever the order matters.
    senders: DigestMap<Address, Queue>,
    by_id: DigestMap<TxId, VerifiedTransaction>,
    by_arrival: BTreeMap<u64, (Address, Nonce)>,
    /// Transactions by the last height at which they are valid.
    by_expiry: BTreeSet<(Height, u64)>,
    /// Transactions after a gap, by arrival.
    ahead: BTreeSet<u64>,
    /// The transactions that this node sends, by arrival: those of its clients, and adopted ones.
    own: BTreeSet<u64>,
    backlog: Backlog,
    reports: Reports,
    /// The node whose report must have room for all transactions.
    reporter: Option<Address>,
    /// How many transactions did not come from another validator.
    listed_in_full: u64,
    /// The last snapshot height.
    epoch: Height,
    arrivals: u64,
    /// The value of `arrivals` at the last two blocks, the older one first.
    arrivals_at_blocks: [u64; 2],
    evictions: u64,
    /// How often a validator has sent a transaction back that this node had sent.
    echoes: u64,
    bytes: u64,
    /// The parameters and fees that all transactions were last checked against.
    parameters: Option<(Parameters, Fees)>,
    nonces: Nonces,
    fuel: FuelShares,
    /// Changes that [`Mempool::take_changes`] has not returned yet. The replica calls it after each input.
    changes: Vec<MempoolChange>,
}

impl Mempool {
    /// An empty pool. `epoch` is the last snapshot height.
    pub fn new(limits: Limits, epoch: Height) -> Self {
        Self {
            limits,
            epoch,
            ..Self::default()
        }
    }

    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// How many transactions were accepted so far, without those that were evicted for others. A
    /// follower's transactions count again when they return in a validator's feed.
    pub const fn accepted_total(&self) -> u64 {
        (self.arrivals + self.echoes + self.reports.accepted_total()).saturating_sub(self.evictions)
    }

    /// Whether no transaction is ready for a block.
    pub fn has_nothing_ready(&self) -> bool {
        self.ready_count() == 0
    }

    fn ready_count(&self) -> usize {
        self.by_arrival.len() - self.ahead.len() - self.backlog.count_unsent(&self.ahead)
    }

    /// Whether there may be no room for a further transaction.
    pub fn is_full(&self) -> bool {
        self.count() - self.ahead.len() >= self.limits.transactions_max
            || self.bytes >= self.limits.bytes_max - self.limits.bytes_max / 64
    }

    pub fn get(&self, id: &TxId) -> Option<&VerifiedTransaction> {
        self.by_id.get(id).or_else(|| self.reports.get(id))
    }

    fn queues(&self) -> BTreeMap<&Address, &Queue> {
        self.senders.iter().collect()
    }

    /// The nonce for an account's next transaction. `account` is the nonce in the current state.
    pub fn next_nonce(&self, sender: &Address, account: Nonce) -> Nonce {
        self.senders
            .get(sender)
            .map_or(account, |queue| queue.next.max(account))
    }

    /// Adds a transaction if it could be in a block soon. Returns whether it is new.
    pub fn add(
        &mut self,
        transaction: VerifiedTransaction,
        source: Source,
        head: &State,
    ) -> Result<bool, Refusal> {
        let offered = transaction.clone();
        let added = self.admit(transaction, source, head);
        match (&added, source) {
            // An envelope often comes after the block that has the transaction.
            (Ok(_), _)
            | (
                Err(Refusal::Inadmissible(Inadmissible::StaleNonce { .. })),
                Source::Peer { .. } | Source::Adopted { .. },
            ) => {}
            (Err(why), _) => {
                let was_accepted = source != Source::Client && offered.uses_nonce();
                self.report_absent(&offered, why.clone(), was_accepted);
            }
        }
        added
    }

    fn admit(
        &mut self,
        transaction: VerifiedTransaction,
        source: Source,
        head: &State,
    ) -> Result<bool, Refusal> {
        if self.by_id.contains_key(&transaction.id()) {
            self.merge_source(&transaction.sender(), transaction.nonce, source);
            return Ok(false);
        }
        if transaction.report().is_some() {
            head.check_limits(&transaction)?;
            return Ok(self.reports.add(transaction, head));
        }
        let sender = transaction.sender();
        let nonce = transaction.nonce;
        let account = head
            .sender_account(&transaction)
            .map_err(Inadmissible::from)?;
        // Check the nonce first. The transaction may be in a block, and no other error must invite the client to sign it again.
        if let Some(account) = account.filter(|account| nonce < account.nonce) {
            return Err(self.stale_nonce(&transaction, account.nonce));
        }
        head.check_limits(&transaction)?;
        let account = account.ok_or(Inadmissible::UnknownSender(sender))?;
        head.check_key(&transaction)?;
        let height = head.height().next();
        let last_valid = transaction.last_valid;
        if last_valid < height {
            return Err(Inadmissible::Expired { last_valid, height }.into());
        }
        // Without the restart, its fee would have been checked again only when its turn comes.
        if nonce == account.nonce || !matches!(source, Source::Restored { .. }) {
            head.check_fee(&transaction, account.balance)?;
        }
        let next = self.next_nonce(&sender, account.nonce);
        let queue = self.senders.get(&sender);
        if let Some(pending) = queue.and_then(|q| q.pending.get(&nonce)) {
            let by = pending.transaction.id();
            return Err(Refusal::NonceTaken { nonce, next, by });
        }
        let ahead_max = match source {
            Source::Client => 0,
            _ => self.limits.per_sender_max as u64,
        };
        if nonce.0.saturating_sub(next.0) > ahead_max {
            let found = nonce;
            let expected = next;
            return Err(Inadmissible::FutureNonce { found, expected }.into());
        }
        let pending = queue.map_or(0, |q| q.pending.len());
        if pending >= self.limits.per_sender_max {
            return Err(Refusal::SenderFull { pending });
        }
        let ready = self.count() - self.ahead.len();
        if nonce == next && ready >= self.limits.transactions_max {
            return Err(Refusal::PoolFull { pending: ready });
        }
        let bytes = transaction.encoded_bytes();
        if !self.make_room(bytes, source, head) {
            let pending = self.count();
            return Err(Refusal::PoolFull { pending });
        }
        self.insert(transaction, source, next);
        Ok(true)
    }

    /// The refusal for a used nonce. Names the transaction that used it, if it is known.
    fn stale_nonce(&self, transaction: &VerifiedTransaction, expected: Nonce) -> Refusal {
        let sender = transaction.sender();
        let nonce = transaction.nonce;
        let by = self.nonces.used_by(sender, nonce);
        let Some(by) = by.filter(|by| *by != transaction.id()) else {
            let found = nonce;
            return Inadmissible::StaleNonce { found, expected }.into();
        };
        let next = expected;
        Refusal::NonceUsed { nonce, by, next }
    }

    fn report_dropped(&mut self, transaction: &VerifiedTransaction, why: Refusal) {
        self.report_absent(transaction, why, true);
    }

    fn report_absent(
        &mut self,
        transaction: &VerifiedTransaction,
        why: Refusal,
        was_accepted: bool,
    ) {
        let has_no_account = matches!(why, Refusal::Inadmissible(Inadmissible::UnknownSender(_)));
        // Anybody can name an account that is not theirs.
        let has_no_account = has_no_account || DropCause::from(&why) == DropCause::WrongKey;
        self.changes.push(MempoolChange::Dropped {
            id: transaction.id(),
            sender: (!has_no_account).then(|| transaction.sender()),
            why,
            accepted: was_accepted.then(|| transaction.into()),
        });
    }

    /// Removes and returns all changes since the last call, in order.
    pub fn take_changes(&mut self) -> Vec<MempoolChange> {
        std::mem::take(&mut self.changes)
    }

    /// Removes a transaction to make room for others, and reports it.
    fn evict(&mut self, arrival: u64) {
        if let Some(transaction) = self.remove(arrival) {
            self.evictions += 1;
            self.report_dropped(&transaction, Refusal::Evicted);
        }
    }

    /// Evicts the oldest transactions that are after a gap, until there is room for `bytes` more. Returns whether there is.
    fn make_room(&mut self, bytes: u64, source: Source, head: &State) -> bool {
        while self.bytes.saturating_add(bytes) > self.limits.bytes_max
            || self.is_report_full(source, head)
        {
            let Some(oldest) = self.ahead.first().copied() else {
                return false;
            };
            self.evict(oldest);
        }
        true
    }

    /// Adds a transaction to its account's queue. `next` is the first missing nonce of a new queue.
    fn insert(&mut self, transaction: VerifiedTransaction, source: Source, next: Nonce) {
        let sender = transaction.sender();
        let nonce = transaction.nonce;
        let arrival = self.arrivals;
        self.arrivals += 1;
        self.bytes = self.bytes.saturating_add(transaction.encoded_bytes());
        self.by_id.insert(transaction.id(), transaction.clone());
        self.changes.push(MempoolChange::Added(transaction.id()));
        self.by_arrival.insert(arrival, (sender, nonce));
        self.by_expiry.insert((transaction.last_valid, arrival));
        if source.is_own() {
            self.own.insert(arrival);
        }
        let (epoch, from_validator) = self.origin(source);
        self.listed_in_full += u64::from(!from_validator);
        let queue = self.senders.entry(sender).or_insert_with(|| Queue {
            next,
            pending: BTreeMap::new(),
        });
        let mut pending = PendingTransaction {
            transaction,
            arrival,
            epoch,
            from_validator,
            is_of_client: source.is_client(),
            has_returned: false,
            announcement: None,
        };
        if source.is_own() {
            self.backlog.add(&mut pending, source);
        }
        queue.pending.insert(nonce, pending);
        if nonce > next {
            self.ahead.insert(arrival);
        }
        queue.advance(next, &mut self.ahead);
        while self.ahead.len() > self.limits.transactions_max / 4 {
            let Some(oldest) = self.ahead.first().copied() else {
                break;
            };
            self.evict(oldest);
        }
    }

    /// The last snapshot height.
    pub const fn epoch(&self) -> Height {
        self.epoch
    }

    /// Removes a transaction. Those that follow it are after a gap then.
    fn remove(&mut self, arrival: u64) -> Option<VerifiedTransaction> {
        let transaction = self.remove_entry(arrival)?;
        if let Some(queue) = self.senders.get_mut(&transaction.sender()) {
            queue.split_at(transaction.nonce, &mut self.ahead);
        }
        Some(transaction)
    }

    /// Removes a transaction without updating `next` of its account's queue. The caller must do that.
    fn remove_entry(&mut self, arrival: u64) -> Option<VerifiedTransaction> {
        let (sender, nonce) = self.by_arrival.remove(&arrival)?;
        let queue = self.senders.get_mut(&sender)?;
        let removed = queue.pending.remove(&nonce)?;
        self.listed_in_full -= u64::from(!removed.from_validator);
        if self.own.remove(&arrival) {
            self.backlog.remove(&removed);
        }
        let transaction = removed.transaction;
        if queue.pending.is_empty() {
            self.senders.remove(&sender);
        }
        self.by_id.remove(&transaction.id());
        self.by_expiry.remove(&(transaction.last_valid, arrival));
        self.ahead.remove(&arrival);
        self.bytes = self.bytes.saturating_sub(transaction.encoded_bytes());
        Some(transaction)
    }
}

#[cfg(test)]
mod tests;
