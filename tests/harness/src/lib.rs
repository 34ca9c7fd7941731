//! Starts nodes for all tests in Rust: as processes of the `tintype` program, or in the test's own.
//!
//! The caller names the executable, because only cargo's variables in a test's own package tell
//! where the current one is. A command that hangs or cannot start panics.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "failed tests panic and print the nodes' logs"
)]

pub mod fake_node;
#[path = "../../../p2p/tests/loopback/free_ports.rs"]
pub mod free_ports;
#[cfg(feature = "testnet")]
pub mod in_process;
pub mod launcher;
pub mod process;
pub mod program;
#[cfg(feature = "testnet")]
pub mod testnet;
pub mod wait;
