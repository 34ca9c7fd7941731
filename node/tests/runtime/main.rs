//! Tests with whole nodes, including disk and network, in one process. They need access to parts that a process hides.

#![allow(
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

mod accepted;
mod backfill;
mod diverged;
mod failed_batch;
mod fetching;
mod folder;
mod http;
mod joining;
mod peers;
mod problems;
mod serving;
mod slow_disk;
mod snapshots;
mod sources;
mod starting_over;
mod test_peer;
mod votes;
