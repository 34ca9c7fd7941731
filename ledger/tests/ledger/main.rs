//! Tests of the ledger's public API with random and pinned values: formats never change, decoders accept exactly what the
//! encoders produce, certificates and roots cannot be forged, and no sequence of transactions violates the invariants of the
//! state.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    reason = "helpers of tests"
)]

mod access;
mod arbitrary;
mod changes;
mod codec;
mod cursor;
mod deposits;
mod forks;
mod formats;
mod generated;
mod machine;
mod pictures;
mod pieces;
mod programs;
mod references;
mod roots;
mod samples;
mod signed;
mod unreadable;
mod upgrades;
mod validator_changes;
mod vectors;
