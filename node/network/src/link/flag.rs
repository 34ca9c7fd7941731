//! A flag that one node sets at another. A notice can be lost, so the sender repeats a set flag, and
//! the receiver clears one that is not repeated.

use std::time::Duration;

pub const REPEAT_EVERY: Duration = Duration::from_secs(1);
/// What a peer has said of its links is valid for this long, unless it is repeated.
pub const EXPIRES_AFTER: Duration = Duration::from_secs(5);

/// One side's record of a flag.
#[derive(Debug, Default)]
pub struct Flag {
    /// When a notice last said that it is set. `None` while it is clear.
    set_at: Option<Duration>,
}

impl Flag {
    pub const fn is_set(&self) -> bool {
        self.set_at.is_some()
    }

    pub fn record(&mut self, is_set: bool, now: Duration) {
        self.set_at = is_set.then_some(now);
    }

    /// For the sender: whether a notice with this value is due. If so, it counts as sent.
    pub fn take_notice(&mut self, is_set: bool, now: Duration) -> bool {
        let is_due = match self.set_at {
            Some(at) => !is_set || now >= at + REPEAT_EVERY,
            None => is_set,
        };
        if is_due {
            self.record(is_set, now);
        }
        is_due
    }

    /// For the receiver.
    pub fn expire(&mut self, now: Duration) {
        self.set_at.take_if(|at| now >= *at + EXPIRES_AFTER);
    }
}
