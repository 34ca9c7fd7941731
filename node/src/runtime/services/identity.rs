//! The node's name, key and chain. They do not change while the node runs.

use ledger::{genesis::Genesis, hash::ChainId, keys::PublicKey};

pub struct Identity {
    pub name: String,
    pub public_key: PublicKey,
    pub chain_id: ChainId,
    pub genesis: Genesis,
}

impl Identity {
    pub fn new(name: String, public_key: PublicKey, genesis: Genesis) -> Self {
        Self {
            name,
            public_key,
            chain_id: genesis.chain_id(),
            genesis,
        }
    }
}
