//! Completes a proof that `query` or `picture prove` saves.

use crate::{
    failure::Result,
    output::{Output, table::visible},
};
use client::{ProofChecker, saved_proof::header_in};
use serde_json::{Value, json};

/// The largest file that `verify answer` reads. This also bounds the steps of a trust path.
pub const SAVED_PROOF_BYTES_MAX: u64 = recovery::files::input::TEXT_BYTES_MAX;

/// Adds the field `trust_path` to an answer with a proof.
///
/// # Errors
/// If the node does not supply the path of an answer that was verified from the genesis. For any
/// other answer, the user has chosen to do without the genesis, and gets a warning.
pub fn add_trust_path(
    out: Output,
    checker: &ProofChecker<'_>,
    document: &mut Value,
    is_verified_from_genesis: bool,
) -> Result {
    let path = header_in(document).map(|header| checker.trust_path(header));
    document["trust_path"] = match path.transpose() {
        Ok(path) => json!(path),
        Err(error) if is_verified_from_genesis => return Err(error.into()),
        Err(error) => {
            out.note(&format!(
                "warning: `verify answer` will need --trust, because the proof does not start at the genesis: {}",
                visible(&error.message)
            ));
            Value::Null
        }
    };
    if document.to_string().len() as u64 >= SAVED_PROOF_BYTES_MAX {
        out.note(&format!(
            "warning: the proof is larger than the {} MiB that `verify answer` reads",
            SAVED_PROOF_BYTES_MAX >> 20
        ));
    }
    Ok(())
}
