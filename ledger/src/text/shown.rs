//! Formats numbers, hashes and untrusted text for people.

use std::borrow::Cow;

/// A record's key as text, or in hex if it is no text. `text` has replacement characters then.
pub fn key_text(text: &str, hex: &str) -> String {
    match text.contains(char::REPLACEMENT_CHARACTER) {
        true => format!("0x{hex}"),
        false => text.to_owned(),
    }
}

/// Escapes every character that would move the cursor, end the line, or change the direction of text. So a record's value cannot imitate
/// the output of this program.
pub fn visible(text: &str) -> Cow<'_, str> {
    // Besides control characters: zero-width and direction marks, line and paragraph separators.
    let is_unsafe = |c: char| {
        c.is_control()
            || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
    };
    if !text.contains(is_unsafe) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if is_unsafe(c) {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    Cow::Owned(shown)
}

/// Formats names and values, one pair per line.
pub fn fields(pairs: &[(&str, String)]) -> String {
    let width = pairs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    pairs
        .iter()
        .map(|(name, value)| format!("{name:width$}  {}\n", visible(value)))
        .collect()
}

/// The first 12 digits of a hash.
pub fn short(hash: &impl ToString) -> String {
    hash.to_string().chars().take(12).collect()
}

/// Formats a number with thousands separators: 1,000,000.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (i, digit) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A number with its noun: `1 block`, `2 blocks`.
pub fn counted(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", grouped(number))
}
