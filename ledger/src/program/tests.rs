//! The spelling of operations on programs, and the rules for their names.

use super::*;

fn put(key: &str, value: &[u8]) -> Operation {
    Operation::Put {
        space: String::new(),
        key: key.into(),
        value: value.into(),
        expected: None,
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
        assert_eq!(put(key, b"1").program_action(), None, "{key}");
    }
}

#[test]
fn names_and_sizes_are_checked() {
    let call = |method, arguments| Action::Call {
        method,
        amount: Amount(0),
        arguments,
    };
    let longest = vec![0; ARGUMENTS_BYTES_MAX + 1];
    assert_eq!(call("m", &longest[1..]).check(&"a".repeat(64), 0), Ok(()));
    assert!(call("m", &longest).check("a", 0).is_err());
    for name in ["", "..", "-a", "a/b", "ä", &"a".repeat(65)] {
        assert!(Action::Renounce.check(name, 0).is_err(), "{name}");
    }
    for method in ["", "a/b", "a-b"] {
        assert!(call(method, b"").check("a", 0).is_err(), "{method}");
    }
    let code = &vec![0; CODE_BYTES_MAX + 1];
    assert!(Action::Deploy { code }.check("a", 0).is_err());
}
