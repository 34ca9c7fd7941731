//! What earlier requests have shown about a peer.

use std::time::Duration;

/// How long a peer rests after a failure. Each further failure in a row doubles it.
const REST_FIRST: Duration = Duration::from_millis(1400);
const REST_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchVerdict {
    Complete,
    /// The answer helped, and the peer should be asked for the rest.
    Partial,
    /// The replica checks the answer, and ends the fetch if it is valid.
    Unchecked,
    /// The peer does not have the data, which is no fault.
    Missing,
    /// The peer did not send what it should have.
    Failed,
    /// No honest peer sends this answer.
    Invalid,
}

/// The fetcher's section of a peer's record.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reputation {
    pub has_lied: bool,
    pub failures: u32,
    pub rests_until: Duration,
    /// The number of the last request to the peer, so that peers can take turns.
    pub last_request: u64,
    /// How often it was asked for blocks since the last commit or its last valid block.
    pub asked_for_blocks: u32,
}

impl Reputation {
    pub fn record(&mut self, verdict: FetchVerdict, now: Duration) {
        match verdict {
            FetchVerdict::Complete | FetchVerdict::Partial => {
                self.failures = 0;
                self.rests_until = Duration::ZERO;
                if verdict == FetchVerdict::Partial {
                    self.last_request = 0;
                }
            }
            FetchVerdict::Unchecked | FetchVerdict::Missing => {}
            FetchVerdict::Failed | FetchVerdict::Invalid => {
                self.has_lied |= verdict == FetchVerdict::Invalid;
                self.rests_until = now + doubled(REST_FIRST, self.failures, REST_MAX);
                self.failures = self.failures.saturating_add(1);
            }
        }
    }
}

pub fn doubled(first: Duration, times: u32, max: Duration) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(times)).min(max)
}
