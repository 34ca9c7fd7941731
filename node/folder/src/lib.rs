//! The files in a node's folder: settings, keys, and the data that is read while the node is stopped.
//!
//! The block log and the snapshots have crates of their own, `tintype-ledger` and `tintype-snapshot`.
//! Log lines name targets below `node::`, because operators' filters refer to those.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

pub mod accepted_file;
pub mod approvals_file;
pub mod audit;
pub mod config;
pub mod earlier_logs;
pub mod past;
pub mod pictured_file;
pub mod platform;
#[doc(hidden)]
pub mod test_chain;
pub mod versions;
