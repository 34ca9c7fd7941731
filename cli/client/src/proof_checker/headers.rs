//! Verifies the header of an answer with the light client, along a node's headers or saved ones.
//!
//! A certificate is valid at any time, so this needs no clock. Only a read of the present does.

use super::{CheckError, Checked, ProofChecker, light_block_or_later, unproven};
use crate::{Error, Result, clock::now, paths, trust_path::TrustPath};
use ledger::{
    block::{CertifiedHeader, Header},
    genesis::Genesis,
    light::{
        CLOCK_DRIFT_MS_MAX, Clock, FollowError, HeaderPath, LightBlock, LightError, TrustRoot,
        VerifiedState,
    },
    units::TimestampMs,
    validators::ValidatorSet,
};

/// For this clock no header is too old, and none is from the future.
const ANY_TIME: Clock = Clock {
    now: TimestampMs(u64::MAX),
    trusting_period_ms: u64::MAX,
};

impl ProofChecker<'_> {
    /// Collects what [`Self::with_trust_path`] needs to verify this header offline from the genesis.
    /// A checker without a genesis takes the node's, which only selects the headers.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if the node's headers do not lead there.
    pub fn trust_path(&self, certified: CertifiedHeader) -> Result<TrustPath> {
        let genesis: Genesis = match &self.genesis {
            Some(genesis) => genesis.clone(),
            None => self.client()?.get(paths::GENESIS)?,
        };
        let collect = || {
            let root = TrustRoot::of_genesis(&genesis, certified.header.height);
            let root = root.map_err(|e| self.invalid(&e))?;
            let validators = self.validators_of(&root, &certified.header)?;
            let block = LightBlock::new(certified, validators);
            let mut light_blocks = Vec::from_iter(self.follow(&root, &block, None)?.into_values());
            if matches!(root, TrustRoot::Block(_)) {
                light_blocks.reverse();
            }
            Ok(TrustPath {
                chain_id: genesis.chain_id(),
                light_blocks,
                validators: block.validators,
            })
        };
        collect().map_err(|error| match error {
            CheckError::Invalid(error) => error,
            CheckError::Unproven(why) => self.unverified_answer(&why),
        })
    }

    /// Verifies a header from the genesis on or with the trusted block, and returns the state after its block.
    pub(super) fn verify_header(&self, certified: CertifiedHeader) -> Checked<VerifiedState> {
        if let (Some(trusted), None) = (self.trusted_block, self.client) {
            let height = certified.header.height;
            if height != trusted.height {
                return unproven(format!(
                    "it needs the block of height {height}, and only that of height {} is trusted",
                    trusted.height
                ));
            }
            let state = VerifiedState::block(trusted, &certified.header);
            return state.ok_or_else(|| self.invalid(&"its block is not the trusted one"));
        }
        let header = &certified.header;
        let (root, saved) = if let Some(block) = self.trusted_block {
            (TrustRoot::Block(block), None)
        } else {
            let root = TrustRoot::of_genesis(self.genesis()?, header.height);
            (
                root.map_err(|e| self.invalid(&e))?,
                self.trust_path.as_ref(),
            )
        };
        let validators = match saved {
            Some(path) => path.validators.clone(),
            None => self.validators_of(&root, header)?,
        };
        let block = LightBlock::new(certified, validators);
        self.follow(&root, &block, saved)?;
        let state = VerifiedState::block(block.checkpoint(), &block.header);
        state.ok_or_else(|| CheckError::Unproven("the genesis has no header".into()))
    }

    /// Refuses a node's state whose block is from the future, because its age cannot be told.
    pub(super) fn refuse_future(&self, header: &Header) -> Checked<()> {
        let (height, ahead_ms) = (header.height, header.time.0.saturating_sub(now().0));
        if self.client.is_none() || ahead_ms <= CLOCK_DRIFT_MS_MAX {
            return Ok(());
        }
        let error = FollowError::<Error>::FromFuture { height, ahead_ms };
        unproven(format!(
            "{error}. If that clock is right, the validators' clocks were ahead, and no node's \
             state can be verified until about {}",
            header.time
        ))
    }

    fn validators_of(&self, root: &TrustRoot, header: &Header) -> Checked<ValidatorSet> {
        if let TrustRoot::Header(first) = root
            && header.validators == first.validators().hash()
        {
            return Ok(first.validators().clone());
        }
        let height = header.height;
        match self.light_block(height).map(|block| block.validators) {
            Ok(set) if set.hash() == header.validators => Ok(set),
            _ if self.client.is_none() => unproven(format!(
                "the validators of height {height} are not those of the genesis, and it has no `trust_path` that leads to them"
            )),
            _ => unproven(format!(
                "the validators of height {height} are not known, and no node has returned them"
            )),
        }
    }

    /// Verifies `block`, and returns the headers that the node had to supply for that.
    fn follow(
        &self,
        root: &TrustRoot,
        block: &LightBlock,
        saved: Option<&TrustPath>,
    ) -> Checked<HeaderPath> {
        let fetch = |height| self.light_block(height);
        let or_later = |height| light_block_or_later(self.client?, height).ok();
        let followed = match saved {
            Some(path) => path
                .verify(root.clone(), block, &ANY_TIME)
                .map(|()| HeaderPath::new()),
            None => root.verify_across_gaps(block, &ANY_TIME, &HeaderPath::new(), fetch, or_later),
        };
        match followed {
            Ok(fetched) => Ok(fetched),
            Err(FollowError::Fetch { height, source }) => unproven(format!(
                "the header of height {height} is needed to verify it, but is not available: {}",
                source.message
            )),
            Err(FollowError::Light {
                source: LightError::OtherChain { found, expected },
                ..
            }) => Err(self.other_chain(found, expected)),
            // The chain may use a newer protocol.
            Err(error) if !error.is_misbehaviour() => unproven(error.to_string()),
            Err(error) => Err(self.invalid(&error)),
        }
    }
}
