//! Ends a waiting call from another thread.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// The code of the error with which a cancelled [`Sender`](crate::Sender) ends its calls.
pub const CANCELLED_CODE: &str = "cancelled";

/// Ends each [`Follower`](crate::Follower) and [`Sender`](crate::Sender) that has a clone of it.
///
/// They notice it between two requests, and a quiet stream within 1.5 s. A request to a node that
/// hangs still runs into its timeout.
#[derive(Clone, Debug, Default)]
pub struct CancelToken(Arc<AtomicBool>);

impl CancelToken {
    /// Returns at once, and cannot be undone.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
