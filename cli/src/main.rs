//! The `tintype` binary.
//!
//! It keeps the system's allocator: mimalloc and jemalloc update the state tree 5 to 25 % faster,
//! but a node with mimalloc took twice the memory, which is what limits a state.

use std::process::ExitCode;

fn main() -> ExitCode {
    cli::main()
}
