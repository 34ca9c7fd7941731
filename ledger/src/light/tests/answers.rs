//! Tests of verified answers: entries that exist, entries that do not, and all records of a space.

use crate::{
    codec,
    hash::{Address, BlockHash},
    light::{
        AnswerError, Checkpoint, LightBlock, TrustedHeader, VerifiedState, read_records,
        records_range,
    },
    state::{
        State,
        entries::{Account, Entry, Key, Record, Space, ValidatorSets},
        tree::{EntryRef, PageLimits, Place, Tree},
    },
    test_chain::{certify, genesis, keys},
    units::{Amount, Height, Nonce, Version},
};

fn record(n: u8) -> Record {
    Record {
        value: vec![n; 10],
        version: Version(n.into()),
        writer: Address([n; 32]),
        written_at: Height(n.into()),
        deposit: Amount(1),
    }
}

fn account() -> Account {
    Account {
        balance: Amount(7),
        nonce: Nonce(1),
        entries: 0,
        deposit: Amount(1),
    }
}

/// A tree with two spaces of nine records each, and an account.
fn tree() -> Tree {
    let mut entries = vec![(Key::Account(Address([9; 32])), codec::encode(&account()))];
    for space in ["notes", "other"] {
        entries.extend((1..10).map(|n| {
            let key = Key::Record {
                space: space.into(),
                key: vec![n],
            };
            (key, codec::encode(&record(n)))
        }));
    }
    tree_of(entries)
}

pub(super) fn tree_of(entries: Vec<(Key, Vec<u8>)>) -> Tree {
    let mut entries: Vec<_> = entries
        .into_iter()
        .map(|(key, value)| (key.place(), key.encode(), value))
        .collect();
    entries.sort();
    Tree::build(entries.iter().map(|(place, key, value)| EntryRef {
        place: *place,
        key,
        value,
    }))
    .unwrap()
}

/// The verified state of a tree.
fn state_of(tree: &Tree) -> VerifiedState {
    let keys = keys(1, 4);
    let genesis = genesis("made-up", &keys, vec![]);
    let mut header = super::header(genesis.chain_id(), 9, &keys);
    header.state_root = tree.root();
    let block = LightBlock {
        certificate: certify(&header, &keys),
        header,
        validators: genesis.validator_set().unwrap(),
    };
    let trusted = TrustedHeader::genesis(&genesis)
        .unwrap()
        .verify(block)
        .unwrap();
    trusted.state().unwrap()
}

fn prove(tree: &Tree, key: &Key) -> Vec<u8> {
    codec::encode(&tree.prove(&key.place()))
}

#[test]
fn existing_and_absent_entries_are_proven() {
    let tree = tree();
    let state = state_of(&tree);
    let address = Address([9; 32]);
    let proof = prove(&tree, &Key::Account(address));
    let answer = state.account(&address, &proof).unwrap();
    assert_eq!(answer.value(), &Some(account()));
    assert_eq!(answer.state().height(), Height(9));
    let nobody = Address([8; 32]);
    let absent = prove(&tree, &Key::Account(nobody));
    let answer = state.account(&nobody, &absent).unwrap();
    assert_eq!(answer.into_value(), None);
    // The proof for one entry does not prove another.
    assert!(state.account(&nobody, &proof).is_err());
    let other_root = state_of(&Tree::default());
    assert!(other_root.account(&address, &proof).is_err());
    assert!(state.account(&address, &proof[1..]).is_err());
}

#[test]
fn a_space_is_listed_page_by_page() {
    let tree = tree();
    let state = state_of(&tree);
    let limits = PageLimits {
        entries: 4,
        bytes: u64::MAX,
    };
    let page_after = |after: Option<&Place>| {
        let range = records_range("notes", after).unwrap();
        let proof = codec::encode(&tree.prove_range(range, limits));
        state.records("notes", after, &proof).unwrap().into_value()
    };
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let page = page_after(after.as_ref());
        all.extend(page.records);
        after = page.next_after;
        if after.is_none() {
            break;
        }
    }
    all.sort_by(|a, b| a.0.cmp(&b.0));
    let expected: Vec<_> = (1..10).map(|n| (vec![n], record(n))).collect();
    assert_eq!(all, expected);

    // The proof of one page does not prove anything else: not the whole space, not the page after another place, not another
    // space.
    let first = page_after(None);
    let last = first.next_after.unwrap();
    let range = records_range("notes", Some(&last)).unwrap();
    let second = codec::encode(&tree.prove_range(range, limits));
    assert!(matches!(
        state.records("notes", None, &second),
        Err(AnswerError::Range(_))
    ));
    assert!(state.records("other", None, &second).is_err());
    // An empty space can be proven too.
    let range = records_range("empty", None).unwrap();
    let none = codec::encode(&tree.prove_range(range, limits));
    let none = state.records("empty", None, &none).unwrap().into_value();
    assert_eq!((none.records.len(), none.next_after), (0, None));
}

/// If a page contained no records but said that there are more, a client would ask forever.
#[test]
fn an_empty_page_that_is_not_the_last_is_refused() {
    let tree = tree();
    let state = state_of(&tree);
    let range = records_range("notes", None).unwrap();
    // There is nothing between the first place of the space and its first record, and this proof shows just that.
    let mut places = tree.iter().map(|entry| entry.place);
    let first = places.find(|place| range.contains(place)).unwrap();
    let mut short = range;
    short.to = first;
    let byte = short.to.0.iter().rposition(|b| *b > 0).unwrap();
    short.to.0[byte] -= 1;
    let limits = PageLimits {
        entries: 9,
        bytes: u64::MAX,
    };
    let proof = codec::encode(&tree.prove_range(short, limits));
    let refused = state.records("notes", None, &proof).unwrap_err();
    assert!(matches!(refused, AnswerError::EmptyPage), "{refused}");
}

#[test]
fn spaces_and_records_are_proven() {
    let space = Space {
        owner: Address([9; 32]),
        writers: vec![],
        changes: 1,
        deposit: Amount(1),
    };
    let keys = [Space::key("notes"), Record::key(&("notes".into(), vec![1]))];
    let values = [codec::encode(&space), codec::encode(&record(1))];
    let tree = tree_of(keys.iter().cloned().zip(values).collect());
    let state = state_of(&tree);
    let answer = state.space("notes", &prove(&tree, &keys[0])).unwrap();
    assert_eq!(answer.into_value(), Some(space));
    let answer = state.record("notes", &[1], &prove(&tree, &keys[1]));
    assert_eq!(answer.unwrap().into_value(), Some(record(1)));
}

#[test]
fn the_state_of_the_genesis_proves_its_validators() {
    let genesis = genesis("made-up", &keys(1, 4), vec![]);
    let (verified, whole) = (VerifiedState::genesis(&genesis), State::genesis(&genesis));
    let (verified, whole) = (verified.unwrap(), whole.unwrap());
    assert_eq!(
        (verified.time(), verified.root()),
        (genesis.time, whole.root())
    );
    let proof = prove(whole.tree(), &ValidatorSets::key(&()));
    let sets = verified.validators(&proof).unwrap().into_value().unwrap();
    assert_eq!(sets.next, genesis.validator_set().unwrap());
}

#[test]
fn a_checkpoint_gives_the_state_of_its_own_block_only() {
    let mut header = super::header(super::CHAIN, 9, &keys(1, 4));
    header.state_root = tree().root();
    let state = |height, hash| VerifiedState::block(Checkpoint { height, hash }, &header);
    let own = state(Height(9), header.hash()).unwrap();
    assert_eq!((own.time(), own.root()), (header.time, header.state_root));
    assert_eq!(state(Height(8), header.hash()), None);
    assert_eq!(state(Height(9), BlockHash([1; 32])), None);
}

#[test]
fn records_of_another_space_are_not_listed() {
    let (tree, range) = (tree(), records_range("other", None).unwrap());
    let limits = PageLimits {
        entries: 9,
        bytes: u64::MAX,
    };
    let proof = tree.prove_range(range, limits);
    let proven = proof.verify(tree.root(), range).unwrap();
    assert_eq!(read_records("other", &proven).unwrap().records.len(), 9);
    let refused = read_records("notes", &proven).unwrap_err();
    assert!(matches!(refused, AnswerError::Unreadable(_)), "{refused}");
}
