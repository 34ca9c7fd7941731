//! Recovers the last state that the sources have, and continues it as a new chain.
//!
//! [`replay`] gives the state. [`rehearsal`] stops there, to verify a backup. [`successor`] makes
//! the new chain's genesis and first block, and [`replaced`] retires the old chain's nodes.

mod base;
mod carry;
pub mod rehearsal;
pub mod replaced;
pub mod replay;
pub mod report;
pub mod successor;
