//! Limits what a sender has in flight to what the chain commits in a few seconds.
//!
//! The limit is the sum of what was committed lately. While transactions take less time than that
//! span, it doubles with each round trip. Once they queue, it follows the rate of the slowest link.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// A transaction takes two to three blocks, so slow blocks need a longer span.
const BLOCKS_MIN: usize = 3;
/// The most work in flight. Without this, the limit would grow for ever if the sender's own link
/// is the slowest: each request then gets into a single block.
const SPAN_MAX: Duration = Duration::from_secs(10);

/// Amounts are bytes, or transactions if those are of one size.
#[derive(Debug)]
pub struct SendWindow {
    span: Duration,
    limit_min: u64,
    limit: u64,
    /// What each recent block has committed. The first limit counts as such a block.
    commits: VecDeque<(Instant, u64)>,
    /// The time of the commit before these.
    since: Instant,
}

impl SendWindow {
    /// Keeps `span` of work in flight. The limit starts at `first`, and stays above a quarter of it.
    pub fn new(span: Duration, first: u64, now: Instant) -> Self {
        Self {
            span,
            limit_min: first.div_ceil(4),
            limit: first,
            commits: VecDeque::from([(now, first)]),
            since: now,
        }
    }

    pub const fn limit(&self) -> u64 {
        self.limit
    }

    /// Notes how much of the sender's work a block has committed.
    pub fn record(&mut self, amount: u64, now: Instant) {
        if amount == 0 {
            return;
        }
        self.commits.push_back((now, amount));
        while self.commits.len() > BLOCKS_MIN
            && let Some(&(at, _)) = self.commits.front()
            && now.duration_since(at) > self.span
        {
            self.since = at;
            self.commits.pop_front();
        }
        let total: u64 = self.commits.iter().map(|(_, amount)| amount).sum();
        let taken = now.duration_since(self.since).max(SPAN_MAX);
        let limit = u128::from(total) * SPAN_MAX.as_millis() / taken.as_millis();
        self.limit = u64::try_from(limit).unwrap_or(total).max(self.limit_min);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit after 20 blocks, each of which commits what is in flight, but at most `capacity`.
    fn settled_limit(block_ms: u64, capacity: u64) -> u64 {
        let mut now = Instant::now();
        let mut window = SendWindow::new(Duration::from_millis(1250), 400, now);
        for _ in 0..20 {
            now += Duration::from_millis(block_ms);
            window.record(window.limit().min(capacity), now);
        }
        window.limit()
    }

    #[test]
    fn the_limit_follows_what_is_committed() {
        assert_eq!(settled_limit(100, 500), 6500, "the span");
        assert_eq!(settled_limit(1000, 500), 1500, "three blocks");
        assert_eq!(settled_limit(5000, 500), 1000, "ten seconds");
        assert_eq!(settled_limit(1000, 1), 100, "a quarter of the first");
        assert_eq!(settled_limit(10, u64::MAX), 400 << 20, "it doubles");
    }
}
