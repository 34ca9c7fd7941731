//! Ends a request and its answer when they fall below a minimum rate, see [`TransferDeadline`].
//!
//! ureq has no such timeout, and passes only its own timeouts to a connection. So a request gives
//! its patience as `timeout_per_write`. A request without one, such as an event stream, has no pace.

use super::watched_stream::QUIET_INTERVAL;
use crate::pace::TransferDeadline;
use ureq::{
    Timeout,
    unversioned::transport::{Buffers, NextTimeout, Transport},
};

#[derive(Debug)]
pub(super) struct PacedTransport {
    inner: Box<dyn Transport>,
    pace: Option<TransferDeadline>,
    /// Whether the next output begins a request. Requests and answers take turns.
    is_between_requests: bool,
}

impl PacedTransport {
    pub fn new(inner: Box<dyn Transport>) -> Self {
        Self {
            inner,
            pace: None,
            is_between_requests: true,
        }
    }

    fn limited(&self, mut timeout: NextTimeout) -> NextTimeout {
        timeout.per_write = None;
        if let Some(left) = self.pace.map(|pace| pace.time_left().into())
            && left < timeout.after
        {
            (timeout.after, timeout.reason) = (left, Timeout::Global);
        }
        timeout
    }
}

impl Transport for PacedTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.inner.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        if std::mem::take(&mut self.is_between_requests) {
            self.pace = timeout
                .per_write
                .map(|patience| TransferDeadline::new(*patience));
        }
        if let Some(pace) = &mut self.pace {
            pace.sent(amount);
        }
        self.inner.transmit_output(amount, self.limited(timeout))
    }

    fn await_input(&mut self, mut timeout: NextTimeout) -> Result<bool, ureq::Error> {
        // Only event streams have this timeout. Once the answer has begun, their reads are repeated.
        if self.is_between_requests && timeout.per_read.is_some() {
            timeout.per_read = Some(QUIET_INTERVAL.into());
        }
        self.is_between_requests = true;
        let before = self.buffers().input().len();
        let has_input = self.inner.await_input(self.limited(timeout))?;
        let count = self.buffers().input().len().saturating_sub(before);
        if let Some(pace) = &mut self.pace {
            pace.received(count);
        }
        Ok(has_input)
    }

    fn is_open(&mut self) -> bool {
        self.inner.is_open()
    }

    fn is_tls(&self) -> bool {
        self.inner.is_tls()
    }
}
