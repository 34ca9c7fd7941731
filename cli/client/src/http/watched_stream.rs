//! Tells a quiet event stream from a node that hangs.
//!
//! A healthy node can be silent for 15 s, so a timeout alone would have to be long. Instead, reads
//! time out early, and continue if the node answers a request on another connection.

use std::{
    io::{self, Read},
    time::Duration,
};

/// The silence after which the node is probed, and the time that it has to answer. With less
/// than other requests get, streams would break on slow links that are otherwise usable.
pub(super) const PROBE_INTERVAL: Duration = super::REQUEST_TIMEOUT;
/// A read of the body times out after this long. By default, an idle chain is never so quiet.
pub(super) const QUIET_INTERVAL: Duration = Duration::from_millis(1500);
const READS_PER_PROBE: u128 = PROBE_INTERVAL.as_millis() / QUIET_INTERVAL.as_millis();
/// After this many reads, two keep-alive comments are missing: the connection itself is dead.
const QUIET_READS_MAX: u128 = 4 * READS_PER_PROBE;

pub(super) struct WatchedStream<R, F, W> {
    /// A response body whose reads time out after [`QUIET_INTERVAL`].
    pub body: R,
    pub is_node_alive: F,
    /// Is asked after each timeout, and can end the stream.
    pub keeps_waiting: W,
}

impl<R: Read, F: Fn() -> bool, W: FnMut() -> bool> Read for WatchedStream<R, F, W> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        for count in 1..=QUIET_READS_MAX {
            let is_alive = || count % READS_PER_PROBE != 0 || (self.is_node_alive)();
            match self.body.read(buffer).map_err(ureq::Error::from) {
                Err(ureq::Error::Timeout(_)) if (self.keeps_waiting)() && is_alive() => {}
                result => return result.map_err(ureq::Error::into_io),
            }
        }
        self.body.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times out a number of times, and then has data.
    struct QuietBody(u128);

    impl Read for QuietBody {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            if self.0 == 0 {
                return Ok(buffer.len());
            }
            self.0 -= 1;
            Err(ureq::Error::Timeout(ureq::Timeout::PerRead).into_io())
        }
    }

    fn continues(timeouts: u128, is_alive: bool) -> bool {
        let mut stream = WatchedStream {
            body: QuietBody(timeouts),
            is_node_alive: || is_alive,
            keeps_waiting: || true,
        };
        stream.read_exact(&mut [0]).is_ok()
    }

    #[test]
    fn a_quiet_stream_continues_only_while_its_node_answers() {
        assert!(continues(READS_PER_PROBE - 1, false));
        assert!(!continues(READS_PER_PROBE, false));
        assert!(continues(QUIET_READS_MAX, true));
        assert!(!continues(QUIET_READS_MAX + 1, true));
    }
}
