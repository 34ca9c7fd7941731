//! Votes, proposals, and the certificates that make blocks final.
//!
//! A certificate holds precommits for one block by validators with more than 2/3 of the voting power.
//!
//! # Trust
//! A certificate is valid if its signers are in the validator set *of that height*, each is listed once, every signature is
//! valid, and their power is a quorum. Nodes may collect different signatures for the same block, so the hash of its certificate
//! differs from node to node. Nothing that nodes must agree on covers that hash, except the header of the next block.

use crate::{
    codec,
    hash::{Address, BlockHash, CertificateHash, ChainId, Domain, hash},
    keys::{Batch, InvalidSignature, PublicKey, SecretKey, Signature},
    units::{Height, Power, Round},
    validators::{VALIDATORS_MAX, ValidatorSet},
};
use serde::{Deserialize, Serialize};

/// The two steps of a round in which validators vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VoteKind {
    /// The first vote of a round.
    Prevote,
    /// The second vote of a round. A quorum of precommits for one block makes it final.
    Precommit,
}

/// A vote by a validator, for a block or for nil.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    pub kind: VoteKind,
    pub height: Height,
    pub round: Round,
    /// `None` is a vote for nil.
    pub block: Option<BlockHash>,
    pub validator: Address,
}

/// A block proposal, signed by the proposer of the round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockProposal {
    pub height: Height,
    pub round: Round,
    pub block: BlockHash,
    /// The earlier round in which a quorum prevoted for this block, if there was one.
    pub proof_of_lock: Option<Round>,
    pub proposer: Address,
}

/// Content that consensus signs, in a domain and for a chain.
pub trait SignedContent: Serialize {
    const DOMAIN: Domain;

    fn sign_bytes(&self, chain: &ChainId) -> Vec<u8> {
        let mut bytes = chain.0.to_vec();
        bytes.extend(codec::encode(self));
        bytes
    }

    fn sign(&self, chain: &ChainId, key: &SecretKey) -> Signature {
        key.sign(Self::DOMAIN, &self.sign_bytes(chain))
    }

    fn verify(
        &self,
        chain: &ChainId,
        key: &PublicKey,
        signature: &Signature,
    ) -> Result<(), InvalidSignature> {
        key.verify(Self::DOMAIN, &self.sign_bytes(chain), signature)
    }
}

impl SignedContent for Vote {
    const DOMAIN: Domain = Domain::Vote;
}

impl SignedContent for BlockProposal {
    const DOMAIN: Domain = Domain::Proposal;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitSignature {
    pub validator: Address,
    /// Signs the validator's precommit.
    pub signature: Signature,
}

/// Whether the caller knows that this is a valid signature of the vote by the key.
pub type IsVerified<'a> = &'a dyn Fn(&Vote, &PublicKey, &Signature) -> bool;

/// The proof that a block is final: precommits for it by a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    pub height: Height,
    /// The round in which the block was decided.
    pub round: Round,
    pub block: BlockHash,
    /// Sorted by the address of the validator.
    pub signatures: Vec<CommitSignature>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    #[error(
        "the certificate is for block {found} at height {found_height}, not {expected} at {height}"
    )]
    OtherBlock {
        found: BlockHash,
        found_height: Height,
        expected: BlockHash,
        height: Height,
    },
    #[error("the certificate lists validator {0:.8} twice or out of order")]
    Disordered(Address),
    #[error("{0:.8} is not a validator at that height")]
    UnknownValidator(Address),
    #[error("the signature of validator {0:.8} does not verify")]
    InvalidSignature(Address),
    #[error("the signers hold {signed} of {total} voting power, more than 2/3 is needed")]
    NoQuorum { signed: Power, total: Power },
}

impl Certificate {
    /// A certificate for a block by the validators with these keys, which must be sorted by address.
    pub fn sign(
        chain: &ChainId,
        (height, round): (Height, Round),
        block: BlockHash,
        keys: &[SecretKey],
    ) -> Self {
        let mut certificate = Self {
            height,
            round,
            block,
            signatures: Vec::new(),
        };
        let sign = |key: &SecretKey| CommitSignature {
            validator: key.address(),
            signature: certificate.vote(key.address()).sign(chain, key),
        };
        certificate.signatures = keys.iter().map(sign).collect();
        certificate
    }

    /// The hash that the header of the next block contains.
    pub fn hash(&self) -> CertificateHash {
        hash(Domain::Certificate, &codec::encode(self)).into()
    }

    /// The vote that the signature of `validator` covers.
    pub const fn vote(&self, validator: Address) -> Vote {
        Vote {
            kind: VoteKind::Precommit,
            height: self.height,
            round: self.round,
            block: Some(self.block),
            validator,
        }
    }

    /// Checks that this certificate makes `block` at `height` final. `set` must be the validator set of that height.
    pub fn verify_for(
        &self,
        height: Height,
        block: BlockHash,
        chain: &ChainId,
        set: &ValidatorSet,
    ) -> Result<(), CertificateError> {
        self.verify_new_for((height, block), chain, set, &|_, _, _| false)
    }

    /// Checks which block the certificate names, and none of its signatures.
    pub(crate) fn check_is_for(
        &self,
        height: Height,
        block: BlockHash,
    ) -> Result<(), CertificateError> {
        if (self.height, self.block) == (height, block) {
            return Ok(());
        }
        Err(CertificateError::OtherBlock {
            found: self.block,
            found_height: self.height,
            expected: block,
            height,
        })
    }

    /// Like [`Self::verify_for`], but does not verify again what the caller has verified.
    pub fn verify_new_for(
        &self,
        (height, block): (Height, BlockHash),
        chain: &ChainId,
        set: &ValidatorSet,
        is_verified: IsVerified<'_>,
    ) -> Result<(), CertificateError> {
        self.check_is_for(height, block)?;
        let signed = self.power_of_signers(chain, set, false, is_verified)?;
        if set.is_quorum(signed) {
            Ok(())
        } else {
            Err(CertificateError::NoQuorum {
                signed,
                total: set.total(),
            })
        }
    }

    /// The power in `set` of the signers. Verifies every signature that it counts.
    ///
    /// `skip_unknown` ignores signers that are not in the set instead of refusing them. This is right only for an *older* set, to
    /// find out how much of it signed.
    pub fn verified_power(
        &self,
        chain: &ChainId,
        set: &ValidatorSet,
        skip_unknown: bool,
    ) -> Result<Power, CertificateError> {
        self.power_of_signers(chain, set, skip_unknown, &|_, _, _| false)
    }

    fn power_of_signers(
        &self,
        chain: &ChainId,
        set: &ValidatorSet,
        skip_unknown: bool,
        is_verified: IsVerified<'_>,
    ) -> Result<Power, CertificateError> {
        let mut power = Power(0);
        let mut batch = Batch::with_capacity(self.signatures.len().min(VALIDATORS_MAX));
        let mut counted = Vec::new();
        let mut previous: Option<Address> = None;
        for CommitSignature {
            validator,
            signature,
        } in &self.signatures
        {
            if previous.is_some_and(|before| before >= *validator) {
                return Err(CertificateError::Disordered(*validator));
            }
            previous = Some(*validator);
            match set.get(validator) {
                Some(known)
                    if is_verified(&self.vote(*validator), &known.public_key, signature) =>
                {
                    power.0 += known.power.0;
                }
                Some(known) => {
                    let bytes = self.vote(*validator).sign_bytes(chain);
                    batch.add(&known.public_key, Domain::Vote, &bytes, signature);
                    counted.push(known);
                }
                None if skip_unknown => {}
                None => return Err(CertificateError::UnknownValidator(*validator)),
            }
        }
        for (validator, is_valid) in counted.into_iter().zip(batch.verify()) {
            if !is_valid {
                return Err(CertificateError::InvalidSignature(validator.address));
            }
            power.0 += validator.power.0;
        }
        Ok(power)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_chain::{key, keys, validator_set};

    const CHAIN: ChainId = ChainId([5; 32]);
    const BLOCK: BlockHash = BlockHash([9; 32]);

    fn set() -> ValidatorSet {
        validator_set(&keys(1, 4))
    }

    fn signed_by(keys: &[SecretKey]) -> Certificate {
        Certificate::sign(&CHAIN, (Height(3), Round(1)), BLOCK, keys)
    }

    fn check(certificate: &Certificate) -> Result<(), CertificateError> {
        certificate.verify_for(Height(3), BLOCK, &CHAIN, &set())
    }

    #[test]
    fn three_of_four_suffice_and_two_do_not() {
        assert_eq!(check(&signed_by(&keys(1, 4)[..3])), Ok(()));
        let error = check(&signed_by(&keys(1, 4)[..2])).unwrap_err();
        assert_eq!(
            error,
            CertificateError::NoQuorum {
                signed: Power(2),
                total: Power(4)
            }
        );
    }

    #[test]
    fn refuses_duplicate_and_unknown_signers() {
        let keys = keys(1, 4);
        let twice = [keys[0].clone(), keys[1].clone(), keys[1].clone()];
        let error = check(&signed_by(&twice)).unwrap_err();
        assert_eq!(error, CertificateError::Disordered(keys[1].address()));
        let mut with_unknown = keys[..3].to_vec();
        with_unknown.push(key(99));
        with_unknown.sort_by_key(SecretKey::address);
        assert!(matches!(
            check(&signed_by(&with_unknown)),
            Err(CertificateError::UnknownValidator(_))
        ));
    }

    #[test]
    fn is_valid_for_its_block_height_round_and_chain_only() {
        let good = signed_by(&keys(1, 4));
        assert!(good.verify_for(Height(4), BLOCK, &CHAIN, &set()).is_err());
        assert!(
            good.verify_for(Height(3), BlockHash([1; 32]), &CHAIN, &set())
                .is_err()
        );
        assert!(
            good.verify_for(Height(3), BLOCK, &ChainId([6; 32]), &set())
                .is_err()
        );
        let other_round = Certificate {
            round: Round(2),
            ..good
        };
        assert!(matches!(
            check(&other_round),
            Err(CertificateError::InvalidSignature(_))
        ));
    }
}
