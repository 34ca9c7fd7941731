//! Asks a node for its peers.

use super::REMOTE_TIMEOUT;
use crate::failure::Result;
use client::{Client, api, paths};
use ledger::keys::PublicKey;

/// What one node says of itself and of its peers.
pub struct NodePeers {
    pub node: PublicKey,
    pub validator: PublicKey,
    pub peers: Vec<api::ConnectedPeer>,
}

pub fn ask_peers(client: &Client) -> Result<NodePeers> {
    let status: api::Status = client.get_within(paths::STATUS, REMOTE_TIMEOUT)?;
    let peers: api::Peers = client.get_within(api::paths::PEERS, REMOTE_TIMEOUT)?;
    Ok(NodePeers {
        node: status.node_key(),
        validator: status.public_key,
        peers: peers.peers,
    })
}
