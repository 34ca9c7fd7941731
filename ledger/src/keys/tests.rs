//! Checks signatures, alone and in batches.

use super::batch::all_hold;
use super::*;
use curve25519_dalek::{EdwardsPoint, Scalar, constants::EIGHT_TORSION};
use ed25519_zebra as zebra;
use proptest::prelude::*;
use sha2::{Digest, Sha512};

/// Whether a signature is valid. Fails unless this is the same alone, in a batch and for zebra.
fn is_valid_everywhere(key: [u8; 32], message: &[u8], signature: [u8; 64]) -> bool {
    let expected = zebra::VerificationKey::try_from(key)
        .is_ok_and(|key| key.verify(&signature.into(), message).is_ok());
    let equation = || Equation::new(&PublicKey(key), [&[], message], &Signature(signature));
    assert_eq!(equation().holds(), expected);
    assert_eq!(all_hold(&[equation(), equation()]), expected);
    expected
}

proptest! {
    #[test]
    fn a_salted_signature_is_valid_and_shares_its_nonce_with_no_other(seed: [u8; 32], bytes: Vec<u8>) {
        let key = SecretKey::from_seed(seed);
        let sign = |domain, salt| key.sign_salted(domain, &bytes, &[salt; 32]).0;
        let signature = sign(Domain::Vote, 0);
        let message = [&domain_tag(Domain::Vote)[..], &bytes].concat();
        prop_assert!(is_valid_everywhere(key.public_key().0, &message, signature));
        for other in [sign(Domain::Vote, 1), sign(Domain::Address, 0), key.sign(Domain::Vote, &bytes).0] {
            prop_assert_ne!(&signature[..32], &other[..32]);
        }
    }

    #[test]
    fn keys_and_signatures_are_those_of_zebra(seed: [u8; 32], bytes: Vec<u8>, flip in 0..1024_usize) {
        let (key, theirs) = (SecretKey::from_seed(seed), zebra::SigningKey::from(seed));
        let message = [b"tintype", &[Domain::Vote as u8][..], &bytes].concat();
        let (mut public, mut signature) = (key.public_key().0, key.sign(Domain::Vote, &bytes).0);
        prop_assert_eq!(signature, <[u8; 64]>::from(theirs.sign(&message)));
        if let Some(byte) = public.iter_mut().chain(&mut signature).nth(flip / 8) {
            *byte ^= 1 << (flip % 8);
        }
        prop_assert_eq!(is_valid_everywhere(public, &message, signature), flip >= 768);
    }

    /// Only the cofactored equation accepts all of these.
    #[test]
    fn points_of_mixed_order_are_valid(secrets: [[u8; 32]; 2], torsion in [0..8_usize, 0..8]) {
        let [a, r] = secrets.map(Scalar::from_bytes_mod_order);
        let mixed = |secret, at: usize| (EdwardsPoint::mul_base(&secret) + EIGHT_TORSION[at]).compress().0;
        let (key, nonce) = (mixed(a, torsion[0]), mixed(r, torsion[1]));
        let k = Scalar::from_bytes_mod_order_wide(&Sha512::digest([nonce, key].concat()).into());
        let signature = [nonce, (r + k * a).to_bytes()].concat().try_into().unwrap();
        prop_assert!(is_valid_everywhere(key, b"", signature));
    }
}

/// Without random factors their errors would add up to nothing.
#[test]
fn two_invalid_signatures_do_not_cancel_out() {
    let key = SecretKey::from_seed([7; 32]);
    let mut batch = Batch::default();
    for error in [Scalar::ONE, -Scalar::ONE] {
        let mut signature = key.sign(Domain::Vote, b"yes");
        let s = Scalar::from_bytes_mod_order(signature.0[32..].try_into().unwrap());
        signature.0[32..].copy_from_slice((s + error).as_bytes());
        batch.add(&key.public_key(), Domain::Vote, b"yes", &signature);
    }
    assert_eq!(batch.verify(), [false, false]);
}

#[test]
fn an_invalid_signature_is_found_in_any_part_and_source_of_a_large_batch() {
    let key = SecretKey::from_seed([7; 32]);
    let signature = key.sign(Domain::Vote, b"yes");
    for invalid in [0, 2_099] {
        let mut batch = Batch::default();
        for at in 0..2_100 {
            let bytes: &[u8] = if at == invalid { b"no" } else { b"yes" };
            batch.add(&key.public_key(), Domain::Vote, bytes, &signature);
            if at % 100 == 50 {
                batch.end_source();
            }
        }
        let expected: Vec<bool> = (0..2_100).map(|at| at != invalid).collect();
        assert_eq!(batch.verify(), expected);
    }
}

#[test]
fn a_signature_holds_for_its_key_domain_and_bytes_only() {
    let key = SecretKey::from_seed([7; 32]);
    let signature = key.sign(Domain::Vote, b"yes");
    let public = key.public_key();
    assert!(public.can_be_owned());
    assert!(!PublicKey([2; 32]).can_be_owned(), "not a curve point");
    assert_eq!(public.verify(Domain::Vote, b"yes", &signature), Ok(()));
    assert_eq!(
        public.verify(Domain::Vote, b"no", &signature),
        Err(InvalidSignature)
    );
    assert_eq!(
        public.verify(Domain::Proposal, b"yes", &signature),
        Err(InvalidSignature)
    );
    let other = SecretKey::from_seed([8; 32]).public_key();
    assert_eq!(
        other.verify(Domain::Vote, b"yes", &signature),
        Err(InvalidSignature)
    );
}

#[test]
fn a_batch_reports_which_signatures_are_invalid() {
    let key = SecretKey::from_seed([7; 32]);
    let mut batch = Batch::default();
    for i in 0..20u8 {
        let signature = key.sign(Domain::Vote, &[i]);
        let signed = if i % 7 == 3 { 99 } else { i };
        batch.add(&key.public_key(), Domain::Vote, &[signed], &signature);
    }
    let verdicts = batch.verify();
    let bad: Vec<usize> = (0..20).filter(|&i| !verdicts[i]).collect();
    assert_eq!(bad, [3, 10, 17]);
}

/// The vectors for authors of other verifiers. Many libraries are stricter than the chain.
#[test]
fn signatures_match_the_vectors() {
    let text = include_str!("../../../docs/vectors/signatures.json");
    let document: serde_json::Value = serde_json::from_str(text).unwrap();
    let vectors = document["vectors"].as_array().unwrap();
    assert!(vectors.len() > 40);
    for vector in vectors {
        let bytes = |field: &str| hex::decode(vector[field].as_str().unwrap()).unwrap();
        let key: [u8; 32] = bytes("public_key").try_into().unwrap();
        let signature: [u8; 64] = bytes("signature").try_into().unwrap();
        let found = is_valid_everywhere(key, &bytes("message"), signature);
        assert_eq!(Some(found), vector["valid"].as_bool(), "{}", vector["name"]);
    }
}

/// The eight points of small order and their non-canonical encodings. These are the edge cases of ZIP 215: other rules give
/// different results for single signatures and for batches.
#[test]
fn edge_case_points_verify_the_same_alone_and_in_a_batch() {
    let points = [
        "0100000000000000000000000000000000000000000000000000000000000000",
        "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
        "0000000000000000000000000000000000000000000000000000000000000080",
        "0000000000000000000000000000000000000000000000000000000000000000",
        "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fa",
        "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
        "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc85",
        "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
        "0100000000000000000000000000000000000000000000000000000000000080",
        "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
        "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
        "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
        "edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
        "edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    ];
    for key in points {
        for r in points {
            let key: PublicKey = key.parse().unwrap();
            let signature: Signature = format!("{r}{}", "00".repeat(32)).parse().unwrap();
            assert!(is_valid_everywhere(key.0, b"Zcash", signature.0));
            let single = key.verify(Domain::Vote, b"Zcash", &signature).is_ok();
            let mut batch = Batch::default();
            batch.add(&key, Domain::Vote, b"Zcash", &signature);
            let good = SecretKey::from_seed([1; 32]);
            let honest = good.sign(Domain::Vote, b"x");
            batch.add(&good.public_key(), Domain::Vote, b"x", &honest);
            assert_eq!(batch.verify(), [single, true], "{key} {r}");
            assert!(!key.can_be_owned(), "{key}: anybody can sign for it");
            assert!(
                single,
                "ZIP 215 accepts every point of small order: {key} {r}"
            );
        }
    }
}
