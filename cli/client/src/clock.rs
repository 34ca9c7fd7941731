//! Reads this machine's clock.

use ledger::units::TimestampMs;
use std::time::{SystemTime, UNIX_EPOCH};

pub(crate) fn now() -> TimestampMs {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let ms = since.unwrap_or_default().as_millis();
    TimestampMs(u64::try_from(ms).unwrap_or(u64::MAX))
}
