//! Benchmark of the slowest blocks that programs can make: each is full of one kind of work, and is
//! executed without compiled code at hand. The best of five runs counts.
//!
//! Run it with `cargo bench -p tintype-ledger --bench programs`. `TINTYPE_BENCH_OUT` works as in the
//! benchmark of the tree.

#![allow(
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    dead_code,
    reason = "a benchmark, which shares files with others"
)]

use chain::{Chain, alice, bob, call, deploy, method, module};
use ledger::{
    program::{
        limits::{BLOCK_FUEL_MAX, CODE_BYTES_MAX},
        vm::Compiled,
    },
    state::Execution,
    transaction::Operation,
};
use std::time::Instant;

#[path = "../tests/ledger/programs/chain.rs"]
mod chain;
#[path = "tree/out.rs"]
mod out;

/// The most fuel of a valid block: its last transaction may burn all it has, and call new code.
const FUEL_MAX: u64 = BLOCK_FUEL_MAX + 21_000_000;
/// A block with less fuel has met another limit.
const SCALE_MAX: f64 = FUEL_MAX as f64 / BLOCK_FUEL_MAX as f64;
const RUNS: usize = 5;
const NEXT: &str = "(local.set $i (i32.add (local.get $i) (i32.const 1)))";

/// An endless loop with so many copies of its body that the loop itself does not count.
fn forever(items: &str, before: &str, body: &str) -> Vec<u8> {
    let body = format!("{body} ").repeat(64);
    module(&format!(
        r#"{items} (func (export "run") (local $i i32) (local $x f64) {before} (loop $again {body} (br $again)))"#
    ))
}

/// Loops that use up the fuel of a transaction, each with one instruction or function of the host.
fn loops() -> Vec<(String, Vec<u8>)> {
    let table = "(table 10000 funcref) (elem (i32.const 0) $f) (func $f)";
    let get = format!(
        "{NEXT} (i32.store (i32.const 0) (local.get $i)) (drop (call $get (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 4)))"
    );
    let cases = [
        ("empty loops", "loop end"),
        (
            "divisions",
            "(local.set $i (i32.wrap_i64 (i64.div_u (i64.const -1) (i64.extend_i32_u (i32.or (local.get $i) (i32.const 3))))))",
        ),
        ("calls", "(call $f)"),
        ("indirect calls", "(call_indirect (local.get $i))"),
        (
            "copies",
            "(memory.copy (i32.const 1) (i32.const 0) (i32.const 65000))",
        ),
        (
            "short copies",
            "(memory.copy (i32.const 1) (i32.const 0) (i32.const 15))",
        ),
        (
            "copies of tables",
            "(table.copy (i32.const 1) (i32.const 0) (i32.const 9999))",
        ),
        ("growing by nothing", "(drop (memory.grow (local.get $i)))"),
        (
            "growing tables by nothing",
            "(drop (table.grow (ref.null func) (local.get $i)))",
        ),
        ("the host's functions", "(call $address (i32.const 0))"),
        ("reads", &get),
    ];
    let mut all: Vec<_> = cases
        .map(|(name, body)| (name.into(), forever(table, "", body)))
        .into();
    for locals in [30, 1_000, 10_000] {
        let wide = format!(
            r#"(data "{}") (func $f (local {}))"#,
            "x".repeat(locals),
            "i64 ".repeat(locals)
        );
        all.push((
            format!("calls with {locals} locals"),
            forever(&wide, "", "(call $f)"),
        ));
    }
    for (name, step) in [
        ("products", "f64.const 1.0000001 f64.mul"),
        ("quotients", "f64.const 1.0000001 f64.div"),
        ("sums", "f64.const 0x1p-1070 f64.add"),
        ("roots", "drop local.get $x f64.sqrt"),
        ("rounding", "f64.nearest"),
        ("conversions", "f32.demote_f64 f64.promote_f32"),
        ("minima", "local.get $x f64.min"),
    ] {
        let tiny = "(local.set $x (f64.const 0x1p-1060))";
        let body = format!("local.get $x {} drop", format!("{step} ").repeat(16));
        all.push((
            format!("subnormal floats: {name}"),
            forever("", tiny, &body),
        ));
    }
    all.push(("loads that miss the cache".into(), scattered_loads()));
    all.push(("branches that nobody can predict".into(), random_branches()));
    all
}

/// Each line of the largest memory holds the address of another one, in one long cycle.
fn scattered_loads() -> Vec<u8> {
    let next = "(i32.and (i32.add (i32.mul (local.get $i) (i32.const 1229)) (i32.const 22464)) (i32.const 0x1fffff))";
    let link = format!(
        "(drop (memory.grow (i32.const 31))) (loop $link (i32.store (local.get $i) (local.tee $i {next})) (br_if $link (local.get $i)))"
    );
    forever(
        "",
        &link,
        &format!("local.get $i {} local.set $i", "i32.load ".repeat(16)),
    )
}

fn random_branches() -> Vec<u8> {
    let random =
        "(i32.shr_u (local.tee $i (i32.mul (local.get $i) (i32.const 747796405))) (i32.const 30))";
    let body =
        format!("block block block block {random} br_table 0 1 2 3 end br 2 end br 1 end br 0 end");
    forever("", NEXT, &body)
}

/// Calls that end soon, so that a block has many.
fn short_calls() -> Vec<(&'static str, Vec<u8>)> {
    let pay = "(i32.store (i32.const 8) (local.get $i)) (call $pay (i32.const 0) (i64.const 0))";
    let payments = format!(
        "(drop (call $arguments)) (call $take (i32.const 0)) (loop $again {NEXT} {pay} (br_if $again (i32.lt_u (local.get $i) (i32.const 250))))"
    );
    vec![
        ("empty calls", method("")),
        (
            "large memories",
            method("(drop (memory.grow (i32.const 31)))"),
        ),
        ("payments", method(&payments)),
    ]
}

/// Modules of almost the largest size. `salt` makes their hashes differ.
fn large_modules(salt: u64) -> Vec<(&'static str, Vec<u8>)> {
    let room = CODE_BYTES_MAX - 2000;
    let with = |items: &str| module(&format!(r#"(func (export "run")) (data "{salt}") {items}"#));
    let function = |body: &str| with(&format!("(func (param i32) (local i32) {body})"));
    let nested = |open: &str, bytes| open.repeat(room / bytes) + &"end ".repeat(room / bytes);
    let deep = |then: &str, bytes| {
        let count = room / bytes;
        [
            "local.get 0 ".repeat(count),
            then.repeat(count),
            "drop ".repeat(count),
        ]
        .concat()
    };
    vec![
        ("nested blocks", function(&nested("block ", 3))),
        ("nested conditions", function(&nested("local.get 0 if ", 5))),
        (
            "a table of branches",
            function(&format!("local.get 0 br_table {}", "0 ".repeat(131_000))),
        ),
        (
            "many operands, and blocks",
            function(&deep("block end ", 12)),
        ),
        (
            "many operands, and locals",
            function(&deep("local.get 0 local.set 1 ", 14)),
        ),
        (
            "many functions",
            with(&format!("(func {})", "nop ".repeat(40)).repeat(room / 45)),
        ),
    ]
}

/// Fills a block with the transactions for 0, 1, 2 and so on, and times its execution.
fn measure(name: &str, chain: &Chain, operation: impl Fn(u64) -> Operation) {
    let (mut execution, mut block) = (Execution::new(&chain.state), Vec::new());
    for at in 0.. {
        let transaction = chain.sign(&bob(), at, vec![operation(at)]);
        if !execution.has_room_for_programs()
            || transaction.encoded_bytes() > execution.bytes_left()
        {
            break;
        }
        execution.apply(&transaction).unwrap();
        block.push(transaction);
    }
    let (fuel, receipts) = (execution.fuel(), execution.finish().receipts);
    let run = |_| {
        Compiled::forget_all();
        let started = Instant::now();
        chain.execute(&block);
        started.elapsed()
    };
    let ms = (0..RUNS).map(run).min().unwrap().as_secs_f64() * 1e3;
    let scaled = ms * (FUEL_MAX as f64 / fuel as f64).min(SCALE_MAX);
    let (count, end) = (
        block.len(),
        receipts[0].error.as_ref().map_or("applied", |e| &e.message),
    );
    println!(
        "{name:<40} {ms:>7.1} ms, {scaled:>5.0} at most, {count:>5} transactions {fuel:>9} fuel  {end}"
    );
    out::append(
        &serde_json::json!({"case": name, "ms": ms, "scaled_ms": scaled, "transactions": count, "fuel": fuel})
            .to_string(),
    );
}

fn main() {
    let short = short_calls()
        .into_iter()
        .map(|(name, code)| (name.into(), code));
    for (name, code) in loops().into_iter().chain(short) {
        let mut chain = Chain::new(9, 0);
        match chain.send(&alice(), vec![deploy("p", &code)]).1.error {
            Some(error) => panic!("{name} is refused: {error}"),
            None => measure(&name, &chain, |at| call("p", "run", 0, &at.to_le_bytes())),
        }
    }
    let mut chain = Chain::new(9, 0);
    for at in 0..100 {
        let code = module(&format!(r#"(func (export "run")) (data "{at}")"#));
        chain.send(&alice(), vec![deploy(&format!("p{at}"), &code)]);
    }
    measure("more programs than the cache has", &chain, |at| {
        call(&format!("p{}", at % 100), "missing", 0, b"")
    });
    let unfit = r#"(module (memory (export "memory") 32) (table 10000 funcref) (data (i32.const -1) "ab"))"#;
    measure("deploying what cannot start", &chain, |_| {
        deploy("q", &wat::parse_str(unfit).unwrap())
    });
    let salted: Vec<_> = (0..8).map(large_modules).collect();
    for (kind, (name, _)) in salted[0].iter().enumerate() {
        let code = |at: u64| &salted[usize::try_from(at % 8).unwrap()][kind].1;
        let mut chain = Chain::new(9, 0);
        measure(&format!("deploying {name}"), &chain, |at| {
            deploy(&format!("p{at}"), code(at))
        });
        for at in 0..8 {
            chain.send(&alice(), vec![deploy(&format!("p{at}"), code(at))]);
        }
        measure(&format!("calling {name}"), &chain, |at| {
            call(&format!("p{}", at % 8), "run", 0, b"")
        });
    }
}
