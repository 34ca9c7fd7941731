//! Verifiable snapshots of the ledger's state, on disk and between peers.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.
//!
//! A snapshot consists of a *manifest* (a certified header, the validator set, and the upper part of the state tree)
//! and *chunks* (the subtrees below it). The state's content alone determines them, so all nodes produce the same
//! chunks with the same ids.
//!
//! | module | contents | I/O |
//! |---|---|---|
//! | [`manifest`] | what a snapshot consists of, and how it is verified | none |
//! | [`chunk`] | the encoding of a subtree | none |
//! | [`compare`] | the differences between two snapshots | none |
//! | [`state_diff`] | the differences between two states on remote nodes | through the caller |
//! | [`archive`] | a snapshot in a single file | through the caller |
//! | [`scope`] | which part of a state a node needs | none |
//! | [`sync`] | the state machine that fetches a snapshot from peers | none |
//! | [`store`] | the chunk store, its writer, and retention | disk |
//!
//! This crate does not talk to peers (`p2p` does). It does not decide when to take a snapshot or what to do after a
//! sync (`node` does).

#![cfg_attr(
    test,
    allow(clippy::cast_possible_truncation, reason = "small numbers in tests")
)]

pub mod archive;
pub mod chunk;
pub mod compare;
pub mod manifest;
pub mod scope;
pub mod state_diff;
pub mod store;
pub mod sync;

#[cfg(test)]
mod fixtures;
