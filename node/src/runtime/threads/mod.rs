//! What every thread of a node may need: locks, the clock, queues of work, and a low priority.

pub mod background;
pub mod clock;
pub mod work_queue;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if another thread panicked while it held the lock: no owner leaves its state half changed.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
