//! A *long transaction* is one whose programs read more than a block has time for.
//!
//! From protocol 10 on, it takes several blocks. Each of them has a *step*: it runs the transaction
//! from its beginning, stops it after [`STEP_PIECES_MAX`] further pieces, and keeps only the number
//! of its reads. These blocks take no other transaction of a user, and its programs see the height
//! and the time of the first. So each run repeats the reads of the one before, which a node has in
//! memory by then, and the last run has the result that the first block would have given.
//!
//! A step carries the whole transaction, so every validator can make the next one. Nothing of it
//! counts until a block has the transaction itself.

use super::{State, reserved::ReservedRecord};
#[cfg(doc)]
use crate::protocol::STEP_PIECES_MAX;
use crate::{
    hash::TxId,
    meaning::Meaning,
    protocol::LONG_BLOCKS_MAX,
    transaction::{SignedTransaction, VerifiedTransaction},
    units::{Height, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// The long transaction that is under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LongTransaction {
    pub id: TxId,
    /// The height and the time of its first step.
    pub height: Height,
    pub time: TimestampMs,
    /// The reads that its steps have made.
    pub reads: u32,
}

impl LongTransaction {
    /// The last block that waits for it, in case no proposer has it.
    pub fn last_height(&self) -> Height {
        self.height.after(LONG_BLOCKS_MAX)
    }
}

impl ReservedRecord for Option<LongTransaction> {
    type Name = ();

    fn record_key((): &()) -> Vec<u8> {
        b"long".to_vec()
    }
}

impl State {
    /// The transaction without which the next block can have no other one of a user.
    pub const fn long_transaction(&self) -> Option<&LongTransaction> {
        self.long.as_ref()
    }
}

/// The transaction that the step at the end of a block carries, if it is a valid one.
pub fn carried_by_step(block: &[VerifiedTransaction]) -> Option<VerifiedTransaction> {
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
