//! Settings for threads whose work is less urgent than committing blocks.

pub use crate::platform::lower_priority;

/// Makes this thread run its parallel work alone. In the shared thread pool, that work would delay urgent work such as executing a block.
pub fn leave_thread_pool() {
    let own = rayon::ThreadPoolBuilder::new()
        .num_threads(1)
        .use_current_thread();
    if let Err(error) = own.build() {
        tracing::debug!(%error, "this thread cannot leave the shared thread pool");
    }
}
