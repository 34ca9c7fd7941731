//! Limits the blocks and transactions that followers may fetch from a saturated node.
//!
//! Answers are not paced, so the windows of the validators' links would yield to them.

use std::time::Duration;

/// Followers get half a copy of this node's own transactions, and this much more.
const BYTES_PER_SECOND_MIN: u64 = 8 << 10;
/// An answer may be larger if its first block is.
const ANSWER_BYTES: u64 = 64 << 10;
/// One large block must not shut followers out for long.
const DEBT_BYTES_MAX: u64 = 4 << 20;

#[derive(Debug, Default)]
pub struct AnswerBudget {
    debt: u64,
    /// The released bytes and the time up to which the debt is paid off.
    released: u64,
    at: Duration,
}

impl AnswerBudget {
    /// `released` counts the bytes of this node's own transactions. If no follower has the slot for
    /// their feed, its copy is added, so that one follower can catch up with a loaded chain.
    pub fn bytes_max(&mut self, released: u64, has_free_slot: bool, now: Duration) -> u64 {
        let passed_ms = u64::try_from(now.saturating_sub(self.at).as_millis()).unwrap_or(0);
        let halves = if has_free_slot { 3 } else { 1 };
        let earned =
            (released - self.released) * halves / 2 + passed_ms * BYTES_PER_SECOND_MIN / 1000;
        if earned < self.debt {
            return 0;
        }
        *self = Self {
            debt: 0,
            released,
            at: now,
        };
        ANSWER_BYTES
    }

    pub fn spend(&mut self, bytes: u64) {
        self.debt = DEBT_BYTES_MAX.min(self.debt + bytes);
    }
}
