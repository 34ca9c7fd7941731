//! Gets a state, or earlier blocks, from peers.
//!
//! [`start`] decides what the replica starts from: the state in the node's folder, a peer's snapshot, or the genesis. Later [`catch_up`]
//! fetches a newer snapshot if the node falls far behind, and [`backfill`] fetches the blocks from before its history.

pub mod backfill;
mod banned_peers;
pub mod catch_up;
mod context;
pub mod fetch;
pub mod first_block;
mod join;
mod plan;
pub mod start;
mod status;
pub mod trust;

pub use banned_peers::BannedPeers;
pub use context::SyncContext;
pub use status::SyncStatus;
