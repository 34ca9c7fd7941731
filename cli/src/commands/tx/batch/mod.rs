//! Reads the operations of `tx batch`. Whatever could mean two things is refused.

use crate::{
    failure::{Exit, Failure, Result},
    names::{amounts::TypedAmount, typed::TypedIdentities},
    sending::{module_file::read_code, owner::owned_by},
};
use client::api::{
    self,
    json_input::{QUOTE_BYTES_MAX, check_tree, shortened},
};
use ledger::{
    program::Action,
    reference,
    text::secrets::concealed,
    transaction::{Operation, TRANSACTION_BYTES_MAX},
    units::Amount,
};
use recovery::files::input;
use serde::{Deserialize, Deserializer, de};
use serde_json::{Map, Value, value::RawValue};
use std::{collections::BTreeMap, fmt, path::Path};

/// Each kind, with the fields that it needs and those that it may have.
const KINDS: [(&str, &[&str], &[&str]); 16] = [
    ("transfer", &["to", "amount"], &[]),
    ("memo", &["text"], &[]),
    ("reference", &["text"], &[]),
    ("create_space", &["space"], &["writers"]),
    ("set_writers", &["space", "writers"], &[]),
    (
        "put",
        &["space", "key", "value"],
        &["key_hex", "value_hex", "if_version"],
    ),
    ("delete", &["space", "key"], &["key_hex", "if_version"]),
    ("deploy", &["program", "file"], &[]),
    ("call", &["program", "method"], &["arguments", "amount"]),
    ("renounce", &["program"], &[]),
    ("set_space_owner", &["space", "owner"], &[]),
    ("set_program_owner", &["program", "owner"], &[]),
    ("approve_validator", &["public_key", "power"], &[]),
    ("approve_parameters", &["parameters"], &[]),
    ("take_snapshot", &[], &[]),
    ("act_as", &["account"], &[]),
];
/// The fields of an operation that have addresses. Names are accepted there, too.
const ADDRESS_FIELDS: [&str; 4] = ["to", "account", "writers", "owner"];

/// Reads a JSON list of operations, or the document of `tintype query tx --json` that has one.
/// That document names a sender, so the default key must not sign it unasked.
pub fn read_operations(
    file: &Path,
    typed: &mut TypedIdentities<'_>,
    is_signer_named: bool,
) -> Result<Vec<Operation>> {
    let text = input::text(file, input::TEXT_BYTES_MAX)?;
    let folder = file.parent().unwrap_or(file);
    parse_operations(&text, folder, typed, is_signer_named)
}

/// The files that the operations name are relative to `folder`.
fn parse_operations(
    text: &str,
    folder: &Path,
    typed: &mut TypedIdentities<'_>,
    is_signer_named: bool,
) -> Result<Vec<Operation>> {
    #[derive(Deserialize)]
    struct Document<T> {
        operations: T,
    }
    let is_document = text.trim_start().starts_with('{');
    // The rest of a document, such as its proof, is skipped and takes no memory.
    let document = is_document.then(|| serde_json::from_str::<Document<&RawValue>>(text));
    let document = document
        .transpose()
        .map_err(|e| invalid("operations", &e))?;
    let list = document.map_or(text, |found| found.operations.get());
    // A short list can be valid however many values the arguments of its calls have.
    if list.len() > TRANSACTION_BYTES_MAX
        && let Err(why) = check_tree(list, &[])
    {
        let message = format!("the list is too large for one transaction: {why}");
        return Err(Failure::new(Exit::Refused, "too_large", message)
            .help("split it, or send its rows with `tintype tx pay` or `tintype tx import`"));
    }
    let list = match is_document {
        true => serde_json::from_str(text).map(|document: Document<_>| document.operations),
        false => serde_json::from_str(text),
    };
    let list: Vec<Fields> = list.map_err(|e| invalid("operations", &e))?;
    if is_document && !is_signer_named {
        return Err(Failure::usage(
            "the file is a whole transaction, and does not decide who signs again",
        )
        .help("name the sender with --from or --key"));
    }
    // A slip anywhere in the file comes before the advice to create an unknown account.
    for (number, fields) in (1..).zip(&list) {
        check_form(&fields.given).map_err(|why| invalid(&format!("operation {number}"), &why))?;
    }
    let mut numbered: Vec<(usize, Fields)> = (1..).zip(list).collect();
    // For the same reason, operations that name accounts are read last. The map restores the order.
    let names_account = |fields: &Fields| {
        ADDRESS_FIELDS
            .iter()
            .any(|&name| fields.given.contains_key(name))
    };
    numbered.sort_by_key(|(_, fields)| names_account(fields));
    let read = |(number, mut fields): (usize, Fields)| {
        // An integer of JSON, also in quotes, is what the ledger stores.
        let text = fields.given.get("amount").and_then(Value::as_str);
        let text = text.filter(|text| !text.bytes().all(|byte| byte.is_ascii_digit()));
        let amount = text.and_then(|text| text.parse().ok());
        if let Some(amount) = amount {
            fields.given["amount"] = typed.amount(&amount)?.0.into();
        }
        Ok((number, operation(number, fields, folder, typed)?))
    };
    let operations: Result<BTreeMap<usize, Operation>> = numbered.into_iter().map(read).collect();
    // The salt of a copied transaction would stand before the reference, or beside a new one.
    let is_salt = |one: &Operation| matches!(one.meaning(), ledger::meaning::Meaning::Salt(_));
    Ok(operations?
        .into_values()
        .filter(|one| !is_salt(one))
        .collect())
}

/// Checks the kind of an operation, and the names and types of its fields.
fn check_form(given: &Map<String, Value>) -> std::result::Result<(), String> {
    let kind = given.get("kind").ok_or("the field `kind` is missing")?;
    let found = KINDS.iter().find(|(name, ..)| kind == name);
    let (kind, needed, optional) = found.ok_or_else(|| format!("there is no kind {kind}"))?;
    // A misspelled `if_version` must not be ignored.
    for (name, value) in given.iter().filter(|(name, _)| *name != "kind") {
        if !needed.contains(&name.as_str()) && !optional.contains(&name.as_str()) {
            return Err(format!("`{kind}` has no field {name:?}"));
        }
        let is_texts = |list: &Vec<Value>| list.iter().all(Value::is_string);
        let (fits, wanted) = match name.as_str() {
            "arguments" | "key_hex" | "value" | "value_hex" | "if_version" if value.is_null() => {
                continue;
            }
            "amount"
                if value
                    .as_str()
                    .is_some_and(|text| text.parse::<TypedAmount>().is_ok()) =>
            {
                continue;
            }
            "amount" | "power" | "if_version" => (
                Amount::deserialize(value).is_ok(),
                "a whole number from 0 to 2^64 - 1, such as 1500",
            ),
            "writers" => (value.as_array().is_some_and(is_texts), "a list of accounts"),
            "parameters" => (value.is_object(), "an object"),
            _ => (value.is_string(), "a text in quotes"),
        };
        if !fits {
            return Err(format!("the field `{name}` of `{kind}` must be {wanted}"));
        }
    }
    let has = |name: &str| given.contains_key(name) || given.contains_key(&format!("{name}_hex"));
    match needed.iter().find(|name| !has(name)) {
        Some(name) => Err(format!("`{kind}` needs the field `{name}`")),
        None => Ok(()),
    }
}

fn operation(
    number: usize,
    Fields {
        mut given,
        arguments,
    }: Fields,
    folder: &Path,
    typed: &mut TypedIdentities<'_>,
) -> Result<Operation> {
    let wrong = |why: &dyn fmt::Display| invalid(&format!("operation {number}"), why);
    let in_field = |name: &str, failure: Failure| Failure {
        message: format!("operation {number}, field `{name}`: {failure}"),
        ..failure
    };
    let text = |name: &str| given.get(name).and_then(Value::as_str).unwrap_or_default();
    match text("kind") {
        "memo" => return reference::memo(text("text")).map_err(|e| wrong(&e)),
        "reference" => return reference::operation(text("text")).map_err(|e| wrong(&e)),
        _ => {}
    }
    let is_program = given.contains_key("program");
    if given.contains_key("owner") {
        let owner = typed
            .address(text("owner"))
            .map_err(|e| in_field("owner", e))?;
        let field = if is_program { "program" } else { "space" };
        return owned_by(text(field), owner, is_program).map_err(|e| in_field(field, e));
    }
    if is_program {
        let code;
        let action = match text("kind") {
            "deploy" => {
                (code, _) =
                    read_code(&folder.join(text("file"))).map_err(|e| in_field("file", e))?;
                Action::Deploy { code: &code }
            }
            "renounce" => Action::Renounce,
            _ => {
                let amount = given.get("amount").map(Amount::deserialize).transpose();
                Action::Call {
                    method: text("method"),
                    amount: amount.map_err(|e| wrong(&e))?.unwrap_or_default(),
                    arguments: arguments.as_bytes(),
                }
            }
        };
        action
            .check(text("program"), number)
            .map_err(|e| wrong(&e))?;
        return Ok(action.operation(text("program")));
    }
    resolve_names(&mut given, typed, &in_field)?;
    let operation: api::Operation = serde_json::from_value(given.into()).map_err(|e| wrong(&e))?;
    operation.into_signable().map_err(|e| wrong(&e))
}

fn resolve_names(
    given: &mut Map<String, Value>,
    typed: &mut TypedIdentities<'_>,
    in_field: &dyn Fn(&str, Failure) -> Failure,
) -> Result {
    // Any key can be removed.
    let is_removal = given
        .get("power")
        .is_some_and(|power| power == 0 || power == "0");
    for (name, field) in given {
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
        resolved.map_err(|failure| in_field(name, failure))?;
    }
    Ok(())
}

fn invalid(what: &str, why: &dyn fmt::Display) -> Failure {
    let form = |(kind, needed, optional): (&str, &[&str], &[&str])| {
        let optional = optional.iter().map(|name| format!("[{name}]"));
        let fields: Vec<String> = needed
            .iter()
            .map(|&name| name.into())
            .chain(optional)
            .collect();
        format!("{kind}({})", fields.join(", "))
    };
    let help = format!(
        r#"write a JSON list such as [{{"kind": "transfer", "to": "bob", "amount": 5}}]. The kinds and their fields are {}. `key_hex` and `value_hex` can take the place of `key` and `value`"#,
        KINDS.map(form).join(", ")
    );
    let why = concealed(&why.to_string());
    Failure::usage(format!(
        "invalid {what}: {}",
        shortened(&why, QUOTE_BYTES_MAX)
    ))
    .help(help)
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
                    "the field {name:?} appears twice"
                )));
            }
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests;
