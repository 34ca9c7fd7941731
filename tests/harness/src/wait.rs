//! Waits for other processes. No other end-to-end test code sleeps, and no test checks how long an operation takes.

use std::time::{Duration, Instant};

/// Long enough for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(90);
/// A check takes processor time from the nodes that it waits for. So each pause is a fifth of the
/// time waited so far, or as long as the check if that is more, within these bounds.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// Repeats `check` until it succeeds. Panics with the last error after 90 s.
///
/// `condition` completes the message "timed out after 90 s waiting until ...".
pub fn eventually<T>(condition: &str, check: impl FnMut() -> Result<T, String>) -> T {
    poll(TIMEOUT, check).unwrap_or_else(|error| {
        let seconds = TIMEOUT.as_secs();
        panic!("timed out after {seconds} s waiting until {condition}: {error}")
    })
}

/// Like [`eventually`], for a check that has nothing to say while it fails.
pub fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    poll(TIMEOUT, || look().ok_or(())).unwrap_or_else(|()| panic!("timed out waiting for {what}"))
}

/// Repeats `check` until it succeeds. Returns its last error after `timeout`.
pub fn poll<T, E>(timeout: Duration, mut check: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    let began = Instant::now();
    loop {
        let check_began = Instant::now();
        let result = check();
        if result.is_ok() || began.elapsed() > timeout {
            return result;
        }
        let pause = check_began.elapsed().max(began.elapsed() / 5);
        std::thread::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX));
    }
}
