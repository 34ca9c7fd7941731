//! Reads blocks and snapshots from running nodes, none of which is trusted.

pub(crate) mod blocks;
pub mod node_snapshot;
pub mod parallel_requests;

pub use blocks::lowest_header_from;
