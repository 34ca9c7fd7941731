//! Sends several requests to nodes at the same time.

use client::{Error, Result};

/// The number of requests. A client keeps as many connections open.
const REQUESTS_AT_ONCE: usize = 8;

/// Runs `work`, whose parallel iterators then send requests at the same time.
pub fn with_parallel_requests<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T> {
    let threads = rayon::ThreadPoolBuilder::new().num_threads(REQUESTS_AT_ONCE);
    let threads = threads
        .build()
        .map_err(|error| Error::failed("io", error.to_string()))?;
    Ok(threads.install(work))
}
