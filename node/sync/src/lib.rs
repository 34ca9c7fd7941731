//! Decides how a node catches up with its peers.
//!
//! Everything here is a state machine that gets the [`Time`] and the [`SyncFacts`] as arguments. The
//! runtime and the simulator run the same code, and only move bytes and start timers for it.
//!
//! 1. [`planner`] chooses between blocks and a snapshot, for a new node and for one that lags.
//! 2. [`trust`] finds the validators who must have signed that snapshot.
//! 3. [`download`] sets up [`snapshot::sync::Joiner`], which fetches it chunk by chunk.
//! 4. [`backfill`] later fetches the blocks from before it.
//!
//! The replica itself fetches the blocks after its state. `P` identifies a peer throughout.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

pub mod backfill;
pub mod download;
mod facts;
#[cfg(test)]
mod fixtures;
pub mod heads;
pub mod planner;
mod rules;
pub mod trust;

pub use facts::{SyncFacts, Time};
pub use rules::SyncMode;
