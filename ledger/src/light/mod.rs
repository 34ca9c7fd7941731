//! A light client: verifies what a node says without trusting the node. A library without I/O, for wallets, joining nodes and the
//! command line.
//!
//! ```text
//! genesis, or HEIGHT:HASH ──► TrustedHeader ── verify(LightBlock), or follow() from far ──► TrustedHeader
//!                                                                                           │ state()
//!                           Verified<Option<Account>> ◄── account(address, Proof) ◄── VerifiedState
//! ```
//! - [`TrustedHeader`]: a verified header with the validators who voted on it. The first one is the genesis, or a block whose
//!   hash comes from a trusted source.
//! - [`LightBlock`]: an unverified header with its certificate and its validators. [`TrustedHeader::verify`] verifies it.
//! - [`follow`]: verifies a header far ahead with as few headers in between as possible. A closure fetches them.
//! - [`TrustRoot`]: verifies any header, also one before the trusted block or of a predecessor.
//! - [`VerifiedState`]: the verified root of a state. Together with proofs it gives [`Verified`] answers.
//!
//! Everything here is a function of its arguments: nothing is fetched, and no clock is read. It does not need the feature `store` of
//! `tintype-ledger`. `examples/verify_query.rs` checks an answer of the HTTP API offline.
//!
//! # Trust
//! - The genesis, or the hash of one header, comes from a trusted source.
//! - Of the validators whose signatures a step counts, those with less than a third of the power are faulty, *as long as they can
//!   be held to account*: see [`follow`] for the trusting period.
//! - SHA-256 and Ed25519 are secure.
//!
//! An answer is true for the height that it names. No proof can show that this height is the newest: ask for a certain height, or
//! look at [`VerifiedState::time`].

mod answer;
mod checkpoint;
mod client;
mod follow;
mod header;
mod picture;
mod trusted;

#[cfg(test)]
mod tests;

pub use answer::{
    AnswerError, PROOF_BYTES_MAX, RecordsPage, Verified, VerifiedState, read_records, records_range,
};
pub use checkpoint::{Checkpoint, ParseCheckpointError};
pub use client::{HeaderPath, TrustRoot};
pub use follow::{
    CLOCK_DRIFT_MS_MAX, Clock, FollowError, FollowReport, TRUSTING_PERIOD_MS, follow,
    follow_across_gaps,
};
pub use header::{LightError, verify_alone, verify_skipping};
pub use picture::{PICTURE_RECORD_BYTES_MAX, PictureError, PictureRecord, VerifiedPicture};
pub use trusted::{LIGHT_BLOCK_BYTES_MAX, LightBlock, TrustedHeader};
