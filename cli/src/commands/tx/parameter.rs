//! `tintype tx parameter`: turns the arguments into a change of the chain's parameters.
//!
//! Validators approve a complete set of parameters. So the change is the set in force with the
//! given values.

use crate::{
    failure::{Failure, Result},
    governance::changes::AMOUNT_PARAMETER,
    names::{amounts::TypedAmount, typed::TypedIdentities},
};
use clap::Args;
use ledger::{
    genesis::Parameters,
    text::{parse_number, secrets::concealed},
    units::Amount,
};
use std::collections::BTreeMap;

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
    ) -> Result<BTreeMap<&str, u64>> {
        let words = Vec::from_iter([&self.name, &self.value].into_iter().chain(&self.more));
        let mut values = BTreeMap::new();
        for pair in words.chunks(2) {
            let &[name, text] = pair else {
                return Err(Failure::usage("the last parameter has no value"));
            };
            let invalid = |why: String| {
                Failure::usage(format!("invalid value of {}: {why}", concealed(name)))
            };
            let value = if name == AMOUNT_PARAMETER {
                amount(&text.parse().map_err(invalid)?)?.0
            } else {
                parse_number(text).map_err(|why| invalid(why.to_string()))?
            };
            if values.insert(name.as_str(), value).is_some() {
                return Err(Failure::usage(format!("{name} is given twice")));
            }
        }
        for (name, value) in &values {
            with_value(&Parameters::default(), name, *value)?;
        }
        Ok(values)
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
            Some(before) => values
                .into_iter()
                .try_fold(*before, |all, (name, value)| with_value(&all, name, value))?,
            None => serde_json::from_value(serde_json::json!(values)).map_err(|why| {
                Failure::usage(format!("without a node, give all parameters: {why}"))
                    .help("validators approve the whole set; a node shows it at /v1/parameters")
            })?,
        };
        wanted.check().map_err(|e| Failure::usage(e.to_string()))?;
        Ok(wanted)
    }
}

/// The parameters with `name` set to `value`.
fn with_value(parameters: &Parameters, name: &str, value: u64) -> Result<Parameters> {
    let mut fields = match serde_json::to_value(parameters) {
        Ok(serde_json::Value::Object(fields)) => fields,
        _ => serde_json::Map::new(),
    };
    let Some(field) = fields.get_mut(name) else {
        let known: Vec<&str> = fields.keys().map(String::as_str).collect();
        return Err(Failure::usage(format!("unknown parameter {name:?}"))
            .help(format!("available parameters: {}", known.join(", "))));
    };
    *field = value.into();
    serde_json::from_value(fields.into())
        .map_err(|_| Failure::usage(format!("{value} is too large for {name}")))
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

    #[test]
    fn only_the_named_parameter_changes() {
        let before = Parameters::default();
        let after = with_value(&before, "snapshot_interval", 7).unwrap();
        assert_eq!(after.snapshot_interval, 7);
        let snapshot_interval = before.snapshot_interval;
        assert_eq!(
            Parameters {
                snapshot_interval,
                ..after
            },
            before
        );
        assert_eq!(
            with_value(&before, "operations_max", 5)
                .unwrap()
                .operations_max,
            5
        );
        for (name, value) in [("interval", 7), ("operations_max", u64::MAX)] {
            assert_eq!(with_value(&before, name, value).unwrap_err().code, "usage");
        }
        let unknown = with_value(&before, "interval", 7).unwrap_err();
        assert!(
            unknown.help.contains("snapshot_interval"),
            "{}",
            unknown.help
        );
    }
}
