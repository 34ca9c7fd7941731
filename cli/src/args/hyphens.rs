//! Lets the text of an option begin with a hyphen, as in `--memo "-5% discount"`.
//!
//! Clap's `allow_hyphen_values` would also take an option for the text. With an empty variable,
//! `--memo $TEXT --dry-run` would then pay.

use clap::{Arg, Command};
use std::ffi::OsString;

/// The names of the values that are free text.
const TEXT_VALUES: [&str; 4] = ["TEXT", "KEY", "LABEL", "COLUMN"];

/// Joins each such text to its option with `=`.
pub fn attach_texts(mut words: impl Iterator<Item = OsString>, command: &Command) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::new();
    while let Some(word) = words.next() {
        if word == "--" {
            joined.push(word);
            joined.extend(words.by_ref());
        } else if word.to_str().is_some_and(is_text_with_hyphen)
            && let Some(option) = joined.last_mut()
            && let Some(name) = option.to_str().and_then(|text| text.strip_prefix("--"))
            && takes_text(command, name)
        {
            option.push("=");
            option.push(word);
        } else {
            joined.push(word);
        }
    }
    joined
}

/// Whether a word begins with a hyphen, but could not be an option, not even a misspelt one.
fn is_text_with_hyphen(word: &str) -> bool {
    let name = word
        .split_once('=')
        .map_or(word, |(name, _)| name)
        .trim_start_matches('-');
    let is_option = !name.is_empty()
        && name
            .chars()
            .all(|c| c.is_ascii_alphabetic() || c == '-' || c == '_');
    word.starts_with('-') && !is_option
}

fn takes_text(command: &Command, option: &str) -> bool {
    let is_it = |arg: &Arg| {
        let mut values = arg.get_value_names().into_iter().flatten();
        arg.get_long() == Some(option) && values.any(|name| TEXT_VALUES.contains(&name.as_str()))
    };
    command.get_arguments().any(is_it)
        || command
            .get_subcommands()
            .any(|inner| takes_text(inner, option))
}
