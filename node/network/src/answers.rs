//! Limits the blocks and transactions that followers may fetch from a saturated node.
//!
//! Answers are not paced, so the windows of the validators' links would yield to them. After
//! saturation, a node with many followers raises the limit gradually. If all that lag could fetch at
//! once, their answers would stall the chain, and a stalled chain has no backlog to limit them again.

use std::time::Duration;

/// Followers get half a copy of this node's own transactions, and this much more.
const BYTES_PER_SECOND_MIN: u64 = 8 << 10;
/// The size of one answer, which takes 130 ms at 2 Mbit/s. A larger first block is sent whole.
const ANSWER_BYTES: u64 = 32 << 10;
/// One large block must not shut followers out for long.
const DEBT_BYTES_MAX: u64 = 4 << 20;
/// After saturation, followers get one copy of the load at first. That doubles a few times, and
/// then the limit ends.
const DOUBLES_EVERY: Duration = Duration::from_secs(4);
const DOUBLINGS: u32 = 8;
/// With at most this many followers, the limit ends with the saturation. Otherwise a follower that
/// reaches only validators could wait so long for a block that it fetches a snapshot instead.
const FEW_FOLLOWERS: usize = 16;

/// The bytes of this node's own transactions up to a time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Released {
    pub bytes: u64,
    pub at: Duration,
}

impl Released {
    /// The bytes and the milliseconds that have passed.
    fn since(self, earlier: Self) -> (u64, u64) {
        let passed = self.at.saturating_sub(earlier.at).as_millis();
        let bytes = self.bytes.saturating_sub(earlier.bytes);
        (bytes, u64::try_from(passed).unwrap_or(0))
    }
}

#[derive(Debug, Default)]
pub struct AnswerBudget {
    debt: u64,
    paid_until: Released,
    observed: Released,
    /// When the node was last saturated, and the bytes that it released in a second then.
    saturation: Option<(Duration, u64)>,
}

impl AnswerBudget {
    /// Call this about once a second.
    pub fn observe(&mut self, is_saturated: bool, followers: usize, released: Released) {
        let (bytes, passed_ms) = released.since(std::mem::replace(&mut self.observed, released));
        if is_saturated && followers > FEW_FOLLOWERS {
            self.saturation = Some((released.at, bytes * 1000 / passed_ms.max(1)));
        }
    }

    /// The bytes that followers may fetch in a second. `None` if there is no limit.
    pub fn rate(&self, is_saturated: bool, now: Duration) -> Option<u64> {
        if is_saturated {
            return Some(BYTES_PER_SECOND_MIN);
        }
        let (at, load) = self.saturation?;
        let doublings = now.saturating_sub(at).as_secs() / DOUBLES_EVERY.as_secs();
        (doublings < DOUBLINGS.into()).then(|| (load + BYTES_PER_SECOND_MIN) << doublings)
    }

    /// If no follower has the slot for this node's feed, its copy is added, so that one follower
    /// can catch up with a loaded chain.
    pub fn bytes_max(&mut self, rate: u64, released: Released, has_free_slot: bool) -> u64 {
        let (bytes, passed_ms) = released.since(self.paid_until);
        let halves = if has_free_slot { 3 } else { 1 };
        if bytes * halves / 2 + passed_ms.saturating_mul(rate) / 1000 < self.debt {
            return 0;
        }
        (self.debt, self.paid_until) = (0, released);
        ANSWER_BYTES.max(rate)
    }

    pub fn spend(&mut self, bytes: u64) {
        self.debt = DEBT_BYTES_MAX.min(self.debt + bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_rises_gradually_after_saturation() {
        let mut budget = AnswerBudget::default();
        let at = Duration::from_secs(1);
        assert_eq!(budget.rate(false, at), None);
        let bytes = 56 << 10;
        budget.observe(true, FEW_FOLLOWERS, Released::default());
        assert_eq!(budget.rate(false, at), None);
        budget.observe(true, FEW_FOLLOWERS + 1, Released { bytes, at });
        let rates = [0, 1, DOUBLINGS].map(|n| budget.rate(false, at + DOUBLES_EVERY * n));
        assert_eq!(rates, [Some(64 << 10), Some(128 << 10), None]);
    }
}
