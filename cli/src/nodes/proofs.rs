//! The proof checker for a command's own reads, and the text that says whether an answer was verified.

use crate::{failure::Result, home::Home};
use client::{Client, ProofChecker, age_text};

/// The checker for what a command reads in order to send, diagnose or repair. It accepts a state of
/// any age, and takes the node's word if `dir` has no genesis. What a user asks to see goes through
/// [`Reading`](super::reading::Reading) instead.
///
/// # Errors
/// If there is a genesis that cannot be read. Its answers must not pass as merely unverifiable.
pub fn proof_checker<'a>(dir: &Home, client: &'a Client) -> Result<ProofChecker<'a>> {
    Ok(match dir.genesis_if_any()? {
        Some(genesis) => ProofChecker::new(Some(genesis), client).any_age(),
        None => ProofChecker::for_hints(client),
    })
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
