//! Suggests `tintype tx transfer` for `tintype transfer`. Clap compares only names on one level.

use clap::{
    Command,
    builder::StyledStr,
    error::{ContextKind, ContextValue, Error, ErrorKind},
};

const SUGGESTIONS_MAX: usize = 4;
/// Words that other tools use, with the command that does the same here.
const SYNONYMS: [(&str, &str); 5] = [
    ("balance", "query account"),
    ("balances", "query accounts"),
    ("get", "query record"),
    ("pay", "tx transfer"),
    ("send", "tx transfer"),
];

pub(super) fn with_nested_commands(mut error: Error, cli: &Command) -> Error {
    let word = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(word)) if error.kind() == ErrorKind::InvalidSubcommand => word,
        _ => return error,
    };
    let synonyms = SYNONYMS.iter().filter(|(synonym, _)| synonym == word);
    let mut paths: Vec<String> = synonyms.map(|(_, path)| (*path).into()).collect();
    for parent in cli.get_subcommands() {
        if parent.get_name() != "help" && parent.find_subcommand(word).is_some() {
            paths.push(format!("{} {word}", parent.get_name()));
        }
    }
    if !paths.is_empty() {
        let tip = |path| StyledStr::from(format!("did you mean `tintype {path}`?"));
        let tips = paths.iter().take(SUGGESTIONS_MAX).map(tip).collect();
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}
