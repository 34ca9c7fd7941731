//! The node's name, key and chain. They do not change while the node runs.

use crate::config::Config;
use ledger::{
    genesis::Genesis,
    hash::ChainId,
    keys::{PublicKey, SecretKey},
};

pub struct Identity {
    pub name: String,
    pub public_key: PublicKey,
    pub chain_id: ChainId,
    pub genesis: Genesis,
}

impl Identity {
    pub fn new(config: &Config, key: &SecretKey, genesis: Genesis) -> Self {
        Self {
            name: config.name.clone(),
            public_key: key.public_key(),
            chain_id: genesis.chain_id(),
            genesis,
        }
    }
}
