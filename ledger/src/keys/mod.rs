//! Ed25519 keys and signatures, validated by the rules of ZIP 215.
//!
//! The same rules apply to single signatures and batches, and to transactions, votes and certificates. With two sets of rules, a
//! crafted signature could be valid for some nodes only and split the chain. So `ed25519-dalek`, whose rules
//! are others, holds keys and signs, but never verifies.

mod batch;

pub use batch::Batch;

use crate::hash::{Address, Domain, fixed_bytes, hash};
use batch::{Equation, point_of};
use curve25519_dalek::{EdwardsPoint, Scalar};
use ed25519_dalek::{Signer, SigningKey};
use sha2::{Digest, Sha512};
use std::{fmt, sync::Arc};
use zeroize::Zeroizing;

/// A public key. It need not be a valid curve point.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct PublicKey(pub [u8; 32]);
fixed_bytes!(PublicKey, 32, crate::text::parse_public_key);

/// A signature that is not verified yet.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Signature(pub [u8; 64]);
fixed_bytes!(Signature, 64);

/// A secret key. It is zeroized when dropped and never printed.
#[derive(Clone)]
pub struct SecretKey {
    secret: Secret,
    signs_for: Option<Address>,
}

#[derive(Clone)]
enum Secret {
    Seed(Box<SigningKey>),
    Held(PublicKey, Arc<dyn KeyHolder>),
}

/// A device that signs with a key, and does not give it away.
pub trait KeyHolder: Send + Sync + std::panic::RefUnwindSafe {
    /// An Ed25519 signature. If the device fails, this reports why and returns an invalid one.
    fn sign(&self, message: &[u8]) -> Signature;

    /// Like [`Self::sign`], with an error that names the device and says why it has failed.
    fn try_sign(&self, message: &[u8]) -> Result<Signature, String> {
        Ok(self.sign(message))
    }
}

/// The longest message that common devices sign. A YubiHSM 2 takes a few bytes more.
pub const DEVICE_MESSAGE_BYTES_MAX: usize = 1900;

/// Why the device that holds a key has made no signature.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DeviceError(String);

// Fails to compile without the feature of `ed25519-dalek` that wipes keys.
const _: fn(&SigningKey) -> &dyn zeroize::ZeroizeOnDrop = |key| key;

/// The signature does not match the key and the signed bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the signature does not verify")]
pub struct InvalidSignature;

impl SecretKey {
    /// Derives the key from a 32-byte seed.
    pub fn from_seed(seed: [u8; 32]) -> Self {
        Self {
            secret: Secret::Seed(Box::new(SigningKey::from_bytes(&seed))),
            signs_for: None,
        }
    }

    /// A key whose secret stays in a device.
    pub fn held_by(public_key: PublicKey, holder: Arc<dyn KeyHolder>) -> Self {
        Self {
            secret: Secret::Held(public_key, holder),
            signs_for: None,
        }
    }

    /// The same key, for an account whose first key it has replaced. Its transactions and its
    /// [address](Self::address) are then those of that account.
    #[must_use]
    pub fn for_account(self, account: Address) -> Self {
        let signs_for = (account != self.public_key().address()).then_some(account);
        Self { signs_for, ..self }
    }

    /// What [`Self::for_account`] has set.
    pub const fn signs_for(&self) -> Option<Address> {
        self.signs_for
    }

    /// The seed, for the key file and for the network transport, which uses the same identity.
    ///
    /// # Panics
    /// If a device [holds](Self::held_by) the key. [`Self::try_seed`] does not.
    #[expect(clippy::expect_used, reason = "releases have no keys in devices")]
    pub fn seed(&self) -> [u8; 32] {
        self.try_seed().expect("the key is not in a device")
    }

    /// `None` if a device holds the key.
    pub fn try_seed(&self) -> Option<[u8; 32]> {
        match &self.secret {
            Secret::Seed(key) => Some(key.to_bytes()),
            Secret::Held(..) => None,
        }
    }

    pub fn public_key(&self) -> PublicKey {
        match &self.secret {
            Secret::Seed(key) => PublicKey(key.verifying_key().to_bytes()),
            Secret::Held(public_key, _) => *public_key,
        }
    }

    /// The account that this key signs for.
    pub fn address(&self) -> Address {
        self.signs_for
            .unwrap_or_else(|| self.public_key().address())
    }

    /// Like [`Self::sign`], for a key that may be in a device.
    pub fn try_sign(&self, domain: Domain, bytes: &[u8]) -> Result<Signature, DeviceError> {
        let Secret::Held(public_key, holder) = &self.secret else {
            return Ok(self.sign(domain, bytes));
        };
        let message = [&domain_tag(domain), bytes].concat();
        let signature = holder.try_sign(&message).map_err(DeviceError)?;
        match public_key.verify(domain, bytes, &signature) {
            Ok(()) => Ok(signature),
            Err(InvalidSignature) => Err(DeviceError(format!(
                "the device of the key {} has made an invalid signature",
                public_key.to_bech32()
            ))),
        }
    }

    /// Signs `bytes` in a domain. The signature is invalid if a device fails.
    pub fn sign(&self, domain: Domain, bytes: &[u8]) -> Signature {
        let message = [&domain_tag(domain), bytes].concat();
        match &self.secret {
            Secret::Seed(key) => Signature(key.sign(&message).to_bytes()),
            Secret::Held(_, holder) => holder.sign(&message),
        }
    }

    /// Like [`SecretKey::sign`], but each salt gives another signature. It follows RFC 8032, except
    /// that the secret nonce also depends on the salt. The nonce still depends on the key and the
    /// whole message, so a salt that repeats or can be guessed reveals nothing. A device ignores it.
    pub fn sign_salted(&self, domain: Domain, bytes: &[u8], salt: &[u8; 32]) -> Signature {
        let Secret::Seed(key) = &self.secret else {
            return self.sign(domain, bytes);
        };
        let scalar_of = |first: &[u8], second: &[u8]| {
            let hash = Sha512::new().chain_update(first).chain_update(second);
            let hash = hash.chain_update(domain_tag(domain)).chain_update(bytes);
            Scalar::from_bytes_mod_order_wide(&hash.finalize().into())
        };
        let nonce = Zeroizing::new(scalar_of(key.as_bytes(), salt));
        let commitment = EdwardsPoint::mul_base(&nonce).compress().0;
        let challenge = scalar_of(&commitment, &self.public_key().0);
        let response = *nonce + challenge * *Zeroizing::new(key.to_scalar());
        let mut signature = [0; 64];
        signature[..32].copy_from_slice(&commitment);
        signature[32..].copy_from_slice(response.as_bytes());
        Signature(signature)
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

    pub fn address(&self) -> Address {
        hash(Domain::Address, &self.0).into()
    }

    /// Whether this key can belong to somebody, and nobody can sign without its secret key.
    ///
    /// This is false for bytes that are not a curve point, and for points of small order, such as all zeros: by ZIP 215 a fixed
    /// signature is valid for them.
    pub fn can_be_owned(&self) -> bool {
        point_of(self).is_some_and(|point| !point.is_small_order())
    }

    pub fn verify(
        &self,
        domain: Domain,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), InvalidSignature> {
        let equation = Equation::new(self, [&domain_tag(domain), bytes], signature);
        equation.holds().then_some(()).ok_or(InvalidSignature)
    }
}

/// What every signed message begins with.
const fn domain_tag(domain: Domain) -> [u8; 8] {
    let mut tag = *b"tintype\0";
    tag[7] = domain as u8;
    tag
}

#[cfg(test)]
mod tests;
