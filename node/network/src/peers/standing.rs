//! What is known about whether one peer responds.

use std::time::Duration;

/// A peer's timeout is this, for a busy processor, and three of its round trips.
pub(super) const TIMEOUT_MIN: Duration = Duration::from_millis(300);
/// No longer round trip is allowed for. It is also assumed until the first acknowledgement.
pub(super) const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);

/// How fit a peer is for a role. The better ones come first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    #[default]
    Responsive,
    /// It keeps its roles, but gets no new one.
    Late,
    /// With the time at which it has last withheld something.
    Suspected(Duration),
    Silent,
}

impl Standing {
    /// The standing of a peer for a role that it has already.
    pub const fn as_incumbent(self) -> Self {
        match self {
            Self::Late => Self::Responsive,
            other => other,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Liveness {
    pub heard_at: Duration,
    /// Smoothed, and with the time in queues.
    pub round_trip: Option<Duration>,
    pub measured_at: Duration,
    /// What its acknowledgements show.
    pub standing: Standing,
    pub suspected_at: Option<Duration>,
    /// When its last silence ended, while that is recent.
    pub returned_at: Option<Duration>,
}

impl Liveness {
    pub fn timeout(&self) -> Duration {
        TIMEOUT_MIN + 3 * self.round_trip.unwrap_or(ROUND_TRIP_MAX)
    }

    /// The estimate falls quickly and rises slowly, once in each round trip. Otherwise one freeze
    /// would hide the next.
    pub fn record_round_trip(&mut self, sent_at: Duration, now: Duration) {
        if sent_at < self.measured_at {
            return;
        }
        self.measured_at = now;
        let sample = now
            .saturating_sub(sent_at)
            .min(self.timeout())
            .min(ROUND_TRIP_MAX);
        self.round_trip = Some(match self.round_trip {
            None => sample,
            Some(known) if sample < known => (known + sample) / 2,
            Some(known) => (7 * known + sample) / 8,
        });
    }
}
