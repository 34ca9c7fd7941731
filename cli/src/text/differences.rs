//! The entries in which two states differ, as text and as JSON.

use crate::{
    names::Names,
    output::table::{or_dash, table},
};
use client::api::{decode_entry, entry_name};
use ledger::{
    codec,
    state::{
        entries::{KEY_BYTES_MAX, Key},
        tree::{Difference, EntryRef, StateMemory},
    },
};
use serde::Serialize;
use serde_json::Value;

/// Entries that are listed. The states may differ in everything, and a full list could exhaust the memory.
const LISTED_MAX: usize = 100_000;

/// A listed entry takes about this many times its bytes, once it is decoded and printed.
const MEMORY_PER_BYTE: u64 = 8;

const HEX_DIGITS_MAX: usize = 16;

#[derive(Debug, Default, Serialize)]
pub struct Differences {
    added: u64,
    removed: u64,
    changed: u64,
    /// Entries that differ, but are not listed.
    left_off: u64,
    entries: Vec<Entry>,
    /// An estimate of what `entries` take. The list ends at the budget for the state.
    #[serde(skip)]
    memory_bytes: u64,
}

#[derive(Debug, Serialize)]
struct Entry {
    kind: &'static str,
    key: String,
    left: Value,
    right: Value,
}

impl Differences {
    pub fn add(&mut self, difference: &Difference<'_>, names: &Names) {
        let count = match (difference.old, difference.new) {
            (None, _) => &mut self.added,
            (_, None) => &mut self.removed,
            _ => &mut self.changed,
        };
        *count += 1;
        let budget = StateMemory::of_process().map_or(u64::MAX, |m| m.usage().budget_bytes);
        if self.entries.len() < LISTED_MAX && self.memory_bytes < budget {
            let sides = [difference.old, difference.new].into_iter().flatten();
            let bytes: usize = sides.map(|side| side.key.len() + side.value.len()).sum();
            self.memory_bytes += MEMORY_PER_BYTE * bytes as u64;
            self.entries.push(Entry::of(difference, names));
        } else {
            self.left_off += 1;
        }
    }

    /// The number of added, removed and changed entries.
    pub fn counts(&self) -> String {
        let Self {
            added,
            removed,
            changed,
            left_off,
            ..
        } = self;
        let shown = match left_off {
            0 => String::new(),
            _ => format!(" (showing only the first {})", self.entries.len()),
        };
        format!("{added} added, {removed} removed, {changed} changed{shown}")
    }

    /// The listed entries with their values on both sides.
    pub fn table(&self) -> String {
        if self.entries.is_empty() {
            return String::new();
        }
        let cell = |value: &Value| {
            let shown = match value {
                Value::Null => None,
                Value::Object(map) => Some(summary(map)),
                other => Some(other.to_string()),
            };
            or_dash(shown)
        };
        let row = |e: &Entry| {
            vec![
                e.kind.to_owned(),
                e.key.clone(),
                cell(&e.left),
                cell(&e.right),
            ]
        };
        let rows: Vec<Vec<String>> = self.entries.iter().map(row).collect();
        table(&["KIND", "KEY", "LEFT", "RIGHT"], &rows)
    }
}

impl Entry {
    fn of(difference: &Difference<'_>, names: &Names) -> Self {
        let either = difference.new.or(difference.old);
        let bytes = either.map(|entry| entry.key).unwrap_or_default();
        let Ok(key) = codec::decode::<Key>(bytes, KEY_BYTES_MAX) else {
            // No valid state contains such a key.
            return Self {
                kind: "unknown",
                key: hex::encode(bytes),
                left: Value::Null,
                right: Value::Null,
            };
        };
        let (kind, text) = entry_name(&key);
        let name = match &key {
            Key::Account(address) | Key::OpenChanges(address) => names.name_of(address),
            _ => None,
        };
        let value = |entry: Option<EntryRef<'_>>| {
            entry.map_or(Value::Null, |entry| decode_entry(&key, entry.value))
        };
        Self {
            kind,
            key: name.unwrap_or(text),
            left: value(difference.old),
            right: value(difference.new),
        }
    }
}

/// The most important fields of an entry, as text. Of long bytes, only the first ones are shown.
pub fn summary(map: &serde_json::Map<String, Value>) -> String {
    let part = |name: &str| {
        map.get(name).filter(|v| !v.is_null()).map(|v| match v {
            Value::String(hex) if name == "hex" => match hex.get(..HEX_DIGITS_MAX) {
                Some(first) => format!("{first}... ({} bytes)", hex.len() / 2),
                None => hex.clone(),
            },
            Value::String(text) => text.clone(),
            other => other.to_string(),
        })
    };
    let parts = ["balance", "nonce", "value", "version", "changes", "hex"]
        .into_iter()
        .filter_map(|name| Some(format!("{name} {}", part(name)?)));
    parts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::state::tree::Place;

    #[test]
    fn entries_beyond_the_limit_are_counted() {
        let names = Names::of(&crate::home::Home::at("/nowhere"));
        let place = Place([0; 32]);
        let entry = EntryRef {
            place,
            key: b"",
            value: b"",
        };
        let difference = Difference {
            place,
            old: Some(entry),
            new: None,
        };
        let mut all = Differences::default();
        for _ in 0..LISTED_MAX + 3 {
            all.add(&difference, &names);
        }
        let found = (all.removed, all.left_off, all.entries.len());
        assert_eq!(found, (100_003, 3, LISTED_MAX));
        assert!(all.counts().contains("only the first"), "{}", all.counts());
    }
}
