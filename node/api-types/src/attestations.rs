//! The state roots that validators have signed.

use ledger::{
    envelope::{Attestation, AttestedRoot},
    hash::StateRoot,
    keys::{PublicKey, Signature},
    units::Height,
    untrusted::Untrusted,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Attestations {
    /// At most one for each validator. A node has only those that it has received since its start.
    pub attestations: Vec<SignedRoot>,
}

/// A validator's signed statement of its state root after a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SignedRoot {
    pub validator: PublicKey,
    pub height: Height,
    pub root: StateRoot,
    /// Covers the chain id, the height and the root.
    pub signature: Signature,
}

impl SignedRoot {
    /// The attestation, whose signature the caller must verify.
    pub fn attestation(&self) -> Untrusted<Attestation> {
        Untrusted::new(Attestation {
            claim: AttestedRoot {
                height: self.height,
                root: self.root,
            },
            node: self.validator,
            signature: self.signature,
        })
    }
}

impl From<Attestation> for SignedRoot {
    fn from(attestation: Attestation) -> Self {
        Self {
            validator: attestation.node,
            height: attestation.claim.height,
            root: attestation.claim.root,
            signature: attestation.signature,
        }
    }
}
