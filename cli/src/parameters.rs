//! Sets the parameters of a chain by their names in `genesis.json`.

use crate::failure::{Failure, Result};
use ledger::genesis::Parameters;
use std::collections::BTreeMap;

/// New values for some parameters.
pub type ParameterValues = BTreeMap<String, u64>;

/// The parameters with these values. Their ranges are not checked.
pub fn with_values(parameters: Parameters, values: &ParameterValues) -> Result<Parameters> {
    let mut values = values.iter();
    values.try_fold(parameters, |all, (name, value)| {
        with_value(&all, name, *value)
    })
}

/// The parameters with `name` set to `value`.
pub fn with_value(parameters: &Parameters, name: &str, value: u64) -> Result<Parameters> {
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
