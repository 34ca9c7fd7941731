//! Deploys bytes as a program on a chain with fees, and calls its methods.
//!
//! The first byte is the length of the arguments, which follow. The rest is the module.

use crate::chain::{CHAIN, SAMPLE_PROGRAM, genesis};
use ledger::{
    fees::Fees,
    genesis::Genesis,
    hash::Address,
    program::{Action, receipt::CallReceipt, vm::Compiled},
    protocol::NEWEST,
    state::{Execution, Outcome, State, entries::Key},
    test_chain::key,
    transaction::{Operation, Transaction, VerifiedTransaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
};
use std::sync::LazyLock;

const PROGRAM: &str = "p";
const ALICE: u8 = 20;
const TIME: TimestampMs = TimestampMs(7);
/// Each call may take all its fuel.
const CALLS_MAX: usize = 8;
const FEES: Fees = Fees {
    per_kib: Amount(10),
    per_million_fuel: Amount(100),
    collector: Address([0xFE; 32]),
};
/// A method that passes its arguments on to the host as addresses and lengths, and uses a table,
/// recursion and floats. From the sample alone a fuzzer would hardly find these.
const RAW: &str = r#"(module
    (import "tintype" "arguments" (func $arguments (result i32)))
    (import "tintype" "take" (func $take (param i32)))
    (import "tintype" "put" (func $put (param i32 i32 i32 i32)))
    (import "tintype" "emit" (func $emit (param i32 i32 i32 i32)))
    (type $four (func (param i32 i32 i32 i32)))
    (memory (export "memory") 1)
    (table 3 funcref) (elem (i32.const 0) $put $emit $deep)
    (func $deep (type $four)
        (f64.store (local.get 2) (f64.div (f64.load (local.get 3)) (f64.const 0)))
        (if (local.get 1) (then (call $deep
            (local.get 0) (i32.sub (local.get 1) (i32.const 1)) (local.get 2) (local.get 3)))))
    (func (export "raw")
        (drop (call $arguments)) (call $take (i32.const 0))
        (drop (table.grow (ref.null func) (i32.load16_u (i32.const 1))))
        (call_indirect (type $four) (i32.load16_u (i32.const 3)) (i32.load16_u (i32.const 5))
            (i32.load16_u (i32.const 7)) (i32.load16_u (i32.const 9)) (i32.load8_u (i32.const 0)))))"#;

#[allow(clippy::expect_used, reason = "the samples are valid")]
static WITH_FEES: LazyLock<State> = LazyLock::new(|| {
    let mut genesis = Genesis {
        protocol_version: NEWEST,
        ..genesis()
    };
    genesis.parameters.entry_deposit = Amount(3);
    let first = State::genesis(&genesis).expect("a valid genesis");
    let approvals = [1, 2, 3].map(|validator| sign(&first, validator, FEES.operation()));
    let executed = Execution::run_body(&first, &approvals);
    executed.expect("a valid block").state
});

#[allow(clippy::expect_used, reason = "the samples are valid")]
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let raw = wat::parse_str(RAW).expect("a valid module");
    // The length and fourteen bytes: a function, five numbers and a text.
    let of_raw = [0, 1, 2].map(|function| {
        let numbers = [1u16, 11, 3, 11, 3].map(u16::to_le_bytes).concat();
        [&[14, function][..], &numbers, b"abc", &raw].concat()
    });
    let of_sample = [&[2, 7, 7][..], &SAMPLE_PROGRAM].concat();
    of_raw.into_iter().chain([of_sample]).collect()
}

#[allow(clippy::expect_used, reason = "it is signed here")]
fn sign(state: &State, sender: u8, operation: Operation) -> VerifiedTransaction {
    let key = key(sender);
    let transaction = Transaction {
        chain: CHAIN,
        sender: key.public_key(),
        nonce: state.account(&key.address()).unwrap_or_default().nonce,
        last_valid: Height(u64::MAX),
        operations: vec![operation],
    };
    let signed = Untrusted::new(transaction.sign(&key));
    signed.verify(&CHAIN).expect("a valid signature")
}

/// The state after a block with one action, if that succeeds.
fn send(state: &State, action: Action<'_>) -> Option<State> {
    let sent = sign(state, ALICE, action.operation(PROGRAM));
    let preview = state.preview(&sent, TIME).ok()?;
    Compiled::forget_all();
    let executed = Execution::run_body_at(state, &[sent], TIME);
    assert!(executed.is_ok(), "a dry run took what no block takes");
    let executed = executed.ok()?;
    assert_eq!(
        (preview.outcome, preview.receipt.as_ref()),
        (executed.outcomes[0].1, executed.receipts.first()),
        "a second run gives another result"
    );
    assert_eq!(executed.state.supply(), state.supply());
    if preview.outcome == Outcome::APPLIED {
        return Some(executed.state);
    }
    let payers = [key(ALICE).address(), FEES.collector].map(Key::Account);
    let mut changes = preview.changes.iter();
    assert!(
        changes.all(|change| payers.contains(&change.key)),
        "a failure changed more than its nonce and fee"
    );
    None
}

pub(super) fn program(bytes: &[u8]) -> bool {
    let parts = bytes.split_first();
    let parts = parts.and_then(|(length, rest)| rest.split_at_checked(usize::from(*length)));
    let Some((arguments, code)) = parts else {
        return false;
    };
    let (Some(mut state), Ok(compiled)) = (
        send(&WITH_FEES, Action::Deploy { code }),
        Compiled::new(code),
    ) else {
        return false;
    };
    assert_eq!(*state.fees(), FEES);
    for method in compiled.methods().into_iter().take(CALLS_MAX) {
        let queried = state.query((PROGRAM, method), arguments, FEES.collector, TIME);
        let changes_nothing = |call: &CallReceipt| call.written.is_empty() && call.paid.is_empty();
        assert!(queried.is_ok_and(|receipt| receipt.calls.iter().all(changes_nothing)));
        let call = Action::Call {
            method,
            amount: Amount(5),
            arguments,
        };
        state = send(&state, call).unwrap_or(state);
    }
    true
}
