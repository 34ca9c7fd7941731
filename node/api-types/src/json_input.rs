//! Bounds what JSON from outside can cost: the memory to parse it, and the error that quotes it.
//!
//! A limit on a file's size bounds too little. As a [`serde_json::Value`], `[0,0,...]` takes 16
//! times its size and `[{"":0},...]` 90 times, and serde's errors repeat a name of any length. So
//! the checks here scan the text first, and allocate nothing. They leave syntax errors to the parser.

use serde::de::IgnoredAny;
use std::borrow::Cow;

/// How much an error keeps of a parser's message, which may quote its input.
pub const QUOTE_BYTES_MAX: usize = 500;
/// A record's value of 1 MiB can take six times as much with its escapes.
const STRING_BYTES_MAX: usize = 8 << 20;
/// The memory for a parsed document, besides what its evidence earns.
const TREE_BYTES_MAX: usize = 48 << 20;
/// What a value or a field's name takes besides its text, with the spare room of its container.
const VALUE_BYTES: usize = 64;
/// The first node of an object's B-tree.
const OBJECT_BYTES: usize = 640;
/// Evidence is strings of at least this length: hashes, signatures and signed transactions in hex.
const EVIDENCE_BYTES_MIN: usize = 64;
/// The memory that one byte of evidence earns. A document repeats its signed bytes in a decoded
/// form. The densest is a call with the arguments `[{},{},...]`, at 118 bytes for each hex digit,
/// and a document may show them more than once. No valid proof may be refused.
const TREE_BYTES_PER_EVIDENCE_BYTE: usize = 512;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonTooLarge {
    #[error("it has a name or a text of more than {} MiB", STRING_BYTES_MAX >> 20)]
    String,
    #[error("it has too many values")]
    Tree,
}

/// Checks a text that is parsed into types which take about as much memory as the text.
pub fn check_strings(text: &str) -> Result<(), JsonTooLarge> {
    match tokens(text).any(|token| token.len() > STRING_BYTES_MAX) {
        true => Err(JsonTooLarge::String),
        false => Ok(()),
    }
}

/// Checks a text that is parsed into a [`serde_json::Value`]. The document may be larger in
/// proportion to the evidence in its top-level `evidence_fields`, as a block with its transactions.
pub fn check_tree(text: &str, evidence_fields: &[&str]) -> Result<(), JsonTooLarge> {
    let (mut tree_bytes, mut evidence_bytes) = (0_usize, 0_usize);
    let (mut depth, mut previous, mut is_evidence) = (0_usize, "", false);
    for token in tokens(text) {
        if token.len() > STRING_BYTES_MAX {
            return Err(JsonTooLarge::String);
        }
        match token {
            "{" | "[" => depth += 1,
            "}" | "]" => depth = depth.saturating_sub(1),
            ":" if depth == 1 => {
                is_evidence = evidence_fields.contains(&previous.trim_matches('"'))
            }
            _ if is_evidence && token.len() >= EVIDENCE_BYTES_MIN => evidence_bytes += token.len(),
            _ => {}
        }
        tree_bytes = tree_bytes.saturating_add(match token {
            "{" => OBJECT_BYTES,
            "[" => 2 * VALUE_BYTES,
            "," | ":" => VALUE_BYTES,
            _ => token.len(),
        });
        previous = token;
    }
    let earned = evidence_bytes.saturating_mul(TREE_BYTES_PER_EVIDENCE_BYTE);
    match tree_bytes.saturating_sub(earned) > TREE_BYTES_MAX {
        true => Err(JsonTooLarge::Tree),
        false => Ok(()),
    }
}

/// The strings, with their quotes, and the punctuation. Ends at a string that no parser accepts.
fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let is_start = |byte| matches!(byte, b'"' | b'{' | b'}' | b'[' | b']' | b',' | b':');
        let start = &rest[rest.bytes().position(is_start)?..];
        let length = match start.starts_with('"') {
            true => string_length(start)?,
            false => 1,
        };
        let token;
        (token, rest) = start.split_at(length);
        Some(token)
    })
}

/// The length of the JSON string at the start of `text`, with its quotes.
pub(crate) fn string_length(text: &str) -> Option<usize> {
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    strings.next()?.ok()?;
    Some(strings.byte_offset())
}

/// Leaves out the middle of a text that has more than `bytes_max` bytes. The start of an error says
/// what is wrong, and its end where, or what was expected.
pub fn shortened(text: &str, bytes_max: usize) -> Cow<'_, str> {
    if text.len() <= bytes_max {
        return text.into();
    }
    let start = &text[..text.floor_char_boundary(bytes_max / 2)];
    let end = &text[text.ceil_char_boundary(text.len() - bytes_max / 2)..];
    let left_out = text.len() - start.len() - end.len();
    format!("{start}[... {left_out} more bytes ...]{end}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(item: &str, count: usize) -> String {
        format!("[{}]", vec![item; count].join(","))
    }

    #[test]
    fn many_values_pass_only_with_evidence() {
        let (zeros, hex) = (list("0", 1 << 20), "ab".repeat(1 << 20));
        assert_eq!(check_tree(&zeros, &[]), Err(JsonTooLarge::Tree));
        assert_eq!(
            check_tree(&list(r#"{"":0}"#, 100_000), &[]),
            Err(JsonTooLarge::Tree)
        );
        assert_eq!(check_tree(&format!("{zeros:?}"), &[]), Ok(()));
        let document = format!(r#"{{"a": {zeros}, "signed": [{{"bytes": "{hex}"}}]}}"#);
        assert_eq!(check_tree(&document, &["signed"]), Ok(()));
        assert_eq!(
            check_tree(&document, &["a", "bytes"]),
            Err(JsonTooLarge::Tree)
        );
    }

    #[test]
    fn an_escaped_quote_does_not_end_a_string() {
        let text = format!(r#"{{"{}": 1}}"#, r#"abcdef\""#.repeat(STRING_BYTES_MAX / 8));
        assert_eq!(check_strings(&text), Err(JsonTooLarge::String));
        assert_eq!(check_tree(&text, &[]), Err(JsonTooLarge::String));
    }

    #[test]
    fn syntax_errors_are_left_to_the_parser() {
        for text in ["", "]]}", "grün:", r#"{"a": "b"#, r#"["\x"]"#] {
            assert_eq!(check_tree(text, &[]), Ok(()), "{text}");
        }
    }

    #[test]
    fn a_long_text_keeps_its_start_and_its_end() {
        assert_eq!(shortened("grün", 5), "grün");
        assert_eq!(shortened("grün oder süß", 6), "gr[... 12 more bytes ...]ß");
    }
}
