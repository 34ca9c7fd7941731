//! Reads this machine's clock.

use ledger::units::TimestampMs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub(crate) fn now() -> TimestampMs {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let ms = since.unwrap_or_default().as_millis();
    TimestampMs(u64::try_from(ms).unwrap_or(u64::MAX))
}

/// Zero for a time in the future.
pub(crate) fn age_of(time: TimestampMs) -> Duration {
    Duration::from_millis(now().0.saturating_sub(time.0))
}

/// An age for people, rounded down, such as `90 s` or `3 h`.
pub fn age_text(age: Duration) -> String {
    match age.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
