//! Compares this node's clock with those of the validators among its peers, and with its last block.
//!
//! The node asks each validator for the time. A slow answer is not used, so load and pauses cause
//! no alarm. The times of blocks would not do: an old one may mean a wrong clock or a long pause.
//!
//! # Trust
//!
//! A validator that lies about the time is named. Only validators with more than a third of the
//! power can put the blame on this node's clock.

#[cfg(test)]
mod tests;

use crate::runtime::lock;
use ledger::{
    hash::Address,
    units::{Power, TimestampMs},
    validators::ValidatorSet,
};
use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::Mutex,
    time::{Duration, Instant},
};

/// Clocks may differ by this much. Beyond it, one validator holds back its vote for another's block.
const TOLERANCE_MS: u64 = 10_000;
/// The slowest answer that is used. It is wrong by half of this at most.
const ANSWER_MS_MAX: u64 = 4_000;
/// The shortest time between two questions to one validator.
const ASK_EVERY: Duration = Duration::from_secs(3);
const ADVICE: &str = "Correct the clock, and keep it in sync with NTP";

/// By how many milliseconds a clock is ahead of another one. It reads "about 5 min ahead of".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClockOffset(i128);

impl ClockOffset {
    /// The offset of a clock that showed `theirs` between the own times `asked` and `answered`.
    /// `None` if the answer took too long to tell.
    pub fn measure(theirs: TimestampMs, asked: TimestampMs, answered: TimestampMs) -> Option<Self> {
        let took_ms = answered.0.checked_sub(asked.0)?;
        let own = asked.0 + took_ms / 2;
        (took_ms <= ANSWER_MS_MAX).then(|| Self(i128::from(theirs.0) - i128::from(own)))
    }

    pub fn is_too_large(self) -> bool {
        self.0.unsigned_abs() > u128::from(TOLERANCE_MS)
    }

    /// The problem of the clock `whose`, if this is its offset from that of `other`.
    pub fn problem(self, whose: &str, other: &str) -> String {
        format!("{whose} is {self} {other}. {ADVICE}")
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Rounded, so that the sentence does not change with each measurement.
        let ms = self.0.unsigned_abs();
        let (step_ms, step, unit) = match ms {
            ..120_000 => (5_000, 5, "s"),
            120_000..7_200_000 => (60_000, 1, "min"),
            7_200_000..172_800_000 => (3_600_000, 1, "h"),
            _ => (86_400_000, 1, "days"),
        };
        let count = (ms + step_ms / 2) / step_ms * step;
        let side = if self.0 < 0 { "behind" } else { "ahead of" };
        write!(f, "about {count} {unit} {side}")
    }
}

/// The problem of a node whose last block has a time that is still to come.
pub fn block_in_future(block: TimestampMs, now: TimestampMs) -> Option<String> {
    let ahead_ms = block.0.saturating_sub(now.0);
    // Its proposer's clock and this one may each be off by the tolerance.
    (ahead_ms > 2 * TOLERANCE_MS).then(|| {
        let offset = ClockOffset(-i128::from(ahead_ms));
        // Rounded up, so that the sentence does not change with each block.
        let until = TimestampMs(block.0.div_ceil(60_000).saturating_mul(60_000));
        format!(
            "this node's clock is {offset} the time of its last block. If the clock is right, the \
             validators' clocks were ahead. Transactions are still committed, but until {until} \
             blocks have a wrong time, and clients may refuse to verify answers"
        )
    })
}

/// The last offset of each connected validator, and when it was measured.
#[derive(Default)]
pub struct ValidatorClocks {
    offsets: Mutex<HashMap<Address, (Instant, ClockOffset)>>,
    /// The validators whose last heartbeat had a wrong time. It may only have been delayed.
    doubtful: Mutex<HashSet<Address>>,
}

impl ValidatorClocks {
    pub fn is_due(&self, validator: &Address) -> bool {
        let last = lock(&self.offsets).get(validator).map(|(at, _)| *at);
        last.is_none_or(|at| at.elapsed() >= ASK_EVERY)
    }

    pub fn record(&self, validator: Address, offset: ClockOffset) {
        lock(&self.offsets).insert(validator, (Instant::now(), offset));
        lock(&self.doubtful).remove(&validator);
    }

    pub fn record_heartbeat(&self, validator: Address, theirs: TimestampMs, now: TimestampMs) {
        match ClockOffset::measure(theirs, now, now).filter(|offset| !offset.is_too_large()) {
            Some(offset) => self.record(validator, offset),
            None => {
                lock(&self.doubtful).insert(validator);
            }
        }
    }

    pub fn doubtful(&self) -> HashSet<Address> {
        lock(&self.doubtful).clone()
    }

    /// Whether the clock of a connected validator agrees with that of this node.
    pub fn confirm_own(&self) -> bool {
        lock(&self.offsets)
            .values()
            .any(|(_, offset)| !offset.is_too_large())
    }

    pub fn retain(&self, is_connected: impl Fn(&Address) -> bool) {
        lock(&self.offsets).retain(|validator, _| is_connected(validator));
        lock(&self.doubtful).retain(is_connected);
    }

    /// Whose clock is wrong, each with a sentence. `own` is this node's address.
    pub fn wrong(
        &self,
        own: Address,
        validators: &ValidatorSet,
        name: impl Fn(&Address) -> String,
    ) -> Vec<(Address, String)> {
        let offsets = lock(&self.offsets).clone();
        let known = validators.iter().filter_map(|validator| {
            let measured = offsets.get(&validator.address).map(|(_, offset)| *offset);
            let offset = measured.or((validator.address == own).then_some(ClockOffset(0)))?;
            Some((offset, validator.address, validator.power.0))
        });
        let (mut differing, agreeing): (Vec<_>, Vec<_>) =
            known.partition(|(offset, ..)| offset.is_too_large());
        let power = |all: &[(ClockOffset, Address, u64)]| all.iter().map(|one| one.2).sum::<u64>();
        let against = power(&differing);
        if against > power(&agreeing) && validators.has_correct_validator(Power(against)) {
            differing.sort();
            let median = ClockOffset(-differing[differing.len() / 2].0.0);
            return vec![(own, median.problem("this node's clock", "the validators'"))];
        }
        let problem = |(offset, validator, _): (ClockOffset, Address, u64)| {
            let whose = format!("the clock of validator {}", name(&validator));
            (validator, offset.problem(&whose, "this node's"))
        };
        differing.into_iter().map(problem).collect()
    }
}
