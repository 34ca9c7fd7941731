//! Learns how long a quorum's votes take, so that timeouts fit a distant or overloaded network.
//!
//! Each round gives one sample: the time from this node's vote until it has a quorum's votes, for
//! the prevotes or the precommits, whichever is shorter. A partition or a jump of the clock
//! stretches only one of the two. The estimate falls to the median of the recent samples.
//!
//! # Trust
//! Honest validators are a quorum, so withheld votes do not stretch a sample beyond their time. A
//! faulty proposer can stretch it, by sending its block to some validators earlier than to others.
//! So the estimate rises only as far as the rounds of proposers with over a third of the power
//! confirm it, and only in a round whose proposal did not arrive in time.
//!
//! With 100 validators, that would take 30 slow heights after each start. So until every validator
//! has had a turn, a height that fails three rounds needs only a third of the proposers so far, and
//! at least three of them.

#[cfg(test)]
mod tests;

use crate::Timeouts;
use ledger::{
    certificate::{Vote, VoteKind},
    hash::Address,
    units::{Height, Power, Round, TimestampMs},
    validators::ValidatorSet,
};
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

const LATENCY_MAX: Duration = Duration::from_secs(5);
const SAMPLES_MAX: usize = 5;
/// Before all validators have proposed: the least failed rounds, and confirming proposers.
const EARLY_ROUNDS_MIN: u32 = 3;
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
    /// The sample from the last round of each validator as the proposer.
    by_proposer: BTreeMap<Address, Duration>,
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
        validators: &ValidatorSet,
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
                    self.add_sample(prevotes.min(precommits).min(LATENCY_MAX), validators);
                }
            }
        }
    }

    /// The longest time that the rounds of enough proposers have taken.
    fn confirmed(&self, validators: &ValidatorSet) -> Duration {
        let known = validators
            .iter()
            .filter_map(|one| Some((*self.by_proposer.get(&one.address)?, one.power.0)));
        let mut slowest_first = Vec::from_iter(known);
        slowest_first.sort_by_key(|(took, _)| Reverse(*took));
        let sampled_power: u64 = slowest_first.iter().map(|(_, power)| power).sum();
        let (_, round) = self.round.position;
        let is_stuck = round.0 >= EARLY_ROUNDS_MIN - 1;
        let mut power = 0;
        for ((took, more), proposers) in slowest_first.into_iter().zip(1..) {
            power += more;
            if validators.has_correct_validator(Power(power))
                || is_stuck && proposers >= EARLY_ROUNDS_MIN && power > sampled_power / 3
            {
                return took;
            }
        }
        Duration::ZERO
    }

    fn add_sample(&mut self, sample: Duration, validators: &ValidatorSet) {
        let (height, round) = self.round.position;
        let proposer = validators.proposer(height, round).address;
        self.by_proposer.insert(proposer, sample);
        self.by_proposer
            .retain(|address, _| validators.get(address).is_some());
        let raised = sample.min(self.confirmed(validators));
        if self.round.has_timed_out && raised > self.estimate {
            self.estimate = raised;
            // The earlier samples are from a faster network.
            self.samples = [raised; SAMPLES_MAX];
        }
        self.samples.rotate_right(1);
        self.samples[0] = sample;
        let mut sorted = self.samples;
        sorted.sort();
        self.estimate = self.estimate.min(sorted[SAMPLES_MAX / 2]);
    }
}
