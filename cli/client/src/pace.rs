//! The deadline of a transfer that may take as long as it needs, if it keeps a minimum rate.

use std::time::{Duration, Instant};

/// Thirty requests that share 2 Mbit/s still reach this rate.
const BYTES_PER_SECOND_MIN: u64 = 8_000;

/// How long so many bytes take at the minimum rate.
pub const fn time_for(bytes: usize) -> Duration {
    Duration::from_micros((bytes as u64).saturating_mul(1_000_000 / BYTES_PER_SECOND_MIN))
}

/// A deadline that starts `patience` away, and that each byte moves back. It is never much further
/// away than at the start, so a server that falls silent is noticed after a fast start, too.
#[derive(Clone, Copy, Debug)]
pub struct TransferDeadline {
    patience: Duration,
    /// What was left at `updated_at`.
    left: Duration,
    updated_at: Instant,
}

impl TransferDeadline {
    pub fn new(patience: Duration) -> Self {
        Self {
            patience,
            left: patience,
            updated_at: Instant::now(),
        }
    }

    pub fn time_left(&self) -> Duration {
        self.left.saturating_sub(self.updated_at.elapsed())
    }

    pub fn received(&mut self, bytes: usize) {
        self.extend(bytes, self.patience);
    }

    /// Sent bytes may still wait in the kernel's buffer, so they can save up twice as much time.
    pub fn sent(&mut self, bytes: usize) {
        self.extend(bytes, self.patience.saturating_mul(2));
    }

    fn extend(&mut self, bytes: usize, left_max: Duration) {
        let earned = self.left.saturating_add(time_for(bytes));
        self.left = earned
            .saturating_sub(self.updated_at.elapsed())
            .min(left_max);
        self.updated_at = Instant::now();
    }
}
