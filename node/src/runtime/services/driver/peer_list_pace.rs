//! Limits how often the core gets the list of peers, which any peer can change with a greeting.

use node_network::peers_pause;
use std::time::Duration;

/// The pauses that a quiet node saves up, so that a few changes pass at once. When validators start
/// together, a quorum could otherwise decide a block before it sees the greeting of the last one.
const SAVED_PAUSES_MAX: Duration = Duration::from_millis(400);

#[derive(Default)]
pub struct PeerListPace {
    /// When the pauses of all lists so far have passed.
    pauses_end: Duration,
}

impl PeerListPace {
    /// Records a list with this many peers, and returns when the next one may follow.
    pub fn record(&mut self, peers: usize, now: Duration) -> Duration {
        self.pauses_end = self.pauses_end.max(now) + peers_pause(peers);
        self.pauses_end.saturating_sub(SAVED_PAUSES_MAX).max(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_lists_pass_at_once_and_a_flood_is_paced() {
        let mut pace = PeerListPace::default();
        let mut now = Duration::from_secs(60);
        for _ in 0..20 {
            assert_eq!(pace.record(3, now), now);
        }
        for _ in 0..100 {
            let next = pace.record(3, now);
            assert_eq!(next, now + peers_pause(3));
            now = next;
        }
    }
}
