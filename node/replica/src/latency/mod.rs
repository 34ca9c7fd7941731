//! Learns how long a quorum's votes take, so that timeouts fit a distant or overloaded network.
//!
//! Each round gives one sample: the time from this node's vote until it has a quorum's votes, for
//! the prevotes or the precommits, whichever is shorter. A partition or a jump of the clock
//! stretches only one of the two. The estimate falls to the median of the recent samples.
//!
//! # Trust
//! Honest validators are a quorum, so withheld votes do not stretch a sample beyond their time. A
//! faulty proposer could stretch it by giving this node its block before the others. So only a
//! round whose proposal did not arrive in time raises the estimate. If faulty proposers split the
//! votes of such a round, the rounds of the honest majority lower the estimate again.

#[cfg(test)]
mod tests;

use crate::Timeouts;
use ledger::{
    certificate::{Vote, VoteKind},
    units::{Height, Round, TimestampMs},
};
use std::time::Duration;

const LATENCY_MAX: Duration = Duration::from_secs(5);
const SAMPLES_MAX: usize = 5;
/// A transaction reaches the proposer, and its proposal comes back. The third is a margin.
const LATENCIES_PER_PROPOSAL: u32 = 3;
const KINDS: [VoteKind; 2] = [VoteKind::Prevote, VoteKind::Precommit];

#[derive(Debug, Default)]
struct MeasuredRound {
    position: (Height, Round),
    has_timed_out: bool,
    voted_at: [Option<TimestampMs>; 2],
    took: [Option<Duration>; 2],
}

#[derive(Debug, Default)]
pub(crate) struct QuorumLatency {
    estimate: Duration,
    samples: [Duration; SAMPLES_MAX],
    round: MeasuredRound,
}

impl QuorumLatency {
    /// The configured timeouts, or longer ones.
    pub fn timeouts(&self, configured: Timeouts) -> Timeouts {
        Timeouts {
            propose: configured
                .propose
                .max(self.estimate * LATENCIES_PER_PROPOSAL),
            vote: configured.vote.max(self.estimate * 3 / 2),
        }
    }

    /// Records that this node has given up waiting for a proposal.
    pub fn record_timeout(&mut self, height: Height, round: Round) {
        self.advance_to((height, round));
        self.round.has_timed_out = true;
    }

    pub fn record_own_vote(&mut self, vote: &Vote, now: TimestampMs) {
        let position = (vote.height, vote.round);
        self.advance_to(position);
        if position == self.round.position {
            self.round.voted_at[usize::from(vote.kind == VoteKind::Precommit)].get_or_insert(now);
        }
    }

    fn advance_to(&mut self, position: (Height, Round)) {
        if position > self.round.position {
            self.round = MeasuredRound {
                position,
                ..MeasuredRound::default()
            };
        }
    }

    /// Call this whenever votes may have arrived.
    pub fn observe(
        &mut self,
        has_quorum: impl Fn((Height, Round), VoteKind) -> bool,
        now: TimestampMs,
    ) {
        for (index, kind) in KINDS.into_iter().enumerate() {
            if let Some(voted_at) = self.round.voted_at[index]
                && self.round.took[index].is_none()
                && has_quorum(self.round.position, kind)
            {
                self.round.took[index] =
                    Some(Duration::from_millis(now.0.saturating_sub(voted_at.0)));
                if let [Some(prevotes), Some(precommits)] = self.round.took {
                    self.add_sample(prevotes.min(precommits).min(LATENCY_MAX));
                }
            }
        }
    }

    fn add_sample(&mut self, sample: Duration) {
        if self.round.has_timed_out && sample > self.estimate {
            self.estimate = sample;
            // The earlier samples are from a faster network.
            self.samples = [sample; SAMPLES_MAX];
        }
        self.samples.rotate_right(1);
        self.samples[0] = sample;
        let mut sorted = self.samples;
        sorted.sort();
        self.estimate = self.estimate.min(sorted[SAMPLES_MAX / 2]);
    }
}
