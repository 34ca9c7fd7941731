//! The rules for the names and sizes in operations on programs.

use super::*;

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
