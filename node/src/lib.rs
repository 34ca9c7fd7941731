//! A Tintype node: the pure [`replica`], and around it the runtime that carries its effects out.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

pub mod api;
pub mod audit;
pub mod config;
pub mod diagnosis;
mod digest_map;
pub mod directory;
mod fair_queue;
pub mod handle;
mod key_order;
pub mod past;
pub mod platform;
pub mod replica;
pub mod runtime;
pub mod signer;
mod tasks;
pub mod versions;

pub use p2p::{Multiaddr, PROTOCOL_VERSIONS as PEER_PROTOCOLS};
