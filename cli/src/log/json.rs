//! The log as JSON. A collector parses every line on standard error, so this also covers what does
//! not pass the log library: the error that ends the process, and panics.

use crate::failure::Failure;
use clap::ValueEnum;
use ledger::text::secrets::without_passwords;
use node::config::{LogFormat, NodeDir};
use serde_json::{Map, Value, json};
use std::{
    io::{self, Write},
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};
use tracing_subscriber::fmt::{
    format::Writer,
    time::{FormatTime, SystemTime},
};

/// What is kept of each field of a line that is too long.
const FIELD_CHARS_MAX: usize = 2 << 10;

static IS_CHOSEN: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FormatChoice {
    Text,
    Json,
}

/// Decides the format for this process: by the flag, or else by the configuration in `dir`.
pub fn choose(flag: Option<FormatChoice>, dir: &Path) {
    if flag.map_or_else(|| is_configured(dir), |flag| flag == FormatChoice::Json) {
        IS_CHOSEN.store(true, Ordering::Relaxed);
        std::panic::set_hook(Box::new(|panic| {
            let thread = std::thread::current();
            let thread = ("thread", thread.name().unwrap_or_default());
            write("ERROR", &panic.to_string(), &[thread]);
        }));
    }
}

/// The error about an invalid configuration must be JSON too, so such a file is searched as text.
fn is_configured(dir: &Path) -> bool {
    let dir = NodeDir::new(dir);
    if let Ok(config) = dir.config() {
        return config.log_format == LogFormat::Json;
    }
    let text = std::fs::read_to_string(dir.config_file()).unwrap_or_default();
    let is_setting = |line: &str| {
        let line = line.parse::<toml::Table>().unwrap_or_default();
        line.get("log_format").and_then(toml::Value::as_str) == Some("json")
    };
    text.lines().any(is_setting)
}

pub(super) fn is_chosen() -> bool {
    IS_CHOSEN.load(Ordering::Relaxed)
}

/// Logs the error that ends the process, at any log level. Returns false if the log is not JSON.
pub fn log_failure(failure: &Failure) -> bool {
    if is_chosen() && !failure.code.is_empty() {
        let fields = [("code", &*failure.code), ("help", &*failure.help)];
        write("ERROR", &without_passwords(&failure.message), &fields);
    }
    is_chosen()
}

/// Writes a line with the same fields as those of the log library.
pub(super) fn write(level: &str, message: &str, fields: &[(&str, &str)]) {
    let mut time = String::new();
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));
    let mut line = json!({"timestamp": time, "level": level, "message": message, "target": "cli"});
    for (name, value) in fields {
        line[name] = json!(value);
    }
    // One write, so that lines of other threads do not get into this one.
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// Cuts the long fields of a line, which stays JSON.
pub(super) fn shortened(line: &[u8]) -> Vec<u8> {
    let mut fields: Map<String, Value> = serde_json::from_slice(line).unwrap_or_default();
    for value in fields.values_mut() {
        let text = value.as_str().map_or_else(|| value.to_string(), Into::into);
        if let Some((end, _)) = text.char_indices().nth(FIELD_CHARS_MAX) {
            *value = format!("{}... (cut)", &text[..end]).into();
        }
    }
    format!("{}\n", Value::Object(fields)).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_cut_and_stays_json() {
        let long = "é\"".repeat(50_000);
        let line = json!({"level": "WARN", "message": long, "spans": [long], "height": 7});
        let cut = shortened(line.to_string().as_bytes());
        assert!(cut.len() < 16 << 10 && cut.ends_with(b"}\n"));
        let cut: Value = serde_json::from_slice(&cut).unwrap();
        assert_eq!((&cut["level"], &cut["height"]), (&json!("WARN"), &json!(7)));
        assert!(cut["message"].as_str().unwrap().ends_with("(cut)"));
    }
}
