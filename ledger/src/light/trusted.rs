//! A verified header, and the rules by which it verifies later ones.
//!
//! # Rules
//! A [`LightBlock`] ahead of a [`TrustedHeader`] is verified as follows.
//! - If it comes *directly after* it, it must name the trusted header as its parent, its validators must be those that the
//!   trusted header announces, and a quorum of them must have signed.
//! - If it comes later, [`verify_skipping`] applies: a quorum of its own validators must have signed, and more than a third of
//!   the trusted ones.
//!
//! In both cases it must have a later time.

use super::{Checkpoint, LightError, VerifiedState, verify_alone, verify_skipping};
use crate::{
    block::{CertifiedHeader, Header},
    certificate::Certificate,
    codec::{self, CodecError},
    genesis::{Genesis, GenesisError},
    hash::{BlockHash, ChainId, StateRoot, ValidatorSetHash},
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};

/// The most bytes that an encoded light block may have: the largest certificate, the largest set, and a header.
pub const LIGHT_BLOCK_BYTES_MAX: usize = 64 << 10;

/// A header with its certificate and the validators who voted on it. Nothing of it is verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LightBlock {
    pub header: Header,
    pub certificate: Certificate,
    /// The set whose hash the header names.
    pub validators: ValidatorSet,
}

impl LightBlock {
    pub fn new(certified: CertifiedHeader, validators: ValidatorSet) -> Self {
        Self {
            header: certified.header,
            certificate: certified.certificate,
            validators,
        }
    }

    /// The height and the hash that the header claims.
    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            height: self.header.height,
            hash: self.header.hash(),
        }
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        codec::decode(bytes, LIGHT_BLOCK_BYTES_MAX)
    }

    pub fn certified(&self) -> CertifiedHeader {
        CertifiedHeader {
            header: self.header.clone(),
            certificate: self.certificate.clone(),
        }
    }
}

/// A verified header, or the genesis, with the validators who voted on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustedHeader {
    chain: ChainId,
    height: Height,
    /// All zeros for the genesis, like the parent hash in the first header.
    hash: BlockHash,
    time: TimestampMs,
    /// `None` for the genesis, which has a state but no header.
    root: Option<StateRoot>,
    validators: ValidatorSet,
    next: ValidatorSetHash,
    /// Blocks on the way to a later header are above this height.
    pub(super) base: Height,
}

impl TrustedHeader {
    pub fn genesis(genesis: &Genesis) -> Result<Self, GenesisError> {
        genesis.check()?;
        let validators = genesis.validator_set()?;
        Ok(Self {
            chain: genesis.chain_id(),
            height: Height::GENESIS,
            hash: BlockHash::default(),
            time: genesis.time,
            root: None,
            next: validators.hash(),
            base: genesis.base_height(),
            validators,
        })
    }

    /// Trusts the first validators of a chain, whatever the time and the protocol of its genesis.
    pub fn first_validators(chain: ChainId, validators: ValidatorSet, base: Height) -> Self {
        Self {
            chain,
            height: Height::GENESIS,
            hash: BlockHash::default(),
            time: TimestampMs(0),
            root: None,
            next: validators.hash(),
            base,
            validators,
        }
    }

    /// Trusts a block whose height and hash come from a trusted source. The hash covers the header and its validators. The
    /// certificate is verified as well.
    pub fn block(checkpoint: Checkpoint, block: LightBlock) -> Result<Self, LightError> {
        let Checkpoint { height, hash } = checkpoint;
        let found = block.header.hash();
        if (found, block.header.height) != (hash, height) {
            return Err(LightError::OtherBlock {
                height: block.header.height,
                found,
                expected: hash,
            });
        }
        let chain = block.header.chain;
        verify_alone(&chain, &block.certified(), &block.validators)?;
        Ok(Self::from_verified(chain, hash, block))
    }

    fn from_verified(chain: ChainId, hash: BlockHash, block: LightBlock) -> Self {
        let header = block.header;
        Self {
            chain,
            height: header.height,
            hash,
            time: header.time,
            root: Some(header.state_root),
            validators: block.validators,
            next: header.next_validators,
            base: header.height,
        }
    }

    /// Verifies a block ahead of this one, by the rules at the head of this module. [`LightError::TooFar`] means that a block
    /// between the two must be verified first.
    pub fn verify(&self, block: LightBlock) -> Result<Self, LightError> {
        let header = &block.header;
        if header.chain != self.chain {
            return Err(LightError::OtherChain {
                found: header.chain,
                expected: self.chain,
            });
        }
        if header.height <= self.height {
            return Err(LightError::NotAhead {
                found: header.height,
                trusted: self.height,
            });
        }
        if header.height == self.height.next() {
            if (header.parent, header.validators) != (self.hash, self.next) {
                return Err(LightError::NotNext(header.height));
            }
            verify_alone(&self.chain, &block.certified(), &block.validators)?;
        } else {
            let certified = block.certified();
            verify_skipping(&self.chain, &self.validators, &certified, &block.validators)?;
        }
        if header.time <= self.time {
            return Err(LightError::Time {
                height: header.height,
                found: header.time,
                trusted: self.time,
            });
        }
        let hash = header.hash();
        Ok(Self::from_verified(self.chain, hash, block))
    }

    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    pub const fn height(&self) -> Height {
        self.height
    }

    /// The hash of the block; all zeros for the genesis.
    pub const fn hash(&self) -> BlockHash {
        self.hash
    }

    /// The time of the block, as its proposer claims it.
    pub const fn time(&self) -> TimestampMs {
        self.time
    }

    /// The validators who voted on the block; for the genesis, those who vote on the first block.
    pub const fn validators(&self) -> &ValidatorSet {
        &self.validators
    }

    /// The state after the block. `None` for the genesis: [`VerifiedState::genesis`] computes that state.
    pub const fn state(&self) -> Option<VerifiedState> {
        match self.root {
            Some(root) => Some(VerifiedState::new(self.height, self.time, root)),
            None => None,
        }
    }
}
