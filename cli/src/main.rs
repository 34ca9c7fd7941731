//! The `tintype` binary.
//!
//! It keeps the system's allocator: with a million accounts, jemalloc commits up to 9 % more
//! transfers and mimalloc no more, but both raise the peak memory, which is what limits a state.

use std::process::ExitCode;

fn main() -> ExitCode {
    cli::main()
}
