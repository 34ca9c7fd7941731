//! The canonical encoding of everything that is signed, hashed, stored or sent.
//!
//! The format is bincode 2 with serde and big-endian fixed-width integers. A value has exactly one encoding: [`decode`] refuses
//! trailing bytes, and bytes that differ from the encoding of the decoded value.
//!
//! Allocations are bounded by the input: at most 16 times its length for a text or byte string that claims to be longer, at most
//! 1 MiB for a list. Only this module uses bincode, so it can be replaced without a change to the formats.

use bincode::{BorrowDecode, de::BorrowDecoder, error::DecodeError, serde::BorrowCompat};
use serde::{Serialize, de::DeserializeOwned};
use smallvec::SmallVec;

/// The most bytes that an encoded value may have. This is more than any block, chunk or manifest needs.
pub const ENCODED_BYTES_MAX: usize = 32 << 20;

/// The initial capacity for encoding. Most values fit.
const BYTES_EXPECTED: usize = 256;

fn config() -> impl bincode::config::Config {
    bincode::config::standard()
        .with_big_endian()
        .with_fixed_int_encoding()
        .with_limit::<ENCODED_BYTES_MAX>()
}

/// Decodes a value from the start of `bytes` and returns how many bytes it took.
///
/// bincode allocates as much as the length prefix of a text or byte string claims, up to a limit.
/// With a single limit, a message of 24 bytes could allocate 32 MiB. So this uses the smallest of a
/// few limits that `bytes` fit into. The limit never rejects a valid value, because no value takes
/// more than its bytes.
fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), DecodeError> {
    let mut limits = [0x400, 0x4000, 0x4_0000, 0x40_0000].into_iter();
    let limit = limits
        .find(|limit| bytes.len() <= *limit)
        .unwrap_or(ENCODED_BYTES_MAX);
    let (Limited(value), read) =
        bincode::borrow_decode_from_slice_with_context(bytes, config(), limit)?;
    Ok((value, read))
}

/// Decodes within the limit that is the decoder's context, by first using up the rest of the
/// largest one. bincode's own limit is part of a type, so each would compile every decoder again.
struct Limited<T>(T);

impl<'de, T: DeserializeOwned> BorrowDecode<'de, usize> for Limited<T> {
    fn borrow_decode<D: BorrowDecoder<'de, Context = usize>>(
        decoder: &mut D,
    ) -> Result<Self, DecodeError> {
        let excess = ENCODED_BYTES_MAX - *decoder.context();
        decoder.claim_bytes_read(excess)?;
        BorrowCompat::borrow_decode(decoder).map(|BorrowCompat(value)| Self(value))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// There are more bytes than the caller, or [`ENCODED_BYTES_MAX`], allows.
    #[error("{found} bytes, at most {max} are allowed")]
    TooLarge { found: usize, max: usize },
    /// The bytes are not an encoding of the expected type.
    #[error("not a valid encoding: {0}")]
    Malformed(String),
    /// The bytes decode, but differ from the encoding of the decoded value.
    #[error("not the canonical encoding")]
    NotCanonical,
}

/// Converts an error of bincode, without the name of its variant where it has a message.
fn malformed(error: DecodeError) -> CodecError {
    use DecodeError as E;
    CodecError::Malformed(match error {
        E::OtherString(why) => why,
        E::Other(why) => why.to_owned(),
        E::UnexpectedEnd { .. } => "the data ends too early".to_owned(),
        other => other.to_string(),
    })
}

pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    encode_expecting(value, BYTES_EXPECTED)
}

/// Unlike [`std::io::Write`], it is inlined, so each integer is copied without a call.
struct Appender<'a>(&'a mut Vec<u8>);

impl bincode::enc::write::Writer for Appender<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// An encoding that needs no allocation if it is as short as an account or its key.
pub(crate) type ShortBytes = SmallVec<[u8; SHORT_BYTES]>;
const SHORT_BYTES: usize = 36;

pub(crate) fn encode_short<T: Serialize + ?Sized>(value: &T) -> ShortBytes {
    let mut short = [0; SHORT_BYTES];
    match bincode::serde::encode_into_slice(value, &mut short, config()) {
        Ok(len) => ShortBytes::from_buf_and_len(short, len),
        Err(_) => ShortBytes::from_vec(encode(value)),
    }
}

/// Encodes `value` into a buffer with the capacity `expected`, which grows if needed.
pub(crate) fn encode_expecting<T: Serialize + ?Sized>(value: &T, expected: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(expected);
    append(value, &mut bytes);
    bytes
}

/// Adds the encoding of `value` to the end of `bytes`.
pub fn append<T: Serialize + ?Sized>(value: &T, bytes: &mut Vec<u8>) {
    let writer = Appender(bytes);
    #[allow(
        clippy::expect_used,
        reason = "writing our own types to memory cannot fail"
    )]
    bincode::serde::encode_into_writer(value, writer, config()).expect("own types encode");
}

/// Decodes a value of at most `max` bytes. Refuses any encoding but the canonical one.
pub fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8], max: usize) -> Result<T, CodecError> {
    let value = decode_unchecked(bytes, max)?;
    if encode_expecting(&value, bytes.len()) != bytes {
        return Err(CodecError::NotCanonical);
    }
    Ok(value)
}

/// Like [`decode`], but does not check that the encoding is canonical. For bytes that this node wrote itself and protects by a
/// checksum.
pub fn decode_unchecked<T: DeserializeOwned>(bytes: &[u8], max: usize) -> Result<T, CodecError> {
    let max = max.min(ENCODED_BYTES_MAX);
    if bytes.len() > max {
        return Err(CodecError::TooLarge {
            found: bytes.len(),
            max,
        });
    }
    let (value, read) = read(bytes).map_err(malformed)?;
    if read != bytes.len() {
        return Err(CodecError::Malformed(format!(
            "{} trailing bytes",
            bytes.len() - read
        )));
    }
    Ok(value)
}

/// Decodes the first value in `bytes`, such as the first field of a struct, and ignores what follows. For bytes that this node
/// wrote itself and protects by a checksum.
pub fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let (value, _) = read(bytes).map_err(malformed)?;
    Ok(value)
}

/// Byte strings: a `u64` length and the bytes, or lower-case hex in human-readable formats.
pub mod bytes {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            const_hex::encode(bytes).serialize(serializer)
        } else {
            serializer.serialize_bytes(bytes)
        }
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        struct Bytes;
        impl serde::de::Visitor<'_> for Bytes {
            type Value = Vec<u8>;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a byte string")
            }

            fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
                Ok(bytes.to_vec())
            }

            fn visit_byte_buf<E: serde::de::Error>(self, bytes: Vec<u8>) -> Result<Vec<u8>, E> {
                Ok(bytes)
            }
        }

        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            hex::decode(text).map_err(serde::de::Error::custom)
        } else {
            deserializer.deserialize_byte_buf(Bytes)
        }
    }
}

#[cfg(test)]
mod tests;
