//! An async runtime that can do blocking work even if the system refuses new threads.
//!
//! Tokio starts blocking threads on demand, and ends them after ten idle seconds. If it cannot
//! start one, it queues the work for the others, or panics if there are none. So one blocking
//! thread never ends, and it sends enough empty work that at least one more stays ready.

use std::{
    convert::Infallible,
    ops::Deref,
    sync::mpsc::{RecvTimeoutError, Sender, channel},
    time::Duration,
};
use tokio::runtime::Runtime;

/// Well below tokio's ten seconds. A shorter interval would keep more threads after a burst.
const KEEP_READY_EVERY: Duration = Duration::from_secs(3);

pub struct RuntimeWithReserve {
    /// Dropping this ends the permanent thread. It comes first, because a runtime waits for that.
    keeper: Sender<Infallible>,
    runtime: Runtime,
}

impl RuntimeWithReserve {
    pub fn new(runtime: Runtime) -> Self {
        let (keeper, dropped) = channel();
        let handle = runtime.handle().clone();
        runtime.spawn_blocking(move || {
            loop {
                handle.spawn_blocking(|| ());
                if dropped.recv_timeout(KEEP_READY_EVERY) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        });
        Self { keeper, runtime }
    }

    /// Drops all tasks, and waits at most `timeout` for blocking work.
    pub fn shut_down(self, timeout: Duration) {
        drop(self.keeper);
        self.runtime.shutdown_timeout(timeout);
    }
}

impl Deref for RuntimeWithReserve {
    type Target = Runtime;

    fn deref(&self) -> &Runtime {
        &self.runtime
    }
}
