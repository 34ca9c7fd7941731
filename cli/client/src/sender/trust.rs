//! The genesis from which a sender verifies results.

use crate::{Client, Error, ErrorKind, Result, paths};
use ledger::{genesis::Genesis, hash::ChainId};
use std::sync::{Arc, OnceLock};

/// A chain's id is the hash of its genesis, so a sender that was given none can take a node's. That
/// proves results on the chain that it has signed for, but not that this chain is the right one.
#[derive(Clone, Default)]
pub(super) struct SenderTrust {
    genesis: Arc<OnceLock<Genesis>>,
    is_given: bool,
}

impl SenderTrust {
    pub fn given(genesis: Genesis) -> Self {
        Self {
            genesis: Arc::new(genesis.into()),
            is_given: true,
        }
    }

    pub const fn is_given(&self) -> bool {
        self.is_given
    }

    pub fn genesis(&self, chain: ChainId, node: &Client) -> Result<&Genesis> {
        if let Some(genesis) = self.genesis.get() {
            return Ok(genesis);
        }
        let genesis: Genesis = node.get(paths::GENESIS)?;
        if genesis.chain_id() != chain {
            let message = format!(
                "the genesis of {} is not that of chain {chain:.12}",
                node.name()
            );
            return Err(Error::new(
                ErrorKind::NotVerified,
                "verification_failed",
                message,
            ));
        }
        Ok(self.genesis.get_or_init(|| genesis))
    }
}
