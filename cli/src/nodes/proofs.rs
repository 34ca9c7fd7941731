//! The proof checker for a command's own reads, and the text that says whether an answer was verified.

use crate::{failure::Result, testnet::Testnet};
use client::{Client, ProofChecker, age_text};
use std::path::Path;

/// The checker for what a command reads in order to send, diagnose or repair. It accepts a state of
/// any age, and takes the node's word if `dir` has no genesis. What a user asks to see goes through
/// [`Reading`](super::reading::Reading) instead.
///
/// # Errors
/// If there is a genesis that cannot be read. Its answers must not pass as merely unverifiable.
pub fn proof_checker<'a>(dir: &Path, client: &'a Client) -> Result<ProofChecker<'a>> {
    let testnet = Testnet::at(dir);
    if !testnet.genesis_file().exists() {
        return Ok(ProofChecker::for_hints(client));
    }
    Ok(ProofChecker::new(Some(testnet.genesis()?), client).any_age())
}

/// The text for the field `verified`. It names the age of a state that is older than usual.
pub fn verification_text(checker: &ProofChecker<'_>, verified: bool) -> String {
    let text = match (verified, checker.has_trust()) {
        (true, _) => "yes: proof and certificate are valid",
        (false, true) => "no: the answer is not proven",
        (false, false) => "no: there is no genesis to check it against",
    };
    match checker.excess_age() {
        Some(age) => format!("{text}; the node's state is {} old", age_text(age)),
        None => text.into(),
    }
}
