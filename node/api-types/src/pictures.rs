//! Pictures of the transactions that waited in the whole network.

use super::StateProof;
use ledger::{
    hash::{Address, TxId},
    picture::{self, InFlight, PicturePart, Pictures},
    units::Height,
};
use serde::{Deserialize, Serialize};

/// The pictures that the state certifies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PictureList {
    /// The newest picture, and the heights and hashes of earlier ones.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub pictures: Pictures,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

/// The transactions that waited in the network at a snapshot height.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Picture {
    pub height: Height,
    /// Whether every node that was expected to has reported: the validators, and those that have reported before.
    pub complete: bool,
    /// The nodes whose reports are missing or incomplete.
    pub missing: Vec<Address>,
    /// All transactions that waited anywhere.
    pub waiting: Vec<TxId>,
    /// The nodes that have reported.
    pub parts: Vec<NodePart>,
    /// The transactions that one node had accepted, and another did not have yet: `from`, `to` and the ids in `transactions`.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<Object>))]
    pub in_flight: Vec<InFlight>,
    /// The picture as the state certifies it.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub certified: picture::Picture,
    /// The nodes' reports: signed transactions in hex. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reports: Vec<String>,
}

/// The transactions of a picture, as far as the node has them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PictureTransactions {
    /// Signed transactions in hex.
    pub transactions: Vec<String>,
    /// Use this as `?after=` to get the next page. Missing on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<TxId>,
}

/// What waited with one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NodePart {
    pub node: Address,
    pub is_validator: bool,
    /// The number of transactions that waited with it.
    pub waiting: u64,
    /// The number of those that it had accepted from its own clients.
    pub from_clients: u64,
}

impl Picture {
    pub fn new(certified: picture::Picture, parts: &[PicturePart], reports: Vec<String>) -> Self {
        let (missing, reported): (Vec<_>, Vec<_>) =
            parts.iter().partition(|part| part.is_missing());
        Self {
            height: certified.height,
            complete: missing.is_empty(),
            missing: missing.into_iter().map(|part| part.node).collect(),
            waiting: picture::waiting(parts).into_iter().collect(),
            parts: reported.into_iter().map(NodePart::from).collect(),
            in_flight: picture::in_flight(parts),
            certified,
            reports,
        }
    }
}

impl From<&PicturePart> for NodePart {
    fn from(part: &PicturePart) -> Self {
        Self {
            node: part.node,
            is_validator: part.is_validator,
            waiting: part.waiting() as u64,
            from_clients: part.from_clients.len() as u64,
        }
    }
}
