//! SHA-256 of two messages at the same time.
//!
//! In one compression, each instruction waits for the one before. Two independent compressions can run interleaved on one core,
//! and each then takes about half the time. Three or four do not fit into the registers and gain nothing.
//!
//! This needs x86-64 with the SHA extensions. On other processors the messages go through `sha2`.

#[cfg(target_arch = "x86_64")]
mod x86;

use super::summary::{Block, InnerMessage};

const INITIAL: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

/// Whether this processor hashes two messages at the same time.
#[inline]
pub(super) fn is_supported() -> bool {
    #[cfg(target_arch = "x86_64")]
    return x86::is_supported();
    #[cfg(not(target_arch = "x86_64"))]
    false
}

/// The digest of a padded message.
#[inline]
pub(super) fn digest<const BLOCKS: usize>(message: &[Block; BLOCKS]) -> [u8; 32] {
    #[cfg(target_arch = "x86_64")]
    if let Some([digest]) = x86::digest([message]) {
        return digest;
    }
    portable(message)
}

#[inline]
pub(super) fn digest_pair<const BLOCKS: usize>(messages: [&[Block; BLOCKS]; 2]) -> [[u8; 32]; 2] {
    #[cfg(target_arch = "x86_64")]
    if let Some(digests) = x86::digest(messages) {
        return digests;
    }
    messages.map(|message| portable(message))
}

/// The hashes of one or two inner nodes.
#[inline]
pub(super) fn digest_inner_nodes<const LANES: usize>(
    messages: [&InnerMessage; LANES],
) -> [[u8; 32]; LANES] {
    #[cfg(target_arch = "x86_64")]
    if let Some(digests) = x86::digest_inner(messages) {
        return digests;
    }
    messages.map(|message| portable(&message.blocks()))
}

fn portable(message: &[Block]) -> [u8; 32] {
    let mut state = INITIAL;
    sha2::block_api::compress256(&mut state, message);
    let mut digest = [0; 32];
    for (word, bytes) in state.iter().zip(digest.as_chunks_mut::<4>().0) {
        *bytes = word.to_be_bytes();
    }
    digest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash::Hash;
    use crate::state::tree::summary::{Summary, Totals};
    use proptest::prelude::*;

    fn check<const BLOCKS: usize>(a: &[Block; BLOCKS], b: &[Block; BLOCKS]) {
        let expected = [portable(a), portable(b)];
        assert_eq!([digest(a), digest(b)], expected);
        assert_eq!(digest_pair([a, b]), expected);
        assert_eq!(digest_pair([b, a]), [expected[1], expected[0]]);
    }

    proptest! {
        /// Hashed alone and in a pair, messages have the digest that `sha2` computes.
        #[test]
        fn digests_match_sha2(bytes in prop::collection::vec(any::<u8>(), 8 * 64)) {
            let blocks = bytes.as_chunks::<64>().0;
            let [a, b, c, d, e, f, g, h] = *blocks else { unreachable!() };
            check(&[a], &[b]);
            check(&[c, d], &[e, f]);
            check(&[a, b, c, d], &[e, f, g, h]);
        }
    }

    fn summary(hash: [u8; 32], entries: u64, bytes: u64) -> Summary {
        let (hash, totals) = (Hash(hash), Totals { entries, bytes });
        Summary { hash, totals }
    }

    proptest! {
        /// Building the message in registers gives the same result as building it in memory.
        #[test]
        fn inner_nodes_hash_like_their_blocks(
            bits in any::<[u16; 2]>(), hashes in any::<[[u8; 32]; 4]>(), totals in any::<[[u64; 2]; 4]>(),
        ) {
            let child = |i: usize| summary(hashes[i], totals[i][0], totals[i][1]);
            let a = InnerMessage { bit: bits[0], left: child(0), right: child(1) };
            let b = InnerMessage { bit: bits[1], left: child(2), right: child(3) };
            let expected = [portable(&a.blocks()), portable(&b.blocks())];
            prop_assert_eq!([digest_inner_nodes([&a]), digest_inner_nodes([&b])].concat(), expected);
            prop_assert_eq!(digest_inner_nodes([&a, &b]), expected);
        }
    }

    /// The digest of "abc", from the standard.
    #[test]
    fn a_known_digest() {
        let mut block = [0; 64];
        block[..4].copy_from_slice(b"abc\x80");
        block[63] = 24;
        let expected = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        let found = [digest(&[block]), portable(&[block])].map(hex::encode);
        assert_eq!(found, [expected; 2]);
    }
}
