//! The validators and members that a node knows, and where it finds them.

use ledger::keys::PublicKey;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Nodes {
    /// The validators, the members, and the node that answers.
    pub nodes: Vec<ListedNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListedNode {
    /// A validator's name on the chain, or else the one that the node gives itself. It is unique in
    /// the list, and null for a member that has sent no record.
    pub name: Option<String>,
    /// The node's own key, by which peers know it.
    pub node_key: PublicKey,
    /// The validator that the node is, or stands for with a signer.
    pub validator: Option<PublicKey>,
    /// The multiaddresses at which it accepts peers. Off loopback, these and `http` need a token.
    pub p2p: Vec<String>,
    /// The URL of its API. Null if that is unknown, or only for its own host.
    pub http: Option<String>,
    /// Whether it is connected to the node that answers, or is that node.
    pub connected: bool,
    /// Whether it is a validator whose votes reach the node that answers neither directly nor through
    /// others. Only a validator can tell, and it does so before it reports an absence.
    pub missing: bool,
    /// How long ago this validator's newest vote reached the node that answers. Missing if none has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_vote_age_ms: Option<u64>,
}

impl ListedNode {
    /// A member of which only the key is known.
    pub const fn new(node_key: PublicKey) -> Self {
        Self {
            name: None,
            node_key,
            validator: None,
            p2p: Vec::new(),
            http: None,
            connected: false,
            missing: false,
            last_vote_age_ms: None,
        }
    }
}
