//! Congestion control for one link: how many bytes may be on their way to a peer.
//!
//! TCP fills every buffer between two hosts, and a vote then waits behind all of it. So the sender
//! puts *probes* between its data, and measures how long their acknowledgements take. What exceeds
//! the shortest round trip is time in a queue. The window grows while that time is below a target,
//! and shrinks while it is above, as in LEDBAT (RFC 6817).
//!
//! A delay that the smallest window does not end has another cause, such as a busy processor, an
//! upload or a longer route. Yielding to it would starve the link and help no vote. So it counts as
//! part of the round trip from then on.

use std::{collections::VecDeque, time::Duration};

/// The time that data should wait in queues. Each of the three steps of a height takes this longer.
const QUEUE_TARGET: Duration = Duration::from_millis(50);
const BYTES_AT_FIRST: u64 = 16 << 10;
/// Smaller pieces would consist mostly of headers.
pub const BYTES_MIN: u64 = 4 << 10;
/// Enough for 20 MB/s between continents.
const BYTES_MAX: u64 = 2 << 20;
/// Added in each round trip, so that links that share a bottleneck converge on equal windows.
const FAIRNESS_BYTES: f64 = 256.0;
/// A probe or its acknowledgement may be lost, so another one follows after this time. The time
/// grows up to fourfold while no acknowledgement arrives.
const PROBE_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Unacknowledged probes that are remembered. A window has about four.
const PROBES_MAX: usize = 64;
/// How often the window and the shortest round trip are checked against what has happened since.
const REVIEW_EVERY: Duration = Duration::from_secs(1);
/// The weight of earlier probes in the measured rate, for each new one.
const RATE_MEMORY: f64 = 15.0 / 16.0;

#[derive(Clone, Copy, Debug)]
pub struct Probe {
    number: u64,
    pub at: Duration,
    /// The bytes that were sent before it, and how many of them were not acknowledged then.
    sent: u64,
    in_flight: u64,
    /// The caller's offset when it was sent.
    pub offset: u64,
}

/// What has happened since the last review.
#[derive(Debug, Default)]
struct Period {
    began: Duration,
    in_flight_max: u64,
    window_max: u64,
    round_trip_min: Option<Duration>,
}

#[derive(Debug)]
pub struct Window {
    bytes: u64,
    /// Totals since the stream was opened.
    sent: u64,
    probed: u64,
    acknowledged: u64,
    probes: VecDeque<Probe>,
    /// Since when an acknowledgement is due.
    waits_since: Option<Duration>,
    /// The round trip without queues.
    base: Option<Duration>,
    /// When the window last held data back.
    limited_at: Option<Duration>,
    /// Whether the window doubles in each round trip, until it causes a queue.
    is_recovering: bool,
    period: Period,
    /// Decaying sums over the probes: the bytes before each, and the seconds that they took.
    queued_bytes: f64,
    queued_seconds: f64,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            bytes: BYTES_AT_FIRST,
            sent: 0,
            probed: 0,
            acknowledged: 0,
            probes: VecDeque::new(),
            waits_since: None,
            base: None,
            limited_at: None,
            is_recovering: false,
            period: Period::default(),
            queued_bytes: 0.0,
            queued_seconds: 0.0,
        }
    }
}

impl Window {
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    const fn in_flight(&self) -> u64 {
        self.sent - self.acknowledged
    }

    /// Whether more may be sent. Call this only if there is more. `reserved` bytes are about to be
    /// sent, and `shared` are the unacknowledged bytes of all links that share one window, or 0.
    pub fn admits_more(&mut self, reserved: u64, shared: u64, now: Duration) -> bool {
        let is_open = shared.max(self.in_flight() + reserved) < self.bytes;
        if !is_open {
            self.limited_at = Some(now);
        }
        is_open
    }

    pub fn record_sent(&mut self, bytes: u64) {
        self.sent += bytes;
        self.period.in_flight_max = self.period.in_flight_max.max(self.in_flight());
    }

    /// The bytes from one probe to the next, which is also a good size for a piece.
    pub fn step_bytes(&self) -> u64 {
        (self.bytes / 4).clamp(BYTES_MIN / 2, 64 << 10)
    }

    pub fn needs_probe(&self, now: Duration) -> bool {
        self.has_unprobed_step() || self.next_probe().is_some_and(|due| now >= due)
    }

    fn has_unprobed_step(&self) -> bool {
        self.sent - self.probed >= self.step_bytes()
    }

    pub const fn waits_since(&self) -> Option<Duration> {
        self.waits_since
    }

    /// When [`Self::needs_probe`] becomes true if nothing else happens.
    pub fn next_probe(&self) -> Option<Duration> {
        let last = self.probes.back()?.at;
        let waited = last.saturating_sub(self.waits_since.unwrap_or(last));
        Some(last + (2 * waited).clamp(PROBE_AGAIN_AFTER, 4 * PROBE_AGAIN_AFTER))
    }

    pub fn record_probe(&mut self, number: u64, offset: u64, now: Duration) {
        if self.probes.len() == PROBES_MAX {
            self.probes.pop_front();
        }
        if self.in_flight() >= self.bytes {
            self.limited_at = Some(now);
        }
        self.probed = self.sent;
        self.waits_since.get_or_insert(now);
        self.probes.push_back(Probe {
            number,
            at: now,
            sent: self.sent,
            in_flight: self.in_flight(),
            offset,
        });
    }

    /// Returns the probe, if it was awaited.
    ///
    /// A link that is behind the others accepts twice the delay. If they share its bottleneck, they
    /// then yield to it until it has caught up.
    pub fn acknowledge(&mut self, number: u64, is_behind: bool, now: Duration) -> Option<Probe> {
        let index = self
            .probes
            .iter()
            .position(|probe| probe.number == number)?;
        let probe = self.probes.drain(..=index).next_back()?;
        self.waits_since = (!self.probes.is_empty()).then_some(now);
        let arrived = probe.sent - std::mem::replace(&mut self.acknowledged, probe.sent);

        let round_trip = now.saturating_sub(probe.at);
        let base = self.base.map_or(round_trip, |base| base.min(round_trip));
        self.base = Some(base);
        self.queued_bytes = self.queued_bytes * RATE_MEMORY + probe.in_flight as f64;
        self.queued_seconds = self.queued_seconds * RATE_MEMORY + (round_trip - base).as_secs_f64();

        let allowed = base + QUEUE_TARGET * (1 + u32::from(is_behind));
        let factor = allowed.div_duration_f64(round_trip).clamp(0.5, 2.0);
        self.is_recovering &= factor >= 1.0;
        let factor = if self.is_recovering { 2.0 } else { factor };
        if factor < 1.0 || self.limited_at >= Some(probe.at) {
            self.scale(factor, arrived);
        }
        self.period.window_max = self.period.window_max.max(self.bytes);
        let shortest = self.period.round_trip_min.get_or_insert(round_trip);
        *shortest = round_trip.min(*shortest);
        Some(probe)
    }

    /// Changes the window so that it is multiplied by `factor` when all of it has arrived.
    #[expect(clippy::cast_possible_truncation, reason = "it is a few megabytes")]
    fn scale(&mut self, factor: f64, arrived: u64) {
        let window = self.bytes as f64;
        let share = (arrived as f64 / window).min(1.0);
        let scaled = window + share * (window * (factor - 1.0) + FAIRNESS_BYTES);
        self.bytes = (scaled as u64).clamp(BYTES_MIN, BYTES_MAX);
    }

    pub fn review(&mut self, now: Duration) {
        if now < self.period.began + REVIEW_EVERY {
            return;
        }
        let ended = std::mem::take(&mut self.period);
        self.period.began = now;
        // The link may have become slower since a window was last used.
        if ended.in_flight_max < self.bytes / 4 {
            self.bytes = (self.bytes / 2).max(BYTES_AT_FIRST);
        }
        if ended.window_max < BYTES_MIN * 5 / 4 && ended.round_trip_min.is_some() {
            self.base = ended.round_trip_min;
            self.is_recovering = true;
        }
    }

    /// The bytes that an acknowledgement will free. The last few get no probe while the link is idle.
    pub fn awaited_bytes(&self) -> u64 {
        if self.has_unprobed_step() {
            self.in_flight()
        } else {
            self.probed - self.acknowledged
        }
    }

    /// The bytes that the link's queue passes in a second. It is far too high while nothing queues.
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub fn rate(&self, now: Duration) -> u64 {
        // An acknowledgement that is overdue counts before it arrives.
        let waited = now.saturating_sub(self.waits_since.unwrap_or(now));
        let overdue = waited.saturating_sub(self.base.unwrap_or_default() + QUEUE_TARGET);
        // Until much has been sent, a few slow probes say more about the processor than the link.
        let bytes = self.queued_bytes + BYTES_AT_FIRST as f64;
        (bytes / (self.queued_seconds + overdue.as_secs_f64())) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends whole windows for three seconds, and returns the bytes.
    fn send(window: &mut Window, now: &mut Duration, round_trip: Duration) -> u64 {
        let (before, end) = (window.sent, *now + Duration::from_secs(3));
        while *now < end {
            window.review(*now);
            while window.admits_more(0, 0, *now) {
                window.record_sent(window.step_bytes());
            }
            let number = window.sent;
            window.record_probe(number, 0, *now);
            *now += round_trip;
            window.acknowledge(number, false, *now);
        }
        window.sent - before
    }

    #[test]
    fn a_window_does_not_yield_to_a_delay_that_it_does_not_cause() {
        let (mut window, mut now) = (Window::default(), Duration::from_millis(1));
        window.record_probe(0, 0, Duration::ZERO);
        window.acknowledge(0, false, now);
        send(&mut window, &mut now, Duration::from_millis(200));
        let sent = send(&mut window, &mut now, Duration::from_millis(200));
        assert!(sent > 10 << 20, "{sent}");
    }
}
