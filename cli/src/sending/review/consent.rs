//! What is signed only if an option confirms it: hex that nobody knows, and an amount without its unit.

use crate::{
    failure::{Failure, Result},
    names::{
        amounts::RAW_HELP,
        typed::{TypedIdentities, unknown_hex},
    },
};
use ledger::{meaning::FieldValue, transaction::Operation};

/// What the user has confirmed with options.
#[derive(Clone, Copy, Debug, Default)]
pub struct Consent {
    /// Hex that neither the chain nor the folder knows is right.
    pub new_address: bool,
    /// Amounts without a unit are the integers that the ledger stores.
    pub raw: bool,
    /// A change may be approved although it endangers the chain.
    pub force: bool,
}

/// Reviews operations for offline signing, which knows neither the chain's accounts nor its unit.
pub fn without_node(
    operations: &[Operation],
    typed: &TypedIdentities<'_>,
    consent: Consent,
) -> Result {
    if let Some(amount) = typed.bare_amount().filter(|_| !consent.raw) {
        let message = format!("without a node, the unit of the amount {amount} is not known");
        return Err(Failure::usage(message).help(RAW_HELP));
    }
    if consent.new_address {
        return Ok(());
    }
    for meaning in operations.iter().map(Operation::meaning) {
        for value in meaning.description().values() {
            let given = match value {
                FieldValue::Account(to) | FieldValue::Recipient(to) => vec![to.0],
                FieldValue::Writers(writers) => writers.iter().map(|writer| writer.0).collect(),
                FieldValue::NewKey(key) => vec![key.0],
                _ => Vec::new(),
            };
            if let Some(bytes) = given.iter().find(|bytes| typed.is_unchecked(bytes)) {
                return Err(unknown_hex(bytes));
            }
        }
    }
    Ok(())
}
