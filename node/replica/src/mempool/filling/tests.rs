//! Tests which transactions a block takes.

use crate::mempool::{Limits, Mempool, Source};
use ledger::{
    block::Block,
    genesis::Generated,
    hash::ChainId,
    program::Action,
    protocol::LARGE_STATE_ENTRIES,
    state::{Execution, State},
    test_chain::{self, key},
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
    upgrade::approve,
};
use std::time::Duration;

const CHAIN: ChainId = ChainId([0; 32]);

fn sign(from: u8, nonce: u64, operation: Operation) -> VerifiedTransaction {
    let signed = test_chain::signed(CHAIN, &key(from), nonce, 100, vec![operation]);
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

#[test]
fn neither_burning_fuel_nor_calling_large_programs_closes_a_block_to_others() {
    let mut accounts = [1, 2, 3].map(|n| test_chain::alice(&key(n), 10_000));
    (accounts[1].name, accounts[2].name) = ("bob".into(), "carol".into());
    let genesis = test_chain::genesis("pool", &[key(9)], accounts.into());
    let mut state = State::genesis(&genesis).unwrap();
    for (nonce, name) in (0..).zip(["a", "b", "c"]) {
        let methods = r#"(func (export "run")) (func (export "burn") (loop br 0))"#;
        let data = name.repeat(if name == "c" { 1 } else { 240_000 });
        let text = format!(r#"(module (memory (export "memory") 1) {methods} (data "{data}"))"#);
        let code = &wat::parse_str(text).unwrap();
        let deployment = sign(3, nonce, Action::Deploy { code }.operation(name));
        state = Execution::run_body(&state, &[deployment]).unwrap().state;
    }
    let call = |name, method| {
        Action::Call {
            method,
            amount: Amount(0),
            arguments: b"",
        }
        .operation(name)
    };
    for (names, method, taken) in [(["c"; 3], "burn", 1), (["a", "a", "b"], "run", 2)] {
        let mut pool = Mempool::new(Limits::default(), Height::GENESIS);
        let heavy = (0..)
            .zip(names)
            .map(|(nonce, name)| sign(1, nonce, call(name, method)));
        let other = sign(2, 0, call("c", "run"));
        for transaction in heavy.chain([other.clone()]) {
            pool.add(transaction, Source::Client, &state).unwrap();
        }
        let block = pool.fill(&mut Execution::new(&state), 100);
        assert_eq!((block.len(), block.last()), (taken + 1, Some(&other)));
    }
}

#[test]
fn pieces_end_a_block_only_under_protocol_10_and_time_under_all() {
    let accounts = vec![test_chain::alice(&key(1), 1_000_000)];
    let mut genesis = test_chain::genesis("pool", &[key(9)], accounts);
    genesis.protocol_version = 10;
    genesis.generated = Some(Generated::of(2 * LARGE_STATE_ENTRIES));
    let state = State::genesis(&genesis).unwrap();
    let writes = |nonce: u8| {
        let put = |n| Operation::Put {
            space: "generated".into(),
            key: vec![nonce, n],
            value: vec![1],
            expected: None,
        };
        let operations = (0..64).map(put).collect();
        let signed = test_chain::signed(CHAIN, &key(1), nonce.into(), 100, operations);
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    };
    let all = Vec::from_iter((0..50).map(writes));
    let mut pool = Mempool::new(Limits::default(), Height::GENESIS);
    for transaction in all.clone() {
        pool.add(transaction, Source::Client, &state).unwrap();
    }
    let block = pool.fill(&mut Execution::new(&state), 100);
    assert!(block.len() < all.len());
    Execution::run_body(&state, &block).unwrap();
    Execution::run_body(&state, &all[..=block.len()]).unwrap_err();

    for protocol in 5..=11 {
        let state = State::from_parts(protocol, state.height(), state.tree().clone()).unwrap();
        let taken = pool.fill(&mut Execution::new(&state), 100);
        assert_eq!(taken == all, protocol != 10);
        for last in [0, 2] {
            let taken = pool.fill_until(&mut Execution::new(&state), 100, |one| *one == all[last]);
            assert_eq!(taken, all[..=last]);
        }
    }
}

/// A large state whose program `p` reads 800 records, and a call of it.
fn long_call() -> (State, VerifiedTransaction) {
    let mut accounts = [1, 2, 3].map(|n| test_chain::alice(&key(n), 10_000));
    (accounts[1].name, accounts[2].name) = ("bob".into(), "carol".into());
    let mut genesis = test_chain::genesis("pool", &[key(9)], accounts.into());
    genesis.generated = Some(Generated::of(2 * LARGE_STATE_ENTRIES));
    genesis.protocol_version = 10;
    genesis.parameters.operations_max = 2_000;
    let text = r#"(module
        (import "tintype" "get" (func $get (param i32 i32 i32 i32) (result i32)))
        (memory (export "memory") 1) (data (i32.const 0) "generated")
        (func (export "run") (local $i i32) (loop $again
            (i32.store (i32.const 16) (local.tee $i (i32.add (local.get $i) (i32.const 1))))
            (drop (call $get (i32.const 0) (i32.const 9) (i32.const 16) (i32.const 4)))
            (br_if $again (i32.lt_u (local.get $i) (i32.const 800))))))"#;
    let code = &wat::parse_str(text).unwrap();
    let deployment = sign(3, 0, Action::Deploy { code }.operation("p"));
    let executed = Execution::run_body(&State::genesis(&genesis).unwrap(), &[deployment]);
    let call = Action::Call {
        method: "run",
        amount: Amount(0),
        arguments: b"",
    };
    (executed.unwrap().state, sign(1, 0, call.operation("p")))
}

fn pool_with(all: &[VerifiedTransaction], state: &State) -> Mempool {
    let mut pool = Mempool::new(Limits::default(), Height::GENESIS);
    for transaction in all {
        pool.add(transaction.clone(), Source::Client, state)
            .unwrap();
    }
    pool
}

/// Makes the next block at this time, and returns what it has taken from the pool.
fn commit(pool: &mut Mempool, state: &mut State, time: u64) -> Vec<VerifiedTransaction> {
    commit_timed(pool, state, time, Duration::ZERO)
}

/// Like [`commit`], if the calls of the first account take this long.
fn commit_timed(
    pool: &mut Mempool,
    state: &mut State,
    time: u64,
    calls: Duration,
) -> Vec<VerifiedTransaction> {
    let mut execution = Execution::new(state).at(TimestampMs(time));
    let transactions = pool.fill(&mut execution, 100);
    let executed = execution.finish();
    let logged = test_chain::committed_block(CHAIN, None, &executed, Vec::new(), &[key(9)]);
    let mut block = Block {
        header: logged.block.header,
        transactions,
        parent_certificate: None,
    };
    (block.header.time, block.header.height) = (TimestampMs(time), executed.state.height());
    pool.record_calls(&block, &executed, &[(key(1).address(), calls)].into());
    *state = executed.state;
    pool.remove_committed(&block.transactions, state);
    block.transactions
}

#[test]
fn a_long_transaction_keeps_its_turn_and_a_proposer_that_never_had_it_goes_on() {
    let (mut state, long) = long_call();
    let before = sign(2, 0, Operation::TakeSnapshot);
    let after = sign(3, 1, Operation::TakeSnapshot);
    let all = [before, long, after];
    let mut pools = [pool_with(&all, &state), pool_with(&all[2..], &state)];
    let mut committed = Vec::new();
    for proposer in [0, 0, 1, 1, 1, 1, 1, 1] {
        let mut execution = Execution::new(&state);
        let mut block = pools[proposer].fill(&mut execution, 100);
        committed.extend(block.clone());
        block.extend(execution.finish().pages);
        state = Execution::run_body(&state, &block).unwrap().state;
        for pool in &mut pools {
            pool.remove_committed(&block, &state);
        }
    }
    assert_eq!(committed, all);
}

#[test]
fn a_call_passes_one_accounts_queue_of_long_transactions_without_programs() {
    let (mut state, call) = long_call();
    let put = |number: u16| Operation::Put {
        space: "generated".into(),
        key: number.to_be_bytes().into(),
        value: vec![],
        expected: None,
    };
    let [first, second] = [0, 1].map(|nonce| {
        let signed = test_chain::signed(CHAIN, &key(1), nonce, 100, (0..2_000).map(put).collect());
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    });
    let call = sign(2, 0, call.operations[0].clone());
    let mut pool = pool_with(&[first.clone(), second, call.clone()], &state);
    let mut committed = Vec::new();
    while committed.len() < 2 {
        committed.extend(commit(&mut pool, &mut state, 0));
    }
    assert_eq!(committed, [first, call]);
}

#[test]
fn others_pass_a_queue_of_long_transactions_after_each() {
    let (mut state, first) = long_call();
    let second = sign(3, 1, first.operations[0].clone());
    let other = sign(2, 0, Operation::TakeSnapshot);
    let pool = pool_with(&[first.clone(), second, other.clone()], &state);
    let mut blocks = (0..10).map(|_| {
        let mut execution = Execution::new(&state);
        let block = pool.fill(&mut execution, 100);
        state = execution.finish().state;
        block
    });
    assert_eq!(
        blocks.find(|block| !block.is_empty()),
        Some(vec![first, other])
    );
}

fn valid_until(last: u64, from: u8, nonce: u64, like: &VerifiedTransaction) -> VerifiedTransaction {
    let signed = test_chain::signed(CHAIN, &key(from), nonce, last, like.operations.clone());
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

#[test]
fn after_unpaid_steps_only_that_accounts_hurried_transactions_wait() {
    // It needs three blocks.
    let (first_state, long) = long_call();
    for (next, time, is_taken) in [
        (valid_until(50, 1, 0, &long), 5_000, false),
        (valid_until(50, 1, 0, &long), 10_000, true),
        (valid_until(500, 1, 0, &long), 5_000, true),
        (valid_until(50, 2, 0, &long), 5_000, true),
        (sign(1, 0, Operation::TakeSnapshot), 5_000, true),
    ] {
        let mut state = first_state.clone();
        let mut pool = pool_with(&[valid_until(3, 1, 0, &long)], &state);
        for _ in 0..2 {
            assert_eq!(commit(&mut pool, &mut state, 0), []);
        }
        pool.add(next.clone(), Source::Client, &state).unwrap();
        assert_eq!(pool.wait_for_fuel(TimestampMs(time)).is_none(), is_taken);
        let taken = (0..5).flat_map(|_| commit(&mut pool, &mut state, time));
        assert_eq!(
            Vec::from_iter(taken),
            Vec::from_iter(is_taken.then_some(next))
        );
    }
}

#[test]
fn steps_that_were_paid_for_delay_no_hurried_transaction() {
    let (mut state, long) = long_call();
    let both = [0, 1].map(|nonce| valid_until(50, 1, nonce, &long));
    let mut pool = pool_with(&both, &state);
    let taken = (0..10).flat_map(|block| commit(&mut pool, &mut state, block * 500));
    assert_eq!(Vec::from_iter(taken), both);
}

#[test]
fn a_long_transaction_in_its_last_valid_block_does_not_close_it() {
    let (mut state, long) = long_call();
    let other = sign(2, 0, Operation::TakeSnapshot);
    let mut pool = pool_with(&[valid_until(2, 1, 0, &long), other.clone()], &state);
    assert_eq!(commit(&mut pool, &mut state, 0), [other]);
}

#[test]
fn an_upgrade_loses_no_long_transaction_that_only_its_steps_have() {
    let (mut state, long) = long_call();
    assert_eq!(
        commit(
            &mut pool_with(std::slice::from_ref(&long), &state),
            &mut state,
            0
        ),
        []
    );
    let approval = Untrusted::new(approve(CHAIN, 11, Height(9), &key(9))).verify(&CHAIN);
    let approvals = [approval.unwrap()];
    let switch = || Execution::with_approvals(&state, &approvals).unwrap();
    let mut pool = pool_with(&[], &state);
    let mut with_it = switch();
    assert_eq!(pool.fill(&mut with_it, 100), std::slice::from_ref(&long));
    pool.keep_long_transaction(&state, &with_it.finish().state);
    assert!(pool.take_changes().is_empty());
    let mut without_it = switch().finish().state;
    pool.keep_long_transaction(&state, &without_it);
    assert_eq!(commit(&mut pool, &mut without_it, 0), [long]);
}

#[test]
fn after_a_slow_call_that_kept_others_waiting_its_account_waits_ten_times_as_long() {
    let (state, call) = long_call();
    let first = State::from_parts(11, state.height(), state.tree().clone()).unwrap();
    let both = [call.clone(), sign(2, 0, Operation::TakeSnapshot)];
    for (pending, took_s, time, is_taken) in [
        (&both[..], 1, 9_000, false),
        (&both[..], 1, 10_000, true),
        (&both[..1], 1, 1, true),
        // The call was in a round that has failed.
        (&both[1..], 1, 9_000, false),
        (&both[..], 0, 1, true),
        (&both[..], 3_600, 60_000, true),
    ] {
        let mut state = first.clone();
        let mut pool = pool_with(pending, &first);
        assert_eq!(
            commit_timed(&mut pool, &mut state, 0, Duration::from_secs(took_s)),
            pending
        );
        let nonce = u64::from(pending.contains(&call));
        let next = [
            valid_until(50, 3, 1, &call),
            valid_until(50, 1, nonce, &call),
        ];
        for call in next.clone() {
            pool.add(call, Source::Client, &state).unwrap();
        }
        assert_eq!(
            commit(&mut pool, &mut state, time),
            next[..=usize::from(is_taken)]
        );
    }
}

#[test]
fn an_early_successor_does_not_pull_a_payment_before_the_one_that_funds_it() {
    let mut accounts = [(1, 1_000), (2, 1)].map(|(n, balance)| test_chain::alice(&key(n), balance));
    accounts[1].name = "bob".into();
    let state = State::genesis(&test_chain::genesis("pool", &[key(9)], accounts.into())).unwrap();
    let pay = |from, nonce, to, amount| {
        let (to, amount) = (key(to).address(), Amount(amount));
        sign(from, nonce, Operation::Transfer { to, amount })
    };
    let (successor, funding, payment) = (pay(2, 1, 1, 1), pay(1, 0, 2, 100), pay(2, 0, 1, 50));
    let mut pool = Mempool::new(Limits::default(), Height::GENESIS);
    let source = Source::Peer {
        epoch: Height::GENESIS,
        from_validator: true,
    };
    for transaction in [&successor, &funding, &payment] {
        pool.add(transaction.clone(), source, &state).unwrap();
    }
    let block = pool.fill(&mut Execution::new(&state), 100);
    assert_eq!(block, [funding, payment, successor]);
}
