//! The spelling of operations, and what the forms in a block stand for.

use super::*;
use crate::{
    hash::ChainId,
    outcome::Code,
    test_chain::key,
    units::{Height, Power},
};

fn put(key: &str, value: &[u8]) -> Operation {
    Operation::Put {
        space: String::new(),
        key: key.into(),
        value: value.into(),
        expected: None,
    }
}

#[test]
fn a_step_has_one_spelling() {
    let (id, part) = (TxId([0xab; 32]), &b"part"[..]);
    let step = |digits: &str| put(&format!("step/{digits}"), part);
    assert_eq!(step(&"ab".repeat(32)).meaning(), Meaning::Step { id, part });
    for other in ["AB".repeat(32), "ab".repeat(31), String::new()].map(|digits| step(&digits)) {
        assert_eq!(other.meaning(), Meaning::Unknown(&other));
    }
}

#[test]
fn each_action_has_one_spelling() {
    let call = Action::Call {
        method: "add",
        amount: Amount(10),
        arguments: b"1",
    };
    for (action, operation) in [
        (call, put("call/a.b/add/10", b"1")),
        (Action::Deploy { code: b"x" }, put("deploy/a.b", b"x")),
        (Action::Renounce, put("renounce/a.b", b"")),
    ] {
        assert_eq!(action.operation("a.b"), operation);
        assert_eq!(operation.program_action(), Some(("a.b", action)));
    }
    for key in [
        "call/a/m/010",
        "call/a/m/+1",
        "call/a/m/-0",
        "call/a/m/",
        "call/a/1",
        "call/a/m/18446744073709551616",
        "deploy",
        "renounce/a",
    ] {
        let operation = put(key, b"1");
        assert_eq!(operation.meaning(), Meaning::Unknown(&operation));
    }
}

#[test]
fn each_approval_has_one_spelling() {
    let of_power = ValidatorChange::of_power(key(1).public_key(), Power(1));
    let named = ValidatorChange {
        name: Some("paris".into()),
        ..of_power
    };
    let json = serde_json::to_vec(&of_power).unwrap();
    let fees = serde_json::to_vec_pretty(&Fees::default()).unwrap();
    for meaning in [
        Meaning::ApproveValidator(of_power),
        Meaning::ApproveValidator(named),
        Meaning::ApproveFees(Fees::default()),
        Meaning::ApproveProtocol(9),
    ] {
        assert_eq!(meaning.operation().meaning(), meaning);
    }
    assert_eq!(
        Meaning::ApproveProtocol(9).operation(),
        put("upgrade", b"9")
    );
    for misspelt in [
        put("upgrade", b"09"),
        put("upgrade", b" 9"),
        put("validator", &json),
        put("fees", &fees),
    ] {
        assert_eq!(misspelt.meaning(), Meaning::Unknown(&misspelt));
    }
}

#[test]
fn only_a_single_operation_gives_a_transaction_another_role() {
    let role = |nonce, operations: &[Operation]| {
        let transaction = Transaction {
            chain: ChainId::default(),
            sender: key(1).public_key(),
            nonce: Nonce(nonce),
            last_valid: Height(1),
            operations: operations.to_vec(),
        };
        transaction.role()
    };
    let both = [put("receipts", b"[]"), put("upgrade", b"9")];
    assert_eq!(role(0, &both[..1]), Role::Receipts);
    assert_eq!(role(0, &both[1..]), Role::Upgrade);
    assert_eq!(role(1, &both[1..]), Role::User);
    assert_eq!(role(0, &both), Role::User);
}

#[test]
fn a_failed_program_is_told_from_an_unsound_change() {
    let (code, call) = (Code::UnsoundChange, [put("call/a/m/0", b"")]);
    let name = |operations, has_error| Reason::of(code, operations, has_error).unwrap().name();
    assert_eq!(name(&call[..], None), "program_failed");
    assert_eq!(name(&call, Some(false)), "unsound_change");
    assert_eq!(name(&[], None), "unsound_change");
    assert_eq!(Reason::Program.code(), code);
    assert_eq!(Reason::of(Code::Applied, &call, Some(false)), None);
}
