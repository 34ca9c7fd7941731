//! Gets a state, or earlier blocks, from peers. The state machines of [`node_sync`] make the decisions.
//!
//! [`start`] decides what the replica starts from: the state in the node's folder, a peer's snapshot, or the genesis. Later [`catch_up`]
//! fetches a newer snapshot if the node falls far behind, and [`backfill`] fetches the blocks from before its history.
//! A node that follows only some spaces runs [`spaces`] instead.

pub mod backfill;
pub mod catch_up;
mod facts;
pub mod fetch;
pub mod first_block;
pub mod spaces;
pub mod start;
pub mod trust;
pub mod trusted_block;
