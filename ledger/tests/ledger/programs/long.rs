//! Transactions that read too much for one block of protocol 10.

use super::chain::*;
use ledger::{
    genesis::Generated,
    meaning::Role,
    protocol::{LARGE_STATE_ENTRIES, LONG_BLOCKS_MAX, STEP_PIECES_MAX},
    state::{ExecutedBlock, Execution, InvalidBlock, Outcome, Progress, State},
    test_chain,
    transaction::{Operation, TRANSACTION_BYTES_MAX, VerifiedTransaction},
    units::{Amount, TimestampMs},
    untrusted::Untrusted,
    upgrade::approve,
};
use std::{collections::BTreeMap, sync::LazyLock};

/// Makes as many reads as it is paid. Their keys depend on the height and the time, which it stores.
const READER: &str = r#"
    (data (i32.const 32) "generated")
    (func (export "run") (local $i i64)
        (i64.store (i32.const 64) (call $height))
        (i64.store (i32.const 72) (call $time))
        (call $put (i32.const 0) (i32.const 3) (i32.const 64) (i32.const 16))
        (loop $again
            (local.set $i (i64.add (local.get $i) (i64.const 1)))
            (i64.store (i32.const 80) (local.get $i))
            (drop (call $get (i32.const 32) (i32.const 9) (i32.const 64) (i32.const 24)))
            (br_if $again (i64.lt_u (local.get $i) (call $amount)))))"#;
const READS: u64 = 3_000;

static LARGE: LazyLock<Chain> = LazyLock::new(|| {
    let mut chain = Chain::with_genesis(|genesis| {
        genesis.protocol_version = 10;
        genesis.generated = Some(Generated::of(4 * LARGE_STATE_ENTRIES));
        genesis.parameters.operations_max = 4_096;
        genesis.parameters.transaction_bytes_max = TRANSACTION_BYTES_MAX as u64;
    });
    chain.send(&alice(), vec![deploy("p", &module(READER))]);
    chain
});

fn reading(reads: u64) -> VerifiedTransaction {
    LARGE.sign(&bob(), 0, vec![call("p", "run", reads, b"")])
}

fn payment() -> VerifiedTransaction {
    let (to, amount) = (bob().address(), Amount(1));
    LARGE.sign(&alice(), 0, vec![Operation::Transfer { to, amount }])
}

/// Valid for this many blocks.
fn signed(operations: Vec<Operation>, blocks: u64) -> VerifiedTransaction {
    let last = LARGE.state.height().0 + blocks;
    let signed = test_chain::signed(LARGE.id, &alice(), 1, last, operations);
    Untrusted::new(signed).verify(&LARGE.id).unwrap()
}

fn writes(count: u32) -> Vec<Operation> {
    let put = |number: u32| Operation::Put {
        space: "generated".into(),
        key: number.to_be_bytes().into(),
        value: vec![1],
        expected: None,
    };
    (0..count).map(put).collect()
}

fn under(protocol: u32, state: &State) -> State {
    State::from_parts(protocol, state.height(), state.tree().clone()).unwrap()
}

fn time_after(state: &State) -> TimestampMs {
    TimestampMs(TIME.0 + state.height().0)
}

fn offered(state: &State, long: &VerifiedTransaction) -> (Progress, ExecutedBlock) {
    let mut execution = Execution::new(state).at(time_after(state));
    (execution.offer(long).unwrap(), execution.finish())
}

fn validated(state: &State, body: &[VerifiedTransaction]) -> Result<ExecutedBlock, InvalidBlock> {
    Execution::run_body_at(state, body, time_after(state))
}

/// Each block until the transaction is applied. A validator that has just started gets the same.
fn blocks_of(long: &VerifiedTransaction) -> Vec<ExecutedBlock> {
    let (mut state, mut blocks) = (LARGE.state.clone(), Vec::new());
    loop {
        let (progress, block) = offered(&state, long);
        let is_last = progress == Progress::Applied;
        let body = [
            Vec::from_iter(is_last.then(|| long.clone())),
            block.pages.clone(),
        ]
        .concat();
        let again = validated(&under(10, &state), &body).unwrap();
        assert_eq!(again.outcomes, block.outcomes);
        assert_eq!(again.state.root(), block.state.root());
        state = block.state.clone();
        blocks.push(block);
        if is_last {
            return blocks;
        }
        assert_eq!(again.state.carried_transaction(), Some(long));
    }
}

#[test]
fn it_has_the_result_and_the_fuel_that_one_block_of_protocol_9_gives() {
    // The second runs out of fuel.
    for (reads, is_applied) in [(READS, true), (20_000, false)] {
        let long = reading(reads);
        let old = validated(&under(9, &LARGE.state), std::slice::from_ref(&long)).unwrap();
        let blocks = blocks_of(&long);
        let (last, steps) = blocks.split_last().unwrap();
        assert!((8..40).contains(&steps.len()));
        assert_eq!(old.outcomes[0].1 == Outcome::APPLIED, is_applied);
        assert_eq!(
            (last.outcomes[0], &last.receipts),
            (old.outcomes[0], &old.receipts)
        );
        let seen = |block: &ExecutedBlock| Some(block.state.record("p", b"key")?.value);
        assert_eq!(seen(last), seen(&old));
        let sender = |state: &State| state.account(&bob().address());
        assert_eq!(sender(&last.state), sender(&old.state));
        assert_eq!(under(10, &last.state).long_transaction(), None);
        for step in steps {
            assert_eq!(
                (sender(&step.state), seen(step)),
                (sender(&LARGE.state), None)
            );
            assert_eq!(step.pages[0].role(), Role::Step);
        }
    }
}

#[test]
fn a_state_from_a_snapshot_takes_the_transaction_from_one_of_its_steps() {
    let long = reading(READS);
    let blocks = blocks_of(&long);
    let rival = offered(&LARGE.state, &reading(READS + 1)).1.pages;
    for pair in [&blocks[3..5], &blocks[blocks.len() - 2..]] {
        let memory = test_chain::state_memory(0);
        let mut state = under(10, &pair[0].state.within(&memory));
        assert!(!state.resume_steps(&[]) && !state.resume_steps(&rival));
        assert!(state.resume_steps(&blocks[0].pages));
        let next = offered(&state, state.carried_transaction().unwrap()).1;
        assert_eq!(next.state.root(), pair[1].state.root());
    }
}

#[test]
fn a_block_that_skips_a_step_or_has_other_transactions_is_invalid() {
    let (long, payment) = (reading(READS), payment());
    let (_, first) = offered(&LARGE.state, &long);
    for state in [&LARGE.state, &first.state] {
        let refused = validated(state, std::slice::from_ref(&long)).err();
        assert_eq!(refused, Some(InvalidBlock::NoFuel(long.id())));
    }
    let between = validated(&first.state, std::slice::from_ref(&payment)).err();
    assert_eq!(between, Some(InvalidBlock::NoFuel(payment.id())));
    let before = validated(&LARGE.state, &[payment, first.pages[0].clone()]).err();
    assert_eq!(before, Some(InvalidBlock::Receipts));
    let rival = offered(&LARGE.state, &reading(READS + 1)).1.pages;
    assert_eq!(
        validated(&first.state, &rival).err(),
        Some(InvalidBlock::Receipts)
    );
    let too_early = validated(&under(9, &LARGE.state), &first.pages).err();
    assert_eq!(too_early, Some(InvalidBlock::Receipts));
}

#[test]
fn a_call_within_the_limit_takes_one_block() {
    assert_eq!(blocks_of(&reading(STEP_PIECES_MAX as u64)).len(), 1);
}

#[test]
fn the_chain_goes_on_if_nobody_finishes_it_and_a_restored_one_at_once() {
    let mut state = offered(&LARGE.state, &reading(READS)).1.state;
    let restored = state.for_new_network(state.next_validators().clone(), &BTreeMap::new(), None);
    for _ in 0..LONG_BLOCKS_MAX {
        let (progress, empty) = offered(&state, &payment());
        assert_eq!(progress, Progress::Waits);
        state = empty.state;
    }
    for state in [under(10, &state), under(10, &restored), state, restored] {
        assert_eq!(offered(&state, &payment()).0, Progress::Applied);
    }
}

#[test]
fn without_time_for_its_steps_it_expires_and_costs_nothing() {
    for operations in [reading(READS).operations.clone(), writes(4_096)] {
        let valid_for = |blocks: usize| signed(operations.clone(), blocks as u64);
        let needed = blocks_of(&valid_for(1_000)).len();
        let in_time = blocks_of(&valid_for(needed)).pop().unwrap();
        assert_eq!(in_time.outcomes[0].1, Outcome::APPLIED);
        for blocks in [1, needed - 1] {
            let (mut state, long) = (LARGE.state.clone(), valid_for(blocks));
            for _ in 1..blocks {
                state = offered(&state, &long).1.state;
            }
            let refused = validated(&state, std::slice::from_ref(&long)).err();
            assert_eq!(refused, Some(InvalidBlock::NoFuel(long.id())));
            let (progress, last) = offered(&state, &long);
            assert_eq!((progress, last.outcomes), (Progress::Waits, vec![]));
            assert_eq!(last.state.root(), LARGE.state.root());
        }
    }
}

#[test]
fn many_operations_take_steps_too() {
    let long = signed(writes(4_096), 1_000);
    let old = validated(&under(9, &LARGE.state), std::slice::from_ref(&long)).unwrap();
    let mut blocks = blocks_of(&long);
    assert!(blocks.len() >= 4_096 / 2 / STEP_PIECES_MAX);
    let last = blocks.pop().unwrap();
    assert_eq!(last.outcomes, [(long.id(), Outcome::APPLIED)]);
    let [old, new] = [old, last].map(|block| {
        let entries = block.state.tree().totals().entries;
        (block.state.account(&alice().address()), entries)
    });
    assert_eq!(new, old);
}

#[test]
fn operations_and_programs_share_the_limit() {
    let (writes, reads) = (writes(200), reading(200).operations.clone());
    let both = [writes.clone(), reads.clone()].concat();
    let blocks = [writes, reads, both].map(|operations| blocks_of(&signed(operations, 9)).len());
    assert_eq!(blocks, [1, 1, 2]);
}

#[test]
fn each_step_gives_it_more_time() {
    let long = reading(READS);
    let mut state = LARGE.state.clone();
    for _ in 0..2 {
        state = offered(&state, &long).1.state;
        for _ in 1..LONG_BLOCKS_MAX {
            state = offered(&state, &payment()).1.state;
        }
    }
    let first_step = state.long_transaction().map(|long| long.height);
    assert_eq!(first_step, Some(LARGE.state.height().next()));
}

#[test]
fn the_largest_transaction_has_steps_that_can_be_sent() {
    let sign = |padding: usize| {
        let mut operations = vec![call("p", "run", 1_000, &vec![0; padding])];
        operations.extend(vec![call("p", "run", 1, &[0; 62_000]); 16]);
        LARGE.sign(&bob(), 0, operations)
    };
    let largest = sign(TRANSACTION_BYTES_MAX - usize::try_from(sign(0).encoded_bytes()).unwrap());
    let blocks = blocks_of(&largest);
    for part in &blocks[0].pages {
        Untrusted::new(part.signed().clone())
            .verify(&LARGE.id)
            .unwrap();
    }
    assert_eq!(blocks.last().unwrap().outcomes[0].1, Outcome::APPLIED);
}

#[test]
fn protocol_11_has_no_steps() {
    let (state, long) = (under(11, &LARGE.state), reading(READS));
    assert_eq!(offered(&state, &long).0, Progress::Applied);
    let step = offered(&LARGE.state, &long).1.pages;
    assert_eq!(validated(&state, &step).err(), Some(InvalidBlock::Receipts));
}

#[test]
fn an_upgrade_between_two_steps_makes_it_an_ordinary_transaction() {
    let long = reading(READS);
    let under_way = offered(&LARGE.state, &long).1.state;
    let never_begun = validated(&LARGE.state, &[]).unwrap().state;
    let approval = |key| {
        let signed = approve(LARGE.id, 11, under_way.height().after(9), key);
        Untrusted::new(signed).verify(&LARGE.id).unwrap()
    };
    let approvals = Vec::from_iter(LARGE.validators.iter().map(approval));
    for rest in [vec![], vec![long.clone()], vec![payment(), long]] {
        let body = [approvals.clone(), rest].concat();
        let expected = validated(&never_begun, &body).unwrap();
        // The second is the state of a snapshot, which lacks the transaction.
        for state in [&under_way, &under(10, &under_way)] {
            let block = validated(state, &body).unwrap();
            assert_eq!(block.state.root(), expected.state.root());
            assert!(block.failed_operations.is_empty());
            assert_eq!(block.state.long_transaction(), None);
            assert_eq!(block.state.carried_transaction(), None);
        }
    }
}
