//! The types and rules that every part of Tintype shares: keys, transactions, blocks, certificates, validator sets, the genesis,
//! the state tree, the state machine and the block log.
//!
//! **Internal**, except for [`light`] and the types that it and `tintype-client` expose.
//!
//! Only `store` does I/O. It is behind the feature `store`; without it this crate has all that a wallet needs: see [`light`].
//! Execution is behind the feature `execute`.

#![cfg_attr(
    not(feature = "execute"),
    allow(dead_code, unused_imports, reason = "execution uses them")
)]

pub mod block;
pub mod certificate;
pub mod codec;
pub mod currency;
#[cfg(feature = "execute")]
pub mod cursor;
pub mod envelope;
pub mod fees;
pub mod genesis;
pub mod hash;
pub mod hash_prefix;
mod hashed_report;
pub mod heights;
pub mod keys;
pub mod light;
pub mod meaning;
pub mod members;
pub mod movement;
pub mod newer;
pub mod outcome;
mod parallel;
pub mod picture;
pub mod program;
pub mod protocol;
#[doc(hidden)]
pub mod random;
pub mod reference;
#[cfg(feature = "schema")]
mod schema;
pub mod scratch;
#[cfg(feature = "store")]
pub mod scratch_folder;
pub mod sha256;
pub mod state;
#[cfg(feature = "store")]
pub mod store;
pub mod test_chain;
#[cfg(feature = "execute")]
#[doc(hidden)]
pub mod test_engine;
pub mod text;
pub mod transaction;
pub mod units;
pub mod untrusted;
pub mod upgrade;
pub mod validator_change;
pub mod validators;

/// The folder `src` of this crate. `tintype program new` writes it into projects, for their tests.
#[cfg(feature = "sources")]
#[doc(hidden)]
pub static SOURCES: include_dir::Dir<'_> = include_dir::include_dir!("$CARGO_MANIFEST_DIR/src");
