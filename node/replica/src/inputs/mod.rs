//! Processes each kind of input.

pub(crate) mod bodies;
mod message;
pub mod peer_blocks;
pub mod timer;
mod transactions;
