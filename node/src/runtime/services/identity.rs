//! The node's name, key and chain. They do not change while the node runs.

use crate::config::Config;
use ledger::{
    genesis::Genesis,
    hash::ChainId,
    keys::{PublicKey, SecretKey},
};
use std::sync::OnceLock;

pub struct Identity {
    pub name: String,
    /// The key by which the chain knows this node: that of its signer, if it has one.
    pub public_key: PublicKey,
    /// The key by which peers know it.
    pub node_key: PublicKey,
    pub chain_id: ChainId,
    pub genesis: Genesis,
    genesis_text: OnceLock<String>,
}

impl Identity {
    pub fn new(config: &Config, key: &SecretKey, genesis: Genesis) -> Self {
        Self {
            name: config.name.clone(),
            public_key: (config.signer.as_ref()).map_or(key.public_key(), |s| s.public_key),
            node_key: key.public_key(),
            chain_id: genesis.chain_id(),
            genesis,
            genesis_text: OnceLock::new(),
        }
    }

    /// The genesis as JSON. Peers fetch it in parts, so it is kept.
    pub fn genesis_text(&self) -> &str {
        self.genesis_text.get_or_init(|| self.genesis.to_json())
    }
}
