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
/// After this many probes, two keep-alive comments are missing: the connection itself is dead.
const PROBES_MAX: usize = 3;

pub(super) struct WatchedStream<R, F> {
    /// A response body whose reads time out after [`PROBE_INTERVAL`].
    pub body: R,
    pub is_node_alive: F,
}

impl<R: Read, F: Fn() -> bool> Read for WatchedStream<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        for _ in 0..PROBES_MAX {
            match self.body.read(buffer).map_err(ureq::Error::from) {
                Err(ureq::Error::Timeout(_)) if (self.is_node_alive)() => {}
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
    struct QuietBody(usize);

    impl Read for QuietBody {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            if self.0 == 0 {
                return Ok(buffer.len());
            }
            self.0 -= 1;
            Err(ureq::Error::Timeout(ureq::Timeout::PerRead).into_io())
        }
    }

    fn continues(timeouts: usize, is_alive: bool) -> bool {
        let mut stream = WatchedStream {
            body: QuietBody(timeouts),
            is_node_alive: || is_alive,
        };
        stream.read_exact(&mut [0]).is_ok()
    }

    #[test]
    fn a_quiet_stream_continues_only_while_its_node_answers() {
        assert!(continues(0, false));
        assert!(!continues(1, false));
        assert!(continues(PROBES_MAX, true));
        assert!(!continues(PROBES_MAX + 1, true));
    }
}
