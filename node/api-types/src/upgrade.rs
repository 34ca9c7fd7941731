//! JSON documents about the protocol version of a chain and its upgrade.

use ledger::{
    hash::{Address, ChainId, TxId},
    units::{Height, Power},
};
use serde::{Deserialize, Serialize};

/// The protocol version in force, and how far an upgrade is. This is the word of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Upgrade {
    pub chain_id: ChainId,
    /// The last committed height.
    pub height: Height,
    /// The version in force at that height.
    pub protocol: u32,
    /// The highest version that the answering node supports.
    pub supports: u32,
    /// The voting power that must approve a version.
    pub power_needed: Power,
    /// The validators of the next block.
    pub validators: Vec<UpgradeValidator>,
    /// The addresses of the answering node and of the nodes that are connected to it.
    #[serde(default)]
    pub connected: Vec<Address>,
    /// Those of them that have recent blocks, and so could vote.
    #[serde(default)]
    pub following: Vec<Address>,
}

/// What a validator runs, and what it has approved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UpgradeValidator {
    /// The validator's name in the genesis, if it has one.
    pub name: Option<String>,
    pub address: Address,
    pub power: Power,
    /// The version of its binary; null if it is not connected to the answering node.
    pub version: Option<String>,
    /// The highest protocol version of its binary; null if it is not connected.
    pub supports: Option<u32>,
    /// Whether it has approved a version that is not in force yet.
    pub approved: bool,
    pub approvals: Vec<UpgradeApproval>,
}

/// An approval that waits for a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UpgradeApproval {
    /// The id of its transaction.
    pub id: TxId,
    /// The version that it approves.
    pub protocol: u32,
    /// The last height at which it counts.
    pub last_valid: Height,
}
