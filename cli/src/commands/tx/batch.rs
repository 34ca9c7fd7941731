//! Reads the operations of `tx batch`. Whatever could mean two things is refused.

use crate::{
    api,
    failure::{Failure, Result},
    names::typed::TypedIdentities,
    secrets::concealed,
};
use ledger::{program::Action, transaction::Operation, units::Amount};
use serde::{Deserialize, Deserializer, de};
use serde_json::{Map, Value, value::RawValue};
use std::fmt;

/// The fields of an operation that have addresses. Names are accepted there, too.
const ADDRESS_FIELDS: [&str; 3] = ["to", "account", "writers"];

/// Parses a JSON list of operations, or the document of `tintype query tx --json` that has one.
/// That document names a sender, so the default key must not sign it unasked.
pub fn parse_operations(
    text: &str,
    typed: &mut TypedIdentities<'_>,
    is_signer_named: bool,
) -> Result<Vec<Operation>> {
    #[derive(Deserialize)]
    struct Document {
        operations: Vec<Fields>,
    }
    let is_document = text.trim_start().starts_with('{');
    let list = match is_document {
        true => serde_json::from_str(text).map(|document: Document| document.operations),
        false => serde_json::from_str(text),
    };
    let list: Vec<Fields> = list.map_err(|e| invalid("operations", &e))?;
    if is_document && !is_signer_named {
        return Err(Failure::usage(
            "the file is a whole transaction, and does not decide who signs again",
        )
        .help("name the sender with --from or --key"));
    }
    let numbered = (1..).zip(list);
    numbered
        .map(|(number, fields)| operation(number, fields, typed))
        .collect()
}

fn operation(
    number: usize,
    Fields {
        mut given,
        arguments,
    }: Fields,
    typed: &mut TypedIdentities<'_>,
) -> Result<Operation> {
    let wrong = |why: &dyn fmt::Display| invalid(&format!("operation {number}"), why);
    if given.get("kind").is_some_and(|kind| kind == "call") {
        return call(given, &arguments).map_err(|e| wrong(&e));
    }
    // Any key can be removed.
    let is_removal = given
        .get("power")
        .is_some_and(|power| power == 0 || power == "0");
    for (name, field) in &mut given {
        let resolved = match name.as_str() {
            "public_key" if is_removal => resolve(field, &mut |text| {
                Ok(typed.names.public_key(text)?.to_string())
            }),
            "public_key" => resolve(field, &mut |text| {
                Ok(typed.validator_key(text)?.to_string())
            }),
            name if ADDRESS_FIELDS.contains(&name) => {
                resolve(field, &mut |text| Ok(typed.address(text)?.to_string()))
            }
            _ => Ok(()),
        };
        resolved.map_err(|failure| Failure {
            message: format!("operation {number}: {failure}"),
            ..failure
        })?;
    }
    let operation: api::Operation =
        serde_json::from_value(given.clone().into()).map_err(|e| wrong(&e))?;
    // A misspelled `if_version` must not be ignored.
    let known = serde_json::to_value(&operation).unwrap_or_default();
    if let Some(unknown) = given.keys().find(|name| known.get(name.as_str()).is_none()) {
        return Err(wrong(&format!("there is no field {unknown:?}")));
    }
    operation.into_signable().map_err(|e| wrong(&e))
}

/// A call is easier to write in this form than as the `put` that it is.
fn call(
    mut given: Map<String, Value>,
    arguments: &str,
) -> std::result::Result<Operation, Box<dyn std::error::Error>> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Call {
        program: String,
        method: String,
        #[serde(default)]
        amount: Amount,
    }
    given.remove("kind");
    given.remove("arguments");
    let call: Call = serde_json::from_value(given.into())?;
    let action = Action::Call {
        method: &call.method,
        amount: call.amount,
        arguments: arguments.as_bytes(),
    };
    action.check(&call.program, 0)?;
    Ok(action.operation(&call.program))
}

fn invalid(what: &str, why: &dyn fmt::Display) -> Failure {
    Failure::usage(format!("invalid {what}: {}", concealed(&why.to_string()))).help(
        "write a JSON list such as [{\"kind\": \"transfer\", \"to\": \"bob\", \"amount\": 5}]; the kind `call` calls a program",
    )
}

/// Replaces a text, or each text in a list.
fn resolve(field: &mut Value, replacement: &mut dyn FnMut(&str) -> Result<String>) -> Result {
    match field {
        Value::String(text) => *text = replacement(text)?,
        Value::Array(list) => list
            .iter_mut()
            .try_for_each(|item| resolve(item, replacement))?,
        _ => {}
    }
    Ok(())
}

/// A JSON object in which no field stands twice. [`Value`] would keep the last one.
#[derive(Default)]
struct Fields {
    given: Map<String, Value>,
    /// The text of a call's arguments, in which no number is rounded. Empty for none.
    arguments: String,
}

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(from: D) -> std::result::Result<Self, D::Error> {
        from.deserialize_map(Self::default())
    }
}

impl<'de> de::Visitor<'de> for Fields {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an operation in braces")
    }

    fn visit_map<A: de::MapAccess<'de>>(
        mut self,
        mut map: A,
    ) -> std::result::Result<Self, A::Error> {
        while let Some(name) = map.next_key::<String>()? {
            let value = if name == "arguments" {
                let raw: Option<Box<RawValue>> = map.next_value()?;
                self.arguments.extend(raw.as_deref().map(RawValue::get));
                Value::Null
            } else {
                map.next_value()?
            };
            if self.given.insert(name.clone(), value).is_some() {
                return Err(de::Error::custom(format!(
                    "the field {name:?} stands twice"
                )));
            }
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Names;
    use ledger::hash::Address;
    use std::path::Path;

    fn parse(text: &str) -> Result<Vec<Operation>> {
        parse_operations(
            text,
            &mut TypedIdentities::new(&Names::of(Path::new("/nowhere"))),
            true,
        )
    }

    #[test]
    fn addresses_and_amounts_are_read_in_every_form() {
        let (to, amount) = (Address([7; 32]), Amount(9_007_199_254_740_993));
        for (address, number) in [
            (to.to_string(), "9007199254740993"),
            (to.to_bech32(), r#""9007199254740993""#),
            (format!("0x{to}"), r#""9,007,199,254,740,993""#),
        ] {
            let list =
                format!(r#"[{{"kind": "transfer", "to": "{address}", "amount": {number}}}]"#);
            for text in [format!(r#"{{"id": "1", "operations": {list}}}"#), list] {
                assert_eq!(parse(&text).unwrap(), [Operation::Transfer { to, amount }]);
            }
        }
    }

    #[test]
    fn the_arguments_of_a_call_are_signed_as_written() {
        let arguments = r#"{"z": 1267650600228229401496703205377, "a": 0.10}"#;
        let list = format!(
            r#"[{{"kind": "call", "program": "p", "method": "m", "arguments": {arguments}}}]"#
        );
        let call = Action::Call {
            method: "m",
            amount: Amount(0),
            arguments: arguments.as_bytes(),
        };
        assert_eq!(parse(&list).unwrap(), [call.operation("p")]);
    }

    #[test]
    fn what_is_unclear_is_refused() {
        let put = |more| {
            format!(r#"[{{"kind": "put", "space": "a", "key": "b", "value": "c", {more}}}]"#)
        };
        let puts = [
            r#""if_verison": 1"#,
            r#""key": "d""#,
            r#""key_hex": "61""#,
            r#""value_hex": "61""#,
        ];
        let others = ["{}", r#"[{"kind": "steal"}]"#, "[5]"].map(str::to_owned);
        for wrong in puts.map(put).into_iter().chain(others) {
            let failure = parse(&wrong).unwrap_err();
            assert_eq!(failure.exit as u8, 2, "{wrong}: {}", failure.message);
        }
    }
}
