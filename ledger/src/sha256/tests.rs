//! Compares each way of hashing with `sha2`.

use super::*;

fn bytes(len: usize) -> Vec<u8> {
    let blocks = (0_u32..).flat_map(|number| with_sha2(&[&number.to_be_bytes()]));
    blocks.take(len).collect()
}

/// Every length up to five blocks, equal and mixed, in groups that fill the lanes or leave some.
fn assert_agrees(name: &str, hash_many: impl Fn(&[&[u8]], &mut [[u8; 32]])) {
    let bytes = bytes(400);
    for len in 0..=320 {
        for count in [0, 1, 3, 4, 7, 8, 13, 16, 17, 32, 45] {
            for step in [0, 1, 61] {
                let message = |lane: usize| &bytes[lane..][..(len + lane * step) % 321];
                let messages = Vec::from_iter((0..count).map(message));
                let mut digests = vec![[0; 32]; count];
                hash_many(&messages, &mut digests);
                let expected = messages.iter().map(|message| with_sha2(&[message]));
                assert!(expected.eq(digests), "{name}: {count} x {len}, step {step}");
            }
        }
    }
}

#[test]
fn many_messages_have_the_digests_of_sha2() {
    assert_agrees("digest_each", |messages, digests| {
        digests.copy_from_slice(&digest_each(messages, |one, out| out.extend(*one)));
    });
}

#[test]
fn single_and_long_messages_have_the_digests_of_sha2() {
    let bytes = bytes(GROUP_BYTES_MAX + 1);
    for len in 0..1100 {
        let (first, second) = bytes[..len].split_at(len / 3);
        assert_eq!(digest(&[first, second]), with_sha2(&[&bytes[..len]]));
    }
    let lengths = [5, bytes.len(), 0, 70_000, 70_001, 69_999, 70_064, 1];
    let digests = digest_each(lengths, |len, out| out.extend(&bytes[..len]));
    assert_eq!(digests, lengths.map(|len| with_sha2(&[&bytes[..len]])));
}

#[cfg(feature = "simd-hash")]
#[test]
#[expect(unsafe_code, reason = "a back end needs its instructions")]
fn each_back_end_that_this_processor_runs_agrees_with_sha2() {
    use tape_sha256::backends::*;
    type BackEnd = unsafe fn(&[u8], &[&[u8]], &mut [[u8; 32]]);
    let check = |name: &str, is_supported: bool, back_end: BackEnd| {
        if is_supported {
            // SAFETY: the processor has the instructions of this back end.
            assert_agrees(name, |all, out| unsafe { back_end(&[], all, out) });
        }
    };
    check("portable", true, portable8_slices);
    #[cfg(target_arch = "x86_64")]
    {
        let has_avx512 = is_x86_feature_detected!("avx512bw");
        check("AVX2", is_x86_feature_detected!("avx2"), avx2_8_slices);
        check("AVX-512", has_avx512, avx512_16_slices);
        check("AVX-512, twice", has_avx512, avx512_16x2_slices);
        check("SHA", is_x86_feature_detected!("sha"), shani_x4_slices);
    }
    #[cfg(target_arch = "aarch64")]
    {
        let has_sha2 = std::arch::is_aarch64_feature_detected!("sha2");
        check("NEON", true, neon4_slices);
        check("ARM SHA-2", has_sha2, neon_sha2x4_slices);
    }
}

#[cfg(feature = "simd-hash")]
#[test]
fn the_check_at_start_notices_one_wrong_lane() {
    use simd::{agrees_with_sha2, with_ring};
    assert!(agrees_with_sha2(tape_sha256::hash_many, with_ring));
    assert!(!agrees_with_sha2(tape_sha256::hash_many, |_| [0; 32]));
    for lane in 0..GROUP_MESSAGES_MAX {
        let faulty = |messages: &[&[u8]], digests: &mut [[u8; 32]]| {
            tape_sha256::hash_many(messages, digests);
            digests[lane][31] ^= 1;
        };
        assert!(!agrees_with_sha2(faulty, with_ring));
    }
}
