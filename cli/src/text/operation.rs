//! Describes operations in words.

use crate::{names::Names, output::table::grouped};
use ledger::{meaning::FieldValue, transaction::Operation};

/// The longest value that is shown in full, in characters.
const VALUE_CHARACTERS_MAX: usize = 60;

fn bytes_text(bytes: &[u8]) -> String {
    std::str::from_utf8(bytes).map_or_else(|_| format!("0x{}", hex::encode(bytes)), str::to_owned)
}

/// One operation, such as `transfer 5 to bob`.
pub fn describe(operation: &Operation, names: &Names) -> String {
    let show = |value: &FieldValue<'_>| match *value {
        FieldValue::Account(address) | FieldValue::Recipient(address) => names.show(&address),
        FieldValue::Writers([]) => "only the owner".to_owned(),
        FieldValue::Writers(all) => {
            Vec::from_iter(all.iter().map(|one| names.show(one))).join(", ")
        }
        FieldValue::Key(key) => names.show_key(&key),
        // Its name could be that of the key which it replaces.
        FieldValue::NewKey(key) => match names.name_of(&key.address()) {
            Some(name) => format!("{name} ({})", key.to_bech32()),
            None => key.to_bech32(),
        },
        FieldValue::Amount(amount) => names.show_amount(amount),
        FieldValue::Count(count) => grouped(count),
        FieldValue::Item(bytes) => bytes_text(bytes),
        FieldValue::Content(bytes) => shortened(&bytes_text(bytes)),
        other => match serde_json::json!(other) {
            serde_json::Value::String(text) => text,
            json => json.to_string(),
        },
    };
    operation.meaning().description().sentence(show)
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(VALUE_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", text.get(..end).unwrap_or_default()),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_no_text_are_shown_in_hex() {
        assert_eq!(bytes_text("grün".as_bytes()), "grün");
        assert_eq!(bytes_text(&[0xff, 1]), "0xff01");
    }
}
