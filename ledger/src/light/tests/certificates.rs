//! What a verified header rests on: signatures cover their whole content, and signers count with
//! their power.

use super::CHAIN;
use crate::{
    certificate::{Certificate, CertificateError, SignedContent, Vote, VoteKind},
    hash::{BlockHash, ChainId},
    keys::{PublicKey, SecretKey, Signature},
    test_chain::{key, keys, validator_set},
    units::{Height, Power, Round},
    validators::{Validator, ValidatorSet},
};

const BLOCK: BlockHash = BlockHash([9; 32]);

fn signed_by(keys: &[SecretKey]) -> Certificate {
    Certificate::sign(&CHAIN, (Height(3), Round(1)), BLOCK, keys)
}

#[test]
fn a_signature_is_valid_for_one_vote_chain_and_key() {
    let (own, other) = (key(1), key(2));
    let vote = signed_by(&[]).vote(own.address());
    let signature = vote.sign(&CHAIN, &own);
    let is_valid = |vote: Vote, chain: ChainId, key: &SecretKey| {
        vote.verify(&chain, &key.public_key(), &signature).is_ok()
    };
    assert!(is_valid(vote, CHAIN, &own));
    assert!(!is_valid(vote, CHAIN, &other));
    assert!(!is_valid(vote, ChainId([6; 32]), &own));
    let kind = VoteKind::Prevote;
    assert!(!is_valid(Vote { kind, ..vote }, CHAIN, &own));
    assert!(!is_valid(
        Vote {
            block: None,
            ..vote
        },
        CHAIN,
        &own
    ));
}

#[test]
fn a_quorum_has_more_than_two_thirds_of_the_power() {
    let keys = keys(1, 4);
    let validator =
        |(key, power): (&SecretKey, u64)| Validator::new(key.public_key(), Power(power));
    let set = ValidatorSet::new(keys.iter().zip([1, 2, 1, 5]).map(validator).collect()).unwrap();
    let check = |signers: &[usize]| {
        let signers: Vec<_> = signers.iter().map(|at| keys[*at].clone()).collect();
        signed_by(&signers).verify_for(Height(3), BLOCK, &CHAIN, &set)
    };
    let short = |signed| {
        let (signed, total) = (Power(signed), Power(9));
        Err(CertificateError::NoQuorum { signed, total })
    };
    assert_eq!(check(&[1, 3]), Ok(()));
    assert_eq!(check(&[0, 3]), short(6));
    assert_eq!(check(&[0, 1, 2]), short(4));
    assert_eq!(check(&[]), short(0));
    let disordered = CertificateError::Disordered(keys[1].address());
    assert_eq!(check(&[3, 1]), Err(disordered));
}

#[test]
fn a_vote_that_the_caller_has_verified_counts_once_and_is_not_verified_again() {
    let (keys, set) = (keys(1, 4), validator_set(&keys(1, 4)));
    // Only an invalid signature can show whether it is verified.
    let mut forged = signed_by(&keys[..3]);
    forged.signatures[1].signature.0[0] ^= 1;
    let check = |certificate: &Certificate, known: usize| {
        let is_verified = |vote: &Vote, key: &PublicKey, signature: &Signature| {
            let listed = forged.signatures[known];
            (*vote, key.address(), *signature)
                == (
                    forged.vote(listed.validator),
                    listed.validator,
                    listed.signature,
                )
        };
        certificate.verify_new_for((Height(3), BLOCK), &CHAIN, &set, &is_verified)
    };
    assert_eq!(check(&forged, 1), Ok(()));
    let invalid = CertificateError::InvalidSignature(keys[1].address());
    assert_eq!(check(&forged, 0), Err(invalid));
    let twice = [0, 0, 2].map(|at| keys[at].clone());
    let disordered = CertificateError::Disordered(keys[0].address());
    assert_eq!(check(&signed_by(&twice), 0), Err(disordered));
    let (signed, total) = (Power(2), Power(4));
    let short = CertificateError::NoQuorum { signed, total };
    assert_eq!(check(&signed_by(&keys[..2]), 0), Err(short));
}
