//! What an index stores: short keys, each with a position in a block.

use crate::{hash::Hash, hash_prefix::HashPrefix, units::Height};
use std::ops::RangeInclusive;

/// The first 16 bytes of a hash. Whoever needs the whole hash finds it in the block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndexKey(pub(super) u128);

impl IndexKey {
    pub fn of(hash: &Hash) -> Self {
        Self::padded(hash.as_bytes())
    }

    /// The keys of all hashes that begin with `prefix`.
    pub fn with_prefix(prefix: &HashPrefix) -> RangeInclusive<Self> {
        let lowest = Self::padded(prefix.lowest());
        let bits = u32::try_from(prefix.digits() * 4).unwrap_or(u32::MAX);
        lowest..=Self(lowest.0 | u128::MAX.checked_shr(bits).unwrap_or(0))
    }

    pub(super) fn padded(start: &[u8]) -> Self {
        let mut bytes = [0; 16];
        bytes
            .iter_mut()
            .zip(start)
            .for_each(|(to, from)| *to = *from);
        Self(u128::from_be_bytes(bytes))
    }

    /// The entry of this key at a position.
    pub const fn at(self, height: Height, position: u32) -> IndexEntry {
        IndexEntry {
            key: self,
            height,
            position,
        }
    }
}

/// A key and one place where it occurs. Entries sort by key, and then from old to new.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndexEntry {
    pub key: IndexKey,
    pub height: Height,
    pub position: u32,
}

impl IndexEntry {
    pub(super) const BYTES: usize = 24;

    /// All entries that these keys can have.
    pub fn all_of(keys: &RangeInclusive<IndexKey>) -> RangeInclusive<Self> {
        keys.start().at(Height(0), 0)..=keys.end().at(Height(u64::MAX), u32::MAX)
    }

    /// The height is stored as its distance from `base`. `None` if that needs more than 32 bits.
    pub(super) fn encode(&self, base: Height) -> Option<[u8; Self::BYTES]> {
        let distance = u32::try_from(self.height.0.checked_sub(base.0)?).ok()?;
        let mut bytes = [0; Self::BYTES];
        bytes[..16].copy_from_slice(&self.key.0.to_be_bytes());
        bytes[16..20].copy_from_slice(&distance.to_be_bytes());
        bytes[20..].copy_from_slice(&self.position.to_be_bytes());
        Some(bytes)
    }

    pub(super) fn decode(bytes: &[u8; Self::BYTES], base: Height) -> Self {
        let [key @ .., h0, h1, h2, h3, p0, p1, p2, p3] = *bytes;
        let height = base.after(u32::from_be_bytes([h0, h1, h2, h3]).into());
        IndexKey(u128::from_be_bytes(key)).at(height, u32::from_be_bytes([p0, p1, p2, p3]))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockEntry {
    pub height: Height,
    pub hash: Hash,
    /// Each key with its position, in any order.
    pub keys: Vec<(IndexKey, u32)>,
}

/// Consecutive blocks. The hash of the last one ties them to one log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub first: Height,
    pub last: Height,
    pub last_hash: Hash,
}

impl Span {
    /// The span of consecutive blocks, and their entries, sorted. `None` if there are no blocks.
    pub fn with_entries(blocks: &[&BlockEntry]) -> Option<(Self, Vec<IndexEntry>)> {
        let (first, last) = (blocks.first()?, blocks.last()?);
        let mut entries = Vec::new();
        for block in blocks {
            let keys = block.keys.iter();
            entries.extend(keys.map(|(key, position)| key.at(block.height, *position)));
        }
        entries.sort_unstable();
        let span = Self {
            first: first.height,
            last: last.height,
            last_hash: last.hash,
        };
        Some((span, entries))
    }

    pub const fn blocks(&self) -> u64 {
        self.last.0.saturating_add(1).saturating_sub(self.first.0)
    }
}

/// The blocks and the number of entries of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub span: Span,
    pub entries: u64,
}

impl Extent {
    pub const BYTES: usize = 56;

    pub fn encode(&self) -> Vec<u8> {
        let numbers = [self.span.first.0, self.span.last.0, self.entries];
        let numbers = numbers.into_iter().flat_map(u64::to_be_bytes);
        numbers.chain(self.span.last_hash.0).collect()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (first, bytes) = bytes.split_first_chunk()?;
        let (last, bytes) = bytes.split_first_chunk()?;
        let (entries, hash) = bytes.split_first_chunk()?;
        let span = Span {
            first: Height(u64::from_be_bytes(*first)),
            last: Height(u64::from_be_bytes(*last)),
            last_hash: Hash(hash.try_into().ok()?),
        };
        let entries = u64::from_be_bytes(*entries);
        Some(Self { span, entries })
    }
}
