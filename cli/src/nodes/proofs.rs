//! Creates the proof checker for commands, and says whether it verified an answer.

use crate::{failure::Result, testnet::Testnet};
use client::{Client, ProofChecker};
use ledger::light::Checkpoint;
use std::path::Path;

/// Verifies the answers of `client` with the genesis in `dir`, if there is one.
///
/// # Errors
/// If there is a genesis that cannot be read. Its answers must not pass as merely unverifiable.
pub fn proof_checker<'a>(dir: &Path, client: &'a Client) -> Result<ProofChecker<'a>> {
    let testnet = Testnet::at(dir);
    let has_genesis = testnet.genesis_file().exists();
    let genesis = has_genesis.then(|| testnet.genesis()).transpose()?;
    Ok(ProofChecker::new(genesis, client))
}

/// Like [`proof_checker`], but from a block if the user trusts one.
pub fn trusting_checker<'a>(
    dir: &Path,
    client: &'a Client,
    block: Option<Checkpoint>,
) -> Result<ProofChecker<'a>> {
    Ok(block
        .into_iter()
        .fold(proof_checker(dir, client)?, ProofChecker::trusting))
}

/// The text for the field `verified`.
pub fn verification_text(checker: &ProofChecker<'_>, verified: bool) -> String {
    let text = match (verified, checker.has_trust()) {
        (true, _) => "yes: proof and certificate are valid",
        (false, true) => "no: the answer is not proven",
        (false, false) => {
            "no: there is no genesis to check it against; set --dir to the folder with the chain's genesis.json"
        }
    };
    text.into()
}
