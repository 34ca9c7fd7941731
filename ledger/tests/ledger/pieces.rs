//! Tests how blocks read the pieces of a large state, and protocol 10's limit on them.

use crate::samples::{CHAIN, key};
use ledger::{
    genesis::Generated,
    hash::Address,
    meaning::Meaning,
    protocol::{BLOCK_PIECES_MAX, LARGE_STATE_ENTRIES},
    state::{
        Execution, InvalidBlock, Outcome, Progress, State,
        entries::Key,
        tree::{Change, Op, Place},
    },
    test_chain,
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, Height},
    untrusted::Untrusted,
};

fn state(protocol: u32) -> State {
    state_with(protocol, LARGE_STATE_ENTRIES)
}

fn receiver(number: usize) -> Address {
    let mut address = Address([7; 32]);
    address.0[..8].copy_from_slice(&(number as u64).to_be_bytes());
    address
}

/// It has this many entries. The sender and the first receivers each lie in a piece of their own,
/// because their neighbours weigh more than half of one.
fn state_with(protocol: u32, entries: u64) -> State {
    let accounts = vec![test_chain::alice(&key(20), 1_000_000)];
    let genesis = test_chain::genesis("pieces", &[key(1)], accounts);
    let mut tree = State::genesis(&genesis).unwrap().tree().clone();
    let neighbours = |address| {
        (0..96).map(move |number| {
            let mut place = Key::Account(address).place();
            (place.0[30], place.0[31]) = (!place.0[30], number);
            place
        })
    };
    let elsewhere = (0_u64..).map(|number| {
        let mut place = Place([5; 32]);
        place.0[8..16].copy_from_slice(&number.to_be_bytes());
        place
    });
    let apart = (0..BLOCK_PIECES_MAX + 2).map(receiver);
    let apart = apart.chain([key(20).public_key().address()]);
    let places = apart.flat_map(neighbours).chain(elsewhere);
    let filler = |(place, _)| {
        let (key, value) = (b"k", &[0; 40]);
        let op = Op::Put { key, value };
        Change { place, op }
    };
    let mut fillers = Vec::from_iter(places.zip(tree.totals().entries..entries).map(filler));
    fillers.sort_by_key(|change| change.place);
    tree.apply(&fillers).unwrap();
    State::from_parts(protocol, Height::GENESIS, tree).unwrap()
}

/// Pays each of these accounts, and then one more in a transaction of its own.
fn payments(receivers: impl Iterator<Item = usize>, fail: bool) -> Vec<VerifiedTransaction> {
    let pay = |number: usize, amount| {
        let (to, amount) = (receiver(number), Amount(amount));
        Operation::Transfer { to, amount }
    };
    let all: Vec<_> = receivers.map(|number| pay(number, 1)).collect();
    let too_much = fail.then(|| pay(0, u64::MAX / 2));
    let group = |some: &[Operation]| some.iter().cloned().chain(too_much.clone()).collect();
    let groups = all.chunks(50).map(group).chain([vec![pay(0, 1)]]);
    let sign = |(nonce, operations)| {
        let signed = test_chain::signed(CHAIN, &key(20), nonce, 100, operations);
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    };
    (0..).zip(groups).map(sign).collect()
}

#[test]
fn a_block_runs_no_operation_after_its_last_piece_even_if_those_before_failed() {
    for fail in [false, true] {
        // The sender has a piece, too.
        let fitting = payments(0..BLOCK_PIECES_MAX - 2, fail);
        let executed = Execution::run_body(&state(10), &fitting).unwrap();
        assert_eq!(executed.failed_operations.is_empty(), !fail);
        let all = payments(0..BLOCK_PIECES_MAX - 1, fail);
        let refused = Execution::run_body(&state(10), &all).err();
        // The operation that would fail is one too many already.
        let stopped = &all[all.len() - 1 - usize::from(fail)];
        assert_eq!(refused, Some(InvalidBlock::NoFuel(stopped.id())));
        for unlimited in [9, 11] {
            Execution::run_body(&state(unlimited), &all).unwrap();
        }
    }
}

#[test]
fn the_limit_begins_with_the_entries_of_a_large_state() {
    let all = payments(0..BLOCK_PIECES_MAX, false);
    for (entries, is_valid) in [
        (LARGE_STATE_ENTRIES - 1, true),
        (LARGE_STATE_ENTRIES, false),
    ] {
        let state = state_with(10, entries);
        assert_eq!(Execution::run_body(&state, &all).is_ok(), is_valid);
    }
}

#[test]
fn many_accounts_in_few_pieces_fill_a_block() {
    let accounts = vec![test_chain::alice(&key(20), 1_000_000)];
    let mut genesis = test_chain::genesis("pieces", &[key(1)], accounts);
    genesis.protocol_version = 10;
    genesis.generated = Some(Generated::of(LARGE_STATE_ENTRIES));
    let mut state = State::genesis(&genesis).unwrap();
    let mut all = payments((0..20_000).chain(0..20_000), false);
    let again = all.split_off(all.len() / 2);
    for block in [all, again] {
        let executed = Execution::run_body(&state, &block).unwrap();
        assert!(executed.failed_operations.is_empty());
        state = executed.state;
    }
}

#[test]
fn operations_that_never_run_are_read_ahead_only_for_the_first_transactions() {
    let memory = test_chain::state_memory(0);
    let state = state(10).within(&memory);
    let failing = |nonce: u64| {
        let pay = |number| Operation::Transfer {
            to: receiver(number),
            amount: Amount(u64::MAX / 2),
        };
        let signed = test_chain::signed(CHAIN, &key(20), nonce, 100, (0..64).map(pay).collect());
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    };
    Execution::run_body(&state, &Vec::from_iter((0..200).map(failing))).unwrap();
    let read_ahead = usize::try_from(memory.usage().reads_ahead).unwrap();
    assert!(
        (64..3 * BLOCK_PIECES_MAX).contains(&read_ahead),
        "{read_ahead}"
    );
}

#[test]
fn a_prefetch_waits_for_some_of_its_reads() {
    let memory = test_chain::state_memory(0);
    let state = state(10).within(&memory);
    let (before, paying) = (memory.usage(), payments(0..64, false));
    state.prefetch(paying.iter().map(|verified| &**verified));
    let usage = memory.usage();
    assert!(usage.reads_ahead - before.reads_ahead >= 64);
    let waited = usage.reads - before.reads - paying.len() as u64;
    assert!((4..8).contains(&waited), "{waited}");
}

#[test]
fn small_transactions_are_read_ahead() {
    let memory = test_chain::state_memory(0);
    let state = state(10).within(&memory);
    let small = |number: usize| {
        let (to, amount) = (receiver(number), Amount(1));
        let pay = vec![Operation::Transfer { to, amount }];
        let signed = test_chain::signed(CHAIN, &key(20), number as u64, 100, pay);
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    };
    Execution::run_body(&state, &Vec::from_iter((0..300).map(small))).unwrap();
    assert!(memory.usage().reads_ahead >= 300 - 64);
}

#[test]
fn giving_a_space_away_counts_the_piece_of_its_records() {
    let sign = |nonce, operations| {
        let signed = test_chain::signed(CHAIN, &key(20), nonce, 100, operations);
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    };
    let put = |value| Operation::Put {
        space: "notes".into(),
        key: b"k".into(),
        value,
        expected: None,
    };
    let (space, writers) = ("notes".into(), vec![]);
    // The record is a piece of its own.
    let filled = sign(
        0,
        vec![
            Operation::CreateSpace { space, writers },
            put(vec![0; 40_000]),
        ],
    );
    let state = Execution::run_body(&state(10), &[filled]).unwrap().state;
    let (space, owner) = ("notes", key(20).public_key().address());
    let [given, written] = [
        Meaning::SetSpaceOwner { space, owner }.operation(),
        put(vec![]),
    ]
    .map(|operation| {
        let mut execution = Execution::new(&state);
        assert_eq!(
            execution.apply(&sign(1, vec![operation])),
            Ok(Outcome::APPLIED)
        );
        execution.pieces_read()
    });
    // The sender's piece, that of the space, and the record's, which counts twice.
    assert_eq!((given, written), (4, 4));
}

#[test]
fn a_piece_counts_once() {
    let same = (0..3 * BLOCK_PIECES_MAX).map(|number| number % 100);
    Execution::run_body(&state(10), &payments(same, true)).unwrap();
}

#[test]
fn the_transaction_that_would_pass_the_limit_waits_and_leaves_no_trace() {
    let (state, all) = (state(10), payments(0..BLOCK_PIECES_MAX + 2, false));
    let mut execution = Execution::new(&state);
    let waits = |one| execution.offer(one) == Ok(Progress::Waits);
    let (fitting, rest) = all.split_at(all.iter().position(waits).unwrap());
    assert_eq!(execution.pieces_read(), BLOCK_PIECES_MAX);
    let first = Execution::run_body(&state, fitting).unwrap();
    assert_eq!(execution.finish().state.root(), first.state.root());
    let second = Execution::run_body(&first.state, rest).unwrap();
    assert!(first.failed_operations.is_empty() && second.failed_operations.is_empty());
}

#[test]
fn pieces_that_a_block_only_reads_stay_within_the_budget() {
    const BUDGET: u64 = 2 << 20;
    let accounts = vec![test_chain::alice(&key(20), 1)];
    let mut genesis = test_chain::genesis("pieces", &[key(1)], accounts);
    genesis.generated = Some(Generated::of(LARGE_STATE_ENTRIES));
    let tree = State::genesis(&genesis).unwrap().tree().clone();
    for (protocol, reads) in [(10, 300), (11, 3_000_u64)] {
        let memory = test_chain::state_memory(BUDGET);
        let state = State::from_parts(protocol, Height::GENESIS, tree.clone())
            .unwrap()
            .within(&memory);
        let mut execution = Execution::new(&state);
        for nonce in 0..reads {
            let of_missing = Operation::Delete {
                space: Generated::SPACE.into(),
                key: nonce.to_be_bytes().into(),
                expected: None,
            };
            let signed = test_chain::signed(CHAIN, &key(20), nonce, 100, vec![of_missing]);
            let failing = Untrusted::new(signed).verify(&CHAIN).unwrap();
            assert_eq!(execution.offer(&failing), Ok(Progress::Applied));
            assert!(memory.usage().memory_bytes <= BUDGET);
        }
        assert!(memory.usage().reads > reads / 2, "{:?}", memory.usage());
    }
}

#[test]
fn each_state_moves_to_disk_by_its_own_budget() {
    let (state, block) = (state(11), payments(0..10, false));
    let [small, roomy] = [1 << 20, 1 << 30].map(|bytes| {
        let state = state.clone().with_budget(&test_chain::state_memory(bytes));
        Execution::run_body(&state, &block).unwrap().state
    });
    assert_eq!(small.root(), roomy.root());
    assert!(small.tree().memory().is_some() && roomy.tree().memory().is_none());
}
