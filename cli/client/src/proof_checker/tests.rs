//! Tests with the genesis state, which can be proven without any block.

use super::*;
use api_types::ListedAccount;
use ledger::{
    codec,
    genesis::{GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    hash::Address,
    keys::SecretKey,
    state::{
        State,
        entries::{Account, Key},
    },
    units::{Amount, Nonce, Power},
};

const ALICE: Address = Address([7; 32]);

fn genesis() -> Genesis {
    Genesis {
        protocol_version: PROTOCOL_VERSION,
        chain_name: "made-up".into(),
        time: ledger::units::TimestampMs(1),
        parameters: Parameters::default(),
        validators: vec![GenesisValidator {
            name: "node0".into(),
            public_key: SecretKey::from_seed([1; 32]).public_key(),
            power: Power(1),
        }],
        accounts: vec![GenesisAccount {
            name: "alice".into(),
            address: ALICE,
            balance: Amount(5),
        }],
        generated: None,
        continues: None,
        members: None,
    }
}

fn state_proof(address: Address) -> StateProof {
    let state = State::genesis(&genesis()).unwrap();
    let proof = state.tree().prove(&Key::Account(address).place());
    StateProof {
        height: Height(0),
        state_root: state.root(),
        verified: true,
        certified: None,
        proof: Some(hex::encode(codec::encode(&proof))),
        header: None,
        certificate: None,
    }
}

fn answer(address: Address, balance: u64, state_proof: &StateProof) -> api_types::Account {
    api_types::Account {
        account: ListedAccount {
            name: None,
            address,
            balance: Amount(balance),
            nonce: Nonce(0),
            entries: 0,
            deposit: Amount(0),
        },
        next_nonce: Nonce(0),
        state_proof: state_proof.clone(),
    }
}

#[test]
fn only_answers_that_match_their_proof_are_accepted() {
    let client = Client::new("node0", "http://127.0.0.1:1");
    let checker = ProofChecker::new(Some(genesis()), &client).any_age();
    let nobody = Address([8; 32]);
    let checked = |state_proof: &StateProof, address: &Address, claimed: Option<u64>| {
        let found = match claimed {
            Some(balance) => {
                checker.verify_answer(&answer(*address, balance, state_proof), address)
            }
            None => {
                let not_found = Error::new(ErrorKind::Refused, "not_found", "no such account");
                let found = checker.verify_absence::<Account>(
                    WantedState::AnyAge,
                    not_found,
                    Some(state_proof),
                    address,
                );
                found.map(|error| error.details["verified"] == true)
            }
        };
        found.map_err(|error| (error.kind, error.code.into_owned()))
    };
    let failed = Err((ErrorKind::NotVerified, "verification_failed".to_owned()));
    let unproven = Err((ErrorKind::NotVerified, "unverified".to_owned()));
    assert_eq!(checked(&state_proof(ALICE), &ALICE, Some(5)), Ok(true));
    assert_eq!(checked(&state_proof(nobody), &nobody, None), Ok(true));
    // A wrong balance, a denied account, an invented account, and a proof for another account.
    assert_eq!(checked(&state_proof(ALICE), &ALICE, Some(6)), failed);
    assert_eq!(checked(&state_proof(ALICE), &ALICE, None), failed);
    assert_eq!(checked(&state_proof(nobody), &nobody, Some(5)), failed);
    assert_eq!(checked(&state_proof(ALICE), &nobody, None), failed);
    let mut altered = state_proof(ALICE);
    altered.state_root.0[0] ^= 1;
    assert_eq!(checked(&altered, &ALICE, Some(5)), failed);
    altered = state_proof(ALICE);
    altered.proof = Some("00".into());
    assert_eq!(checked(&altered, &ALICE, Some(5)), failed);
    // Without a certificate or a proof the answer may be correct, but is not shown unless the user accepts it.
    let mut uncertified = state_proof(ALICE);
    uncertified.height = Height(3);
    let mut without_proof = state_proof(ALICE);
    without_proof.proof = None;
    for altered in [&uncertified, &without_proof] {
        assert_eq!(checked(altered, &ALICE, Some(5)), unproven);
        let lenient = checker.clone();
        let shown = lenient
            .allow_unverified(true)
            .verify_answer(&answer(ALICE, 5, altered), &ALICE);
        assert_eq!(shown, Ok(false));
    }

    let at_three = ProofChecker::new(Some(genesis()), &client).at_height(Height(3));
    let other_height = at_three.verify_answer(&answer(ALICE, 5, &state_proof(ALICE)), &ALICE);
    assert_eq!(other_height.unwrap_err().code, "verification_failed");
    let without_genesis = ProofChecker::new(None, &client);
    let unknown = without_genesis.verify_answer(&answer(ALICE, 5, &state_proof(ALICE)), &ALICE);
    assert_eq!(unknown.unwrap_err().code, "unverified");
    let hint = ProofChecker::for_hints(&client);
    assert_eq!(
        hint.verify_answer(&answer(ALICE, 5, &state_proof(ALICE)), &ALICE),
        Ok(false)
    );
}

#[test]
fn the_state_before_the_first_block_is_as_old_as_the_genesis() {
    let answer = answer(ALICE, 5, &state_proof(ALICE));
    let verify = |checker: ProofChecker<'_>| checker.verify_answer(&answer, &ALICE);
    let client = Client::new("node0", "http://127.0.0.1:1");
    let checker = ProofChecker::new(Some(genesis()), &client);
    let error = verify(checker.clone()).unwrap_err();
    assert_eq!(
        (error.kind, &*error.code),
        (ErrorKind::Unreachable, "behind")
    );
    assert!(error.message.contains("days old"), "{error}");

    let patient = client.clone().with_max_age(std::time::Duration::MAX);
    let follower = client.clone().space_follower();
    for exempt in [
        checker.asking(&patient),
        checker.asking(&follower),
        checker.clone().any_age(),
        checker.at_height(Height::GENESIS),
        ProofChecker::offline(genesis()),
    ] {
        assert_eq!(verify(exempt), Ok(true));
    }
}
