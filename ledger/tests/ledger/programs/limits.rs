//! Each limit ends a call or refuses a module, with its own message.

use super::chain::*;
use ledger::program::{
    limits::TRANSACTION_FUEL_MAX, receipt::ProgramErrorKind as Kind, vm::Compiled,
};

fn assert_ends(code: &[u8], kind: Kind, words: &str) {
    let (_, receipt) = Chain::with(code).send(&bob(), vec![call("p", "run", 0, b"")]);
    let error = receipt.error.as_ref();
    let fits = error.is_some_and(|error| error.kind == kind && error.message.contains(words));
    assert!(fits, "{words}: {error:?}");
    let has_burnt_all = receipt.fuel == TRANSACTION_FUEL_MAX;
    assert_eq!(has_burnt_all, kind == Kind::OutOfFuel);
}

#[test]
fn each_limit_ends_a_call() {
    let forever = |body: &str| method(&format!("(loop $again {body} (br $again))"));
    let write = |function, bytes| {
        forever(&format!(
            "(call ${function} (i32.const 0) (i32.const 3) (i32.const 0) (i32.const {bytes}))"
        ))
    };
    let recursion = |locals| {
        let locals = "i64 ".repeat(locals);
        module(&format!(
            r#"(func $f (export "run") (local {locals}) (call $f))"#
        ))
    };
    for code in [
        forever(""),
        forever("(drop (call $height))"),
        method("(call $result (i32.const 0) (i32.const -1))"),
    ] {
        assert_ends(&code, Kind::OutOfFuel, "out of fuel");
    }
    let grow = forever("(drop (memory.grow (i32.const 1)))");
    let no_key = method("(call $delete (i32.const 0) (i32.const 0))");
    for (code, words) in [
        (grow, "out of memory"),
        (recursion(0), "the stack is full"),
        (recursion(300), "the stack is full"),
        (write("put", 1), "256 writes"),
        (write("put", 10_000), "bytes of written values"),
        (write("emit", 1), "64 events"),
        (write("emit", 10_000), "bytes of results"),
        (no_key, "a key has 1 to"),
    ] {
        assert_ends(&code, Kind::Limit, words);
    }
}

#[test]
fn each_trap_has_its_message() {
    let outside = "outside of its memory";
    let divide = "(drop (i32.div_u (i32.const 1) (local.get $i)))";
    for (body, words) in [
        ("(call $result (i32.const -1) (i32.const 2))", outside),
        ("(drop (i32.load (i32.const 65535)))", outside),
        (divide, "divided by zero"),
        ("unreachable", "aborted"),
    ] {
        assert_ends(&method(body), Kind::Trap, words);
    }
}

#[test]
fn the_calls_of_a_transaction_share_its_limits() {
    let count = "(local.tee $i (i32.add (local.get $i) (i32.const 1)))";
    let body = format!("(loop $again (br_if $again (i32.lt_u {count} (i32.const 800000))))");
    let mut chain = Chain::with(&method(&body));
    let mut error = |calls| {
        chain
            .send(&bob(), vec![call("p", "run", 0, b""); calls])
            .1
            .error
    };
    assert_eq!(error(1), None);
    assert_eq!(error(20).unwrap().kind, Kind::OutOfFuel);
}

#[test]
fn a_module_that_is_too_large_slow_or_strange_is_refused() {
    let text = |items: &str| wat::parse_str(format!("(module {items})")).unwrap();
    let memory = r#"(memory (export "memory") 1)"#;
    let locals = format!("(func (local {}))", "i64 ".repeat(20_000));
    for (code, words) in [
        (b"\0asm\x01\0\0\0\xff".to_vec(), "not a WebAssembly module"),
        (text(""), "does not export its `memory`"),
        (
            text(r#"(memory (export "memory") 60000)"#),
            "bytes of memory",
        ),
        (module("(table 1000000000 funcref)"), "table elements"),
        (module(&locals), "locals"),
        (module("(func $f) (start $f)"), "not a WebAssembly module"),
        (
            module("(func (result i32 i32) (i32.const 1) (i32.const 1))"),
            "not a WebAssembly module",
        ),
        (
            module("(func (drop (v128.const i64x2 0 0)))"),
            "not a WebAssembly module",
        ),
        (
            module(r#"(data (i32.const 65535) "ab")"#),
            "not a WebAssembly module",
        ),
        (
            text(&format!(r#"(import "wasi" "clock" (func)) {memory}"#)),
            "the unknown `clock`",
        ),
    ] {
        let why = Compiled::new(&code).err().expect(words);
        assert!(why.to_string().contains(words), "{words}: {why}");
        let mut chain = Chain::new(9, 0);
        let error = chain
            .send(&alice(), vec![deploy("p", &code)])
            .1
            .error
            .unwrap();
        assert_eq!((error.kind, error.message), (Kind::InvalidCode, why.reason));
        assert!(chain.state.space("p").is_none());
    }
}

proptest::proptest! {
    /// The loop ends by its counter, so only few changes make it burn all fuel.
    #[test]
    fn a_damaged_module_is_refused_or_runs_the_same_twice(changes: [(proptest::sample::Index, u8); 2]) {
        let body = "(loop $again (call $put (i32.const 0) (i32.const 3) (local.get $i) (i32.const 3))
            (br_if $again (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const 9))))";
        let mut code = method(body);
        for (at, byte) in changes {
            *at.get_mut(&mut code) = byte;
        }
        let run = || {
            let mut chain = Chain::new(9, 1);
            let (_, receipt) = chain.send(&alice(), vec![deploy("p", &code), call("p", "run", 0, b"")]);
            (receipt, chain.state.root())
        };
        proptest::prop_assert_eq!(run(), run());
    }
}

/// An interpreter whose stack grows with each instruction ends the process here.
#[test]
fn a_long_loop_of_loads_and_stores_needs_no_stack() {
    let body = "(loop $again (i32.store (i32.const 64) (i32.load (i32.const 64))) (br $again))";
    let (_, receipt) = Chain::with(&method(body)).send(&bob(), vec![call("p", "run", 0, b"")]);
    assert_eq!(
        receipt.error.unwrap().kind,
        ledger::program::receipt::ProgramErrorKind::OutOfFuel
    );
}
