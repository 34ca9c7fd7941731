//! The `tintype` binary.
//!
//! It keeps the system's allocator: mimalloc and jemalloc update the state tree faster, but take
//! more memory, which is what limits a state (docs/benchmarks.md).

use std::process::ExitCode;

fn main() -> ExitCode {
    cli::main()
}
