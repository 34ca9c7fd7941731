//! SHA-256 with domain separation, and one type for each kind of hash.
//!
//! Every digest starts with a [`Domain`] tag, so values of different kinds never share a preimage.

use crate::sha256;
use sha2::{Digest, Sha256};
use std::fmt;

/// What is hashed or signed. The tag is the first byte of the hashed data.
///
/// The numbers are part of every format on disk and on the wire: add new ones, never renumber.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Domain {
    TreeEmpty = 0x00,
    TreeLeaf = 0x01,
    TreeInner = 0x02,
    TreeValue = 0x03,
    /// The place of an entry in the state tree, derived from its key.
    Place = 0x04,
    /// A genesis. The digest is the chain's id.
    Genesis = 0x10,
    /// An address, derived from a public key.
    Address = 0x11,
    /// The part of a transaction that its sender signs.
    TransactionPayload = 0x12,
    /// A signed transaction. The digest is its id.
    TransactionId = 0x13,
    TransactionLeaf = 0x14,
    TransactionInner = 0x15,
    /// A block header. The digest is the block's hash.
    Header = 0x16,
    Certificate = 0x17,
    ValidatorSet = 0x18,
    TransactionIds = 0x19,
    /// The key and the value of a generated genesis record.
    Generated = 0x1a,
    /// A block proposal, signed by a validator.
    Proposal = 0x20,
    Vote = 0x21,
    /// An envelope, signed by the node that made it.
    Envelope = 0x22,
    /// A state root, signed by a node that attests it.
    Attestation = 0x23,
    /// A validator's statement of the node that stands for it.
    NodeCertificate = 0x24,
    Manifest = 0x30,
    Picture = 0x31,
}

/// An incremental digest that started with its domain tag.
#[derive(Clone)]
pub struct Hasher(Sha256);

impl Hasher {
    pub fn new(domain: Domain) -> Self {
        Self(Sha256::new_with_prefix([domain as u8]))
    }

    /// Adds bytes. The caller must keep the encoding unambiguous: use fixed widths, or write the length first.
    #[must_use]
    pub fn chain(mut self, bytes: impl AsRef<[u8]>) -> Self {
        self.0.update(bytes);
        self
    }

    pub fn finish(self) -> Hash {
        Hash(self.0.finalize().into())
    }
}

pub fn hash(domain: Domain, bytes: &[u8]) -> Hash {
    Hash(sha256::digest(&[&[domain as u8], bytes]))
}

/// The [`hash`] of one message for each item, which is faster than one by one. `append` adds
/// an item's message to the end of a buffer.
pub fn hash_each<T>(
    domain: Domain,
    items: impl IntoIterator<Item = T>,
    mut append: impl FnMut(T, &mut Vec<u8>),
) -> Vec<Hash> {
    let digests = sha256::digest_each(items, |item, message| {
        message.push(domain as u8);
        append(item, message);
    });
    digests.into_iter().map(Hash).collect()
}

/// A 32-byte SHA-256 digest of any kind.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Hash(pub [u8; 32]);

/// Implements a fixed-size byte string: lower-case hex in human-readable formats, raw bytes in the canonical codec.
macro_rules! fixed_bytes {
    ($name:ident, $len:literal) => {
        fixed_bytes!($name, $len, $crate::hash::parse_hex::<$len>);
    };
    // `$parse` reads the bytes from a text.
    ($name:ident, $len:literal, $parse:expr) => {
        impl $name {
            pub const fn as_bytes(&self) -> &[u8; $len] {
                &self.0
            }
        }

        impl Ord for $name {
            #[inline]
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                $crate::hash::compare_bytes(&self.0, &other.0)
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }

        impl AsRef<[u8]> for $name {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                $crate::hash::write_hex(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({:.8})"), self)
            }
        }

        impl std::str::FromStr for $name {
            type Err = $crate::hash::ParseHexError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                $parse(text)
                    .map(Self)
                    .map_err(|_| $crate::hash::ParseHexError {
                        expected: $len * 2,
                        found: text.chars().count(),
                    })
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                $crate::hash::serialize_bytes(&self.0, s)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                $crate::hash::deserialize_bytes(d, $parse).map(Self)
            }
        }
    };
}
pub(crate) use fixed_bytes;

fixed_bytes!(Hash, 32);

/// Feeds a digest to the hasher of a hash table. Two numbers are inlined there, and a slice is not.
#[inline]
pub(crate) fn write_digest(digest: &[u8; 32], state: &mut impl std::hash::Hasher) {
    for half in digest.as_chunks().0 {
        state.write_u128(u128::from_le_bytes(*half));
    }
}

/// Declares a type for one kind of hash.
macro_rules! named_hash {
    ($(#[$doc:meta])* $name:ident $(, $parse:expr)?) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq)]
        pub struct $name(pub [u8; 32]);

        fixed_bytes!($name, 32 $(, $parse)?);

        impl std::hash::Hash for $name {
            #[inline]
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                write_digest(&self.0, state);
            }
        }

        impl From<Hash> for $name {
            fn from(hash: Hash) -> Self {
                Self(hash.0)
            }
        }

        impl From<$name> for Hash {
            fn from(name: $name) -> Self {
                Self(name.0)
            }
        }
    };
}

named_hash!(
    /// The hash of a block's header. It identifies the block.
    BlockHash
);
named_hash!(
    /// The Merkle root of the whole state after a block.
    StateRoot
);
named_hash!(
    /// The hash of a signed transaction, signature included. It identifies the transaction.
    TxId
);
named_hash!(TransactionIdsHash);
named_hash!(
    /// The Merkle root over the (id, outcome) pairs of a block's transactions.
    TransactionsRoot
);
named_hash!(ValidatorSetHash);
named_hash!(CertificateHash);
named_hash!(
    /// The hash of the genesis. Every signature covers it.
    ChainId
);
named_hash!(
    /// An account's address: the hash of its public key.
    Address,
    crate::text::parse_address
);

impl Address {
    /// The form for people, `tt1...`. [`fmt::Display`] gives hex.
    pub fn to_bech32(&self) -> String {
        crate::text::Identity::Address(self.0).to_string()
    }
}

/// Returned when a text is not the hex form of the expected number of bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} hex digits, found {found} characters")]
pub struct ParseHexError {
    pub expected: usize,
    pub found: usize,
}

/// Bytes are encoded in groups of this size, each as one `u128`. Our codec writes a `u128` as these same bytes, and encoding byte
/// by byte would cost one call for each.
const GROUP: usize = 16;

/// The order of the bytes. The derived one calls `memcmp`, which is slow for keys of sorted maps.
#[inline]
pub(crate) fn compare_bytes<const N: usize>(a: &[u8; N], b: &[u8; N]) -> std::cmp::Ordering {
    let ((a, a_rest), (b, b_rest)) = (a.as_chunks::<8>(), b.as_chunks::<8>());
    match a.iter().zip(b).find(|(a, b)| a != b) {
        Some((a, b)) => u64::from_be_bytes(*a).cmp(&u64::from_be_bytes(*b)),
        None if a_rest.is_empty() => std::cmp::Ordering::Equal,
        None => a_rest.cmp(b_rest),
    }
}

pub(crate) fn serialize_bytes<const N: usize, S: serde::Serializer>(
    bytes: &[u8; N],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        return serializer.serialize_str(const_hex::Buffer::<N>::new().format(bytes));
    }
    use serde::ser::SerializeTuple;
    let (groups, rest) = bytes.as_chunks::<GROUP>();
    let mut tuple = serializer.serialize_tuple(groups.len() + rest.len())?;
    for group in groups {
        tuple.serialize_element(&u128::from_be_bytes(*group))?;
    }
    for byte in rest {
        tuple.serialize_element(byte)?;
    }
    tuple.end()
}

/// The formatter's precision, if any, is the number of digits.
pub(crate) fn write_hex<const N: usize>(
    bytes: &[u8; N],
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let mut buffer = const_hex::Buffer::<N>::new();
    let text = &*buffer.format(bytes);
    f.write_str(f.precision().and_then(|n| text.get(..n)).unwrap_or(text))
}

pub(crate) fn parse_hex<const N: usize>(text: &str) -> Result<[u8; N], ParseHexError> {
    let (digits, mut bytes) = (crate::text::without_hex_prefix(text), [0u8; N]);
    match digits.len() == N * 2 && const_hex::decode_to_slice(digits, &mut bytes).is_ok() {
        true => Ok(bytes),
        false => Err(ParseHexError {
            expected: N * 2,
            found: digits.chars().count(),
        }),
    }
}

pub(crate) fn deserialize_bytes<
    'de,
    const N: usize,
    D: serde::Deserializer<'de>,
    W: fmt::Display,
>(
    deserializer: D,
    parse: fn(&str) -> Result<[u8; N], W>,
) -> Result<[u8; N], D::Error> {
    struct Text<const N: usize, W>(fn(&str) -> Result<[u8; N], W>);
    impl<const N: usize, W: fmt::Display> serde::de::Visitor<'_> for Text<N, W> {
        type Value = [u8; N];

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "{} hex digits", N * 2)
        }

        fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<[u8; N], E> {
            self.0(text).map_err(|why| E::custom(format_args!("invalid value: {why}")))
        }
    }

    struct Raw<const N: usize>;
    impl<'de, const N: usize> serde::de::Visitor<'de> for Raw<N> {
        type Value = [u8; N];

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "{N} bytes")
        }

        fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut seq: A) -> Result<[u8; N], A::Error> {
            let mut bytes = [0u8; N];
            let short = || serde::de::Error::custom("the data ends too early");
            let (groups, rest) = bytes.as_chunks_mut::<GROUP>();
            for group in groups {
                let number: u128 = seq.next_element()?.ok_or_else(short)?;
                *group = number.to_be_bytes();
            }
            for byte in rest {
                *byte = seq.next_element()?.ok_or_else(short)?;
            }
            Ok(bytes)
        }
    }

    if deserializer.is_human_readable() {
        deserializer.deserialize_str(Text(parse))
    } else {
        deserializer.deserialize_tuple(N / GROUP + N % GROUP, Raw::<N>)
    }
}
