//! Stops a transaction that reads too many pieces, and makes a [step](crate::state::long) of it.

use super::{
    Execution, Inadmissible, Ran,
    attempt::{Abort, Attempt},
    overlay::Overlay,
    program_use::page,
};
use crate::{
    codec,
    meaning::Meaning,
    protocol::{LONG_BLOCKS_MAX, STEP_PIECES_MAX},
    state::{
        State,
        entries::{Entry, Record},
        long::LongTransaction,
        reserved::{ReservedRecord, as_record},
    },
    transaction::{SignedTransaction, TRANSACTION_BYTES_MAX, VerifiedTransaction},
};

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
    /// the block has others, is the last one that it is valid for, or has reached its
    /// [limit of loaded chunks](Execution::limit_loads).
    Waits,
}

impl Execution<'_> {
    /// Like [`Self::apply`], but within the protocol's limits on the pieces that are read. If the
    /// transaction is neither applied nor stepped, nothing changes.
    pub fn offer(&mut self, transaction: &VerifiedTransaction) -> Result<Progress, Inadmissible> {
        let is_limited = self.long.is_some() || self.limits_pieces();
        if !is_limited || transaction.report().is_some() {
            return self.apply(transaction).map(|_| Progress::Applied);
        }
        let first = LongTransaction {
            id: transaction.id(),
            height: self.height,
            time: self.time,
            ..LongTransaction::default()
        };
        let before = self.long.unwrap_or(first);
        if before.id != first.id || !self.step.is_empty() {
            return Ok(Progress::Waits);
        }
        self.hold_pieces();
        self.pieces_read.next_run(before.reads);
        let ran = self.apply_within(transaction, Some(before));
        let ends_here = self.has_sent_transactions || self.has_loaded_many_chunks();
        let progress = ran.map(|ran| match ran {
            Ran::Whole(_) => {
                self.end_long_transaction();
                Progress::Applied
            }
            _ if ends_here || transaction.last_valid <= self.height => Progress::Waits,
            Ran::Stopped(changed) => {
                self.add_step(transaction, before, &changed);
                Progress::Stepped
            }
        });
        self.pieces_read.next_run(0);
        progress
    }

    fn add_step(
        &mut self,
        transaction: &VerifiedTransaction,
        before: LongTransaction,
        changed: &Overlay,
    ) {
        let long = LongTransaction {
            last_height: self
                .height
                .after(LONG_BLOCKS_MAX)
                .min(transaction.last_valid),
            reads: self.pieces_read.reads(),
            ..before
        };
        let held = self.held.get_or_insert_default().clone();
        self.hold_run(&held, changed);
        (self.long, self.carried) = (Some(long), Some(transaction.clone()));
        let record = as_record(&self.long, transaction.sender(), self.height);
        self.write(&Option::<LongTransaction>::record_name(&()), &record);
        let (id, height) = (long.id, self.height);
        let sign = |part| page(transaction.chain, height, &Meaning::Step { id, part });
        let encoded = codec::encode(transaction.signed());
        self.step = encoded.chunks(PART_BYTES).map(sign).collect();
    }

    pub(super) fn end_long_transaction(&mut self) {
        if self.long.take().is_some() {
            self.carried = None;
            let name = Option::<LongTransaction>::record_name(&());
            self.changed.set(Record::key(&name).located(), None);
        }
    }
}

impl State {
    /// A snapshot has neither the long transaction that is under way nor what its steps have read.
    /// This takes the transaction from `block` and repeats those reads, so that the next block need
    /// not. Returns `false`, and does nothing, if `block` has no step of it.
    pub fn resume_steps(&mut self, block: &[VerifiedTransaction]) -> bool {
        let id = self.long_transaction().map(|long| long.id);
        let Some(long) = carried_by_step(block).filter(|one| Some(one.id()) == id) else {
            return false;
        };
        // Only its reads matter. The next block runs it again.
        let _ = Execution::new(self).offer(&long);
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
        let is_long = execution.pieces_read.of_run() >= STEP_PIECES_MAX;
        let lacks_room = execution.has_sent_transactions && execution.has_read_many_pieces();
        if self.step.is_some() && (is_long || lacks_room || execution.has_loaded_many_chunks()) {
            return Err(Abort::StepEnded);
        }
        Ok(())
    }
}
