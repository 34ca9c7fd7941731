//! The filter of a sealed partition: one small read tells that a key is not in it.
//!
//! It is a blocked Bloom filter (Putze, Sanders and Singler, 2007) that stays on disk, so it takes
//! no memory and no time at a start. Keys are hashes: their first bits choose the block, and their
//! last bits the bits in it. So sorted keys fill the blocks in order, and writing needs one block.

use super::entry::IndexKey;

/// The bytes of a block without its checksum.
pub(super) const BITS_BYTES: usize = 60;
pub(super) const BLOCK_BYTES: usize = BITS_BYTES + 4;
/// With these two, about three of 1,000 missing keys pass the filter.
const BLOCK_ENTRIES: u64 = 32;
const KEY_BITS: u32 = 7;

pub(super) type Bits = [u8; BITS_BYTES];

/// The number of blocks for a partition with this many entries.
pub(super) const fn blocks(entries: u64) -> u64 {
    entries.div_ceil(BLOCK_ENTRIES)
}

/// Which of `blocks` blocks has the key.
pub(super) const fn block_of(key: IndexKey, blocks: u64) -> u64 {
    (((key.0 >> 64) * blocks as u128) >> 64) as u64
}

/// The byte and the mask of each bit of the key.
fn places(key: IndexKey) -> impl Iterator<Item = (usize, u8)> {
    (0..KEY_BITS).map(move |number| {
        let digit = ((key.0 >> (9 * number)) & 0x1ff) as usize;
        let bit = digit * BITS_BYTES * 8 / 0x200;
        (bit / 8, 1 << (bit % 8))
    })
}

pub(super) fn insert(bits: &mut Bits, key: IndexKey) {
    places(key).for_each(|(byte, mask)| bits[byte] |= mask);
}

pub(super) fn may_contain(bits: &Bits, key: IndexKey) -> bool {
    places(key).all(|(byte, mask)| bits[byte] & mask != 0)
}
