//! The types and rules that every part of Tintype shares: keys, transactions, blocks, certificates, validator sets, the genesis,
//! the state tree, the state machine and the block log.
//!
//! Only `store` does I/O. It is behind the feature `store`; without it this crate has all that a wallet needs: see [`light`].

pub mod block;
pub mod certificate;
pub mod codec;
pub mod envelope;
pub mod fees;
pub mod genesis;
pub mod hash;
pub mod hash_prefix;
pub mod keys;
pub mod light;
pub mod newer;
pub mod outcome;
pub mod picture;
pub mod program;
pub mod protocol;
pub mod state;
#[cfg(feature = "store")]
pub mod store;
pub mod test_chain;
pub mod text;
pub mod transaction;
pub mod units;
pub mod untrusted;
pub mod upgrade;
pub mod validator_change;
pub mod validators;
