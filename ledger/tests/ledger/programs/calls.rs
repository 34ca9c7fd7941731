//! What a program can do, and who may replace it.

use super::{
    chain::*,
    fees::{balance, supply},
};
use ledger::{
    outcome::Code,
    program::{
        Action, address_of,
        receipt::{PROGRAM_FAILED, ProgramErrorKind as Kind},
    },
    state::Outcome,
    transaction::Operation,
    units::Amount,
};

const BANK: &str = r#"
    (func $keep (export "keep") (local $n i32)
        (local.set $n (call $arguments))
        (call $take (i32.const 100))
        (call $put (i32.const 0) (i32.const 3) (i32.const 100) (local.get $n))
        (call $emit (i32.const 3) (i32.const 4) (i32.const 100) (local.get $n))
        (call $result (i32.const 100) (local.get $n)))
    (func (export "refuse") (call $keep) (call $fail (i32.const 8) (i32.const 2)))
    (func (export "forget") (call $delete (i32.const 0) (i32.const 3)))
    (func (export "withdraw") (call $caller (i32.const 100)) (call $pay (i32.const 100) (i64.const 7)))
    (func (export "pay_stranger") (call $pay (i32.const 200) (i64.const 1)))
    (func (export "read_notes") (local $n i32)
        (local.set $n (call $get (i32.const 3) (i32.const 5) (i32.const 0) (i32.const 3)))
        (call $take (i32.const 100))
        (call $result (i32.const 100) (local.get $n)))
    (func (export "look_around")
        (call $caller (i32.const 100))
        (call $address (i32.const 132))
        (i64.store (i32.const 164) (call $amount))
        (i64.store (i32.const 172) (call $balance (i32.const 132)))
        (i64.store (i32.const 180) (call $height))
        (i64.store (i32.const 188) (call $time))
        (call $put (i32.const 0) (i32.const 3) (i32.const 100) (i32.const 96)))"#;

fn put(space: &str, value: &str) -> Operation {
    Operation::Put {
        space: space.into(),
        key: b"key".into(),
        value: value.into(),
        expected: None,
    }
}

fn create(space: &str) -> Operation {
    let (space, writers) = (space.into(), Vec::new());
    Operation::CreateSpace { space, writers }
}

#[test]
fn a_call_knows_its_caller_amount_height_and_time() {
    let mut chain = Chain::with(&module(BANK));
    chain.send(
        &bob(),
        vec![
            call("p", "look_around", 3, b""),
            call("p", "look_around", 5, b""),
        ],
    );
    let numbers = [5, 8, 2, TIME.0].map(u64::to_le_bytes).concat();
    let expected = [&bob().address().0[..], &address_of("p").0, &numbers].concat();
    assert_eq!(chain.state.record("p", b"key").unwrap().value, expected);
}

#[test]
fn a_receipt_has_the_results_events_and_changes_of_all_calls() {
    let mut chain = Chain::with(&module(BANK));
    chain.send(&alice(), vec![create("notes"), put("notes", "42")]);
    let calls = [("keep", 10), ("read_notes", 0), ("withdraw", 0)];
    let (outcome, receipt) = chain.send(
        &bob(),
        calls
            .map(|(name, amount)| call("p", name, amount, b"[1]"))
            .into(),
    );
    assert_eq!(outcome, Outcome::APPLIED);
    let results: Vec<_> = receipt.calls.iter().map(|c| c.result.as_deref()).collect();
    assert_eq!(results, [Some("[1]"), Some("42"), None]);
    let event = &receipt.calls[0].events[0];
    assert_eq!((&*event.name, &*event.data), ("note", "[1]"));
    assert_eq!(receipt.calls[0].written, ["key"]);
    assert_eq!(receipt.calls[2].paid, [bob().address()]);
    assert_eq!(balance(&chain, address_of("p")), 3);
    assert_eq!(balance(&chain, bob().address()), BALANCE - 3);
}

#[test]
fn an_error_undoes_the_whole_transaction() {
    let mut chain = Chain::with(&module(BANK));
    for (method, kind, message) in [
        ("refuse", Kind::Refused, "no"),
        (
            "withdraw",
            Kind::Trap,
            "the program has 5, and cannot pay 7",
        ),
        ("other", Kind::NotFound, "the program p has no method other"),
    ] {
        let operations = vec![
            create("notes"),
            call("p", "keep", 5, b"1"),
            call("p", method, 0, b"2"),
        ];
        let (outcome, receipt) = chain.send(&bob(), operations);
        let error = receipt.error.unwrap();
        assert_eq!(
            (outcome.code, error.kind, &*error.message),
            (PROGRAM_FAILED, kind, message)
        );
        assert!(receipt.calls.is_empty() && receipt.fuel > 0);
        assert!(chain.state.space("notes").is_none() && chain.state.record("p", b"key").is_none());
        assert_eq!(balance(&chain, bob().address()), BALANCE);
    }
}

#[test]
fn only_the_program_writes_in_its_space() {
    let mut chain = Chain::with(&module(BANK));
    assert_eq!(
        chain.send(&alice(), vec![put("p", "x")]).0.code,
        Code::NotAWriter
    );
    let (space, writers) = ("p".into(), vec![alice().address()]);
    let (outcome, _) = chain.send(&alice(), vec![Operation::SetWriters { space, writers }]);
    assert_eq!(outcome.code, Code::NotTheOwner);
    chain.send(&bob(), vec![create("notes")]);
    let (outcome, _) = chain.send(&alice(), vec![deploy("notes", &method(""))]);
    assert_eq!(outcome.code, Code::SpaceExists);
}

#[test]
fn the_owner_replaces_the_code_until_it_renounces() {
    let mut chain = Chain::with(&module(BANK));
    chain.send(&bob(), vec![call("p", "keep", 5, b"1")]);
    let mut error = |key, operation| chain.send(&key, vec![operation]).1.error.map(|e| e.kind);
    let (replace, renounce) = (
        || deploy("p", &method("")),
        || Action::Renounce.operation("p"),
    );
    assert_eq!(error(bob(), replace()), Some(Kind::NotTheOwner));
    assert_eq!(error(bob(), renounce()), Some(Kind::NotTheOwner));
    assert_eq!(error(alice(), replace()), None);
    assert_eq!(
        error(bob(), call("p", "keep", 0, b"")),
        Some(Kind::NotFound)
    );
    assert_eq!(error(alice(), renounce()), None);
    assert_eq!(error(alice(), replace()), Some(Kind::NotTheOwner));
    assert_eq!(error(bob(), call("p", "run", 0, b"")), None);
    assert_eq!(chain.state.record("p", b"key").unwrap().value, b"1");
    assert_eq!(balance(&chain, address_of("p")), 5);
}

#[test]
fn callers_pay_the_deposits_and_get_them_back() {
    let mut chain = Chain::new(9, 10);
    let total = supply(&chain);
    let large = module(&format!(r#"{BANK} (data "{}")"#, "x".repeat(150_000)));
    for code in [large, module(BANK)] {
        assert_eq!(
            chain.send(&alice(), vec![deploy("p", &code)]).0,
            Outcome::APPLIED
        );
        assert_eq!(supply(&chain), total);
    }
    assert!(
        BALANCE - balance(&chain, alice().address()) < 100,
        "the old code's deposit is back"
    );
    for (key, method, amount, bob_lacks, held) in [
        (bob(), "keep", 0, 10, 0),
        (alice(), "forget", 2, 0, 2),
        (bob(), "pay_stranger", 0, 10, 1),
    ] {
        assert_eq!(
            chain.send(&key, vec![call("p", method, amount, b"1")]).0,
            Outcome::APPLIED
        );
        assert_eq!(
            balance(&chain, bob().address()),
            BALANCE - bob_lacks,
            "{method}"
        );
        assert_eq!(
            (balance(&chain, address_of("p")), supply(&chain)),
            (held, total)
        );
    }
}

#[test]
fn a_query_reads_but_cannot_write() {
    let mut chain = Chain::with(&module(BANK));
    chain.send(&alice(), vec![create("notes"), put("notes", "42")]);
    let to = address_of("p");
    chain.send(
        &alice(),
        vec![Operation::Transfer {
            to,
            amount: Amount(7),
        }],
    );
    let query = |method| {
        chain
            .state
            .query(("p", method), b"", bob().address(), TIME)
            .unwrap()
    };
    assert_eq!(query("read_notes").calls[0].result.as_deref(), Some("42"));
    for method in ["keep", "forget", "withdraw"] {
        assert!(
            query(method)
                .error
                .unwrap()
                .message
                .starts_with("a query cannot")
        );
    }
}
