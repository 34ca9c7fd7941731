//! Envelopes: the signed batches in which transactions travel between nodes.
//!
//! The node that received transactions from clients collects them for a few milliseconds and publishes them as one numbered and
//! signed message.
//!
//! - The *epoch* is the last snapshot height that the sending node had committed. It tells whether the envelope was sent before
//!   or after a snapshot of the whole system (Lai and Yang, 1987).
//! - The *incarnation* is a counter that is made durable at each start, so that a restarted node never uses a number twice. Two
//!   envelopes with one id and different contents prove that their origin misbehaved.

use crate::{
    certificate::SignedContent,
    codec::{self, CodecError},
    hash::{ChainId, Domain, Hash, hash},
    keys::{InvalidSignature, PublicKey, SecretKey, Signature},
    transaction::SignedTransaction,
    units::Height,
    untrusted::Untrusted,
};
use serde::{Deserialize, Serialize};

pub const ENVELOPE_BYTES_MAX: usize = 2 << 20;
pub const ENVELOPE_TRANSACTIONS_MAX: usize = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EnvelopeId {
    /// The node that made the envelope.
    pub origin: PublicKey,
    /// The number of times that this node had started.
    pub incarnation: u64,
    /// The number of the envelope in this incarnation. The first is 0, and there are no gaps.
    pub sequence: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SignedPart {
    id: EnvelopeId,
    epoch: Height,
    /// The hash of the encoded transactions.
    contents: Hash,
}

impl SignedContent for SignedPart {
    const DOMAIN: Domain = Domain::Envelope;
}

/// A batch of transactions from one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    pub id: EnvelopeId,
    /// The last snapshot height that the origin had committed.
    pub epoch: Height,
    /// The transactions. Each is verified by its own signature.
    pub transactions: Vec<SignedTransaction>,
    /// The origin's signature over the fields above.
    pub signature: Signature,
}

impl Envelope {
    pub fn seal(
        key: &SecretKey,
        chain: &ChainId,
        (incarnation, sequence): (u64, u64),
        epoch: Height,
        transactions: Vec<SignedTransaction>,
    ) -> Self {
        let id = EnvelopeId {
            origin: key.public_key(),
            incarnation,
            sequence,
        };
        let signature = signed_part(id, epoch, &transactions).sign(chain, key);
        Self {
            id,
            epoch,
            transactions,
            signature,
        }
    }

    /// Decodes an envelope from outside. Refuses more than [`ENVELOPE_TRANSACTIONS_MAX`] transactions.
    pub fn decode(bytes: &[u8]) -> Result<Untrusted<Self>, CodecError> {
        let envelope: Self = codec::decode(bytes, ENVELOPE_BYTES_MAX)?;
        if envelope.transactions.len() > ENVELOPE_TRANSACTIONS_MAX {
            return Err(CodecError::Malformed(
                "too many transactions in an envelope".into(),
            ));
        }
        Ok(Untrusted::new(envelope))
    }
}

fn signed_part(id: EnvelopeId, epoch: Height, transactions: &[SignedTransaction]) -> SignedPart {
    SignedPart {
        id,
        epoch,
        contents: hash(Domain::Envelope, &codec::encode(transactions)),
    }
}

impl Untrusted<Envelope> {
    /// Checks the origin's signature, but not those of the transactions inside.
    pub fn verify_origin(self, chain: &ChainId) -> Result<Envelope, InvalidSignature> {
        let Envelope {
            id,
            epoch,
            transactions,
            signature,
        } = self.claim();
        signed_part(*id, *epoch, transactions).verify(chain, &id.origin, signature)?;
        Ok(self.into_verified())
    }
}

/// A validator's statement that a node with another key stands for it. Peers then send that node
/// what the validator needs. It cannot vote with this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCertificate {
    pub claim: CertifiedNode,
    pub of_validator: Signature,
    /// Without this, a validator could claim the node of another one.
    pub of_node: Signature,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertifiedNode {
    pub validator: PublicKey,
    pub node: PublicKey,
    /// Of two certificates of one validator, the one that ends later counts.
    pub ends: crate::units::TimestampMs,
}

impl SignedContent for CertifiedNode {
    const DOMAIN: Domain = Domain::NodeCertificate;
}

impl Untrusted<NodeCertificate> {
    pub fn verify(self, chain: &ChainId) -> Result<NodeCertificate, InvalidSignature> {
        let (signed, claim) = (self.claim(), self.claim().claim);
        claim.verify(chain, &claim.validator, &signed.of_validator)?;
        claim.verify(chain, &claim.node, &signed.of_node)?;
        Ok(self.into_verified())
    }
}

/// A node's signed statement of its state root at a snapshot height. Nodes compare these to find one that diverged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attestation {
    pub claim: AttestedRoot,
    pub node: PublicKey,
    pub signature: Signature,
}

/// The state root after the block at a height.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttestedRoot {
    pub height: Height,
    /// The root after the block of that height.
    pub root: crate::hash::StateRoot,
}

impl SignedContent for AttestedRoot {
    const DOMAIN: Domain = Domain::Attestation;
}

impl Attestation {
    /// The most bytes that an encoded attestation may have.
    pub const BYTES_MAX: usize = 256;

    pub fn new(key: &SecretKey, chain: &ChainId, claim: AttestedRoot) -> Self {
        Self {
            claim,
            node: key.public_key(),
            signature: claim.sign(chain, key),
        }
    }

    pub fn decode(bytes: &[u8]) -> Result<Untrusted<Self>, CodecError> {
        codec::decode(bytes, Self::BYTES_MAX).map(Untrusted::new)
    }
}

impl Untrusted<Attestation> {
    /// Checks the signature of the node.
    pub fn verify(self, chain: &ChainId) -> Result<Attestation, InvalidSignature> {
        let Attestation {
            claim,
            node,
            signature,
        } = self.claim();
        claim.verify(chain, node, signature)?;
        Ok(self.into_verified())
    }
}
