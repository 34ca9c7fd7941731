//! Lists all entries in a part of the state, and proves that none is missing.

use crate::{Client, Error, ProofChecker, Result, paths};
use api_types::{StateProof, StateRange};
use ledger::{
    codec,
    state::{
        entries::{Entry, KEY_BYTES_MAX, Key},
        tree::{PlaceRange, Prefix, RANGE_PROOF_BYTES_MAX, RangeProof},
    },
};
use std::fmt::Display;

/// Requests all entries whose places begin with `subtree`, as of the state of `state_proof`. That state must be verified.
///
/// # Errors
/// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if a page does not match the state.
pub fn get_entries<E: Entry>(
    checker: &ProofChecker<'_>,
    client: &Client,
    state_proof: &StateProof,
    subtree: Prefix,
) -> Result<Vec<(Key, E)>> {
    let mut all = Vec::new();
    for_each_entry(
        checker,
        client,
        state_proof,
        subtree.into(),
        &mut |key, value| {
            let value = codec::decode(value, codec::ENCODED_BYTES_MAX);
            all.push((
                key,
                value.map_err(|e| checker.invalid_answer(&e.to_string()))?,
            ));
            Ok(())
        },
    )?;
    Ok(all)
}

/// Like [`get_entries`], but passes each encoded entry on instead of keeping it.
pub fn for_each_entry(
    checker: &ProofChecker<'_>,
    client: &Client,
    state_proof: &StateProof,
    range: PlaceRange,
    on_entry: &mut dyn FnMut(Key, &[u8]) -> Result,
) -> Result {
    let invalid = |why: &dyn Display| checker.invalid_answer(&why.to_string());
    let mut rest = Some(range);
    while let Some(range) = rest {
        let PlaceRange { from, to } = range;
        let path = paths::state_entries(&state_proof.height) + &format!("?from={from}&to={to}");
        let page: StateRange = client.get(&path)?;
        let bytes = ledger::text::from_hex(&page.proof).map_err(|e| invalid(&e))?;
        let proof: RangeProof =
            codec::decode(&bytes, RANGE_PROOF_BYTES_MAX).map_err(|e| invalid(&e))?;
        let page = proof
            .verify(state_proof.state_root, range)
            .map_err(|e| invalid(&e))?;
        if page.next.is_some() && page.entries.is_empty() {
            let message = "the node returned an empty page";
            return Err(Error::failed("bad_answer", message));
        }
        for entry in &page.entries {
            let key = codec::decode(entry.key, KEY_BYTES_MAX).map_err(|e| invalid(&e))?;
            on_entry(key, entry.value)?;
        }
        rest = page.next.map(|from| PlaceRange { from, to });
    }
    Ok(())
}
