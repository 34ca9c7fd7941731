//! What every thread of a node may need: locks, the clock, queues of work, and a low priority.

pub mod background;
pub mod clock;
pub mod limit;
pub mod reserve;
pub mod work_queue;

use std::{
    num::NonZero,
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

/// Sets the size of all pools. Rayon reads it, too.
pub const POOL_THREADS_VARIABLE: &str = "RAYON_NUM_THREADS";
/// More threads than this prepare work faster than the replica executes it.
const POOL_THREADS_MAX: usize = 16;

/// The threads of a pool that only computes: one for each core.
pub fn pool_threads() -> usize {
    pool_threads_among(1)
}

/// The threads of a pool that verifies signatures.
pub fn verifying_threads() -> usize {
    verifiers_among(pool_threads())
}

fn verifiers_among(pool_threads: usize) -> usize {
    pool_threads.min(cores()).min(POOL_THREADS_MAX)
}

/// Decoding transactions costs about a quarter of verifying them.
pub fn api_threads(verifiers: usize) -> usize {
    verifiers.div_ceil(4).max(2)
}

/// The size of the pools of each of so many nodes on this machine.
pub fn pool_threads_among(nodes: usize) -> usize {
    let given = std::env::var(POOL_THREADS_VARIABLE).ok();
    let given = given.and_then(|text| text.parse::<NonZero<usize>>().ok());
    given.map_or_else(|| share_of(cores(), nodes), NonZero::get)
}

/// Twice an equal share, because the nodes are seldom all busy at once.
fn share_of(cores: usize, nodes: usize) -> usize {
    let share = (2 * cores).div_ceil(nodes.max(1));
    share.clamp(2, POOL_THREADS_MAX).min(cores)
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get)
}

/// Locks a mutex, even if another thread panicked while it held the lock: no owner leaves its state half changed.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    #[test]
    fn nodes_share_the_cores() {
        let shares = [(64, 1), (64, 50), (8, 4), (2, 50), (1, 4)];
        let shares = shares.map(|(cores, nodes)| super::share_of(cores, nodes));
        assert_eq!(shares, [16, 3, 4, 2, 1]);
    }
}
