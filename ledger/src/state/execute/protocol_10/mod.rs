//! The rules that only protocol 10 has: a limit on the pieces of a large state that a block reads.
//!
//! A block ends after [`BLOCK_PIECES_MAX`] pieces, and a *long* transaction takes several blocks.
//! Each of them has a *step*: it runs the transaction from its beginning, stops it after
//! [`STEP_PIECES_MAX`] further pieces, and keeps only the number of its reads. These blocks take no
//! other transaction of a user, and its programs see the height and the time of the first. So the
//! last run has the result that the first block would have given.
//!
//! A step carries the whole transaction, so every validator can make the next one. Nothing of it
//! counts until a block has the transaction itself. Like any other, it expires if none has it in
//! time. The block that leaves protocol 10 forgets the steps, and can take it like any other.

mod pieces_read;

use super::{
    Execution, Inadmissible,
    attempt::{Abort, Attempt},
    program_use::page,
};
use crate::{
    codec,
    meaning::Meaning,
    protocol::{BLOCK_PIECES_MAX, LONG_BLOCKS_MAX, Rules, STEP_PIECES_MAX},
    state::{
        State,
        entries::{Entry, Record},
        long::{LongTransaction, is_large},
        reserved::{ReservedRecord, as_record},
        tree::{Place, Tree},
    },
    transaction::{SignedTransaction, TRANSACTION_BYTES_MAX, VerifiedTransaction},
};
use pieces_read::PiecesRead;
use std::cell::{Cell, RefCell};

/// The largest transaction does not fit into another one, so a step has up to two parts.
const PART_BYTES: usize = TRANSACTION_BYTES_MAX / 2;

/// What a block has done with a transaction that it was [offered](Execution::offer).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Progress {
    /// The block has it, with its outcome.
    Applied,
    /// The block ends with a step of it.
    Stepped,
    /// Another transaction is under way, or it needs a further block and cannot have a step:
    /// the block has others, or is the last one that it is valid for.
    Waits,
}

/// How far a block has come towards the limit. Under other protocols it stays empty.
#[derive(Default)]
pub(super) struct PieceLimit {
    counts: Cell<bool>,
    pieces: RefCell<PiecesRead>,
    /// The transaction that is under way, and the parts of this block's step of it.
    pub long: Option<LongTransaction>,
    pub carried: Option<VerifiedTransaction>,
    pub step: Vec<VerifiedTransaction>,
    pub has_sent_transactions: bool,
}

impl PieceLimit {
    pub fn after(parent: &State, rules: Rules) -> Self {
        if !rules.limits_pieces {
            return Self::default();
        }
        Self {
            counts: Cell::new(is_large(parent.tree().totals())),
            long: parent.long_transaction().copied(),
            carried: parent.carried.clone(),
            ..Self::default()
        }
    }

    pub const fn is_in_force(&self) -> bool {
        self.long.is_some() || self.counts.get()
    }

    pub fn count(&self, tree: &Tree, place: &Place) {
        if self.counts.get() {
            self.pieces.borrow_mut().count(tree, place);
        }
    }
}

impl Execution<'_> {
    /// Like [`Self::apply`], but within protocol 10's limits on the pieces that are read. If the
    /// transaction is neither applied nor stepped, nothing changes.
    pub fn offer(&mut self, transaction: &VerifiedTransaction) -> Result<Progress, Inadmissible> {
        if !self.limit.is_in_force() || transaction.report().is_some() {
            return self.apply(transaction).map(|_| Progress::Applied);
        }
        let first = LongTransaction {
            id: transaction.id(),
            height: self.height,
            time: self.time,
            ..LongTransaction::default()
        };
        let before = self.limit.long.unwrap_or(first);
        if before.id != first.id || !self.limit.step.is_empty() {
            return Ok(Progress::Waits);
        }
        self.limit.pieces.get_mut().next_run(before.reads);
        let ran = self.apply_within(transaction, Some(before));
        let progress = ran.map(|outcome| {
            if outcome.is_some() {
                self.end_long_transaction();
                Progress::Applied
            } else if self.limit.has_sent_transactions || transaction.last_valid <= self.height {
                Progress::Waits
            } else {
                self.add_step(transaction, before);
                Progress::Stepped
            }
        });
        self.limit.pieces.get_mut().next_run(0);
        progress
    }

    fn add_step(&mut self, transaction: &VerifiedTransaction, before: LongTransaction) {
        let long = LongTransaction {
            last_height: self
                .height
                .after(LONG_BLOCKS_MAX)
                .min(transaction.last_valid),
            reads: self.limit.pieces.get_mut().reads(),
            ..before
        };
        (self.limit.long, self.limit.carried) = (Some(long), Some(transaction.clone()));
        let record = as_record(&self.limit.long, transaction.sender(), self.height);
        self.write(&Option::<LongTransaction>::record_name(&()), &record);
        let (id, height) = (long.id, self.height);
        let sign = |part| page(transaction.chain, height, &Meaning::Step { id, part });
        let encoded = codec::encode(transaction.signed());
        self.limit.step = encoded.chunks(PART_BYTES).map(sign).collect();
    }

    /// Ends the long transaction if its time is over, or if this block has left protocol 10.
    pub(super) fn expire_long_transaction(&mut self) {
        let goes_on = (self.limit.long).is_some_and(|long| long.last_height > self.height);
        if !goes_on {
            self.end_long_transaction();
        }
    }

    fn end_long_transaction(&mut self) {
        (self.limit.long, self.limit.carried) = (None, None);
        if self.parent.long_transaction().is_some() {
            let name = Option::<LongTransaction>::record_name(&());
            self.changed.set(Record::key(&name).located(), None);
        }
    }

    /// How many pieces protocol 10 has counted for the block.
    pub fn pieces_read(&self) -> usize {
        self.limit.pieces.borrow().of_block
    }

    /// Whether protocol 10 lets the block run no further operation.
    pub fn has_read_many_pieces(&self) -> bool {
        self.pieces_read() >= BLOCK_PIECES_MAX
    }

    /// Runs reads that not every node makes.
    pub(super) fn uncounted<R>(&self, read: impl FnOnce() -> R) -> R {
        let counted = self.limit.counts.replace(false);
        let result = read();
        self.limit.counts.set(counted);
        result
    }
}

impl State {
    /// A snapshot has only the id of the long transaction that is under way. This takes the
    /// transaction from `block`. Returns `false`, and does nothing, if that has no step of it.
    pub fn resume_steps(&mut self, block: &[VerifiedTransaction]) -> bool {
        let id = self.long_transaction().map(|long| long.id);
        let Some(long) = carried_by_step(block).filter(|one| Some(one.id()) == id) else {
            return false;
        };
        self.carried = Some(long);
        true
    }
}

/// The transaction that the step at the end of a block carries, if it is a valid one.
pub(super) fn carried_by_step(block: &[VerifiedTransaction]) -> Option<VerifiedTransaction> {
    let part = |one| match VerifiedTransaction::signed(one)
        .transaction
        .only_meaning()?
    {
        Meaning::Step { part, .. } => Some(part),
        _ => None,
    };
    let mut parts: Vec<&[u8]> = block.iter().rev().map_while(part).collect();
    parts.reverse();
    let carried = SignedTransaction::decode(&parts.concat()).ok()?;
    carried.verify(&block.last()?.chain).ok()
}

impl Attempt<'_, '_> {
    /// Comes before each operation, and before each use of the state by a program. One of these
    /// reads only a few pieces.
    pub(super) fn check_pieces(&self) -> Result<(), Abort> {
        let execution = self.execution;
        let is_long = || execution.limit.pieces.borrow().of_run >= STEP_PIECES_MAX;
        let lacks_room =
            || execution.limit.has_sent_transactions && execution.has_read_many_pieces();
        if self.step.is_some() && (is_long() || lacks_room()) {
            return Err(Abort::StepEnded);
        }
        Ok(())
    }
}
