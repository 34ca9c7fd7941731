//! Reads references and the unit. They are read as records, so their absence is proven, too.

use crate::{Error, ProofChecker, Result, paths};
use api_types::{Record, Reference};
use ledger::{currency::Unit, hash::Address, reference, units::Height};

/// Requests the transaction that an account has applied under a reference, up to a height or the
/// latest one. Also returns whether that is proven.
///
/// # Errors
/// `not_found` if the reference is unused.
/// The details have `verified`, and the `height` of the state.
pub fn get_reference(
    checker: &ProofChecker<'_>,
    account: &Address,
    text: &str,
    height: Option<Height>,
) -> Result<(Reference, bool)> {
    let found = get_record(checker, &reference::record_key(account, text), height);
    let (record, verified) = found.map_err(|error| {
        let Some(height) = error.absent_at() else {
            return error;
        };
        let not = if error.details["verified"] == true {
            ""
        } else {
            "not "
        };
        let message = format!(
            "{} has applied no reference {text:?} up to height {height} ({not}proven)",
            account.to_bech32(),
        );
        Error { message, ..error }.help(Reference::ABSENCE_HELP)
    })?;
    let found = Reference::of(record)
        .ok_or_else(|| checker.invalid_answer("its reference cannot be decoded"))?;
    Ok((found, verified))
}

/// Requests the unit of the chain's amounts, at a height or the latest one.
///
/// # Errors
/// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if it does not match its proof.
pub fn get_unit(checker: &ProofChecker<'_>, height: Option<Height>) -> Result<Option<Unit>> {
    let json = match get_record(checker, reference::UNIT_KEY, height) {
        Err(error) if error.is_absence() => return Ok(None),
        found => found?.0.record.value.unwrap_or_default(),
    };
    serde_json::from_str(&json).map_err(|_| checker.invalid_answer("its unit cannot be decoded"))
}

fn get_record(
    checker: &ProofChecker<'_>,
    key: &str,
    height: Option<Height>,
) -> Result<(Record, bool)> {
    let query = paths::query(height.map(|at| at.0), &["proof=true"]);
    checker.get_verified(
        &(paths::record(reference::SPACE, key) + &query),
        &(reference::SPACE.into(), key.into()),
    )
}
