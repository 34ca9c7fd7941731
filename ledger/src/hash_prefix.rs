//! Prefixes of hashes, as people type them.

use crate::{hash::Hash, text::without_hex_prefix};

/// The fewest hex digits that a prefix may have.
pub const PREFIX_DIGITS_MIN: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HashPrefix {
    /// The bytes of the digits. An odd last digit is followed by a zero.
    bytes: Vec<u8>,
    digits: usize,
}

/// The text is not a valid prefix of a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {PREFIX_DIGITS_MIN} to 64 hex digits")]
pub struct InvalidPrefix;

impl std::str::FromStr for HashPrefix {
    type Err = InvalidPrefix;

    fn from_str(text: &str) -> Result<Self, InvalidPrefix> {
        let text = without_hex_prefix(text);
        let digits = text.len();
        if !(PREFIX_DIGITS_MIN..=64).contains(&digits) {
            return Err(InvalidPrefix);
        }
        let even = if digits.is_multiple_of(2) { "" } else { "0" };
        let bytes = hex::decode(format!("{text}{even}")).map_err(|_| InvalidPrefix)?;
        Ok(Self { bytes, digits })
    }
}

impl HashPrefix {
    /// The first bytes of the smallest hash with this prefix.
    pub fn lowest(&self) -> &[u8] {
        &self.bytes
    }

    pub const fn digits(&self) -> usize {
        self.digits
    }

    pub fn matches(&self, hash: &Hash) -> bool {
        let (hash, whole) = (hash.as_bytes(), self.digits / 2);
        hash.get(..whole) == self.bytes.get(..whole)
            && (self.digits.is_multiple_of(2)
                || hash.get(whole).map(|byte| byte >> 4)
                    == self.bytes.get(whole).map(|byte| byte >> 4))
    }
}
