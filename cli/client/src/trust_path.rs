//! The headers that lead from a genesis to an answer, saved so that no node is needed later.
//!
//! A path records the steps that the light client took with a node. Offline, the light client takes
//! the same steps again, so the path need not be trusted, and none of its headers stays unchecked.

use crate::Error;
use ledger::{
    hash::ChainId,
    light::{Clock, FollowError, HeaderPath, LightBlock, LightError, TrustRoot},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};

/// What a verifier needs besides the genesis to check the certificate of one header. See
/// [`ProofChecker::trust_path`](crate::ProofChecker::trust_path).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TrustPath {
    /// The chain at whose genesis the path starts.
    pub chain_id: ChainId,
    /// The steps between the genesis and the header, in the order of verification. They lead
    /// backwards to a header from before a restore.
    pub light_blocks: Vec<LightBlock>,
    /// The validators of the header itself.
    pub validators: ValidatorSet,
}

impl TrustPath {
    /// Verifies each step with the one before it. `root` must come from a genesis.
    pub(crate) fn verify(
        &self,
        mut root: TrustRoot,
        target: &LightBlock,
        clock: &Clock,
    ) -> Result<(), FollowError<Error>> {
        let leads_back = matches!(root, TrustRoot::Block(_));
        let missing = |_| Err(Error::failed("offline", "it is missing from `trust_path`"));
        let mut previous = HeaderPath::new();
        for block in self.light_blocks.iter().chain([target]) {
            let height = block.header.height;
            // A path that turns round could lead into the blocks that a restore has undone.
            if let Some(&last) = previous.keys().next()
                && (height == last || (height < last) != leads_back)
            {
                let source = LightError::NotNext(height);
                return Err(FollowError::Light { height, source });
            }
            root.verify(block, clock, &previous, missing)?;
            root = TrustRoot::Block(block.checkpoint());
            previous = HeaderPath::from([(height, block.clone())]);
        }
        Ok(())
    }
}
