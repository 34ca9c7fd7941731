//! Plain SHA-256 (FIPS 180-4), by the fastest code for the input and the processor.
//!
//! | input | library |
//! |---|---|
//! | many messages of similar length | `tape-sha256`, one message in each lane of a vector |
//! | one message, on x86-64 without SHA instructions | `ring` |
//! | all else, and everything without the feature `simd-hash` | `sha2` |
//!
//! For messages of 100 bytes, the lanes are 1.6 times as fast as `sha2` with SHA instructions. Without
//! these instructions, the lanes of AVX2 are 4.5 times as fast.
//!
//! A wrong hash would split the chain. So each process compares the first two libraries with `sha2`
//! before it uses them, and uses only `sha2` if they differ.

#[cfg(feature = "simd-hash")]
mod simd;

use sha2::{Digest, Sha256};

/// The most messages that are hashed together. No processor has more lanes.
const GROUP_MESSAGES_MAX: usize = 32;
/// A group also ends at this size, which bounds its buffer.
const GROUP_BYTES_MAX: usize = 2 << 20;
/// Most messages are nodes of the state tree, which are shorter than this.
const EXPECTED_MESSAGE_BYTES: usize = 160;

/// The digest of the concatenated parts.
pub fn digest(parts: &[&[u8]]) -> [u8; 32] {
    #[cfg(feature = "simd-hash")]
    if simd::is_ring_faster() {
        return simd::with_ring(parts);
    }
    with_sha2(parts)
}

/// Whether [`digest`] is faster than `sha2` on this processor.
pub(crate) fn is_faster_than_sha2() -> bool {
    #[cfg(feature = "simd-hash")]
    return simd::is_ring_faster();
    #[cfg(not(feature = "simd-hash"))]
    false
}

fn with_sha2(parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part);
    }
    hasher.finalize().into()
}

/// The digest of one message for each item. `append` adds an item's message to the end of a buffer.
pub fn digest_each<T>(
    items: impl IntoIterator<Item = T>,
    mut append: impl FnMut(T, &mut Vec<u8>),
) -> Vec<[u8; 32]> {
    let items = items.into_iter();
    let (expected, _) = items.size_hint();
    let mut digests = Vec::with_capacity(expected);
    let mut group = MessageGroup {
        bytes: Vec::with_capacity(expected.min(GROUP_MESSAGES_MAX) * EXPECTED_MESSAGE_BYTES),
        ends: [0; GROUP_MESSAGES_MAX],
        count: 0,
    };
    for item in items {
        append(item, &mut group.bytes);
        group.ends[group.count] = group.bytes.len();
        group.count += 1;
        if group.count == GROUP_MESSAGES_MAX || group.bytes.len() >= GROUP_BYTES_MAX {
            group.drain_into(&mut digests);
        }
    }
    group.drain_into(&mut digests);
    digests
}

/// Messages that wait to be hashed, one after another in `bytes`.
struct MessageGroup {
    bytes: Vec<u8>,
    ends: [usize; GROUP_MESSAGES_MAX],
    count: usize,
}

impl MessageGroup {
    fn drain_into(&mut self, digests: &mut Vec<[u8; 32]>) {
        let mut messages: [&[u8]; GROUP_MESSAGES_MAX] = Default::default();
        let mut start = 0;
        for (message, end) in messages.iter_mut().zip(&self.ends[..self.count]) {
            *message = &self.bytes[start..*end];
            start = *end;
        }
        push_digests(&messages[..self.count], digests);
        self.bytes.clear();
        self.count = 0;
    }
}

fn push_digests(messages: &[&[u8]], digests: &mut Vec<[u8; 32]>) {
    #[cfg(feature = "simd-hash")]
    if simd::are_lanes_faster(messages) {
        return simd::push_digests(messages, digests);
    }
    digests.extend(messages.iter().map(|message| digest(&[message])));
}

#[cfg(test)]
mod tests;
