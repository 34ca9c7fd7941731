//! The parts of a saved proof that are no documents of the API.

use crate::{Client, Error, ErrorKind, ProofChecker, Result, TrustPath, light_block};
use ledger::{
    block::{CertifiedHeader, Header},
    certificate::Certificate,
    hash::Address,
    units::Height,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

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
            return Err(checker.invalid_answer("it is another block than requested"));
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
pub fn absence_error() -> Error {
    let message = "the entry in the field absent does not exist (proven)";
    Error::new(ErrorKind::Refused, "not_found", message)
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
