//! Verifies a saved answer offline, with the genesis or a trusted block. `docs/internals/formats.md`
//! specifies the file under "A saved proof".
//!
//! The check for each kind of answer returns the fields that it has verified. An entry's fields are
//! decoded from its proof, and never copied from the file. Whatever else the file contains is
//! reported as not proven.

mod advice;
mod block;
mod document;
mod node_words;
mod parts;
mod proven;
mod state;
mod transaction;

pub use parts::{AbsentEntry, SavedHeader, absence_error, header_in, remove_unproven};
pub use proven::{BlockContent, ProvenTransaction, merged, with_receipt_fields};

use crate::{Error, ProofChecker, Result, TrustPath};
use advice::{ROUNDED, incomplete, with_advice};
use api_types::json_input::{QUOTE_BYTES_MAX, shortened};
use document::{Mismatch, mismatches, read, unreadable};
use ledger::{
    block::Header,
    genesis::Genesis,
    hash::{BlockHash, StateRoot},
    light::Checkpoint,
    transaction::Operation,
    units::{Height, TimestampMs},
};
use serde::Serialize;
use serde_json::{Value, json};
use std::cmp::Reverse;

const OLD_KEYS_ASSUMPTION: &str = "no keys with a third of the voting power, at any height since the \
    genesis, have signed a false chain, even after they were retired. To do without this assumption, \
    pass --trust with the hash of this block from a source that you trust";

/// The unproven fields of the HTTP API and of releases up to 0.1.7, besides those that each kind of
/// answer names, and the evidence that a trusted block makes unnecessary.
const EXPECTED_UNPROVEN: [&str; 13] = [
    "applied_in",
    "certificate",
    "failed_operation",
    "fee",
    "first",
    "help",
    "message",
    "movements",
    "node_says",
    "pictures",
    "repeated",
    "trust_path",
    "verified",
];

/// What a saved proof is verified with. It must come from a source that you trust.
#[derive(Clone, Debug)]
pub enum AnswerTrust {
    /// The genesis that was in use when the proof was saved.
    Genesis(Box<Genesis>),
    /// The block of the answer's own header.
    Block(Checkpoint),
}

/// A file's content, and what it is verified with.
#[derive(Clone, Copy)]
struct SavedAnswer<'a> {
    document: &'a Value,
    /// The field of the file that contains `document`, unless that is the whole file.
    field: Option<&'static str>,
    checker: &'a ProofChecker<'a>,
    /// `None` with a trusted block, which needs no certificate.
    genesis: Option<&'a Genesis>,
}

struct CheckedAnswer {
    about: String,
    height: Height,
    state_root: StateRoot,
    /// `None` for the genesis state.
    header: Option<Header>,
    /// The verified fields that the answer is about.
    proven: Value,
    /// The other verified fields, such as the proof itself, and those that the file has in another form.
    evidence: Value,
    /// The unproven fields that the report names without their path, if the file has them.
    not_proven: &'static [&'static str],
    /// The operations of a transaction.
    operations: Vec<Operation>,
}

/// What a saved proof shows. It serializes to the document of `tintype verify answer --json`.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct VerifiedAnswer {
    pub about: String,
    pub height: Height,
    pub state_root: StateRoot,
    /// `None` for the genesis state, like `time`.
    pub block_hash: Option<BlockHash>,
    pub time: Option<TimestampMs>,
    /// Always true, because anything else is an error.
    pub verified: bool,
    /// What the proof covers, such as the balance of an account. Rely only on this, not on the file.
    pub proven: Value,
    /// The fields that no proof covers. The node may have sent anything there.
    pub not_proven: Vec<String>,
    /// What must be true of old keys. `None` if the result rests on no signature.
    pub assumption: Option<&'static str>,
    /// The fields in `not_proven` that no release writes. They may mislead a reader of the file.
    #[serde(skip)]
    pub unknown_fields: Vec<String>,
    /// The operations, if the answer is about a transaction.
    #[serde(skip)]
    pub operations: Vec<Operation>,
}

/// Verifies what `tintype query --proof --json`, `tintype picture prove --json` or a client has
/// saved, without any node.
///
/// # Errors
/// `verification_failed` if the answer is false, and `unverified` if its proof is incomplete or
/// needs another genesis. `bad_answer` if the text is no saved proof.
pub fn verify_answer(text: &str, trust: &AnswerTrust) -> Result<VerifiedAnswer> {
    let (mut checker, genesis) = match trust {
        AnswerTrust::Genesis(genesis) => (
            ProofChecker::offline(Genesis::clone(genesis)),
            Some(&**genesis),
        ),
        AnswerTrust::Block(block) => (ProofChecker::offline_with_block(*block), None),
    };
    let document = document::parse(text)?;
    let path: Option<TrustPath> =
        read(&document["trust_path"]).map_err(|error| with_advice(error, &document, None, None))?;
    let path_chain = path.as_ref().map(|path| path.chain_id);
    let path = path.filter(|_| path_chain == genesis.map(Genesis::chain_id));
    if let Some(path) = &path {
        checker = checker.with_trust_path(path.clone());
    }
    let saved = SavedAnswer {
        document: &document,
        field: None,
        checker: &checker,
        genesis,
    };
    let advise = |error| with_advice(error, &document, genesis, path_chain);
    let mut checked = saved.check().map_err(advise)?;
    let rests_on_keys = genesis.is_some() && checked.header.is_some();
    checked.evidence["trust_path"] = json!(path.filter(|_| rests_on_keys));
    let not_proven = checked.unproven_fields(&document)?;
    let is_expected =
        |name: &str| checked.not_proven.contains(&name) || EXPECTED_UNPROVEN.contains(&name);
    let unknown = not_proven
        .iter()
        .filter(|path| !path.split('.').any(is_expected));
    let short = |path: &String| shortened(path, QUOTE_BYTES_MAX).into_owned();
    Ok(VerifiedAnswer {
        unknown_fields: unknown.map(short).collect(),
        about: checked.about,
        height: checked.height,
        state_root: checked.state_root,
        block_hash: checked.header.as_ref().map(Header::hash),
        time: checked.header.map(|header| header.time),
        verified: true,
        proven: checked.proven,
        not_proven: not_proven.iter().map(short).collect(),
        assumption: rests_on_keys.then_some(OLD_KEYS_ASSUMPTION),
        operations: checked.operations,
    })
}

impl SavedAnswer<'_> {
    fn check(&self) -> Result<CheckedAnswer> {
        let has = |field: &str| self.document.get(field).is_some();
        // A forged payment must not pass because the file also contains a true block.
        let kinds = [
            "operations",
            "transactions",
            "balance",
            "key_hex",
            "owner",
            "operations_hash",
            "absent",
            "validators",
            "parameters",
            "waited_with",
        ];
        if kinds.into_iter().filter(|field| has(field)).count() > 1 {
            return Err(unreadable("it mixes several types of answer"));
        }
        if has("waited_with") {
            self.waiting()
        } else if has("transactions") {
            self.block()
        } else if has("balance") {
            self.account()
        } else if has("key_hex") {
            self.record()
        } else if has("owner") {
            self.space()
        } else if has("validators") {
            self.validators()
        } else if has("parameters") {
            self.parameters()
        } else if has("operations_hash") {
            self.reference()
        } else if has("absent") {
            self.absence()
        } else if has("error") {
            Err(unreadable(
                "it is an error that does not name an absent entry",
            ))
        } else if has("status") && has("id") {
            self.transaction()
        } else {
            Err(unreadable("unknown type of answer"))
        }
    }

    /// A field without which the answer cannot be verified.
    fn evidence(&self, name: &str) -> Result<&Value> {
        let value = self.document.get(name).filter(|value| !value.is_null());
        value.ok_or_else(|| incomplete(name))
    }

    /// An answer within this one, on which it rests.
    fn part(&self, name: &'static str) -> Result<SavedAnswer<'_>> {
        Ok(SavedAnswer {
            document: self.evidence(name)?,
            field: Some(name),
            ..*self
        })
    }

    fn invalid(&self, why: &str) -> Error {
        self.checker.invalid_answer(why)
    }

    /// Fails if the file contradicts one of the fields in `proven`, and names that field.
    fn require(&self, proven: &Value) -> Result {
        let all = mismatches(self.document, proven)?;
        let worst = all.into_iter().min_by_key(|(_, one)| Reverse(*one));
        let Some((path, mismatch)) = worst.filter(|(_, one)| *one != Mismatch::Unknown) else {
            return Ok(());
        };
        let mut error = self.differs(&path);
        if mismatch == Mismatch::Rounded {
            error.code = ROUNDED.into();
        }
        Err(error)
    }

    fn differs(&self, path: &str) -> Error {
        let part = self.field.map(|field| format!("{field}."));
        let part = part.unwrap_or_default();
        self.invalid(&format!(
            "its field `{part}{path}` does not match its proof"
        ))
    }
}

impl CheckedAnswer {
    fn verified_fields(&self) -> Value {
        let of_any_answer = json!({"verified": true, "node_says": {}});
        let parts = [&of_any_answer, &self.proven, &self.evidence];
        parts
            .into_iter()
            .filter_map(Value::as_object)
            .flat_map(Clone::clone)
            .collect()
    }

    fn unproven_fields(&self, document: &Value) -> Result<Vec<String>> {
        let mut paths = mismatches(document, &self.verified_fields())?;
        let mut names = Vec::new();
        for &name in self.not_proven {
            let before = paths.len();
            paths.retain(|path, _| path.rsplit('.').next() != Some(name));
            if paths.len() < before {
                names.push(name.to_owned());
            }
        }
        names.extend(paths.into_keys());
        Ok(names)
    }
}
