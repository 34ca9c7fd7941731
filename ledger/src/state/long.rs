//! A *long transaction* is one that reads more than a block has time for.
//!
//! From protocol 10 on, it takes several blocks. Each of them has a *step*: it runs the transaction
//! from its beginning, stops it after [`STEP_PIECES_MAX`] further pieces, and keeps only the number
//! of its reads. These blocks take no other transaction of a user, and its programs see the height
//! and the time of the first. So each run repeats the reads of the one before, which a node holds in
//! memory, and the last run has the result that the first block would have given.
//!
//! A step carries the whole transaction, so every validator can make the next one. Nothing of it
//! counts until a block has the transaction itself. Like any other, it expires if none has it in time.

use super::{State, reserved::ReservedRecord, tree::Held};
#[cfg(doc)]
use crate::protocol::STEP_PIECES_MAX;
use crate::{
    hash::TxId,
    transaction::VerifiedTransaction,
    units::{Height, TimestampMs},
};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The long transaction that is under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LongTransaction {
    pub id: TxId,
    /// The height and the time of its first step.
    pub height: Height,
    pub time: TimestampMs,
    /// The last block that waits for it, in case no proposer has it.
    pub last_height: Height,
    /// How many different places its steps have read.
    pub reads: u32,
}

impl ReservedRecord for Option<LongTransaction> {
    type Name = ();

    fn record_key((): &()) -> Vec<u8> {
        b"long".to_vec()
    }
}

/// What the steps of a transaction have read. The states from its first step to its end share it.
#[derive(Clone, Debug, Default)]
pub(super) struct HeldBySteps(Arc<Mutex<Held>>);

impl HeldBySteps {
    pub fn lock(&self) -> MutexGuard<'_, Held> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Call it for a block that follows this state. Until there is one, another round may execute
    /// the last block of a long transaction again.
    pub(super) fn release_finished_steps(&self) {
        if let (None, Some(held)) = (&self.long, &self.held) {
            *held.lock() = Held::default();
        }
    }

    /// The transaction without which the next block can have no other one of a user.
    pub fn long_transaction(&self) -> Option<&LongTransaction> {
        self.long.as_deref()
    }

    /// That transaction itself, unless this state comes from a snapshot and no step has followed.
    pub const fn carried_transaction(&self) -> Option<&VerifiedTransaction> {
        self.carried.as_ref()
    }
}
