//! Who may connect to a node, and who has.

use ledger::{keys::PublicKey, units::Height};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Who may connect to the nodes of the chain, besides its validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Members {
    pub height: Height,
    /// Whether nodes refuse all other peers.
    pub private: bool,
    /// The public keys of the members' nodes.
    pub members: Vec<PublicKey>,
    /// Their names by their keys, as in `/v1/nodes`.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, String>))]
    pub names: BTreeMap<PublicKey, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Peers {
    pub peers: Vec<ConnectedPeer>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConnectedPeer {
    /// The key of the peer's node.
    pub public_key: PublicKey,
    /// The other end of the connection, as a multiaddress. Empty without a token, unless both this
    /// address and the API are on loopback.
    pub address: String,
    /// Whether this node has dialled the peer.
    pub outbound: bool,
    /// `validator`, `member`, `stranger`, or `source`: a configured peer that an outdated list
    /// lacks, and that gets no answers.
    pub role: String,
    /// The validator that the peer is, or stands for with a signer.
    pub validator: Option<PublicKey>,
    /// The version that the peer claims to run.
    pub version: Option<String>,
    /// The highest chain protocol that it claims to support.
    pub supports: Option<u32>,
}

/// How a node is with the signer that has its validator's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SignerStatus {
    /// The node's own key, by which peers know it.
    pub node_key: PublicKey,
    /// `active`, `spare`, `refused` or `unreachable`.
    pub state: String,
}
