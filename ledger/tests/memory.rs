//! What programs take of the host's memory, and what happens if it has none left. These tests are a
//! program of their own, since they replace the allocator.

#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests")]

#[allow(dead_code, reason = "shared with the other tests")]
#[path = "ledger/programs/chain.rs"]
mod chain;

use chain::{Chain, TIME, alice, call, deploy, method, module};
use ledger::program::vm::{Compiled, trial};
use std::{
    alloc::{GlobalAlloc, Layout, System},
    env,
    process::{Command, Output},
    sync::atomic::{AtomicIsize, AtomicUsize, Ordering::Relaxed},
};

/// Smaller allocations never fail here. There are thousands, and each would take a process.
const REFUSED_BYTES_MIN: usize = 1 << 10;
/// Tells a child which allocation fails, and whether in a trial.
const ORDER: &str = "TINTYPE_TEST_REFUSE";

static ALLOCATED: AtomicUsize = AtomicUsize::new(0);
static PEAK: AtomicUsize = AtomicUsize::new(0);
/// The allocation that finds zero here fails.
static UNTIL_REFUSAL: AtomicIsize = AtomicIsize::new(-1);

struct Scarce;

#[global_allocator]
static SCARCE: Scarce = Scarce;

#[allow(unsafe_code, reason = "only an allocator can refuse an allocation")]
// SAFETY: every call is passed on to the system's allocator, or fails as the trait allows.
unsafe impl GlobalAlloc for Scarce {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() >= REFUSED_BYTES_MIN && UNTIL_REFUSAL.fetch_sub(1, Relaxed) == 0 {
            return std::ptr::null_mut();
        }
        let before = ALLOCATED.fetch_add(layout.size(), Relaxed);
        PEAK.fetch_max(before + layout.size(), Relaxed);
        // SAFETY: as the caller promises.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        ALLOCATED.fetch_sub(layout.size(), Relaxed);
        // SAFETY: as the caller promises.
        unsafe { System.dealloc(at, layout) }
    }
}

/// Deploys and calls a module that needs every kind of memory, and prints what came of it.
#[allow(clippy::print_stdout, reason = "the parent reads it")]
fn run_as_child(order: &str) {
    let (place, number) = order.split_once(' ').unwrap();
    let types: String = (0..32)
        .map(|n| format!("(type (func (param {})))", "i64 ".repeat(n)))
        .collect();
    let code = module(&format!(
        r#"{types} (table 1000 funcref)
        (func $deep (param $n i32) (local i64 i64 i64 i64)
            (if (local.get $n) (then (call $deep (i32.sub (local.get $n) (i32.const 1))))))
        (func (export "run")
            (drop (memory.grow (i32.const 3)))
            (drop (table.grow (ref.null func) (i32.const 2000)))
            (call $deep (i32.const 100))
            {})"#,
        "(drop (call $height))".repeat(100)
    ));
    let chain = Chain::new(9, 0);
    let operations = vec![deploy("p", &code), call("p", "run", 0, b"")];
    let sent = [chain.sign(&alice(), 0, operations)];
    let run = || match place {
        "block" => Ok(chain.execute(&sent).receipts.pop()),
        _ => trial(|| chain.state.preview(&sent[0], TIME).unwrap().receipt),
    };
    let expected = run();
    assert_eq!(expected.clone().unwrap().unwrap().error, None);
    Compiled::forget_all();
    UNTIL_REFUSAL.store(number.parse().unwrap(), Relaxed);
    let found = run();
    let has_refused = UNTIL_REFUSAL.swap(-1, Relaxed) < 0;
    assert!(found.is_err() || found == expected, "{found:?}");
    assert_eq!(run(), expected);
    println!("refused: {has_refused}, busy: {}", found.is_err());
}

/// Refuses each allocation in turn. Returns the children in which one was refused.
fn refuse_each(place: &str) -> Vec<Output> {
    // An abort may leave a core file.
    let folder = tempfile::tempdir().unwrap();
    let child = |number: usize| {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--nocapture", "a_failed_allocation_is_never_a_result"]);
        command.env(ORDER, format!("{place} {number}"));
        let output = command.current_dir(&folder).output().unwrap();
        let is_orderly = matches!(output.status.code(), Some(0 | 1));
        let has_aborted = says(&output, "memory allocation of");
        assert!(is_orderly || has_aborted, "{place} {number}: {output:?}");
        output
    };
    let children = (0..).map(child);
    let refused = children.take_while(|output| !says(output, "refused: false"));
    refused.collect()
}

fn says(output: &Output, words: &str) -> bool {
    let texts = [&output.stdout, &output.stderr];
    texts
        .iter()
        .any(|text| String::from_utf8_lossy(text).contains(words))
}

#[test]
fn a_failed_allocation_is_never_a_result() {
    if let Ok(order) = env::var(ORDER) {
        return run_as_child(&order);
    }
    let (blocks, trials) = (refuse_each("block"), refuse_each("trial"));
    let count = |all: &[Output], words| all.iter().filter(|output| says(output, words)).count();
    let ending = "too little free memory to run a program";
    let (ended, busy) = (count(&blocks, ending), count(&trials, "busy: true"));
    // Two memories and two tables are made, and one of each grows. So do the code and the stack.
    assert!(ended >= 8 && count(&blocks, "panicked") > 0, "{ended}");
    assert!(blocks.iter().all(|output| !output.status.success()));
    // A trial also asks for room before it begins.
    assert_eq!((busy, count(&trials, ending)), (ended + 1, 0));
}

/// Repeats a text just more than 2^16 times, so that the lists for it have doubled.
fn times(text: &str) -> String {
    text.repeat(66_000)
}

fn chain_of(instructions: &str) -> Vec<u8> {
    method(&format!(
        "local.get $i {} local.set $i",
        times(instructions)
    ))
}

/// The modules that take most memory for their size.
fn greedy_modules() -> Vec<(&'static str, Vec<u8>)> {
    let exports: String = (0..8_000)
        .map(|n| format!(r#"(export "{n:x}" (func 0))"#))
        .collect();
    let table = format!("block local.get $i br_table {} end", times("0 "));
    vec![
        ("loops", method(&(times("loop ") + &times("end ")))),
        ("branches", method(&table)),
        ("instructions", chain_of("i32.clz ")),
        ("growing", chain_of("memory.grow ")),
        (
            "conversions",
            chain_of("f32.reinterpret_i32 f32.neg i32.trunc_f32_u "),
        ),
        ("elements", module(&format!("(elem func {})", times("0 ")))),
        ("exports", module(&exports)),
        ("empty", module("")),
    ]
}

/// The bytes that the dry run of a deployment needs for a moment, and those that stay.
fn dry_run(chain: &Chain, code: &[u8]) -> (usize, usize) {
    let sent = chain.sign(&alice(), 0, vec![deploy("p", code)]);
    let before = ALLOCATED.load(Relaxed);
    PEAK.store(before, Relaxed);
    let receipt = chain.state.preview(&sent, TIME).unwrap().receipt;
    assert_eq!(receipt.unwrap().error, None);
    let more = |now: &AtomicUsize| now.load(Relaxed).saturating_sub(before);
    (more(&PEAK), more(&ALLOCATED))
}

#[test]
fn dry_runs_keep_at_most_64_mib_and_need_less_than_a_trial_asks_for() {
    let chain = Chain::new(9, 0);
    let before = ALLOCATED.load(Relaxed);
    for (name, code) in greedy_modules() {
        let (needed, kept) = dry_run(&chain, &code);
        assert!(needed < 48 << 20, "{name}: {needed} bytes for a moment");
        let counted_by_cache = (64 << 10) + 20 * code.len();
        assert!(kept < counted_by_cache, "{name}: {kept} bytes stay");
    }
    // Together these would take 76 MiB.
    let code = chain_of("memory.grow ");
    for number in 0..50 {
        let custom_section = [0, 2, 0, number];
        dry_run(&chain, &[&code[..], &custom_section].concat());
    }
    let kept = ALLOCATED.load(Relaxed) - before;
    assert!(kept < 64 << 20, "{kept} bytes stay");
}
