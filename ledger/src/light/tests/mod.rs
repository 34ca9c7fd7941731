//! Builds chains of headers for the tests, with validators that change as each test needs.

mod answers;
mod certificates;
mod following;
mod headers;
mod limits;
mod pictures;

use super::{LightBlock, TrustedHeader};
use crate::{
    block::CertifiedHeader,
    genesis::Genesis,
    hash::{BlockHash, ChainId},
    keys::SecretKey,
    test_chain::{self, genesis, header, validator_set},
};

pub(super) const CHAIN: ChainId = ChainId([5; 32]);

pub(super) fn certified(height: u64, keys: &[SecretKey]) -> CertifiedHeader {
    test_chain::certified(header(CHAIN, height, keys), keys)
}

/// A genesis and its blocks from height 1 on.
pub(super) struct Chain {
    genesis: Genesis,
    blocks: Vec<LightBlock>,
}

impl Chain {
    /// Creates a chain of `length` blocks. `voters` returns the validators for each height.
    pub(super) fn new(length: u64, voters: impl Fn(u64) -> Vec<SecretKey>) -> Self {
        let genesis = genesis("made-up", &voters(1), vec![]);
        let mut parent = BlockHash::default();
        let blocks = (1..=length).map(|height| {
            let keys = voters(height);
            let mut header = header(genesis.chain_id(), height, &keys);
            header.parent = parent;
            header.next_validators = validator_set(&voters(height + 1)).hash();
            parent = header.hash();
            LightBlock::new(test_chain::certified(header, &keys), validator_set(&keys))
        });
        Self {
            blocks: blocks.collect(),
            genesis,
        }
    }

    pub(super) fn trusted(&self) -> TrustedHeader {
        TrustedHeader::genesis(&self.genesis).unwrap()
    }

    pub(super) fn at(&self, height: u64) -> LightBlock {
        self.blocks[usize::try_from(height).unwrap() - 1].clone()
    }

    pub(super) fn last(&self) -> LightBlock {
        self.blocks.last().unwrap().clone()
    }
}
