//! The hash and the size of a subtree, and the message that the hash of an inner node covers.

use crate::hash::{Domain, Hash};

/// The bytes that an entry counts in addition to its key and its value: the two length fields in front of them in a chunk.
///
/// The encoding of a chunk must not use more, so that a limit on the bytes of a subtree is also a limit on its chunk.
pub const ENTRY_OVERHEAD_BYTES: u64 = 8;

/// What an entry takes in memory besides its bytes: its place, hashes and share of the nodes.
const ENTRY_MEMORY_BYTES: u64 = 136;

/// The most memory that a [piece](super::memory) with several entries takes. Smaller pieces are read
/// faster, but each keeps 480 bytes in memory. Protocol 10 counts the pieces that a block reads, so
/// this number and [`ENTRY_MEMORY_BYTES`] are among its rules.
pub(crate) const PIECE_BYTES_MAX: u64 = 32 << 10;

/// The size of a subtree.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct Totals {
    pub entries: u64,
    /// The bytes of all keys and values, and [`ENTRY_OVERHEAD_BYTES`] for each entry.
    pub bytes: u64,
}

impl Totals {
    /// An estimate of the memory that these entries take in a tree.
    pub const fn memory_bytes(self) -> u64 {
        let overhead = self.entries.saturating_mul(ENTRY_MEMORY_BYTES);
        self.bytes.saturating_add(overhead)
    }

    #[inline]
    pub(super) fn of_entry(key_bytes: usize, value_bytes: usize) -> Self {
        Self {
            entries: 1,
            bytes: (key_bytes as u64)
                .saturating_add(value_bytes as u64)
                .saturating_add(ENTRY_OVERHEAD_BYTES),
        }
    }

    /// The sum, or `None` if it overflows, which only totals from outside can do.
    #[inline]
    pub(super) fn checked_add(self, other: Self) -> Option<Self> {
        Some(Self {
            entries: self.entries.checked_add(other.entries)?,
            bytes: self.bytes.checked_add(other.bytes)?,
        })
    }

    /// The sum for entries in memory, which cannot be so many that it overflows.
    #[inline]
    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            entries: self.entries.saturating_add(other.entries),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }
}

/// What the hash of an inner node covers of a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Summary {
    pub hash: Hash,
    pub totals: Totals,
}

/// Marks a node that is hashed later, when everything below it is in place ([`super::seal`]). No real hash has this value.
pub(super) const PENDING: Hash = Hash([0; 32]);

impl Summary {
    /// The summary of a node that is hashed later.
    #[inline]
    pub(super) fn pending(totals: Totals) -> Self {
        let hash = PENDING;
        Self { hash, totals }
    }

    #[inline]
    pub(super) fn is_pending(&self) -> bool {
        self.hash == PENDING
    }
}

/// The input of one SHA-256 compression.
pub(super) type Block = [u8; 64];
pub(super) const BLOCK_BYTES: usize = size_of::<Block>();
/// The number of bytes that fit into one block with the first padding bit and the length.
pub(super) const ONE_BLOCK_MAX: usize = BLOCK_BYTES - 9;

/// The data that the hash of an inner node covers.
pub(super) struct InnerMessage {
    /// The bit at which the children split.
    pub bit: u16,
    pub left: Summary,
    pub right: Summary,
}

impl InnerMessage {
    /// Offsets of the summaries of the children.
    const LEFT: usize = 3;
    const RIGHT: usize = Self::LEFT + 48;
    pub(super) const LEN: usize = Self::RIGHT + 48;

    /// The bytes before the children.
    #[inline]
    pub(super) fn head(&self) -> [u8; 3] {
        let [high, low] = self.bit.to_be_bytes();
        [Domain::TreeInner as u8, high, low]
    }

    #[inline]
    pub(super) fn blocks(&self) -> [Block; 2] {
        let mut blocks = [[0; BLOCK_BYTES]; 2];
        let flat = blocks.as_flattened_mut();
        flat[..3].copy_from_slice(&self.head());
        for (at, child) in [(Self::LEFT, &self.left), (Self::RIGHT, &self.right)] {
            flat[at..at + 32].copy_from_slice(&child.hash.0);
            flat[at + 32..at + 40].copy_from_slice(&child.totals.entries.to_be_bytes());
            flat[at + 40..at + 48].copy_from_slice(&child.totals.bytes.to_be_bytes());
        }
        pad(&mut blocks, Self::LEN);
        blocks
    }
}

/// Pads the first `len` bytes to as many blocks as they need. The rest must be zero.
#[inline]
pub(super) fn pad<const BLOCKS: usize>(blocks: &mut [Block; BLOCKS], len: usize) {
    blocks[len / BLOCK_BYTES][len % BLOCK_BYTES] = 0x80;
    let last = (len + 8) / BLOCK_BYTES;
    if let Some(bits) = blocks[last].last_chunk_mut() {
        *bits = (len as u64 * 8).to_be_bytes();
    }
}
