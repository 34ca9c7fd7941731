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

use super::{
    State,
    reserved::ReservedRecord,
    tree::{Held, PIECE_BYTES_MAX},
};
#[cfg(doc)]
use crate::protocol::STEP_PIECES_MAX;
use crate::{
    hash::TxId,
    program::limits::{TRANSACTION_FUEL_MAX, WRITES_MAX, fuel},
    protocol::BLOCK_PIECES_MAX,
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

/// One write can change a record that counts as two pieces, its space and its last writer.
const PIECES_PER_WRITE: u64 = 4;

impl State {
    /// The least budget of memory that no block after this state exceeds. `None` if the state has
    /// nothing on disk.
    pub fn least_budget(&self) -> Option<u64> {
        let writes = u64::from(self.parameters().operations_max) + WRITES_MAX as u64;
        // A changed piece may be held outside the cache, while its room there is kept.
        let pieces = BLOCK_PIECES_MAX as u64 + 2 * writes * PIECES_PER_WRITE;
        let value = u64::from(self.parameters().value_bytes_max);
        let reads = TRANSACTION_FUEL_MAX / (fuel::READ + value / u64::from(fuel::BYTES_PER_UNIT));
        let state_bytes = self.tree().totals().memory_bytes();
        let held_bytes =
            (pieces * PIECE_BYTES_MAX).min(2 * state_bytes) + (reads * value).min(state_bytes);
        Some(self.tree().memory()?.least_budget(held_bytes))
    }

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

    /// That transaction itself, unless this state comes from a snapshot and has seen no step since.
    pub const fn carried_transaction(&self) -> Option<&VerifiedTransaction> {
        self.carried.as_ref()
    }
}
