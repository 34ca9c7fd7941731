//! JSON documents for the explorer: the other nodes, and figures of the last hour.

use ledger::{
    hash::Address,
    keys::PublicKey,
    units::{Height, TimestampMs},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The nodes of a testnet, and those that the operator named with `tintype remote add`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Network {
    pub nodes: Vec<NetworkNode>,
    /// In a testnet, the addresses of up to 256 client keys by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Object, required = false))]
    pub accounts: BTreeMap<String, Address>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NetworkNode {
    pub name: String,
    /// Address of its API, such as `http://127.0.0.1:26001`. It can have a path.
    pub http: String,
    /// `None` in the lists of older testnets, and for a remote that did not answer when it was added.
    #[serde(default)]
    pub public_key: Option<PublicKey>,
    /// Address of the account of this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<Address>,
    /// Whether this node is connected to the other one. `None` if it does not know.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connected: Option<bool>,
    /// The name of its only peer, if it is a validator of a testnet with sentries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sentry: Option<String>,
}

/// Figures of the last hour.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Charts {
    /// Time from one sample to the next.
    pub interval_ms: u64,
    /// The samples, oldest first.
    pub samples: Vec<ChartSample>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChartSample {
    /// In milliseconds since the Unix epoch.
    pub time: TimestampMs,
    pub height: Height,
    /// Number of transactions committed since the sample before.
    pub transactions: u64,
    /// How long these waited with this node until they were committed, on average. Missing if there were none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<f64>,
    /// Number of pending transactions.
    pub mempool: u64,
    /// Memory that the node uses.
    pub memory_bytes: u64,
    /// Number of connected peers.
    pub peers: u64,
}
