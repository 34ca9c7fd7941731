//! Reads a saved answer as JSON, and compares its fields with those that were verified.

use crate::{Error, Result};
use api_types::json_input::check_tree;
use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeOwned, MapAccess, SeqAccess, Unexpected, Visitor},
};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The most unproven fields that a report names. No release writes more than a few dozen.
const UNPROVEN_FIELDS_MAX: usize = 1000;
/// The most fields that an error names. A transaction repeats its amount in a few.
const QUOTED_FIELDS_MAX: usize = 5;
/// The fields with signed transactions or certificates, which alone make a saved proof large.
const EVIDENCE_FIELDS: [&str; 7] = [
    "block",
    "inclusion",
    "receipt_page",
    "reports",
    "transaction",
    "transactions_detail",
    "trust_path",
];

pub fn parse(text: &str) -> Result<Value> {
    check_tree(text, &EVIDENCE_FIELDS).map_err(unreadable)?;
    serde_json::from_str::<UniqueFields>(text).map_err(unreadable)?;
    serde_json::from_str(text).map_err(unreadable)
}

/// `value` as it would be read from a file. Parsing can change the last digit of a fraction.
pub fn as_parsed(value: &Value) -> Result<Value> {
    serde_json::from_str(&value.to_string()).map_err(unreadable)
}

pub fn read<T: DeserializeOwned>(document: &Value) -> Result<T> {
    T::deserialize(document).map_err(unreadable)
}

pub fn unreadable(why: impl fmt::Display) -> Error {
    Error::failed("bad_answer", format!("cannot read the answer: {why}")).help(
        "save the output of `tintype query ... --json --proof`, or of `tintype picture prove ... --json`, and do not change it",
    )
}

/// The fields with the value that an error of [`read`] quotes, by paths such as `operations.amount`.
///
/// Serde cannot name the field itself, because it loses the path within a flattened struct.
pub fn quoted_fields<'a>(document: &'a Value, error: &str) -> BTreeMap<String, &'a Value> {
    let mut found = BTreeMap::new();
    find_quoted(document, error, &mut Vec::new(), &mut found);
    found
}

fn find_quoted<'a>(
    value: &'a Value,
    error: &str,
    path: &mut Vec<&'a str>,
    found: &mut BTreeMap<String, &'a Value>,
) {
    let unexpected = match value {
        _ if found.len() == QUOTED_FIELDS_MAX => return,
        Value::Object(fields) => {
            for (name, inner) in fields {
                path.push(name);
                find_quoted(inner, error, path, found);
                path.pop();
            }
            return;
        }
        Value::Array(items) => {
            for item in items {
                find_quoted(item, error, path, found);
            }
            return;
        }
        // Too many valid fields have these values.
        Value::Null | Value::Bool(_) => return,
        Value::String(text) => Unexpected::Str(text),
        Value::Number(number) => match (number.as_u64(), number.as_i64()) {
            (Some(unsigned), _) => Unexpected::Unsigned(unsigned),
            (_, Some(signed)) => Unexpected::Signed(signed),
            _ => Unexpected::Float(number.as_f64().unwrap_or_default()),
        },
    };
    let would_be = <serde_json::Error as de::Error>::invalid_type(unexpected, &"").to_string();
    if error.contains(would_be.trim_start_matches("invalid type")) {
        found.insert(path.join("."), value);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mismatch {
    /// Nothing was verified about the field.
    Unknown,
    /// The field has the verified number only as a floating-point number would store it.
    Rounded,
    /// The field has another value than the verified one.
    Differs,
}

/// The fields of `saved` that `verified` does not confirm, by paths such as `operations.amount`.
pub fn mismatches(saved: &Value, verified: &Value) -> Result<BTreeMap<String, Mismatch>> {
    let mut found = BTreeMap::new();
    compare(saved, Some(verified), &mut Vec::new(), &mut found)?;
    Ok(found)
}

fn compare<'a>(
    saved: &'a Value,
    verified: Option<&Value>,
    path: &mut Vec<&'a str>,
    found: &mut BTreeMap<String, Mismatch>,
) -> Result {
    let mismatch = match (saved, verified) {
        (Value::Object(saved), Some(Value::Object(verified))) => {
            for (name, value) in saved {
                path.push(name);
                compare(value, verified.get(name), path, found)?;
                path.pop();
            }
            return Ok(());
        }
        (Value::Array(saved), Some(Value::Array(verified))) if saved.len() == verified.len() => {
            let mut pairs = saved.iter().zip(verified);
            return pairs.try_for_each(|(one, other)| compare(one, Some(other), path, found));
        }
        _ if saved == verified.unwrap_or(&Value::Null) => return Ok(()),
        (Value::Number(saved), Some(Value::Number(verified)))
            if saved.as_f64() == verified.as_f64() =>
        {
            Mismatch::Rounded
        }
        (_, Some(_)) => Mismatch::Differs,
        (_, None) => Mismatch::Unknown,
    };
    let worst = found.entry(path.join(".")).or_insert(mismatch);
    *worst = mismatch.max(*worst);
    if found.len() > UNPROVEN_FIELDS_MAX {
        return Err(unreadable(format!(
            "it has more than {UNPROVEN_FIELDS_MAX} unknown fields"
        )));
    }
    Ok(())
}

/// Any JSON in which no object repeats a field. `serde_json` keeps the last of two values, while a
/// person or another parser may read the first.
struct UniqueFields;

impl<'de> Deserialize<'de> for UniqueFields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Visited<D::Error> {
        deserializer.deserialize_any(Self)
    }
}

type Visited<E> = std::result::Result<UniqueFields, E>;

impl<'de> Visitor<'de> for UniqueFields {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Visited<A::Error> {
        let mut names = BTreeSet::<String>::new();
        while let Some((name, Self)) = map.next_entry()? {
            if let Some(name) = names.replace(name) {
                return Err(de::Error::custom(format!(
                    "the field `{name:.64}` is repeated"
                )));
            }
        }
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Visited<A::Error> {
        while list.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_unit<E>(self) -> Visited<E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Visited<E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Visited<E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Visited<E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Visited<E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Visited<E> {
        Ok(self)
    }
}
