//! Reads the parameters of a chain as a user types them.

use super::amounts::TypedAmount;
use crate::{
    failure::{Failure, Result},
    parameters::{ParameterValues, with_values},
};
use ledger::{
    genesis::Parameters,
    text::{parse_number, secrets::concealed},
    units::Amount,
};

/// The one parameter whose value may have a unit.
pub const AMOUNT_PARAMETER: &str = "entry_deposit";

/// Reads pairs of a name and a value.
///
/// # Errors
/// `usage` for a name that is unknown or repeated, and for a value that is no number.
pub fn parse<'a>(
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    amount: &mut dyn FnMut(&TypedAmount) -> Result<Amount>,
) -> Result<ParameterValues> {
    let mut values = ParameterValues::new();
    for (name, text) in pairs {
        let invalid =
            |why: String| Failure::usage(format!("invalid value of {}: {why}", concealed(name)));
        let value = if name == AMOUNT_PARAMETER {
            amount(&text.parse().map_err(invalid)?)?.0
        } else {
            parse_number(text).map_err(|why| invalid(why.to_string()))?
        };
        if values.insert(name.to_owned(), value).is_some() {
            return Err(Failure::usage(format!("{name} is given twice")));
        }
    }
    with_values(Parameters::default(), &values)?;
    Ok(values)
}
