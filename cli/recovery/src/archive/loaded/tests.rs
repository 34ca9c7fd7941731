//! Tests that the entries of a state need not be in memory to change it.

use super::*;
use crate::{fixtures::snapshot_with, observer::Nobody, waiting_outcome::apply_in_order};
use ledger::{
    genesis::Generated,
    test_chain::keys,
    transaction::{Operation, Transaction},
    units::{Height, Nonce},
    untrusted::Untrusted,
};

/// Two waiting transactions change records that are only in the store.
#[test]
fn a_state_whose_records_are_in_the_store_changes_like_a_whole_one() {
    let generated = Generated::of(10_000);
    let snapshot = snapshot_with(Some(generated), 7, None);
    let folder = tempfile::tempdir().unwrap();
    let file = snapshot.export(folder.path());
    let (space, key) = (Generated::SPACE.to_owned(), |n| {
        generated.key(n).into_bytes()
    });
    let put = Operation::Put {
        space: space.clone(),
        key: key(1),
        value: b"changed".to_vec(),
        expected: None,
    };
    let delete = Operation::Delete {
        space,
        key: key(2),
        expected: None,
    };
    let (owner, chain) = (&keys(1, 1)[0], snapshot.genesis.chain_id());
    let send = |(nonce, operation)| {
        let transaction = Transaction {
            chain,
            sender: owner.public_key(),
            nonce: Nonce(nonce),
            last_valid: Height(100),
            operations: vec![operation],
        };
        let signed = Untrusted::new(transaction.sign(owner));
        signed.verify(&chain).unwrap()
    };
    let waiting = [(0, put), (1, delete)].map(send);

    let workspace = Workspace::create(&folder.path().join("store"), &Nobody).unwrap();
    let read = |workspace| {
        let mut stored = StoredSnapshot::open(&file, &Trust::SelfSigned).unwrap();
        let archive = LoadedArchive::read(&mut stored, workspace).unwrap();
        let block = (&archive.state().unwrap(), Default::default());
        let (after, outcomes) = apply_in_order(block, &waiting, &Default::default());
        assert!(
            outcomes.iter().all(|w| w.outcome == "applied"),
            "{outcomes:?}"
        );
        after.state.root()
    };
    assert_eq!(read(Some(&workspace)), read(None));
}
