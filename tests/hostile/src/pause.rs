//! Waits: attacks are paced by the clock, and the state of other processes is polled. Nothing else here sleeps.

use anyhow::{Context, Result};
use std::time::Duration;

pub fn pause(time: Duration) {
    std::thread::sleep(time);
}

/// Polls until `look` returns a value.
///
/// # Errors
/// If there is none after `limit`.
pub fn wait_until<T>(
    what: &str,
    limit: Duration,
    mut look: impl FnMut() -> Option<T>,
) -> Result<T> {
    let found = harness::wait::poll(limit, || look().ok_or(())).ok();
    found.with_context(|| format!("{what}: not within {} s", limit.as_secs()))
}

/// Waits for `time` in an async task.
pub async fn pause_async(time: Duration) {
    tokio::time::sleep(time).await;
}
