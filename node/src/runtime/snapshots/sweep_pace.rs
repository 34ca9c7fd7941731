//! Decides when to look for unneeded chunks. That walks the index of all chunks and patches, which
//! on a large state takes longer than writing a snapshot with few changes.

use std::time::{Duration, Instant};

/// An index of fewer entries is walked in about a millisecond, and so each time.
const PACED_CHUNKS_MIN: usize = 2_000;
/// Some hundred times as long as the walk takes for each.
const PAUSE_PER_CHUNK: Duration = Duration::from_micros(300);
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct SweepPace {
    last: Option<Instant>,
}

impl SweepPace {
    /// Whether to sweep an index of this size now.
    pub fn begin(&mut self, chunks: usize, is_urgent: bool) -> bool {
        let pause = PAUSE_PER_CHUNK * u32::try_from(chunks).unwrap_or(u32::MAX);
        let has_paused = self
            .last
            .is_none_or(|last| last.elapsed() >= pause.min(PAUSE_MAX));
        let is_due = is_urgent || chunks < PACED_CHUNKS_MIN || has_paused;
        self.last = is_due.then(Instant::now).or(self.last);
        is_due
    }
}
