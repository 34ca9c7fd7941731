//! Congestion control for one link: how many bytes may be on their way to a peer.
//!
//! TCP fills every buffer between two hosts, and a vote then waits behind all of it. So the sender
//! puts *probes* between its data, and measures how long their acknowledgements take. What exceeds
//! the shortest round trip is time in a queue. The window grows while that time is below a target,
//! and shrinks while it is above, as in LEDBAT (RFC 6817).
//!
//! A delay that the smallest window does not end has another cause, such as a busy processor, an
//! upload or a longer route. Yielding to it would starve the link and help no vote. So it counts as
//! part of the round trip from then on. Only links between validators conclude this quickly: if the
//! many links of followers did, they would take each other's queues for foreign ones.

use std::{collections::VecDeque, time::Duration};

/// The time that data should wait in queues. Each of the three steps of a height takes this longer.
const QUEUE_TARGET: Duration = Duration::from_millis(50);
const BYTES_AT_FIRST: u64 = 16 << 10;
/// Smaller pieces would consist mostly of headers.
pub(super) const BYTES_MIN: u64 = 4 << 10;
/// Enough for 20 MB/s between continents.
const BYTES_MAX: u64 = 2 << 20;
/// Added in each round trip, so that links that share a bottleneck converge on equal windows.
const FAIRNESS_BYTES: f64 = 256.0;
/// A probe or its acknowledgement may be lost, so another one follows after this time.
const PROBE_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// The time grows up to this while no acknowledgement arrives.
const PROBE_AGAIN_AFTER_MAX: Duration = Duration::from_secs(4);
/// A peer that acknowledges nothing for this time no longer sets the pace.
const SILENT_AFTER: Duration = Duration::from_secs(3);
/// Unacknowledged probes that are remembered. A window has about four.
const PROBES_MAX: usize = 64;
/// How often the window and the shortest round trip are checked against what has happened since.
const REVIEW_EVERY: Duration = Duration::from_secs(2);
/// A long delay at the smallest window is accepted after this time, and three round trips.
const FOREIGN_DELAY_AFTER: Duration = Duration::from_millis(600);
/// The weight of earlier probes in the measured rate, for each new one.
const RATE_MEMORY: f64 = 15.0 / 16.0;

#[derive(Clone, Copy, Debug)]
struct Probe {
    number: u64,
    at: Duration,
    /// The bytes that were sent before it, and how many of them were not acknowledged then.
    sent: u64,
    in_flight: u64,
    /// The caller's offset when it was sent.
    offset: u64,
}

/// What has happened since the last review.
#[derive(Debug)]
struct Period {
    began: Duration,
    in_flight_max: u64,
    window_max: u64,
    round_trip_min: Option<Duration>,
}

impl Period {
    const fn beginning(now: Duration) -> Self {
        Self {
            began: now,
            in_flight_max: 0,
            window_max: 0,
            round_trip_min: None,
        }
    }
}

#[derive(Debug)]
pub(super) struct Window {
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
    pub is_between_validators: bool,
    /// Since when the smallest window has had a long delay, and its shortest round trip.
    delayed: Option<(Duration, Duration)>,
    /// Whether the window doubles in each round trip, until it causes a queue.
    is_recovering: bool,
    period: Period,
    /// Decaying sums over the probes: the bytes before each, and the seconds that they took.
    queued_bytes: f64,
    queued_seconds: f64,
}

impl Window {
    pub(super) const fn new(now: Duration) -> Self {
        Self {
            bytes: BYTES_AT_FIRST,
            sent: 0,
            probed: 0,
            acknowledged: 0,
            probes: VecDeque::new(),
            waits_since: None,
            base: None,
            limited_at: None,
            is_between_validators: false,
            delayed: None,
            is_recovering: false,
            period: Period::beginning(now),
            queued_bytes: 0.0,
            queued_seconds: 0.0,
        }
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    const fn in_flight(&self) -> u64 {
        self.sent - self.acknowledged
    }

    /// Whether more may be sent. Call this only if there is more. `shared` are the unacknowledged
    /// bytes of all links that share one window, or 0.
    pub(super) fn admits_more(&mut self, shared: u64, now: Duration) -> bool {
        let is_open = self.in_flight().max(shared) < self.bytes;
        if !is_open {
            self.limited_at = Some(now);
        }
        is_open
    }

    pub(super) fn record_sent(&mut self, bytes: u64) {
        self.sent += bytes;
        self.period.in_flight_max = self.period.in_flight_max.max(self.in_flight());
    }

    /// The bytes from one probe to the next, which is also a good size for a piece.
    pub(super) fn step_bytes(&self) -> u64 {
        (self.bytes / 4).clamp(BYTES_MIN / 2, 64 << 10)
    }

    pub(super) fn needs_probe(&self, now: Duration) -> bool {
        self.sent - self.probed >= self.step_bytes()
            || match self.next_probe() {
                Some(due) => now >= due,
                None => self.base.is_none(),
            }
    }

    /// When [`Self::needs_probe`] becomes true if nothing else happens.
    pub(super) fn next_probe(&self) -> Option<Duration> {
        let last = self.probes.back()?.at;
        let waited = last.saturating_sub(self.waits_since.unwrap_or(last));
        Some(last + (2 * waited).clamp(PROBE_AGAIN_AFTER, PROBE_AGAIN_AFTER_MAX))
    }

    pub(super) fn record_probe(&mut self, number: u64, offset: u64, now: Duration) {
        if self.probes.len() == PROBES_MAX {
            self.probes.pop_front();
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

    /// Returns the offset that was recorded with the probe, if it was awaited.
    ///
    /// A link that is behind the others accepts twice the delay. If they share its bottleneck, they
    /// then yield to it until it has caught up.
    pub(super) fn acknowledge(
        &mut self,
        number: u64,
        is_behind: bool,
        now: Duration,
    ) -> Option<u64> {
        let index = self
            .probes
            .iter()
            .position(|probe| probe.number == number)?;
        let probe = self.probes.drain(..=index).next_back()?;
        self.waits_since = (!self.probes.is_empty()).then_some(now);
        let arrived = probe.sent - std::mem::replace(&mut self.acknowledged, probe.sent);

        let round_trip = now.saturating_sub(probe.at);
        if self.is_between_validators {
            self.watch_for_foreign_delay(round_trip, now);
        }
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
        Some(probe.offset)
    }

    fn watch_for_foreign_delay(&mut self, round_trip: Duration, now: Duration) {
        let is_long = self
            .base
            .is_some_and(|base| round_trip > base + 2 * QUEUE_TARGET);
        if !is_long || self.bytes >= BYTES_MIN * 3 / 2 {
            self.delayed = None;
            return;
        }
        let (since, shortest) = self.delayed.get_or_insert((now, round_trip));
        *shortest = round_trip.min(*shortest);
        if now >= *since + FOREIGN_DELAY_AFTER.max(3 * *shortest) {
            self.base = Some(*shortest);
            self.delayed = None;
            self.is_recovering = true;
        }
    }

    /// Changes the window so that it is multiplied by `factor` when all of it has arrived.
    #[expect(clippy::cast_possible_truncation, reason = "it is a few megabytes")]
    fn scale(&mut self, factor: f64, arrived: u64) {
        let window = self.bytes as f64;
        let share = (arrived as f64 / window).min(1.0);
        let scaled = window + share * (window * (factor - 1.0) + FAIRNESS_BYTES);
        self.bytes = (scaled as u64).clamp(BYTES_MIN, BYTES_MAX);
    }

    pub(super) fn review(&mut self, now: Duration) {
        if now < self.period.began + REVIEW_EVERY {
            return;
        }
        let ended = std::mem::replace(&mut self.period, Period::beginning(now));
        // The link may have become slower since a window was last used.
        if ended.in_flight_max < self.bytes / 4 {
            self.bytes = (self.bytes / 2).max(BYTES_AT_FIRST);
        }
        // A short delay is accepted later than a long one, because a node's own links can cause it.
        if ended.window_max < BYTES_MIN * 5 / 4 && ended.round_trip_min.is_some() {
            self.base = ended.round_trip_min;
        }
    }

    /// The unacknowledged bytes before the last probe. Later ones stay so while the link is idle.
    pub(super) const fn probed_in_flight(&self) -> u64 {
        self.probed - self.acknowledged
    }

    pub(super) const fn has_unprobed_bytes(&self) -> bool {
        self.sent > self.probed
    }

    pub(super) fn is_silent(&self, now: Duration) -> bool {
        self.waits_since
            .is_some_and(|since| now >= since + SILENT_AFTER)
    }

    /// The bytes that the link's queue passes in a second. It is far too high while nothing queues.
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub(super) fn rate(&self, now: Duration) -> u64 {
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
            while window.admits_more(0, *now) {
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
        let mut now = Duration::from_millis(1);
        let mut window = Window::new(Duration::ZERO);
        window.is_between_validators = true;
        window.record_probe(0, 0, Duration::ZERO);
        window.acknowledge(0, false, now);
        let sent = send(&mut window, &mut now, Duration::from_millis(200));
        assert!(sent > 1 << 20, "{sent}");
    }
}
