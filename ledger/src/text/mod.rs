//! Addresses, public keys and numbers as people read and type them.
//!
//! An address and a public key are both 32 bytes, so their hex forms cannot be told apart, and a
//! mistyped digit gives another valid one. Their bech32m forms (BIP 350) have a prefix and a
//! checksum. Hex stays valid as input, and is what JSON documents contain. No error repeats the
//! text, which may be a secret that was pasted by mistake.
//!
//! ```
//! use ledger::{hash::Address, keys::PublicKey, text};
//!
//! let address = Address([7; 32]);
//! assert!(address.to_bech32().starts_with("tt1"));
//! assert_eq!(address.to_bech32().parse(), Ok(address));
//! assert!(address.to_bech32().parse::<PublicKey>().is_err());
//! assert_eq!(text::parse_number("1,000,005"), Ok(1_000_005));
//! ```

pub mod secrets;
pub mod shown;

use bech32::{Bech32m, Hrp, primitives::decode::CheckedHrpstring};
use serde::{Deserialize, Deserializer, de};
use std::fmt;

const ADDRESS_PREFIX: &str = "tt";
const PUBLIC_KEY_PREFIX: &str = "ttpub";
/// A shorter text is taken for a name, and not for a damaged bech32m form.
const BECH32_CHARS_MIN: usize = 40;

/// Why a text is not an address or a public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    #[error("its checksum is wrong: a character is mistyped, missing, or in another case")]
    Checksum,
    #[error("it is a public key, not an address")]
    IsPublicKey,
    #[error("it is an address, not a public key")]
    IsAddress,
    #[error("it is neither 64 hex digits, nor begins with tt1 or ttpub1")]
    Malformed,
}

/// What a text says about its 32 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    Address([u8; 32]),
    PublicKey([u8; 32]),
    /// Hex digits, which can be either.
    Bare([u8; 32]),
}

impl Identity {
    /// Reads bech32m or hex, in upper or lower case.
    pub fn parse(text: &str) -> Result<Self, IdentityError> {
        let typed = text.trim();
        if let Ok(Ok(bytes)) = from_hex(without_hex_prefix(typed)).map(<[u8; 32]>::try_from) {
            return Ok(Self::Bare(bytes));
        }
        let text = typed.to_ascii_lowercase();
        let prefix = text.split_once('1').map(|(prefix, _)| prefix);
        let Some(prefix @ (ADDRESS_PREFIX | PUBLIC_KEY_PREFIX)) = prefix else {
            return Err(IdentityError::Malformed);
        };
        if text.len() < BECH32_CHARS_MIN {
            return Err(IdentityError::Malformed);
        }
        let checked =
            CheckedHrpstring::new::<Bech32m>(typed).map_err(|_| IdentityError::Checksum)?;
        let bytes = checked.byte_iter().collect::<Vec<u8>>().try_into();
        match bytes {
            // Encoding again finds padding bits that are set.
            Ok(bytes) if encode(prefix, &bytes) == text => Ok(match prefix {
                ADDRESS_PREFIX => Self::Address(bytes),
                _ => Self::PublicKey(bytes),
            }),
            _ => Err(IdentityError::Checksum),
        }
    }
}

/// Hex for [`Identity::Bare`], and bech32m for the others.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&match self {
            Self::Address(bytes) => encode(ADDRESS_PREFIX, bytes),
            Self::PublicKey(bytes) => encode(PUBLIC_KEY_PREFIX, bytes),
            Self::Bare(bytes) => hex::encode(bytes),
        })
    }
}

/// The bytes of an address in any form.
pub fn parse_address(text: &str) -> Result<[u8; 32], IdentityError> {
    match Identity::parse(text)? {
        Identity::Address(bytes) | Identity::Bare(bytes) => Ok(bytes),
        Identity::PublicKey(_) => Err(IdentityError::IsPublicKey),
    }
}

/// The bytes of a public key in any form.
pub fn parse_public_key(text: &str) -> Result<[u8; 32], IdentityError> {
    match Identity::parse(text)? {
        Identity::PublicKey(bytes) | Identity::Bare(bytes) => Ok(bytes),
        Identity::Address(_) => Err(IdentityError::IsAddress),
    }
}

fn encode(prefix: &str, bytes: &[u8; 32]) -> String {
    let encoded = bech32::encode::<Bech32m>(Hrp::parse_unchecked(prefix), bytes);
    debug_assert!(encoded.is_ok(), "only over 1,023 characters fail");
    encoded.unwrap_or_default()
}

/// Removes the `0x` that other tools write before hex digits.
pub fn without_hex_prefix(text: &str) -> &str {
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"));
    digits.unwrap_or(text)
}

/// Decodes hex digits without a prefix, ten times as fast as the crate `hex`.
///
/// # Errors
/// If the text has another character, or an odd length.
pub fn from_hex(digits: &str) -> Result<Vec<u8>, const_hex::FromHexError> {
    // The library would skip a prefix, which gives the same bytes a second spelling.
    if let [b'0', letter @ (b'x' | b'X'), ..] = digits.as_bytes() {
        let c = char::from(*letter);
        return Err(const_hex::FromHexError::InvalidHexCharacter { c, index: 1 });
    }
    const_hex::decode(digits)
}

/// Why a text is not a whole number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NumberError {
    #[error("a comma may only appear between groups of three digits, and there are no fractions")]
    Comma,
    #[error("there are no fractions, and a point does not group digits: write 1000 or 1,000")]
    Point,
    #[error("it cannot be negative")]
    Negative,
    #[error("the largest number is {}", u64::MAX)]
    TooLarge,
    #[error("it is not a whole number")]
    Malformed,
}

/// Reads a whole number such as `1000`, `1_000` or `1,000`.
pub fn parse_number(text: &str) -> Result<u64, NumberError> {
    let text = text.trim();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_digits = |group: &str| !group.is_empty() && group.bytes().all(|b| b.is_ascii_digit());
    if !unsigned.split([',', '.', '_']).all(is_digits) {
        return Err(NumberError::Malformed);
    }
    if text.starts_with('-') {
        return Err(NumberError::Negative);
    }
    if unsigned.contains('.') {
        return Err(NumberError::Point);
    }
    if let Some((first, rest)) = unsigned.split_once(',') {
        let is_grouped = first.len() <= 3 && rest.split(',').all(|group| group.len() == 3);
        if !is_grouped || first.starts_with('0') || unsigned.contains('_') {
            return Err(NumberError::Comma);
        }
    }
    let digits = unsigned.replace([',', '_'], "");
    digits.parse().map_err(|_| NumberError::TooLarge)
}

/// Also reads a number from a JSON string, since JavaScript has no other exact form above 2^53.
pub(crate) fn deserialize_number<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    struct Number;
    impl de::Visitor<'_> for Number {
        type Value = u64;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a whole number from 0 to 2^64 - 1")
        }

        fn visit_u64<E: de::Error>(self, number: u64) -> Result<u64, E> {
            Ok(number)
        }

        fn visit_i64<E: de::Error>(self, number: i64) -> Result<u64, E> {
            self.visit_str(&number.to_string())
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
            parse_number(text).map_err(|why| E::custom(format_args!("invalid number: {why}")))
        }
    }

    match from.is_human_readable() {
        true => from.deserialize_any(Number),
        false => u64::deserialize(from),
    }
}

#[cfg(test)]
mod tests;
