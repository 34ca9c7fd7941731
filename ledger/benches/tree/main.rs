//! Benchmark of the state tree.
//!
//! Run it with `cargo bench -p tintype-ledger --bench tree`. `ENTRIES` (10000,100000,1000000,10000000) sets the sizes, `BATCH`
//! (10000) the updates in a batch, and `ROUNDS` (5) the rounds of 60 batches. `CASE` (`held`, `roots8`, `cold`) runs only one case. Each
//! size runs in its own process, so that none inherits the heap of another. `TINTYPE_BENCH_OUT` names a file to which each
//! measurement is appended as a line of JSON. `jmt.rs` and `nomt.rs` measure other trees in the same way.

#![allow(
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::cast_possible_truncation,
    reason = "a benchmark"
)]

mod cold;
mod measure;
mod other_operations;
mod out;
mod report;
mod workload;

fn main() {
    out::each_size("10000,100000,1000000,10000000", |entries| {
        if std::env::var("CASE").is_ok_and(|case| case == "cold") {
            return cold::apply(entries).unwrap_or_else(|error| panic!("{error}"));
        }
        measure::apply(entries);
        if std::env::var("CASE").is_err() {
            other_operations::measure(entries);
        }
    });
}
