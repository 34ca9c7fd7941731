//! Ed25519 keys and signatures, validated by the rules of ZIP 215.
//!
//! The same rules apply to single signatures and batches, and to transactions, votes and certificates. With two sets of rules, a
//! crafted signature could be valid for some nodes only and split the chain.

use crate::hash::{Address, Domain, Hasher, fixed_bytes};
use ed25519_zebra as zebra;
use std::fmt;

/// A public key. It need not be a valid curve point.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey(pub [u8; 32]);
fixed_bytes!(PublicKey, 32, crate::text::parse_public_key);

/// A signature that is not verified yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Signature(pub [u8; 64]);
fixed_bytes!(Signature, 64);

/// A secret key. It is zeroized when dropped and never printed.
#[derive(Clone)]
pub struct SecretKey(zebra::SigningKey);

/// The signature does not match the key and the signed bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the signature does not verify")]
pub struct InvalidSignature;

impl SecretKey {
    /// Derives the key from a 32-byte seed.
    pub fn from_seed(seed: [u8; 32]) -> Self {
        Self(zebra::SigningKey::from(seed))
    }

    /// The seed, for the key file and for the network transport, which uses the same identity.
    pub fn seed(&self) -> [u8; 32] {
        self.0.into()
    }

    pub fn public_key(&self) -> PublicKey {
        PublicKey(zebra::VerificationKeyBytes::from(&self.0).into())
    }

    pub fn address(&self) -> Address {
        self.public_key().address()
    }

    /// Signs `bytes` in a domain.
    pub fn sign(&self, domain: Domain, bytes: &[u8]) -> Signature {
        Signature(self.0.sign(&domain_tagged(domain, bytes)).into())
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey(of {})", self.public_key())
    }
}

impl PublicKey {
    /// The form for people, `ttpub1...`. [`fmt::Display`] gives hex.
    pub fn to_bech32(&self) -> String {
        crate::text::Identity::PublicKey(self.0).to_string()
    }

    /// The address of the account that this key controls.
    pub fn address(&self) -> Address {
        Hasher::new(Domain::Address).chain(self.0).finish().into()
    }

    /// Whether this key can belong to somebody, and nobody can sign without its secret key.
    ///
    /// This is false for bytes that are not a curve point, and for points of small order, such as all zeros: by ZIP 215 a fixed
    /// signature is valid for them.
    pub fn can_be_owned(&self) -> bool {
        let mut empty = [0; 64];
        empty[0] = 1; // R is the neutral point, s is 0
        let is_point = zebra::VerificationKey::try_from(self.0).is_ok();
        is_point && self.verify(Domain::Vote, b"", &Signature(empty)).is_err()
    }

    pub fn verify(
        &self,
        domain: Domain,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), InvalidSignature> {
        let key = zebra::VerificationKey::try_from(self.0).map_err(|_| InvalidSignature)?;
        key.verify(
            &zebra::Signature::from(signature.0),
            &domain_tagged(domain, bytes),
        )
        .map_err(|_| InvalidSignature)
    }
}

fn domain_tagged(domain: Domain, bytes: &[u8]) -> Vec<u8> {
    let mut message = Vec::with_capacity(bytes.len() + 8);
    message.extend_from_slice(b"tintype");
    message.push(domain as u8);
    message.extend_from_slice(bytes);
    message
}

/// Signatures to verify together. This costs less than half as much as verifying each alone, and gives the same results.
#[derive(Default)]
pub struct Batch {
    items: Vec<zebra::batch::Item>,
}

impl Batch {
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            items: Vec::with_capacity(capacity),
        }
    }

    pub fn add(&mut self, key: &PublicKey, domain: Domain, bytes: &[u8], signature: &Signature) {
        let message = domain_tagged(domain, bytes);
        self.items.push(zebra::batch::Item::from((
            key.0.into(),
            signature.0.into(),
            &message,
        )));
    }

    /// Verifies all signatures and returns whether each is valid, in the order in which they were added. If the batch fails,
    /// every signature is verified alone.
    pub fn verify(self) -> Vec<bool> {
        let mut batch = zebra::batch::Verifier::new();
        for item in &self.items {
            batch.queue(item.clone());
        }
        if batch.verify(rand_core::OsRng).is_ok() {
            return vec![true; self.items.len()];
        }
        self.items
            .into_iter()
            .map(|item| item.verify_single().is_ok())
            .collect()
    }
}

#[cfg(test)]
mod tests;
