//! Checks whether this validator's votes reach the others, by searching the certificates that other validators put into their blocks.
//!
//! A certificate needs only the votes of a quorum, so each one may lack any validator's vote. But if a validator's vote is missing for a
//! long time, its votes do not arrive, or always arrive too late. The validator would not notice this otherwise, since it still receives
//! blocks.
//!
//! A validator that is only the slowest is healthy: its votes count as soon as they are needed. So
//! it asks the others before it raises an alarm, and raises none if they get its votes. Behind a
//! sentry it cannot ask them. But if they commit a block that it has proposed, they hear it, too.

use crate::runtime::lock;
use crate::{handle::VotesIncluded, replica::Alarm};
use ledger::{block::Header, certificate::Certificate, hash::Address, units::Height};
use std::{
    collections::VecDeque,
    sync::Mutex,
    time::{Duration, Instant},
};

/// How many certificates the figures in the status cover.
const CERTIFICATES_KEPT: usize = 100;
/// An alarm needs this many certificates in a row without this validator's vote. One of four equally fast validators is missing from a
/// third of all certificates, so this many in a row do not happen by chance.
const MISSING_MIN: usize = 50;
/// The certificates must also span this time, since a machine that is busy for some seconds may be late fifty times.
const MISSING_FOR_MIN: Duration = Duration::from_secs(30);
/// The time between two certificates counts up to this limit. So a node that was disconnected or asleep for minutes raises no alarm for
/// the blocks that it then receives at once.
const GAP_MAX: Duration = Duration::from_secs(1);

/// Tracks in which certificates a validator's vote is included.
pub struct VoteInclusion {
    validator: Address,
    tracked: Mutex<TrackedVotes>,
}

#[derive(Debug, Default)]
struct TrackedVotes {
    /// The last height at which this node was expected to vote.
    expected_at: Option<Height>,
    /// Whether each of the last certificates has the vote.
    recent: VecDeque<bool>,
    /// The latest certificates in a row without the vote.
    missing: Missing,
    counted_at: Option<Instant>,
    /// The number of votes in the last certificate.
    signers: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Missing {
    count: usize,
    lasted: Duration,
}

impl VoteInclusion {
    pub fn new(validator: Address) -> Self {
        Self {
            validator,
            tracked: Mutex::default(),
        }
    }

    /// Records a block that became final. `parent` is the certificate of the previous block, as the proposer put it into this one.
    /// `is_expected` says whether this node was expected to vote on this block: it may vote, and is not catching up.
    ///
    /// It does not matter whether the node did vote: a node that receives each block too late never does.
    pub fn record(
        &self,
        header: &Header,
        parent: Option<&Certificate>,
        is_expected: bool,
        now: Instant,
    ) {
        let mut tracked = lock(&self.tracked);
        if let Some(parent) = parent
            && header.proposer != self.validator
            && tracked.expected_at == Some(parent.height)
        {
            tracked.count(has_vote(parent, &self.validator), now);
            tracked.signers = parent.signatures.len();
        }
        if is_expected {
            tracked.expected_at = Some(header.height);
        }
        if !is_expected || header.proposer == self.validator {
            tracked.missing = Missing::default();
        }
    }

    /// How many of the last certificates have the vote. `None` if there were none to check.
    pub fn recent(&self) -> Option<VotesIncluded> {
        let recent = &lock(&self.tracked).recent;
        (!recent.is_empty()).then(|| VotesIncluded {
            certificates: recent.len() as u64,
            included: recent.iter().filter(|included| **included).count() as u64,
        })
    }

    /// Whether to ask the other validators if this one's votes arrive.
    pub fn is_in_doubt(&self) -> bool {
        let Missing { count, lasted } = lock(&self.tracked).missing;
        count >= MISSING_MIN / 2 && lasted >= MISSING_FOR_MIN / 2
    }

    /// Records that another validator gets this one's votes.
    pub fn record_heard(&self) {
        lock(&self.tracked).missing = Missing::default();
    }

    /// Returned while the votes have been missing for too long.
    pub fn alarm(&self) -> Option<Alarm> {
        let tracked = lock(&self.tracked);
        let Missing { count, lasted } = tracked.missing;
        let height = tracked.expected_at?;
        // In a large set, it takes longer until this validator has had a turn to propose.
        let count_min = MISSING_MIN.max(2 * tracked.signers);
        (count >= count_min && lasted >= MISSING_FOR_MIN).then_some(Alarm::VotesMissing {
            validator: self.validator,
            height,
            certificates: count,
        })
    }
}

impl TrackedVotes {
    fn count(&mut self, included: bool, now: Instant) {
        self.recent.push_back(included);
        if self.recent.len() > CERTIFICATES_KEPT {
            self.recent.pop_front();
        }
        let before = self.counted_at.replace(now).unwrap_or(now);
        if included {
            self.missing = Missing::default();
        } else {
            self.missing.count += 1;
            self.missing.lasted += now.duration_since(before).min(GAP_MAX);
        }
    }
}

fn has_vote(certificate: &Certificate, validator: &Address) -> bool {
    certificate
        .signatures
        .iter()
        .any(|s| s.validator == *validator)
}

#[cfg(test)]
mod tests;
