//! Reads the limits, deposits and fees in force.

use crate::{Client, ProofChecker, Result, entries::for_each_entry, paths};
use api_types::ChainParameters;
use ledger::{
    codec,
    fees::Fees,
    genesis::Parameters,
    protocol::Rules,
    state::{entries::Record, reserved::ReservedRecord, tree::PlaceRange},
};

/// What a transaction may have and must pay in the next block.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Prices {
    pub parameters: Parameters,
    pub fees: Fees,
    /// On a newer protocol, the newest rules that this client knows.
    pub rules: Rules,
    /// The state that has them.
    pub height: ledger::units::Height,
}

/// Requests the limits, deposits and fees of the latest state.
///
/// # Errors
/// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if they do not match their proofs.
pub fn get_prices(checker: &ProofChecker<'_>, client: &Client) -> Result<Prices> {
    let path = format!("{}?proof=true", paths::PARAMETERS);
    let (answer, _) = checker.get_verified::<ChainParameters>(&path, &())?;
    let (state, place) = (&answer.state_proof, Fees::key(&()).place());
    let version = match &state.header {
        Some(header) => header.protocol_version,
        None => {
            client
                .get::<ledger::genesis::Genesis>(paths::GENESIS)?
                .protocol_version
        }
    };
    let rules = Rules::for_client(version).map_err(|why| {
        crate::Error::new(
            crate::ErrorKind::Refused,
            "unsupported_protocol",
            why.to_string(),
        )
    })?;
    let mut fees = Fees::default();
    let range = PlaceRange {
        from: place,
        to: place,
    };
    for_each_entry(checker, client, state, range, &mut |_, value| {
        let record: Option<Record> = codec::decode(value, value.len()).ok();
        let found = record.and_then(|record| Fees::of_record(&(), Some(&record)).ok());
        fees = found.ok_or_else(|| checker.invalid_answer("its fees cannot be decoded"))?;
        Ok(())
    })?;
    Ok(Prices {
        parameters: answer.parameters,
        fees,
        rules,
        height: state.height,
    })
}
