//! Sizes the answers with blocks by the rate at which earlier ones arrived.
//!
//! An answer is of use only when it is complete. So one should take about a second: then a slow
//! link loses little with it, and a distant one spends little time on round trips.

use std::{
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

const BYTES_MIN: u32 = 32 << 10;
const BYTES_AT_FIRST: u32 = 256 << 10;
const BYTES_MAX: u32 = 4 << 20;
/// One answer changes the size by at most this factor.
const CHANGE_MAX: u32 = 4;

#[derive(Debug)]
pub(crate) struct BatchSize(AtomicU32);

impl Default for BatchSize {
    fn default() -> Self {
        Self(AtomicU32::new(BYTES_AT_FIRST))
    }
}

impl BatchSize {
    pub(crate) fn bytes(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn record(&self, answer_bytes: usize, took: Duration) {
        let before = self.bytes();
        // A short answer shows the round trip, and not the rate.
        if answer_bytes < (before / CHANGE_MAX) as usize {
            return;
        }
        let per_second = answer_bytes as u128 * 1000 / took.as_millis().max(1);
        let bytes = u32::try_from(per_second).unwrap_or(u32::MAX);
        let bytes = bytes.clamp(before / CHANGE_MAX, before * CHANGE_MAX);
        self.0
            .store(bytes.clamp(BYTES_MIN, BYTES_MAX), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_follows_the_rate_of_full_answers() {
        let size = BatchSize::default();
        size.record(500, Duration::from_millis(200));
        assert_eq!(size.bytes(), BYTES_AT_FIRST);
        size.record(300_000, Duration::from_secs(3));
        assert_eq!(size.bytes(), 100_000);
        for _ in 0..3 {
            size.record(size.bytes() as usize, Duration::from_millis(5));
        }
        assert_eq!(size.bytes(), BYTES_MAX);
    }
}
