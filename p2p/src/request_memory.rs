//! Limits the memory for incomplete requests, that is, requests that peers have started to send. One limit applies to
//! all peers together.
//!
//! libp2p's codec does not know which peer sends a request. So when the limit is reached, the oldest incomplete request
//! is cancelled. An honest request arrives completely within milliseconds, and is never the oldest for long.

use crate::lock;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use tokio::sync::oneshot;

/// The maximum size of all incomplete requests. A hundred peers can send a request of the maximum size at the same
/// time.
pub(crate) const INCOMPLETE_BYTES_MAX: usize = 32 << 20;

/// The incomplete requests of all peers. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestMemory(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    bytes: usize,
    next_number: u64,
    /// By number, so the oldest comes first.
    requests: BTreeMap<u64, Incomplete>,
}

/// The memory of one request. Dropping it cancels the request.
#[derive(Debug)]
struct Incomplete {
    bytes: usize,
    _cancel: oneshot::Sender<()>,
}

/// Accounts for the memory of one request until it is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    memory: RequestMemory,
    number: u64,
}

impl RequestMemory {
    /// Starts to account for a new request. The receiver completes when the request must be cancelled to free memory.
    pub(crate) fn begin(&self) -> (Reservation, oneshot::Receiver<()>) {
        let (cancel, cancelled) = oneshot::channel();
        let mut state = lock(&self.0);
        let number = state.next_number;
        state.next_number += 1;
        state.requests.insert(
            number,
            Incomplete {
                bytes: 0,
                _cancel: cancel,
            },
        );
        let memory = self.clone();
        (Reservation { memory, number }, cancelled)
    }

    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        lock(&self.0).bytes
    }
}

impl Reservation {
    /// Adds `bytes` to this request, and cancels the oldest requests if all together exceed the limit.
    pub(crate) fn grow(&self, bytes: usize) {
        let mut state = lock(&self.memory.0);
        let Some(request) = state.requests.get_mut(&self.number) else {
            return;
        };
        request.bytes += bytes;
        state.bytes += bytes;
        while state.bytes > INCOMPLETE_BYTES_MAX {
            let Some((_, oldest)) = state.requests.pop_first() else {
                return;
            };
            state.bytes -= oldest.bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut state = lock(&self.memory.0);
        if let Some(request) = state.requests.remove(&self.number) {
            state.bytes -= request.bytes;
        }
    }
}
