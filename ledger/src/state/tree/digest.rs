//! The hashes of the nodes.
//!
//! A batch spends most of its time here. With the SHA instructions of x86-64, nodes are hashed in
//! pairs, and their blocks are written directly: the streaming interface would cost nearly as much
//! again as the compression. Other processors use the vector lanes of [`crate::sha256`].

use super::sha256_pair;
use super::summary::{BLOCK_BYTES, Block, InnerMessage, ONE_BLOCK_MAX, Summary, pad};
use crate::hash::{Domain, Hash, hash, hash_each};
use crate::sha256::{digest, digest_each, is_faster_than_sha2};
use std::sync::LazyLock;

/// The longest messages that fit into two and three blocks, in bytes. Padding needs 9 bytes.
const TWO_BLOCKS_MAX: usize = 2 * BLOCK_BYTES - 9;
const THREE_BLOCKS_MAX: usize = 3 * BLOCK_BYTES - 9;

/// Fewer nodes leave so many vector lanes idle that they are hashed one by one.
const LANES_NODES_MIN: usize = 4;

/// The place, the key and the value of an entry.
pub(super) type Leaf<'a> = (&'a [u8; 32], &'a [u8], &'a [u8]);

/// Data to be hashed.
enum Message {
    One([Block; 1]),
    Two([Block; 2]),
    Three([Block; 3]),
    /// Not for `sha256_pair`, and hashed already.
    Hashed(Hash),
}

impl Message {
    /// A message of `len` bytes, which `fill` writes to the start of a buffer of zeros. `None` if it is too long for three blocks,
    /// or if [`digest`] is faster.
    #[inline]
    fn short(len: usize, fill: impl Fn(&mut [u8])) -> Option<Self> {
        if is_faster_than_sha2() {
            return None;
        }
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
            Self::Hashed(hash) => *hash,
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
    short.unwrap_or_else(|| Message::Hashed(hash(Domain::TreeValue, value)))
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
        let tag = [Domain::TreeLeaf as u8];
        Message::Hashed(Hash(digest(&[
            &tag,
            place,
            &key_len,
            &value_len,
            key,
            &value_hash.0,
        ])))
    })
}

#[inline]
pub(super) fn entry(place: &[u8; 32], key: &[u8], bytes: &[u8]) -> Hash {
    leaf(place, key, len_u32(bytes.len()), &value(bytes))
}

fn uses_lanes(nodes: usize) -> bool {
    cfg!(feature = "simd-hash") && nodes >= LANES_NODES_MIN && !sha256_pair::is_supported()
}

/// The hashes of leaves, in their order.
pub(super) fn entries(leaves: &[Leaf<'_>]) -> Vec<Hash> {
    if uses_lanes(leaves.len()) {
        return entries_in_lanes(leaves);
    }
    let (pairs, last) = leaves.as_chunks::<2>();
    let last = last
        .iter()
        .map(|(place, key, value)| entry(place, key, value));
    pairs.iter().flat_map(entry_pair).chain(last).collect()
}

fn entries_in_lanes(leaves: &[Leaf<'_>]) -> Vec<Hash> {
    let values = hash_each(Domain::TreeValue, leaves, |(_, _, value), message| {
        message.extend_from_slice(value);
    });
    let leaves = leaves.iter().zip(values);
    hash_each(Domain::TreeLeaf, leaves, |(leaf, value_hash), message| {
        let (place, key, value) = *leaf;
        message.extend_from_slice(place);
        message.extend_from_slice(&len_u32(key.len()).to_be_bytes());
        message.extend_from_slice(&len_u32(value.len()).to_be_bytes());
        message.extend_from_slice(key);
        message.extend_from_slice(&value_hash.0);
    })
}

#[inline]
fn entry_pair(leaves: &[Leaf<'_>; 2]) -> [Hash; 2] {
    let [a, b] = leaves.map(|(_, _, value)| value_message(value));
    let values = Message::hash_pair([&a, &b]);
    let leaf = |index: usize| {
        let (place, key, value) = leaves[index];
        leaf_message(place, key, len_u32(value.len()), &values[index])
    };
    Message::hash_pair([&leaf(0), &leaf(1)])
}

impl InnerMessage {
    #[inline]
    pub(super) fn hash(&self) -> Hash {
        if is_faster_than_sha2() {
            return Hash(digest(&[&self.blocks().as_flattened()[..Self::LEN]]));
        }
        let [hash] = sha256_pair::digest_inner_nodes([self]);
        Hash(hash)
    }
}

/// Hashes inner nodes that do not depend on each other, and calls `store` with each hash.
#[inline]
pub(super) fn inner_nodes<N>(
    nodes: &[N],
    message: impl Fn(&N) -> InnerMessage,
    store: impl Fn(&N, [u8; 32]),
) {
    if uses_lanes(nodes.len()) {
        let hashes = inner_nodes_in_lanes(nodes.iter().map(message));
        for (node, hash) in nodes.iter().zip(hashes) {
            store(node, hash);
        }
        return;
    }
    let (pairs, last) = if sha256_pair::is_supported() {
        nodes.as_chunks::<2>()
    } else {
        (&[][..], nodes)
    };
    for [a, b] in pairs {
        let [hash_a, hash_b] = sha256_pair::digest_inner_nodes([&message(a), &message(b)]);
        store(a, hash_a);
        store(b, hash_b);
    }
    for node in last {
        store(node, message(node).hash().0);
    }
}

fn inner_nodes_in_lanes(nodes: impl Iterator<Item = InnerMessage>) -> Vec<[u8; 32]> {
    digest_each(nodes, |node, message| {
        message.extend_from_slice(&node.blocks().as_flattened()[..InnerMessage::LEN]);
    })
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tree::summary::Totals;

    /// Trees use either lanes or pairs, depending on the processor. This runs the lanes on any.
    #[test]
    fn lanes_and_pairs_give_the_same_hashes() {
        let bytes = Vec::from_iter(0..=u8::MAX);
        let leaves = Vec::from_iter((0..256).map(|len| (&[7; 32], &bytes[..len], &bytes[len..])));
        let hashes = entries_in_lanes(&leaves);
        let in_pairs = leaves.as_chunks().0.iter().flat_map(entry_pair);
        assert_eq!(hashes, Vec::from_iter(in_pairs));

        let child = |index: usize| Summary {
            hash: hashes[index],
            totals: Totals::of_entry(index, 1),
        };
        let nodes = (0..255).map(|bit| InnerMessage {
            bit,
            left: child(bit.into()),
            right: child(usize::from(bit) + 1),
        });
        let alone = Vec::from_iter(nodes.clone().map(|node| node.hash().0));
        assert_eq!(inner_nodes_in_lanes(nodes), alone);
    }
}
