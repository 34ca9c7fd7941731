//! Why a node does not start, or has stopped.

use crate::{config::ConfigError, replica};
use ledger::{
    hash::{BlockHash, ChainId},
    light::Checkpoint,
    store::StoreError,
    units::Height,
};
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the genesis: {0}")]
    Genesis(String),
    /// A block in the log cannot be decoded or executed.
    #[error("the ledger at height {height}: {why}")]
    Log { height: Height, why: String },
    /// The write-ahead log is damaged. No other node knows what this node has signed.
    #[error(
        "{} is damaged at byte {offset}: {what}. Only this file knows which votes this node has signed: start the node once \
         with --from-backup, which sets it aside. Then the node follows the chain without voting, until the other validators have shown a safe height",
        .path.display()
    )]
    DamagedWal {
        path: PathBuf,
        offset: u64,
        what: String,
    },
    #[error(
        "the ledger belongs to chain {found}, but genesis.json defines chain {expected}: put back the genesis.json that this folder was made with, or use another folder"
    )]
    OtherChain { found: ChainId, expected: ChainId },
    #[error(transparent)]
    Network(#[from] p2p::Error),
    /// The configuration contains an invalid peer-to-peer address.
    #[error("{text:?} in tintype.toml is not a multiaddress: {why}")]
    Address { text: String, why: String },
    /// The HTTP address is in use or does not belong to this machine.
    #[error(
        "cannot listen for HTTP on {address}: {source}; choose another `http.address` in tintype.toml"
    )]
    Http {
        address: std::net::SocketAddr,
        source: std::io::Error,
    },
    #[error(transparent)]
    Replica(#[from] replica::ConsensusError),
    #[error(transparent)]
    Snapshots(#[from] ::snapshot::store::StoreError),
    #[error("cannot fetch a snapshot: {0}; start the node again to resume")]
    Sync(String),
    #[error("this node cannot follow spaces only: {0}")]
    Spaces(String),
    #[error(
        "no peer provided the trusted block {checkpoint}: {why}; check its height and hash, and that a peer has this block"
    )]
    Trust {
        checkpoint: Checkpoint,
        /// Why the last answer was rejected.
        why: String,
    },
    /// This node has another block than the operator trusts.
    #[error(
        "this node follows a false chain: its block {height} is {found}, not the trusted {trusted}. Check the hash given with --trust. If it is \
         right, start again from an empty folder"
    )]
    FalseChain {
        height: Height,
        found: BlockHash,
        trusted: BlockHash,
    },
    /// A thread panicked, which is a bug.
    #[error("{0} has crashed; the log above says why. This is a bug, please report it")]
    Crashed(&'static str),
    #[error("{what}: {source}")]
    OperatingSystem {
        what: &'static str,
        source: std::io::Error,
    },
}

impl NodeError {
    /// Converts an error of the operating system. `what` says what has failed.
    pub fn os(what: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::OperatingSystem { what, source }
    }
}
