//! The record of a *long transaction*: one that takes several blocks, each with a *step* of it.
//!
//! Only protocol 10 has these. Its rules are in `execute/protocol_10`.

use super::{State, reserved::ReservedRecord, tree::Totals};
use crate::{
    hash::TxId,
    protocol::{LARGE_STATE_BYTES, LARGE_STATE_ENTRIES},
    transaction::VerifiedTransaction,
    units::{Height, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// Whether protocol 10 limits the blocks after a state of this size.
pub const fn is_large(state: Totals) -> bool {
    state.entries >= LARGE_STATE_ENTRIES || state.bytes >= LARGE_STATE_BYTES
}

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

impl State {
    /// The transaction without which the next block can have no other one of a user.
    pub fn long_transaction(&self) -> Option<&LongTransaction> {
        self.long.as_deref()
    }

    /// That transaction itself, unless this state comes from a snapshot and has seen no step since.
    pub const fn carried_transaction(&self) -> Option<&VerifiedTransaction> {
        self.carried.as_ref()
    }
}
