//! `tintype tx parameter`: turns the arguments into a change of the chain's parameters.
//!
//! Validators approve a complete set of parameters. So the change is the set in force with the
//! given values.

use crate::{
    failure::{Failure, Result},
    names::{amounts::TypedAmount, parameters, typed::TypedIdentities},
    parameters::{ParameterValues, with_values},
};
use clap::Args;
use ledger::{genesis::Parameters, units::Amount};

#[derive(Debug, Args)]
pub struct ParameterArgs {
    /// Name of the parameter as in genesis.json, such as snapshot_interval
    name: String,
    /// New value. That of entry_deposit is an amount, such as 0.01EUR
    #[arg(allow_negative_numbers = true)]
    value: String,
    /// Further names and values, to change together
    #[arg(value_name = "NAME VALUE")]
    more: Vec<String>,
}

impl ParameterArgs {
    /// Finds typing errors without a node.
    pub fn check(&self) -> Result {
        self.values(&mut |_| Ok(Amount(0))).map(drop)
    }

    fn values(
        &self,
        amount: &mut dyn FnMut(&TypedAmount) -> Result<Amount>,
    ) -> Result<ParameterValues> {
        let words = Vec::from_iter([&self.name, &self.value].into_iter().chain(&self.more));
        let (pairs, []) = words.as_chunks() else {
            return Err(Failure::usage("the last parameter has no value"));
        };
        let pairs = pairs
            .iter()
            .map(|[name, text]| (name.as_str(), text.as_str()));
        parameters::parse(pairs, amount)
    }

    /// The parameters to approve. Without those in force, the arguments must name all.
    ///
    /// # Errors
    /// `usage` for an unknown parameter or a value out of range.
    pub fn change(
        &self,
        in_force: Option<&Parameters>,
        typed: &mut TypedIdentities<'_>,
    ) -> Result<Parameters> {
        let values = self.values(&mut |amount| typed.amount(amount))?;
        let wanted = match in_force {
            Some(before) => with_values(*before, &values)?,
            None => serde_json::from_value(serde_json::json!(values)).map_err(|why| {
                Failure::usage(format!("without a node, give all parameters: {why}"))
                    .help("validators approve the whole set; a node shows it at /v1/parameters")
            })?,
        };
        wanted.check().map_err(|e| Failure::usage(e.to_string()))?;
        Ok(wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_parameters_change_together() {
        let change = |more: &str, in_force: Option<&Parameters>| {
            let more = more.split(' ').map(str::to_owned).collect();
            let name = "block_bytes_max".to_owned();
            let value = "2048".to_owned();
            let names = crate::names::Names::of(&crate::home::Home::at("/nowhere"));
            ParameterArgs { name, value, more }.change(in_force, &mut TypedIdentities::new(&names))
        };
        let before = Parameters::default();
        let smaller = "transaction_bytes_max 1,024";
        let after = change(smaller, Some(&before)).unwrap();
        assert_eq!(
            (after.block_bytes_max, after.transaction_bytes_max),
            (2048, 1024)
        );
        assert_eq!(change(smaller, None).unwrap_err().code, "usage");
        for more in [
            "operations_max",
            "operations_max x",
            "operations_max 1",
            "block_bytes_max 4194304",
        ] {
            assert_eq!(change(more, Some(&before)).unwrap_err().code, "usage");
        }
    }
}
