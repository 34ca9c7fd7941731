//! The hashes of the nodes.
//!
//! Leaves and inner nodes are short and have a known layout, so this writes their SHA-256 blocks directly. A batch spends most of
//! its time here, and the streaming interface costs nearly as much again as the compression.

use super::sha256_pair;
use super::summary::{BLOCK_BYTES, Block, InnerMessage, ONE_BLOCK_MAX, Summary, pad};
use crate::hash::{Domain, Hash, Hasher, hash};
use std::sync::LazyLock;

/// The longest messages that fit into two and three blocks, in bytes. Padding needs 9 bytes.
const TWO_BLOCKS_MAX: usize = 2 * BLOCK_BYTES - 9;
const THREE_BLOCKS_MAX: usize = 3 * BLOCK_BYTES - 9;

/// Data to be hashed.
enum Message {
    One([Block; 1]),
    Two([Block; 2]),
    Three([Block; 3]),
    /// Too long for three blocks, and hashed already.
    Long(Hash),
}

impl Message {
    /// A message of `len` bytes, which `fill` writes to the start of a buffer of zeros. `None` if it is too long for three blocks.
    #[inline]
    fn short(len: usize, fill: impl Fn(&mut [u8])) -> Option<Self> {
        if len <= TWO_BLOCKS_MAX {
            let mut blocks = [[0; BLOCK_BYTES]; 2];
            fill(blocks.as_flattened_mut());
            pad(&mut blocks, len);
            return Some(match len {
                0..=ONE_BLOCK_MAX => Self::One([blocks[0]]),
                _ => Self::Two(blocks),
            });
        }
        (len <= THREE_BLOCKS_MAX).then(|| {
            let mut blocks = [[0; BLOCK_BYTES]; 3];
            fill(blocks.as_flattened_mut());
            pad(&mut blocks, len);
            Self::Three(blocks)
        })
    }

    #[inline]
    fn hash(&self) -> Hash {
        match self {
            Self::One(message) => Hash(sha256_pair::digest(message)),
            Self::Two(message) => Hash(sha256_pair::digest(message)),
            Self::Three(message) => Hash(sha256_pair::digest(message)),
            Self::Long(hash) => *hash,
        }
    }

    #[inline]
    fn hash_pair([a, b]: [&Self; 2]) -> [Hash; 2] {
        match (a, b) {
            (Self::One(a), Self::One(b)) => sha256_pair::digest_pair([a, b]).map(Hash),
            (Self::Two(a), Self::Two(b)) => sha256_pair::digest_pair([a, b]).map(Hash),
            (Self::Three(a), Self::Three(b)) => sha256_pair::digest_pair([a, b]).map(Hash),
            _ => [a.hash(), b.hash()],
        }
    }
}

pub(super) fn empty() -> Hash {
    static EMPTY: LazyLock<Hash> = LazyLock::new(|| hash(Domain::TreeEmpty, &[]));
    *EMPTY
}

#[inline]
pub(super) fn value(value: &[u8]) -> Hash {
    value_message(value).hash()
}

#[inline]
fn value_message(value: &[u8]) -> Message {
    let len = 1 + value.len();
    let short = Message::short(len, |bytes| {
        bytes[0] = Domain::TreeValue as u8;
        bytes[1..len].copy_from_slice(value);
    });
    short.unwrap_or_else(|| Message::Long(hash(Domain::TreeValue, value)))
}

/// The hash of a leaf, from the hash of its value.
#[inline]
pub(super) fn leaf(place: &[u8; 32], key: &[u8], value_len: u32, value_hash: &Hash) -> Hash {
    leaf_message(place, key, value_len, value_hash).hash()
}

#[inline]
fn leaf_message(place: &[u8; 32], key: &[u8], value_len: u32, value_hash: &Hash) -> Message {
    const FIXED: usize = 1 + 32 + 4 + 4 + 32;
    let key_len = len_u32(key.len()).to_be_bytes();
    let value_len = value_len.to_be_bytes();
    let len = FIXED + key.len();
    let short = Message::short(len, |bytes| {
        bytes[0] = Domain::TreeLeaf as u8;
        bytes[1..33].copy_from_slice(place);
        bytes[33..37].copy_from_slice(&key_len);
        bytes[37..41].copy_from_slice(&value_len);
        bytes[41..41 + key.len()].copy_from_slice(key);
        bytes[len - 32..len].copy_from_slice(&value_hash.0);
    });
    short.unwrap_or_else(|| {
        let hasher = Hasher::new(Domain::TreeLeaf)
            .chain(place)
            .chain(key_len)
            .chain(value_len)
            .chain(key)
            .chain(value_hash);
        Message::Long(hasher.finish())
    })
}

#[inline]
pub(super) fn entry(place: &[u8; 32], key: &[u8], bytes: &[u8]) -> Hash {
    leaf(place, key, len_u32(bytes.len()), &value(bytes))
}

/// The hashes of two leaves, each given as place, key and value.
#[inline]
pub(super) fn entries(leaves: [(&[u8; 32], &[u8], &[u8]); 2]) -> [Hash; 2] {
    let [a, b] = leaves.map(|(_, _, value)| value_message(value));
    let values = Message::hash_pair([&a, &b]);
    let leaf = |index: usize| {
        let (place, key, value): (&[u8; 32], &[u8], &[u8]) = leaves[index];
        leaf_message(place, key, len_u32(value.len()), &values[index])
    };
    Message::hash_pair([&leaf(0), &leaf(1)])
}

impl InnerMessage {
    #[inline]
    pub(super) fn hash(&self) -> Hash {
        let [hash] = sha256_pair::digest_inner_nodes([self]);
        Hash(hash)
    }

    #[inline]
    pub(super) fn hash_pair(messages: [&Self; 2]) -> [Hash; 2] {
        sha256_pair::digest_inner_nodes(messages).map(Hash)
    }
}

/// The hash of an inner node whose children split at `bit`.
#[inline]
pub(super) fn inner(bit: u16, left: &Summary, right: &Summary) -> Hash {
    let (left, right) = (*left, *right);
    InnerMessage { bit, left, right }.hash()
}

/// A length as it is hashed and stored. The limits of the tree keep lengths far below 2^32.
#[inline]
pub(super) fn len_u32(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}
