//! The parts of a saved proof that `query` and `picture prove` write, and `verify answer` reads.

use crate::{
    failure::{Exit, Failure, Result},
    output::{Output, table::visible},
};
use client::{Client, ProofChecker, TrustPath, light_block};
use ledger::{
    block::{CertifiedHeader, Header},
    certificate::Certificate,
    hash::Address,
    units::Height,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The largest file that `verify answer` reads. This also bounds the steps of a trust path.
pub const SAVED_PROOF_BYTES_MAX: u64 = recovery::files::input::TEXT_BYTES_MAX;

/// The entry that a proof of absence is about.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum AbsentEntry {
    Account { address: Address },
    Space { space: String },
    Record { space: String, key_hex: String },
    Reference { account: Address, reference: String },
}

/// A header with what verifies it offline.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedHeader {
    pub header: Header,
    pub certificate: Certificate,
    pub trust_path: Option<TrustPath>,
}

impl SavedHeader {
    /// `None` if the node has pruned the block, or has joined after it.
    pub fn get(
        checker: &ProofChecker<'_>,
        client: &Client,
        height: Height,
    ) -> Result<Option<Self>> {
        let block = match light_block(client, &height.to_string()) {
            Err(error) if ["pruned", "not_found"].contains(&&*error.code) => return Ok(None),
            found => found?,
        };
        if block.header.height != height {
            return Err(checker
                .invalid_answer("it is another block than requested")
                .into());
        }
        let mut saved = Self {
            header: block.header,
            certificate: block.certificate,
            trust_path: None,
        };
        saved.trust_path = match checker.trust_path(saved.certified()) {
            // A header on the way is pruned.
            Err(error) if error.code == "unverified" => return Ok(None),
            found => Some(found?),
        };
        Ok(Some(saved))
    }

    pub fn certified(&self) -> CertifiedHeader {
        CertifiedHeader {
            header: self.header.clone(),
            certificate: self.certificate.clone(),
        }
    }
}

/// The error in a proof of absence. Its words are fixed, so that nobody can change them unnoticed.
pub fn absence_failure() -> Failure {
    let message = "the entry in the field absent does not exist (proven)";
    Failure::new(Exit::Refused, "not_found", message)
        .help("check this proof with tintype verify answer")
}

/// Removes the names and the node's words from the document of an entry.
pub fn remove_unproven(document: &mut Value) {
    if let Some(fields) = document.as_object_mut() {
        fields.retain(|name, _| !["name", "node_says"].contains(&&**name));
    }
    let validators = document.get_mut("validators").and_then(Value::as_array_mut);
    validators.into_iter().flatten().for_each(remove_unproven);
}

/// The header that an answer rests on, unverified. An answer about the genesis state has none.
pub fn header_in(document: &Value) -> Option<CertifiedHeader> {
    let parts = [document, &document["block"], &document["record"]];
    parts.into_iter().find_map(|part| {
        Some(CertifiedHeader {
            header: Deserialize::deserialize(&part["header"]).ok()?,
            certificate: Deserialize::deserialize(&part["certificate"]).ok()?,
        })
    })
}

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
