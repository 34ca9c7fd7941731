//! Verifies a header far ahead of a trusted validator set ("skipping verification").
//!
//! # What is checked
//! 1. The header belongs to this chain and to a [compatible](Rules::for_client) protocol, and names
//!    the hash of the validator set that came with it.
//! 2. The certificate is for this header, and its signers have more than 2/3 of that set's power.
//! 3. Signers with more than 1/3 of the *trusted* set's power are among them. So at least one correct validator that was trusted
//!    already vouches for the header, and with it for the new set. If both sets are the same, this follows from 2.
//!
//! # Trust
//! The trusted set comes from the genesis or from the operator. The caller must check that the trusted header is within the
//! trusting period: this module knows no time.
//!
//! # Cost
//! Two batches of at most `VALIDATORS_MAX` signatures: less than 20 ms.

use crate::{
    block::CertifiedHeader,
    certificate::CertificateError,
    hash::{BlockHash, ChainId, ValidatorSetHash},
    protocol::{LEGACY, Rules, UnsupportedProtocol},
    units::{Height, Power, TimestampMs},
    validators::ValidatorSet,
};

/// Why a header could not be verified.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LightError {
    #[error("the header belongs to chain {found}, expected {expected}")]
    OtherChain { found: ChainId, expected: ChainId },
    #[error(
        "the header is of {}", UnsupportedProtocol(*.0)
    )]
    OtherProtocol(u32),
    #[error("height 0 is the genesis, which has no block")]
    NoBlock,
    #[error("the header names validator set {expected}, received {found}")]
    OtherValidators {
        /// The hash of the set that came with the header.
        found: ValidatorSetHash,
        /// The hash in the header.
        expected: ValidatorSetHash,
    },
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("the block at height {height} is {found}, the trusted one is {expected}")]
    OtherBlock {
        height: Height,
        found: BlockHash,
        expected: BlockHash,
    },
    /// The header claims to follow the trusted block directly, but does not name it as its parent, or has other validators than
    /// the trusted block announces.
    #[error("the header of height {0} does not follow the trusted block right before it")]
    NotNext(Height),
    /// The header comes later but has no later time.
    #[error(
        "the header of height {height} has time {found}, the trusted one before it has {trusted}"
    )]
    Time {
        height: Height,
        found: TimestampMs,
        trusted: TimestampMs,
    },
    #[error("height {found} is not ahead of the trusted height {trusted}")]
    NotAhead { found: Height, trusted: Height },
    /// Too few of the trusted validators signed the header. This is no misbehaviour: the validators may have changed too much in
    /// between.
    #[error(
        "validators with {signed} of {total} trusted voting power signed height {height}, but more than 1/3 is needed; \
         trust a newer block, or execute all blocks"
    )]
    TooFar {
        height: Height,
        /// The power of the trusted validators who signed.
        signed: Power,
        total: Power,
    },
}

impl LightError {
    /// Whether only a faulty or malicious node can have sent this.
    pub const fn is_misbehaviour(&self) -> bool {
        !matches!(
            self,
            Self::TooFar { .. } | Self::OtherProtocol(_) | Self::NotAhead { .. }
        )
    }
}

/// Checks that the certificate makes the header final under `set`, which must be the set that the header names.
///
/// This shows only that *some* quorum signed. [`verify_skipping`] checks that it is the chain's.
pub fn verify_alone(
    chain: &ChainId,
    certified: &CertifiedHeader,
    set: &ValidatorSet,
) -> Result<(), LightError> {
    let header = &certified.header;
    if header.chain != *chain {
        return Err(LightError::OtherChain {
            found: header.chain,
            expected: *chain,
        });
    }
    if Rules::for_client(header.protocol_version).is_err() && header.protocol_version != LEGACY {
        return Err(LightError::OtherProtocol(header.protocol_version));
    }
    if header.height == Height::GENESIS {
        return Err(LightError::NoBlock);
    }
    let found = set.hash();
    if found != header.validators {
        return Err(LightError::OtherValidators {
            found,
            expected: header.validators,
        });
    }
    certified
        .certificate
        .verify_for(header.height, header.hash(), chain, set)?;
    Ok(())
}

/// Checks all that the head of this module lists: a quorum of the header's own `set`, and more than a third of `trusted`.
pub fn verify_skipping(
    chain: &ChainId,
    trusted: &ValidatorSet,
    certified: &CertifiedHeader,
    set: &ValidatorSet,
) -> Result<(), LightError> {
    verify_alone(chain, certified, set)?;
    if trusted == set {
        return Ok(());
    }
    let signed = certified.certificate.verified_power(chain, trusted, true)?;
    if trusted.has_correct_validator(signed) {
        Ok(())
    } else {
        Err(LightError::TooFar {
            height: certified.header.height,
            signed,
            total: trusted.total(),
        })
    }
}
