//! Execution: applies transactions one after another to a parent state.
//!
//! There are exactly two kinds of failure:
//! - An *inadmissible* transaction (unknown sender, wrong nonce, expired) may not be in a block. A block that contains one is
//!   invalid.
//! - A transaction whose operations fail stays in the block with its [`Code`](crate::outcome::Code). It changes nothing but its sender's nonce,
//!   and pays its fee.
//!
//! Both depend only on the parent state, and the time and bytes of the block. Nothing here panics, overflows or reads a clock. The sum of
//! all balances and deposits never changes.
//!
//! A host that has no memory for a program gets no result: see [`crate::program::vm::trial`].

mod access;
mod attempt;
mod balances;
mod block;
mod failed_operation;
mod fees;
mod overlay;
mod pictures;
mod preview;
mod program;
mod program_use;
mod protocol_10;
mod read_ahead;
mod recent_places;
mod references;
mod trial;
mod validator_change;

pub use block::InvalidBlock;
pub use failed_operation::FailedOperation;
pub use preview::{EntryChange, Preview};
pub use protocol_10::Progress;
pub use trial::Trial;

use super::{
    State, apply, check_limits,
    entries::{Account, Entry, Key, LocatedKey, ValidatorSets},
    long::LongTransaction,
    read::{UnreadableEntry, decoded},
    tree::{Change, EntryRef, Place},
};
use crate::{
    block::{transaction_ids_hash, transactions_root},
    codec,
    fees::Fees,
    genesis::Parameters,
    hash::{Address, TransactionIdsHash, TransactionsRoot, TxId},
    meaning::Reason,
    movement::{BlockMovements, Movement, Shortfall},
    outcome::Outcome,
    picture::ReportError,
    program::receipt::{ProgramError, Receipt},
    protocol::Rules,
    transaction::{TransactionError, VerifiedTransaction},
    units::{Amount, Height, Nonce, TimestampMs},
    upgrade::UpgradeError,
};
use attempt::{Abort, ApprovedChange, Attempt};
use fees::Prepayment;
use overlay::Overlay;
use program_use::{BlockPrograms, ProgramRun};
use protocol_10::PieceLimit;
use recent_places::RecentPlaces;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    sync::Arc,
};

/// Why a transaction may not be in the next block.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Inadmissible {
    #[error(transparent)]
    Limits(#[from] TransactionError),
    #[error("the account {} does not exist", .0.to_bech32())]
    UnknownSender(Address),
    #[error("the nonce {found} was used already, the account's next is {expected}")]
    StaleNonce { found: Nonce, expected: Nonce },
    #[error("the nonce {found} is ahead of the account's next, {expected}")]
    FutureNonce { found: Nonce, expected: Nonce },
    #[error("the transaction was valid up to height {last_valid}, the next block is {height}")]
    Expired { last_valid: Height, height: Height },
    #[error("the report of waiting transactions does not fit: {0}")]
    Report(#[from] ReportError),
    /// This program cannot execute the transaction, so it must not vote for a block with it.
    #[error(transparent)]
    Unreadable(#[from] UnreadableEntry),
    #[error(
        "the sender has {balance}, and needs {needed} for the fee, before any amount or deposit"
    )]
    Fee { balance: Amount, needed: Amount },
}

/// A block under execution: the parent's state, and the changes by the transactions so far.
pub struct Execution<'a> {
    parent: &'a State,
    height: Height,
    time: TimestampMs,
    rules: Rules,
    parameters: Parameters,
    /// Those of the next block.
    fees: Fees,
    /// The validator sets after this block, if no further change is approved.
    sets: ValidatorSets,
    changed: Overlay,
    recent_places: RefCell<RecentPlaces>,
    limit: PieceLimit,
    /// How many transactions the last [look ahead](Self::look_ahead) reaches to.
    looked_ahead_to: Cell<usize>,
    /// In the parent's state.
    may_have_replaced_keys: bool,
    replaces_keys: Cell<bool>,
    /// How many records each space has gained, by the place of the space.
    records_added: BTreeMap<Place, i64>,
    /// Whether a transaction has asked for a snapshot.
    requests_snapshot: bool,
    /// Whether a transaction that fails is left out. See [`Self::apply_unless_it_fails`].
    skips_failures: bool,
    bytes: u64,
    outcomes: Vec<(TxId, Outcome)>,
    failed_operations: Vec<(usize, FailedOperation)>,
    movements: BlockMovements,
    programs: BlockPrograms,
}

/// What the operations of a transaction have done, besides their changes.
struct Attempted {
    outcome: Outcome,
    run: ProgramRun,
    error: Option<ProgramError>,
    movements: Vec<Movement>,
    shortfall: Option<Shortfall>,
}

#[derive(Clone, Debug)]
pub struct ExecutedBlock {
    pub state: State,
    /// The outcome of each transaction, in order.
    pub outcomes: Vec<(TxId, Outcome)>,
    /// For each failed transaction, in order: its index in the block, and where it failed.
    pub failed_operations: Vec<(usize, FailedOperation)>,
    /// One for each transaction that uses programs, in order.
    pub receipts: Vec<Receipt>,
    /// The block must end with these pages of its receipts, or parts of its step. `outcomes` includes them.
    pub pages: Vec<VerifiedTransaction>,
    pub movements: BlockMovements,
}

impl ExecutedBlock {
    pub fn transaction_ids(&self) -> TransactionIdsHash {
        transaction_ids_hash(self.outcomes.iter().map(|(id, _)| *id))
    }

    pub fn transactions_root(&self) -> TransactionsRoot {
        transactions_root(self.outcomes.iter().map(|(id, outcome)| (*id, outcome)))
    }
}

impl<'a> Execution<'a> {
    /// Starts the block after `parent`.
    pub fn new(parent: &'a State) -> Self {
        let sets = parent.validators();
        Self {
            parent,
            height: parent.height().next(),
            time: TimestampMs(0),
            rules: parent.rules,
            parameters: *parent.parameters(),
            fees: parent.fees,
            sets: ValidatorSets {
                current: sets.next.clone(),
                next: sets.after_next.clone(),
                after_next: sets.after_next.clone(),
            },
            changed: Overlay::default(),
            recent_places: RefCell::default(),
            limit: PieceLimit::after(parent, parent.rules),
            looked_ahead_to: Cell::new(0),
            may_have_replaced_keys: parent.may_have_replaced_keys(),
            replaces_keys: Cell::new(false),
            records_added: BTreeMap::new(),
            requests_snapshot: false,
            skips_failures: false,
            bytes: 0,
            outcomes: Vec::new(),
            failed_operations: Vec::new(),
            movements: BlockMovements::under(parent.fees),
            programs: BlockPrograms::default(),
        }
    }

    /// Sets the time of the block, which programs can read.
    #[must_use]
    pub const fn at(mut self, time: TimestampMs) -> Self {
        self.time = time;
        self
    }

    /// Starts a block that begins with these approvals of an [upgrade](crate::upgrade). If there
    /// are any, the whole block runs under the new rules. They take none of the block's bytes, so
    /// that a chain with small blocks and many validators can upgrade, too.
    pub fn with_approvals(
        parent: &'a State,
        approvals: &[VerifiedTransaction],
    ) -> Result<Self, UpgradeError> {
        let mut execution = Self::new(parent);
        if !approvals.is_empty() {
            execution.rules = parent.upgrade_context().check_quorum(approvals)?;
            execution.limit = PieceLimit::after(parent, execution.rules);
            execution.outcomes = approvals
                .iter()
                .map(|a| (a.id(), Outcome::APPLIED))
                .collect();
        }
        Ok(execution)
    }

    pub const fn time(&self) -> TimestampMs {
        self.time
    }

    /// The state before the block.
    pub const fn parent(&self) -> &'a State {
        self.parent
    }

    /// The number of bytes that the block has left for transactions.
    pub const fn bytes_left(&self) -> u64 {
        self.parent
            .parameters()
            .block_bytes_max
            .saturating_sub(self.bytes)
    }

    /// Applies one transaction. If it is inadmissible, nothing changes. The caller checks that the
    /// block has room for it. It ignores the limits of protocol 10, so a block for consensus uses
    /// [`Self::offer`].
    pub fn apply(&mut self, transaction: &VerifiedTransaction) -> Result<Outcome, Inadmissible> {
        let outcome = self.apply_within(transaction, None)?;
        Ok(outcome.unwrap_or_else(|| unreachable!("there was no step to end")))
    }

    /// Applies a transaction only if all its operations succeed, and returns whether it did. Otherwise
    /// nothing changes. While protocol 10 limits the pieces of a block, it applies none.
    pub fn apply_unless_it_fails(&mut self, transaction: &VerifiedTransaction) -> bool {
        if self.limit.is_in_force() {
            return false;
        }
        self.skips_failures = true;
        let outcome = self.apply_within(transaction, None);
        self.skips_failures = false;
        matches!(outcome, Ok(Some(_)))
    }

    /// Returns `None`, and changes nothing, if the step ends first or a failure is skipped.
    fn apply_within(
        &mut self,
        transaction: &VerifiedTransaction,
        step: Option<LongTransaction>,
    ) -> Result<Option<Outcome>, Inadmissible> {
        check_limits(transaction, self.rules, self.parent.parameters())?;
        if let Some(report) = transaction.report() {
            return self.apply_report(transaction, report).map(Some);
        }
        let sender = transaction.sender();
        self.recent_places.get_mut().begin(transaction);
        let mut account: Account = self
            .read(&sender)?
            .ok_or(Inadmissible::UnknownSender(sender))?;
        check_admissible(&account, transaction, self.height)?;
        self.check_key(transaction)?;
        account.nonce = account.nonce.next();
        let paid = Prepayment::of(self.parent, transaction, &self.sets.current);
        account.balance = paid.taken_from(account.balance)?;
        let Some(mut done) = self.attempt(transaction, &account, paid, step)? else {
            return Ok(None);
        };
        self.limit.has_sent_transactions = true;
        let (fuel, outcome) = (done.run.usage.fuel, done.outcome);
        let fee = self.settle_fee(sender, paid, fuel);
        let index = u32::try_from(self.outcomes.len()).unwrap_or(u32::MAX);
        if transaction.uses_programs() {
            let receipt = Receipt {
                index,
                fuel,
                fee: fee.map_or(Amount(0), |fee| fee.amount),
                calls: std::mem::take(&mut done.run.calls),
                error: done.error,
            };
            self.programs.chain = transaction.chain;
            self.programs.record(receipt, &done.run);
        }
        done.movements.extend(fee);
        let (at, movements) = ((index, transaction), done.movements);
        self.movements
            .record(at, outcome.code, movements, done.shortfall);
        self.record(transaction, outcome);
        Ok(Some(outcome))
    }

    /// Applies all operations or none. The sender's account becomes `account` first, in any case.
    fn attempt(
        &mut self,
        transaction: &VerifiedTransaction,
        account: &Account,
        paid: Prepayment,
        step: Option<LongTransaction>,
    ) -> Result<Option<Attempted>, UnreadableEntry> {
        let sender = transaction.sender();
        let mut attempt = Attempt::new(self, sender);
        (attempt.prepaid, attempt.step) = (paid.total(), step);
        attempt.write(&sender, account);
        let mut operations = transaction.operations.iter().enumerate();
        let own = || transaction.own_operations().len();
        let is_free = attempt
            .use_reference(transaction)
            .map_err(|why| (own(), why));
        let result = is_free.and_then(|()| {
            operations.try_for_each(|(position, operation)| {
                let ran = attempt.check_pieces().and_then(|()| {
                    self.read_ahead(&transaction.operations, position);
                    attempt.operation(operation)
                });
                ran.map_err(|why| (position, why))
            })
        });
        let mut done = Attempted {
            outcome: Outcome::APPLIED,
            run: attempt.run,
            error: None,
            movements: attempt.movements,
            shortfall: attempt.shortfall,
        };
        let (changed, proposals) = (attempt.changed, attempt.proposals);
        let records_added = attempt.records_added;
        let Err((position, why)) = result else {
            self.requests_snapshot |= attempt.requests_snapshot;
            for (space, added) in records_added {
                *self.records_added.entry(space).or_default() += added;
            }
            self.changed.add(changed);
            for proposal in proposals {
                self.apply_approved(proposal);
            }
            return Ok(Some(done));
        };
        (done.outcome, done.error) = match why {
            Abort::Failed(_) | Abort::Program(_) if self.skips_failures => return Ok(None),
            Abort::Failed(outcome) => (outcome, None),
            Abort::Program(error) => (Reason::Program.code().into(), Some(error)),
            Abort::Unreadable(entry) => return Err(entry),
            Abort::StepEnded => return Ok(None),
        };
        let of = if transaction.counted_operations() == 1 {
            1
        } else {
            own()
        };
        self.failed_operations
            .push((self.outcomes.len(), FailedOperation { position, of }));
        self.write(&sender, account);
        done.run.calls.clear();
        done.movements.clear();
        Ok(Some(done))
    }

    fn record(&mut self, transaction: &VerifiedTransaction, outcome: Outcome) {
        self.bytes += transaction.encoded_bytes();
        self.outcomes.push((transaction.id(), outcome));
    }

    fn apply_approved(&mut self, proposal: ApprovedChange) {
        match proposal {
            ApprovedChange::Validators(set) => self.sets.after_next = set,
            ApprovedChange::Parameters(parameters) => self.parameters = parameters,
            ApprovedChange::Fees(fees) => self.fees = fees,
        }
    }

    /// Ends the block and computes the new state.
    pub fn finish(mut self) -> ExecutedBlock {
        self.write_settings();
        self.expire_long_transaction();
        let sets = std::mem::replace(&mut self.sets, self.parent.validators().clone());
        let snapshot_height = self.open_picture(&sets.next);
        let changes: Vec<Change<'_>> = self.changed.changes().map(|(_, change)| change).collect();
        let state = State {
            height: self.height,
            rules: self.rules,
            copied_bytes: self.parent.tree().copied_bytes(&changes),
            tree: apply(self.parent.tree().clone(), &changes, self.parent.budget()),
            budget: self.parent.budget.clone(),
            parameters: self.parameters,
            fees: self.fees,
            validators: Arc::new(sets),
            snapshot_height,
            long: self.limit.long.map(Arc::new),
            carried: self.limit.carried,
        };
        let mut pages = self.programs.pages.sign(self.programs.chain, self.height);
        pages.extend(self.limit.step);
        let of_pages = pages.iter().map(|page| (page.id(), Outcome::APPLIED));
        self.outcomes.extend(of_pages);
        ExecutedBlock {
            state,
            receipts: self.programs.receipts,
            pages,
            outcomes: self.outcomes,
            failed_operations: self.failed_operations,
            movements: self.movements,
        }
    }

    /// Writes the validators and the parameters if they have changed.
    fn write_settings(&mut self) {
        if self.sets != *self.parent.validators() {
            let sets = self.sets.clone();
            self.write(&(), &sets);
        }
        if self.parameters != *self.parent.parameters() {
            let parameters = self.parameters;
            self.write(&(), &parameters);
        }
    }

    fn read<E: Entry>(&self, name: &E::Name) -> Result<Option<E>, UnreadableEntry> {
        self.read_at(&self.locate(&E::key(name)))
    }

    fn read_at<E: Entry>(&self, key: &LocatedKey) -> Result<Option<E>, UnreadableEntry> {
        let unchanged = || self.read_parent(&key.place, |entry| decoded(entry, key));
        self.changed.read(key).unwrap_or_else(unchanged)
    }

    fn read_parent<R>(&self, place: &Place, read: impl FnOnce(Option<EntryRef<'_>>) -> R) -> R {
        let tree = self.parent.tree();
        self.limit.count(tree, place);
        tree.read(place, read)
    }

    fn write<E: Entry>(&mut self, name: &E::Name, entry: &E) {
        let key = self.locate(&E::key(name));
        self.changed.set(key, Some(codec::encode_short(entry)));
    }

    fn locate(&self, key: &Key) -> LocatedKey {
        self.recent_places.borrow_mut().locate(key)
    }
}

/// Checks that a transaction may be in the block at `height`, given its sender's account.
pub(super) fn check_admissible(
    account: &Account,
    transaction: &VerifiedTransaction,
    height: Height,
) -> Result<(), Inadmissible> {
    let (found, expected) = (transaction.nonce, account.nonce);
    let last_valid = transaction.last_valid;
    if last_valid < height {
        return Err(Inadmissible::Expired { last_valid, height });
    }
    match found.cmp(&expected) {
        std::cmp::Ordering::Less => Err(Inadmissible::StaleNonce { found, expected }),
        std::cmp::Ordering::Greater => Err(Inadmissible::FutureNonce { found, expected }),
        std::cmp::Ordering::Equal => Ok(()),
    }
}
