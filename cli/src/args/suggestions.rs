//! Suggests `tintype tx transfer` for `tintype transfer`. Clap compares only names on one level.

use clap::{
    Command,
    builder::StyledStr,
    error::{ContextKind, ContextValue, Error, ErrorKind},
};
use std::ffi::OsString;

const SUGGESTIONS_MAX: usize = 4;
/// No command deletes a snapshot, and `tx delete` would be bad advice.
const DELETING: [&str; 4] = ["delete", "remove", "rm", "prune"];
/// Words that other tools use: the command that they follow (if it matters), the words, and the
/// command that does the same here.
const SYNONYMS: &[(Option<&str>, &str, &str)] = &[
    (Some("snapshot"), "save create new make", "snapshot take"),
    (
        Some("snapshot"),
        "save dump download",
        "snapshot export latest FILE",
    ),
    (Some("snapshot"), "restore load", "restore FILE --dir DIR"),
    (
        Some("snapshot"),
        "restore load",
        "snapshot import FILE NODE",
    ),
    (Some("snapshot"), "status info inspect get", "snapshot show"),
    (Some("snapshot"), "check validate", "snapshot verify latest"),
    (Some("snapshot"), "ls", "snapshot list"),
    (Some("snapshot"), "compare", "snapshot diff"),
    (Some("picture"), "take save create", "snapshot take"),
    (Some("testnet"), "create init new run", "testnet"),
    (Some("testnet"), "ls list ps", "testnet status"),
    (Some("testnet"), "rm delete", "testnet remove NAME"),
    (None, "mempool", "query pending"),
    (Some("testnet"), "reset", "testnet --fresh"),
    (Some("verify"), "snapshot archive", "snapshot verify latest"),
    (Some("keys"), "create generate new", "keys add"),
    (
        None,
        "sync statesync state-sync",
        "testnet add --sync snapshot",
    ),
    (None, "sync statesync state-sync", "join LINE --dir DIR"),
    (None, "dev devnet localnet", "testnet"),
    (None, "stop shutdown", "testnet down"),
    (None, "balance", "query account"),
    (None, "balances", "query accounts"),
    (None, "get", "query record"),
    (None, "pay send", "tx transfer"),
];

/// Commands for one node of a testnet, and the command that does it for all.
const FOR_ALL_NODES: [(&str, &str); 2] = [("stop", "down"), ("start", "up")];

pub(super) fn with_nested_commands(error: Error, cli: &Command, typed: &[OsString]) -> Error {
    let has = |word: &str| typed.iter().any(|other| other == word);
    if error.kind() == ErrorKind::MissingRequiredArgument
        && has("testnet")
        && let Some((one, all)) = FOR_ALL_NODES.into_iter().find(|(one, _)| has(one))
    {
        let tip = format!("to {one} all nodes, run `tintype testnet {all}`");
        return with_tips(error, vec![tip.into()]);
    }
    let word = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(word)) if error.kind() == ErrorKind::InvalidSubcommand => word,
        _ => return error,
    };
    let before = typed
        .iter()
        .skip(1)
        .take_while(|other| *other != word.as_str());
    let typed_parent = before
        .filter_map(|name| cli.find_subcommand(name))
        .last()
        .map(Command::get_name);
    if typed_parent == Some("snapshot") && DELETING.contains(&word.as_str()) {
        let tip = "a node deletes its old snapshots; `snapshots.keep` in its tintype.toml sets how many stay";
        return with_tips(error, vec![tip.into()]);
    }
    let synonyms = SYNONYMS.iter().filter(|(parent, words, _)| {
        (parent.is_none() || *parent == typed_parent) && words.split(' ').any(|one| one == word)
    });
    let mut paths: Vec<String> = synonyms.map(|(.., path)| (*path).into()).collect();
    if paths.is_empty() && cli.find_subcommand(word).is_some() {
        paths.push(word.clone());
    }
    for parent in cli.get_subcommands() {
        if parent.get_name() != "help" && parent.find_subcommand(word).is_some() {
            paths.push(format!("{} {word}", parent.get_name()));
        }
    }
    let tip = |path| StyledStr::from(format!("did you mean `tintype {path}`?"));
    let tips = paths.iter().take(SUGGESTIONS_MAX).map(tip).collect();
    with_tips(error, tips)
}

fn with_tips(mut error: Error, tips: Vec<StyledStr>) -> Error {
    if !tips.is_empty() {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}
