//! The directory: the names and addresses of a chain's validators and members.
//!
//! Each node signs a *record* of itself, and nodes pass the records on. The state says whose records
//! count. A node writes what it knows to `nodes.json`, where commands find it even while the node
//! is down, and where the next start finds the validators.
//!
//! # Trust
//! A record proves only that its node says so. No record can take a validator's name, and two nodes
//! that claim one name both lose it. No record from another host leads to this host's loopback or
//! to a link-local address.

mod api_endpoint;
mod contact;
mod ip_versions;
pub(crate) mod mesh;
mod record;
#[cfg(test)]
mod tests;

pub(crate) use api_endpoint::ApiEndpoint;
pub(crate) use contact::{FolderStamp, Isolation, LastContact};
pub use ip_versions::ip_version_mismatch;
pub use p2p::{HostAddresses, IpVersion};
pub use record::{NodeRecord, SignedRecord, StoredRecord};

use crate::config::{NodeDir, is_name, read_bytes};
use api_types::ListedNode;
use ledger::{
    hash::ChainId,
    keys::PublicKey,
    store::{StoreError, disk::write_atomic},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Room for the most nodes with the longest records.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The content of `nodes.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SavedDirectory {
    pub chain_id: ChainId,
    /// The key of the node that wrote it.
    pub node_key: PublicKey,
    pub nodes: Vec<ListedNode>,
    pub records: Vec<StoredRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last_contact: Option<LastContact>,
}

impl SavedDirectory {
    /// `None` if the file is missing or unreadable. The node then learns everything anew.
    pub fn read(dir: &NodeDir) -> Option<Self> {
        serde_json::from_slice(&read_bytes(&dir.nodes_file(), FILE_BYTES_MAX).ok()?).ok()
    }

    pub(crate) fn write(&self, dir: &NodeDir) -> Result<(), StoreError> {
        write_atomic(
            &dir.nodes_file(),
            &serde_json::to_vec(self).unwrap_or_default(),
        )
    }
}

/// Completes the nodes from their records. Of the validators, `nodes` has the names on the chain.
pub(crate) fn describe(nodes: &mut [ListedNode], records: &BTreeMap<PublicKey, StoredRecord>) {
    let mut own_names = Vec::new();
    for node in nodes.iter_mut() {
        let stored = records.get(&node.node_key);
        let own = stored.map(|stored| stored.signed.record.name.clone());
        // A signer's nodes keep their names when one takes over from the other.
        let is_stand_in = node.validator != Some(node.node_key) && own.is_some();
        node.name
            .take_if(|name| !is_name(name) || is_stand_in && own.as_ref() != Some(name));
        own_names.push(own.filter(|_| node.name.is_none()));
        if let Some(stored) = stored {
            node.p2p = stored.p2p().iter().map(ToString::to_string).collect();
            node.http = stored.http();
        }
    }
    let (mut seen, mut shared) = (BTreeSet::new(), BTreeSet::new());
    for name in nodes
        .iter()
        .map(|node| &node.name)
        .chain(&own_names)
        .flatten()
    {
        if !seen.insert(name.to_ascii_lowercase()) {
            shared.insert(name.to_ascii_lowercase());
        }
    }
    for (node, own) in nodes.iter_mut().zip(own_names) {
        if let Some(name) = own {
            let is_shared = shared.contains(&name.to_ascii_lowercase());
            node.name = Some(if is_shared {
                with_key(&name, &node.node_key)
            } else {
                name
            });
        }
    }
}

/// A name with the start of a key. No node can give itself such a name.
pub fn with_key(name: &str, key: &PublicKey) -> String {
    format!("{name}+{key:.16}")
}

/// The multiaddresses that a node on this host should tell others, the best first: the `advertised`
/// ones, or without any, some of those on which it is `listening`. Loopback is the last resort.
pub fn dialable(advertised: &[String], listening: &[String]) -> Vec<String> {
    let given = if advertised.is_empty() {
        listening
    } else {
        advertised
    };
    let parsed = given
        .iter()
        .flat_map(|text| text.parse())
        .map(p2p::without_identity);
    let is_loopback = |one: &p2p::Multiaddr| p2p::ip(one).is_some_and(|ip| ip.is_loopback());
    let (loopback, others): (Vec<_>, Vec<_>) =
        parsed.filter(p2p::can_advertise).partition(is_loopback);
    let mut best = if others.is_empty() { loopback } else { others };
    if advertised.is_empty() && best.len() > 1 {
        best = HostAddresses::read().best_first(best);
    }
    best.iter()
        .take(p2p::ADDRESSES_MAX)
        .map(ToString::to_string)
        .collect()
}
