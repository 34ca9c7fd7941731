//! A key token: a node's signed statement that it asks one other node of its chain, now.
//!
//! It names its receiver, so no node can use what it was sent at another one.

use ledger::{
    certificate::SignedContent,
    codec,
    hash::{ChainId, Domain},
    keys::{PublicKey, SecretKey, Signature},
    units::TimestampMs,
};
use serde::{Deserialize, Serialize};

const PREFIX: &str = "ttkey_";
/// Sets these signatures apart from the other statements of a node.
const LABEL: &[u8] = b"key token";
const ENCODED_BYTES: usize = 32 + 32 + 8 + 64;

/// What a key token says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyToken {
    pub sender: PublicKey,
    pub receiver: PublicKey,
    /// By the sender's clock.
    pub time: TimestampMs,
}

impl SignedContent for KeyToken {
    const DOMAIN: Domain = Domain::NodeCertificate;

    fn sign_bytes(&self, chain: &ChainId) -> Vec<u8> {
        [&chain.0, LABEL, &codec::encode(self)].concat()
    }
}

impl KeyToken {
    /// The text for a request's header.
    pub fn issue(
        key: &SecretKey,
        chain: &ChainId,
        receiver: PublicKey,
        time: TimestampMs,
    ) -> String {
        let token = Self {
            sender: key.public_key(),
            receiver,
            time,
        };
        let signed = codec::encode(&(token, token.sign(chain, key)));
        format!("{PREFIX}{}", hex::encode(signed))
    }

    /// Whether the text has the form of a key token, whatever its chain.
    pub fn resembles(text: &str) -> bool {
        text.starts_with(PREFIX)
    }

    /// `None` unless the text is a key token that its sender has signed for this chain.
    pub fn verified(text: &str, chain: &ChainId) -> Option<Self> {
        let mut bytes = [0; ENCODED_BYTES];
        hex::decode_to_slice(text.strip_prefix(PREFIX)?, &mut bytes).ok()?;
        let (token, signature): (Self, Signature) = codec::decode(&bytes, ENCODED_BYTES).ok()?;
        token.verify(chain, &token.sender, &signature).ok()?;
        Some(token)
    }
}
