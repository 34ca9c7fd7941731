//! Reads the data of protocol 2, which release `a1a4e2f` wrote.
//!
//! Headers, certificates, the tree and all files have today's layout. Parameters, accounts, spaces
//! and records lack their last field, the deposit, and approvals do not expire. Everything is
//! decoded into today's types with a deposit of 0, and encoded back where a hash covers it.
//!
//! The functions for blocks and the genesis take data of any protocol, so that callers need not
//! tell them apart.

mod encoding;
mod entries;
mod replay;

pub use encoding::{
    StoredGenesis, decode_block, decode_transaction, encode_transaction, matches_header,
    transaction_id,
};
pub(super) use entries::place_of_old_key;
pub use replay::{LegacyError, LegacyState};

/// The protocol with which a migrated chain begins. It is fixed, so that hosts with different
/// programs get the same chain id.
const MIGRATED_PROTOCOL: u32 = 6;
/// An encoded deposit of 0.
const NO_DEPOSIT: [u8; 8] = [0; 8];

/// The encoding of a value without the deposit at its end.
fn without_deposit(value: &impl serde::Serialize) -> Vec<u8> {
    let mut bytes = crate::codec::encode(value);
    bytes.truncate(bytes.len() - NO_DEPOSIT.len());
    bytes
}

/// Decodes what [`without_deposit`] has encoded.
fn with_deposit<T: serde::de::DeserializeOwned>(old: &[u8]) -> Result<T, crate::codec::CodecError> {
    crate::codec::decode_unchecked(&[old, &NO_DEPOSIT].concat(), usize::MAX)
}
