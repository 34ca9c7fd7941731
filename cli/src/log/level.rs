//! Reads `log_level` of tintype.toml: a level in one of its usual spellings, or a filter.
//!
//! The log library takes each word that it does not know for the name of a module, and then logs
//! only that module. So a misspelt level would switch the log off.

use crate::failure::{Failure, Result};
use ledger::genesis::Genesis;
use node::config::NodeDir;
use tracing_subscriber::EnvFilter;

const DEFAULT_LEVEL: &str = "info";
/// The library's name of each level, and the words that mean it.
const SPELLINGS: [(&str, &[&str]); 6] = [
    (
        "off",
        &["0", "none", "silent", "quiet", "disabled", "false"],
    ),
    (
        "error",
        &[
            "1",
            "err",
            "errors",
            "fatal",
            "critical",
            "crit",
            "severe",
            "panic",
            "alert",
            "emerg",
            "emergency",
        ],
    ),
    ("warn", &["2", "warning", "warnings"]),
    (
        "info",
        &[
            "3",
            "information",
            "informational",
            "notice",
            "normal",
            "default",
        ],
    ),
    ("debug", &["4", "dbg", "verbose", "fine"]),
    ("trace", &["5", "all", "finer", "finest"]),
];
/// Beginnings of the names of the crates that log. Alone, such a name logs everything of its crate.
const CRATES: [&str; 20] = [
    "tintype",
    "cli",
    "node",
    "p2p",
    "ledger",
    "snapshot",
    "arc_",
    "malachite",
    "libp2p",
    "multistream",
    "yamux",
    "sled",
    "hyper",
    "axum",
    "tower",
    "tokio",
    "mio",
    "hickory",
    "netlink",
    "if_watch",
];
/// The last protocol version of a release that started with any word as its level.
const UNCHECKED_PROTOCOL_MAX: u32 = 5;

fn level(word: &str) -> Option<&'static str> {
    let word = word.trim().to_ascii_lowercase();
    let means = |(name, words): &&(&str, &[&str])| *name == word || words.contains(&&*word);
    SPELLINGS.iter().find(means).map(|(name, _)| *name)
}

/// One part of a filter in the library's spelling. `None` if it means nothing.
fn directive(text: &str) -> Option<String> {
    if let Some(level) = level(text) {
        return Some(level.into());
    }
    // Square brackets select spans, and can contain `=`.
    if text.contains(['[', ']']) && text.ends_with(']') {
        return Some(text.into());
    }
    match text.rsplit_once('=') {
        Some((target, "")) => Some(target.into()),
        Some((target, word)) => Some(format!("{}={}", target.trim(), level(word)?)),
        None => {
            let is_module = text.contains("::") || CRATES.iter().any(|name| text.starts_with(name));
            is_module.then(|| text.into())
        }
    }
}

/// The filter that a setting means, in the library's syntax.
///
/// # Errors
/// `bad_config`, with the choices.
pub fn filter(setting: &str) -> Result<String> {
    let parts = setting
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty());
    let directives: Option<Vec<String>> = parts.map(directive).collect();
    let filter = directives.map(|mut directives| {
        // Otherwise a misspelt module would be the only one that may log.
        if !directives.is_empty() && directives.iter().all(|text| level(text).is_none()) {
            directives.insert(0, DEFAULT_LEVEL.into());
        }
        directives.join(",")
    });
    let is_valid = |filter: &String| !filter.is_empty() && EnvFilter::try_new(filter).is_ok();
    filter.filter(is_valid).ok_or_else(|| {
        let message = format!(
            "log_level is {setting:?}, but must be off, error, warn, info, debug or trace, or a \
             filter such as \"info,p2p=debug\""
        );
        Failure::failed("bad_config", message).help("correct `log_level` in tintype.toml")
    })
}

/// The filter of the node in a folder, and a warning if it is not the configured one.
///
/// # Errors
/// `bad_config` if the setting means nothing, unless a release may have run with it.
pub fn of_node(dir: &NodeDir) -> Result<(String, Option<String>)> {
    match filter(&dir.config()?.log_level) {
        Ok(filter) => Ok((filter, None)),
        Err(refused) if is_from_release(dir, &dir.genesis()?) => {
            let warning = format!("{}; logging at the level {DEFAULT_LEVEL}", refused.message);
            Ok((DEFAULT_LEVEL.into(), Some(warning)))
        }
        Err(refused) => Err(refused),
    }
}

/// Whether a release may have run with this configuration. Replacing the program must not keep
/// such a node down, and neither must a migration, which keeps the configuration.
fn is_from_release(dir: &NodeDir, genesis: &Genesis) -> bool {
    let has_run = genesis.protocol_version <= UNCHECKED_PROTOCOL_MAX
        && ledger::store::volume::is_used(&dir.ledger());
    has_run || genesis.continues.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_spellings_and_filters_are_understood() {
        for (setting, meant) in [
            ("warning", "warn"),
            (" WARN ", "warn"),
            ("Critical", "error"),
            ("verbose", "debug"),
            ("none", "off"),
            ("info, p2p=Warning,", "info,p2p=warn"),
            ("warn,p2p", "warn,p2p"),
            ("other::module,other=3", "info,other::module,other=info"),
            ("p2pp=debug", "info,p2pp=debug"),
            (
                "node[sync{a=1}],[b]=debug",
                "info,node[sync{a=1}],[b]=debug",
            ),
        ] {
            assert_eq!(filter(setting).unwrap(), meant);
        }
    }

    #[test]
    fn everything_else_is_refused_with_the_choices() {
        for setting in [
            "",
            "loud",
            "inof",
            "info,debgu",
            "p2p=loud",
            "info debug",
            "7",
        ] {
            let message = filter(setting).unwrap_err().message;
            assert!(message.contains("warn, info, debug"), "{message}");
        }
    }
}
