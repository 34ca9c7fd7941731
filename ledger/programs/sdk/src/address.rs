//! The address of an account.

use bech32::{Bech32m, primitives::decode::CheckedHrpstring};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr};

/// It is written as 64 hex digits, as in the HTTP API. It is also read as `tt1...`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(pub [u8; 32]);

impl Address {
    fn to_hex(self) -> String {
        let digits = self.0.into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
        digits
            .map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]))
            .collect()
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| u8::try_from(char::from(*byte).to_digit(16)?).ok();
    let byte = |pair: &[u8]| Some(digit(pair.first()?)? << 4 | digit(pair.get(1)?)?);
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"));
    digits
        .unwrap_or(text)
        .as_bytes()
        .chunks(2)
        .map(byte)
        .collect()
}

fn from_bech32(text: &str) -> Option<Vec<u8>> {
    let checked = CheckedHrpstring::new::<Bech32m>(text).ok()?;
    let is_address = checked.hrp().lowercase_byte_iter().eq(*b"tt");
    // Padding bits that are set would give one address several spellings.
    checked.validate_segwit_padding().ok()?;
    is_address.then(|| checked.byte_iter().collect())
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let bytes = from_hex(text).or_else(|| from_bech32(text));
        let address = bytes.and_then(|bytes| bytes.try_into().ok());
        address
            .map(Self)
            .ok_or("expected an address: tt1... or 64 hex digits")
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_hex())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_hex())
    }
}

impl<'de> Deserialize<'de> for Address {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}
