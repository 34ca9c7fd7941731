//! A Tintype node: the [`runtime`], which joins the pure [`replica`], the node's folder, the HTTP
//! [`api`] and the network. The parts are crates of their own, and are re-exported here.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

pub mod api;
pub mod diagnosis;
pub mod directory;
mod key_order;
pub mod runtime;
pub mod signer;

pub use node_api::handle;
use node_api::tasks;
pub use node_folder::{audit, config, earlier_logs, past, platform, versions};
pub use p2p::{Multiaddr, PEER_PROTOCOL, Peer};
pub use replica;
