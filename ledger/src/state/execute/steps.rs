//! Stops a transaction whose programs read too many pieces, and makes a [step](crate::state::long)
//! of it.

use super::{
    Execution, Inadmissible,
    attempt::{Abort, Attempt},
    pieces_read::Step,
    program_use::page,
};
use crate::{
    codec,
    meaning::Meaning,
    program::receipt::ProgramErrorKind,
    protocol::{LONG_BLOCKS_MAX, STEP_PIECES_MAX},
    state::{
        entries::{Entry, Record},
        long::LongTransaction,
        read::decoded,
        reserved::{ReservedRecord, as_record},
    },
    transaction::{SignedTransaction, TRANSACTION_BYTES_MAX, VerifiedTransaction},
};
use std::collections::BTreeSet;

/// The largest transaction does not fit into another one, so a step has up to two parts.
const PART_BYTES: usize = TRANSACTION_BYTES_MAX / 2;

/// Such a transaction fails, and pays. If it expired, anybody could make the chain wait for free.
const EXPIRES: &str = "its programs read so much that it needs more blocks than it is valid for";

/// What a block has done with a transaction that it was [offered](Execution::offer).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Progress {
    /// The block has it, with its outcome.
    Applied,
    /// The block ends with a step of it.
    Stepped,
    /// Another transaction is under way, or this one is long and the block has others.
    Waits,
}

impl Execution<'_> {
    /// Like [`Self::apply`], but within the protocol's limit on the reads of programs. If the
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
            last_height: transaction
                .last_valid
                .min(self.height.after(LONG_BLOCKS_MAX)),
            reads: 0,
        };
        let before = self.long.unwrap_or(first);
        if before.id != first.id || !self.step.is_empty() {
            return Ok(Progress::Waits);
        }
        let step = Step {
            before,
            is_last: transaction.last_valid <= self.height,
            reads: 0,
            pieces: BTreeSet::new(),
        };
        let Err(Step { reads, .. }) = self.apply_within(transaction, Some(step))? else {
            self.end_long_transaction();
            return Ok(Progress::Applied);
        };
        if self.has_sent_transactions {
            return Ok(Progress::Waits);
        }
        self.add_step(transaction, LongTransaction { reads, ..before });
        Ok(Progress::Stepped)
    }

    fn add_step(&mut self, transaction: &VerifiedTransaction, long: LongTransaction) {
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
    /// Like [`Self::read`], for a read that a program has asked for. It may end the step.
    pub(super) fn read_for_program<E: Entry>(
        &mut self,
        name: &E::Name,
    ) -> Result<Option<E>, Abort> {
        let execution = self.execution;
        let Some(step) = &mut self.step else {
            return Ok(self.read(name)?);
        };
        let (key, tree) = (execution.locate(&E::key(name)), execution.parent.tree());
        if let Some(changed) = (self.changed.read(&key)).or_else(|| execution.changed.read(&key)) {
            return Ok(changed?);
        }
        if step.reads < step.before.reads {
            step.reads += 1;
            return Ok(tree.read_and_keep(&key.place, |entry| decoded(entry, &key))?);
        }
        step.pieces.extend(tree.piece_of(&key.place));
        if step.pieces.len() > STEP_PIECES_MAX {
            return Err(match step.is_last {
                true => ProgramErrorKind::Limit.because(EXPIRES).into(),
                false => Abort::StepEnded,
            });
        }
        step.reads += 1;
        Ok(execution.read_parent(&key.place, |entry| decoded(entry, &key))?)
    }
}
