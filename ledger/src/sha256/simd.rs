//! The libraries with vector code, and the check that they agree with `sha2`.

use super::{GROUP_MESSAGES_MAX, with_sha2};
use std::sync::LazyLock;

/// All lanes run until the longest message ends, which costs about as much as hashing that
/// message this many times alone.
const BUSY_LANES_MIN: usize = 4;

static IS_CORRECT: LazyLock<bool> = LazyLock::new(|| {
    let is_correct = agrees_with_sha2(in_lanes, with_ring);
    if !is_correct {
        tracing::error!(
            backend = tape_sha256::backend(),
            "vector instructions compute wrong hashes, so slower code is used; the processor may be faulty"
        );
    }
    is_correct
});

/// Tries lengths around the block boundaries, equal and mixed, in full and partial groups.
pub(super) fn agrees_with_sha2(
    hash_many: impl Fn(&[&[u8]], &mut [[u8; 32]]),
    hash_one: impl Fn(&[&[u8]]) -> [u8; 32],
) -> bool {
    const LENGTHS: [usize; 9] = [0, 55, 56, 63, 64, 99, 119, 120, 200];
    let bytes = Vec::from_iter(0..=u8::MAX);
    let agrees_on = |lengths: &[usize], count: usize| {
        let message = |lane: usize| &bytes[lane..][..lengths[lane % lengths.len()]];
        let messages = Vec::from_iter((0..count).map(message));
        let mut digests = vec![[0; 32]; count];
        hash_many(&messages, &mut digests);
        let expected = messages.iter().map(|message| with_sha2(&[message]));
        expected.eq(digests)
    };
    let long = [&bytes[1..]; 5];
    agrees_on(&[99], GROUP_MESSAGES_MAX)
        && agrees_on(&LENGTHS, GROUP_MESSAGES_MAX + LENGTHS.len())
        && LENGTHS
            .iter()
            .all(|len| hash_one(&[&bytes[..*len]]) == with_sha2(&[&bytes[..*len]]))
        && hash_one(&long) == with_sha2(&long)
}

/// `sha2` uses SHA instructions, but no vector instructions. These save two fifths of its time.
pub(super) fn is_ring_faster() -> bool {
    #[cfg(target_arch = "x86_64")]
    return !is_x86_feature_detected!("sha") && *IS_CORRECT;
    #[cfg(not(target_arch = "x86_64"))]
    false
}

pub(super) fn with_ring(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = ring::digest::Context::new(&ring::digest::SHA256);
    for part in parts {
        context.update(part);
    }
    let mut digest = [0; 32];
    digest.copy_from_slice(context.finish().as_ref());
    digest
}

pub(super) fn are_lanes_faster(messages: &[&[u8]]) -> bool {
    let blocks = messages.iter().map(|message| message.len() / 64 + 1);
    let longest = blocks.clone().max().unwrap_or(1);
    // SHA instructions are so fast that the lanes must also be evenly filled.
    let busy_lanes_min = if is_ring_faster() {
        BUSY_LANES_MIN
    } else {
        BUSY_LANES_MIN.max(messages.len() * 3 / 4)
    };
    blocks.sum::<usize>() >= busy_lanes_min * longest
        && tape_sha256::lane_width() > 1
        && *IS_CORRECT
}

pub(super) fn push_digests(messages: &[&[u8]], digests: &mut Vec<[u8; 32]>) {
    let start = digests.len();
    digests.resize(start + messages.len(), [0; 32]);
    in_lanes(messages, &mut digests[start..]);
}

fn in_lanes(messages: &[&[u8]], digests: &mut [[u8; 32]]) {
    // The library compares the prefix of each message. `hash_many` passes an empty one at an
    // unmapped address, where glibc's `memcmp` for AVX-512 takes longer than the hash itself.
    static MAPPED: [u8; 64] = [0; 64];
    tape_sha256::hash_many_prefixed(&MAPPED[..0], messages, digests);
}
