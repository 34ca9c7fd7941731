//! Decides in which order the transactions of this node's clients are sent to peers, and when they are
//! announced again.
//!
//! A new transaction is *held* until the links have room for it. A short backlog leaves in the order
//! of acceptance. In a long one, accounts take turns, each with the same number of bytes
//! (self-clocked fair queueing; Golestani, 1994). So a payment does not wait behind an import.
//!
//! A transaction overtakes older ones only if a dry run shows that it succeeds without them, or if
//! none of them can change its outcome ([`dependencies`]). So an overdraft does not hold up its
//! sender's next payment. Otherwise its turn goes to the oldest, which may be the one that funds it.
//! Transactions from before a restart or a restore overtake none.

mod dependencies;

use super::{
    Mempool, Source,
    queue::{Announcement, PendingTransaction},
};
use crate::digest_map::DigestMap;
use dependencies::Dependencies;
use ledger::{
    hash::{Address, TxId},
    state::{Execution, State, long::is_large},
    transaction::VerifiedTransaction,
    units::{Height, Nonce, TimestampMs},
};
use std::collections::BTreeSet;

/// A backlog up to this size keeps its order. It takes less than a second on the slowest link.
const SHORT_BYTES_MAX: u64 = 64 << 10;
/// A dry run covers at least this many bytes of held transactions, so that few are needed.
const DRY_RUN_BYTES_MIN: u64 = 16 << 10;
/// A release searches one older operation for every so many bytes that the links have room for, up
/// to the maximum. An operation can cost a read of the state, and the replica waits meanwhile.
const BYTES_PER_SEARCHED_OPERATION: u64 = 4;
const SEARCHED_OPERATIONS_MAX: u64 = 2048;
/// The longest pause between two announcements of a transaction, in ticks of their timer.
const PAUSE_TICKS_MAX: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    holds_new: bool,
    /// Held transactions, by arrival.
    held: BTreeSet<u64>,
    held_bytes: u64,
    /// The transactions that arrived before this one are from before the start.
    restored_to: u64,
    /// The transaction that is released, but far from having reached a quorum.
    withheld: Option<u64>,
    /// The accounts of the held transactions that arrived before `indexed_to`.
    accounts: DigestMap<Address, HeldAccount>,
    indexed_to: u64,
    /// For each of these accounts: the virtual time at which its turn ends, and its first arrival.
    turns: BTreeSet<(u64, u64, Address)>,
    /// The end of the last turn, in bytes.
    virtual_time: u64,
    /// The tick of each released transaction's next announcement, and its arrival.
    announcements: BTreeSet<(u64, u64)>,
    tick: u64,
}

#[derive(Debug, Default)]
struct HeldAccount {
    /// No transaction below this nonce is held.
    first_held: Nonce,
    /// Those below this nonce have passed a dry run.
    cleared_to: Nonce,
    /// No dry run is tried before the chain has this height.
    retry_at: Height,
    search: DependencySearch,
}

/// How far the older held transactions are known not to change the outcome of one transaction.
#[derive(Debug, Default)]
struct DependencySearch {
    /// The arrival of that transaction.
    of: u64,
    /// The next arrival to look at.
    next: u64,
    /// The older transaction at which the search has stopped, until that one is released.
    waits_for: Option<u64>,
}

impl Backlog {
    pub(super) fn add(&mut self, pending: &mut PendingTransaction, source: Source) {
        if matches!(source, Source::Restored { .. }) {
            self.restored_to = pending.arrival + 1;
        }
        if self.holds_new {
            self.held.insert(pending.arrival);
            self.held_bytes += pending.transaction.encoded_bytes();
        } else {
            self.mark_sent(pending);
        }
    }

    /// Whether a block must not contain a transaction yet.
    pub(super) fn is_unsent(&self, arrival: u64) -> bool {
        self.withheld == Some(arrival) || self.held.contains(&arrival)
    }

    /// How many of these transactions there are, besides those in `except`.
    pub(super) fn count_unsent(&self, except: &BTreeSet<u64>) -> usize {
        let withheld = self.withheld.filter(|arrival| !except.contains(arrival));
        self.held.len() - self.held.intersection(except).count() + usize::from(withheld.is_some())
    }

    /// Ends the holding of a transaction, if it is held, and plans its first announcement.
    pub(super) fn mark_sent(&mut self, pending: &mut PendingTransaction) {
        self.stop_holding(pending);
        if pending.announcement.is_none() {
            // The next tick may come at once, so only the one after it ends a whole period.
            self.plan(pending, self.tick + 2, 1);
        }
    }

    fn stop_holding(&mut self, pending: &PendingTransaction) {
        if self.held.remove(&pending.arrival) {
            self.held_bytes -= pending.transaction.encoded_bytes();
            if self.held.is_empty() && !self.turns.is_empty() {
                (self.accounts, self.turns) = Default::default();
            }
        }
    }

    fn plan(&mut self, pending: &mut PendingTransaction, due: u64, pause: u64) {
        pending.announcement = Some(Announcement { due, pause });
        self.announcements.insert((due, pending.arrival));
    }

    pub(super) fn remove(&mut self, pending: &PendingTransaction) {
        match pending.announcement {
            Some(Announcement { due, .. }) => {
                self.announcements.remove(&(due, pending.arrival));
                self.withheld.take_if(|arrival| *arrival == pending.arrival);
            }
            None => self.stop_holding(pending),
        }
    }

    /// Whether each of these transactions is either held or to be announced, and no other is.
    pub(super) fn has_exactly(&self, own: &BTreeSet<u64>) -> bool {
        let announced = self.announcements.iter().map(|(_, arrival)| arrival);
        let mut all = self.held.iter().chain(announced).chain(&self.withheld);
        self.held.len() + self.announcements.len() == own.len()
            && self.accounts.len() == self.turns.len()
            && all.all(|arrival| own.contains(arrival))
    }
}

impl Mempool {
    /// Makes the pool hold the transactions of clients until [`Self::release`] returns them.
    #[must_use]
    pub const fn holding_until_released(mut self) -> Self {
        self.backlog.holds_new = true;
        self
    }

    /// How many transactions of this node's clients wait for the links.
    pub fn held_count(&self) -> usize {
        self.backlog.held.len()
    }

    /// Releases held transactions until they have `bytes` or more. Returns each with its epoch.
    pub fn release(
        &mut self,
        bytes: u64,
        head: &State,
        now: TimestampMs,
    ) -> Vec<(Height, VerifiedTransaction)> {
        let is_short = self.backlog.held_bytes <= bytes.max(SHORT_BYTES_MAX);
        let mut dry_runs = DryRuns {
            head,
            now,
            has_run_program: false,
            searches_left: search_budget(bytes, head),
        };
        let mut released = Vec::new();
        let mut released_bytes = 0;
        while released_bytes < bytes
            && let Some(oldest) = self.backlog.held.first().copied()
        {
            let next = if is_short {
                oldest
            } else {
                self.take_turn(oldest, &mut dry_runs)
            };
            let Some((backlog, pending)) = self.with_backlog(next) else {
                break;
            };
            backlog.mark_sent(pending);
            released_bytes += pending.transaction.encoded_bytes();
            released.push((pending.epoch, pending.transaction.clone()));
        }
        released
    }

    fn with_backlog(&mut self, arrival: u64) -> Option<(&mut Backlog, &mut PendingTransaction)> {
        let (sender, nonce) = self.by_arrival.get(&arrival)?;
        let pending = self.senders.get_mut(sender)?.pending.get_mut(nonce)?;
        Some((&mut self.backlog, pending))
    }

    /// Gives a turn to the accounts whose transactions have been held since the last call.
    fn index_held(&mut self) {
        let backlog = &mut self.backlog;
        for arrival in backlog.held.range(backlog.indexed_to..) {
            let (sender, nonce) = self.by_arrival[arrival];
            let account = backlog.accounts.entry(sender).or_insert_with(|| {
                let bytes = self.senders[&sender].pending[&nonce]
                    .transaction
                    .encoded_bytes();
                backlog
                    .turns
                    .insert((backlog.virtual_time + bytes, *arrival, sender));
                HeldAccount {
                    first_held: nonce,
                    ..HeldAccount::default()
                }
            });
            account.first_held = account.first_held.min(nonce);
            account.cleared_to = account.cleared_to.min(nonce);
        }
        backlog.indexed_to = self.arrivals;
    }

    /// The arrival of the transaction to release next.
    fn take_turn(&mut self, oldest: u64, dry_runs: &mut DryRuns<'_>) -> u64 {
        self.index_held();
        let backlog = &mut self.backlog;
        while let Some((time, order, sender)) = backlog.turns.pop_first() {
            let Some(mut account) = backlog.accounts.remove(&sender) else {
                continue;
            };
            let Some(queue) = self.senders.get(&sender).map(|queue| &queue.pending) else {
                continue;
            };
            let later = queue
                .range(account.first_held..)
                .map(|(_, pending)| pending);
            let mut held = later.filter(|pending| backlog.held.contains(&pending.arrival));
            let Some(first) = held.next() else {
                continue;
            };
            account.first_held = first.transaction.nonce;
            let all = queue.values().map(|pending| &pending.transaction);
            let transaction_at = |arrival| {
                let (sender, nonce) = self.by_arrival.get(&arrival)?;
                Some(&self.senders.get(sender)?.pending.get(nonce)?.transaction)
            };
            let may_go = first.arrival == oldest
                || first.arrival >= backlog.restored_to
                    && (dry_runs.clear(&mut account, all)
                        || dry_runs.is_independent(
                            first,
                            &mut account.search,
                            &backlog.held,
                            transaction_at,
                        ));
            let next = if may_go { held.next() } else { Some(first) };
            backlog.virtual_time = time;
            if let Some(next) = next {
                let ends = time + next.transaction.encoded_bytes();
                backlog.turns.insert((ends, order, sender));
                backlog.accounts.insert(sender, account);
            }
            return if may_go { first.arrival } else { oldest };
        }
        oldest
    }

    /// Keeps a released transaction out of this node's blocks, until [`Self::stop_withholding`].
    pub(crate) fn withhold(&mut self, transaction: &VerifiedTransaction) {
        self.backlog.withheld = self.pending(&transaction.id()).map(|one| one.arrival);
    }

    pub(crate) const fn stop_withholding(&mut self) {
        self.backlog.withheld = None;
    }

    fn pending(&self, id: &TxId) -> Option<&PendingTransaction> {
        let transaction = self.by_id.get(id)?;
        let queue = self.senders.get(&transaction.sender())?;
        queue.pending.get(&transaction.nonce)
    }

    /// A pending transaction or page of a report, with its epoch.
    pub(crate) fn with_epoch(&self, id: &TxId) -> Option<(Height, VerifiedTransaction)> {
        let epoch = self.pending(id).map_or(self.epoch, |one| one.epoch);
        Some((epoch, self.get(id)?.clone()))
    }

    /// Announces a released transaction at the next tick.
    pub(crate) fn announce_soon(&mut self, id: &TxId) {
        let arrival = self.pending(id).map(|pending| pending.arrival);
        if let Some((backlog, pending)) = arrival.and_then(|arrival| self.with_backlog(arrival))
            && let Some(Announcement { due, pause }) = pending.announcement
        {
            backlog.announcements.remove(&(due, pending.arrival));
            backlog.plan(pending, backlog.tick + 1, pause);
        }
    }

    /// Advances the timer by a tick, and returns up to `max` transactions that are due, with their
    /// epochs. The pause of each doubles. With `is_urgent`, all pauses end and begin at their shortest.
    pub fn take_due_announcements(
        &mut self,
        max: usize,
        is_urgent: bool,
    ) -> Vec<(Height, VerifiedTransaction)> {
        self.backlog.tick += 1;
        let tick = self.backlog.tick;
        if is_urgent {
            for (due, arrival) in self.backlog.announcements.split_off(&(tick + 1, 0)) {
                if let Some((backlog, pending)) = self.with_backlog(arrival) {
                    // One that was just released may be on its way.
                    let is_new = pending.announcement.is_some_and(|next| next.pause == 1);
                    backlog.plan(pending, if is_new { due } else { tick }, 1);
                }
            }
        }
        let mut due = Vec::new();
        while due.len() < max
            && let Some((at, arrival)) = self.backlog.announcements.first().copied()
            && at <= tick
        {
            self.backlog.announcements.pop_first();
            let is_withheld = self.backlog.withheld == Some(arrival);
            if let Some((backlog, pending)) = self.with_backlog(arrival) {
                let pause = pending.announcement.map_or(1, |next| next.pause);
                if is_withheld {
                    backlog.plan(pending, tick + 2, 1);
                } else {
                    backlog.plan(pending, tick + pause, PAUSE_TICKS_MAX.min(2 * pause));
                    due.push((pending.epoch, pending.transaction.clone()));
                }
            }
        }
        due
    }
}

fn search_budget(bytes: u64, head: &State) -> u64 {
    // Every dry run fails while protocol 10 limits the pieces, so the search would never pause.
    if head.rules().limits_pieces && is_large(head.tree().totals()) {
        return 0;
    }
    SEARCHED_OPERATIONS_MAX.min(bytes.div_ceil(BYTES_PER_SEARCHED_OPERATION))
}

/// The dry runs of one [`Mempool::release`].
struct DryRuns<'a> {
    head: &'a State,
    now: TimestampMs,
    /// A call of a program can take long, so only one is run.
    has_run_program: bool,
    /// How many older operations [`Self::is_independent`] may still look at.
    searches_left: u64,
}

impl DryRuns<'_> {
    /// Whether an account's first held transaction succeeds without those of other accounts.
    /// `pending` are all of its transactions, in order.
    fn clear<'t>(
        &mut self,
        account: &mut HeldAccount,
        pending: impl Iterator<Item = &'t VerifiedTransaction>,
    ) -> bool {
        if account.first_held < account.cleared_to || self.head.height() < account.retry_at {
            return account.first_held < account.cleared_to;
        }
        let mut execution = Execution::new(self.head).at(self.now);
        // The released ones run again each time, so as many held ones run with them.
        let mut released_bytes = 0;
        let mut held_bytes = 0;
        for transaction in pending {
            let is_call = transaction.uses_programs();
            if held_bytes >= DRY_RUN_BYTES_MIN.max(released_bytes) {
                break;
            }
            let must_wait = is_call && std::mem::replace(&mut self.has_run_program, true);
            if must_wait || !execution.apply_unless_it_fails(transaction) {
                // The next block may bring what it needs. A call that fails is too costly to repeat.
                let is_final = is_call && !must_wait;
                account.retry_at = self.head.height().after(if is_final { 64 } else { 1 });
                break;
            }
            account.cleared_to = transaction.nonce.next();
            if transaction.nonce < account.first_held {
                released_bytes += transaction.encoded_bytes();
            } else {
                held_bytes += transaction.encoded_bytes();
            }
        }
        account.first_held < account.cleared_to
    }

    /// Whether no older held transaction can change the outcome of `pending`. A long search takes
    /// several releases, and returns false until it is complete.
    fn is_independent<'t>(
        &mut self,
        pending: &PendingTransaction,
        search: &mut DependencySearch,
        held: &BTreeSet<u64>,
        transaction_at: impl Fn(u64) -> Option<&'t VerifiedTransaction>,
    ) -> bool {
        if search.of != pending.arrival {
            *search = DependencySearch {
                of: pending.arrival,
                ..DependencySearch::default()
            };
        }
        if self.searches_left == 0 || search.waits_for.is_some_and(|one| held.contains(&one)) {
            return false;
        }
        self.count_searched(&pending.transaction);
        let Some(dependencies) = Dependencies::of(&pending.transaction, self.head) else {
            search.waits_for = held.range(..pending.arrival).next_back().copied();
            return false;
        };
        for &arrival in held.range(search.next..pending.arrival) {
            let Some(older) = transaction_at(arrival) else {
                continue;
            };
            search.next = arrival + 1;
            self.count_searched(older);
            let mut operations = older.operations.iter();
            if operations.any(|operation| dependencies.may_be_changed_by(operation, self.head)) {
                search.waits_for = Some(arrival);
                return false;
            }
            if self.searches_left == 0 {
                return false;
            }
        }
        true
    }

    fn count_searched(&mut self, transaction: &VerifiedTransaction) {
        let operations = transaction.operations.len() as u64;
        self.searches_left = self.searches_left.saturating_sub(operations);
    }
}

#[cfg(test)]
mod tests;
