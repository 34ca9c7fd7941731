//! Turns the keys, ids, hashes and heights that people type into the form that a node's paths take.

use crate::failure::{Failure, Result};
use ledger::text::{NumberError, parse_number, without_hex_prefix};

/// A node takes fewer digits for a height.
const HASH_DIGITS_MIN: usize = 8;

/// The bytes of a record's key, which is typed as text or, with `--hex`, in hex.
pub fn key_bytes(text: &str, is_hex: bool) -> Result<Vec<u8>> {
    if !is_hex {
        return Ok(text.as_bytes().to_vec());
    }
    hex::decode(without_hex_prefix(text))
        .map_err(|why| Failure::usage(format!("a key is not hex: {why}")))
}

/// The digits of an id or a hash, or of a prefix of one.
pub fn hash_digits(text: &str) -> String {
    without_hex_prefix(text.trim()).to_ascii_lowercase()
}

/// A height, a hash or its prefix, or `latest`. The node reports a text that is none of these.
pub fn block_name(text: &str) -> Result<String> {
    let (text, digits) = (text.trim(), hash_digits(text));
    let invalid = |why: &dyn std::fmt::Display| {
        Failure::usage(format!("{text:?} names no block: {why}"))
            .help("give a height, a hash or its first 8 or more digits, or `latest`")
    };
    if digits.len() < text.len() && digits.len() < HASH_DIGITS_MIN {
        return Err(invalid(&"it is too short for a hash"));
    }
    // Digits alone may be the prefix of a hash, so their leading zeros stay.
    if digits.bytes().all(|digit| digit.is_ascii_alphanumeric()) {
        return Ok(digits);
    }
    match parse_number(text) {
        Ok(height) => Ok(height.to_string()),
        Err(NumberError::Malformed) => Ok(digits),
        Err(why) => Err(invalid(&why)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_named_as_people_type_them() {
        for (typed, name) in [
            ("1,000", "1000"),
            ("1_000", "1000"),
            ("00123456", "00123456"),
            ("0xABCDEF01", "abcdef01"),
            ("Latest", "latest"),
        ] {
            assert_eq!(block_name(typed).unwrap(), name);
        }
        for (typed, why) in [("1,5", "comma"), ("1.000", "point"), ("0x10", "too short")] {
            let failure = block_name(typed).unwrap_err();
            assert!(failure.message.contains(why), "{failure}");
        }
    }
}
