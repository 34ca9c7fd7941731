//! Builds the paths of requests to a node's HTTP API from the templates in [`api_types::paths`].

use api_types::paths::{
    ACCOUNT, ACCOUNT_HISTORY, ACCOUNT_MOVEMENTS, BLOCK, CHUNK, LIGHT, LOG, NONCE, PICTURE,
    PICTURE_BODIES, PICTURE_TRANSACTIONS, PROGRAM_QUERY, RECORD, RECORD_HISTORY, RECORD_RANGE,
    RECORDS, ROOT, SNAPSHOT, SPACE, SPACE_HISTORY, STATE_ENTRIES, STATE_PARTS, TRANSACTION,
};
pub use api_types::paths::{
    EVENTS, GENESIS, PARAMETERS, PAST, PICTURES, SNAPSHOTS, STATUS, TRANSACTIONS, UPGRADE,
    VALIDATORS,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::fmt::Display;

pub fn transaction(id: &dyn Display) -> String {
    fill(TRANSACTION, &[id])
}

pub fn account(address: &dyn Display) -> String {
    fill(ACCOUNT, &[address])
}

pub fn nonce(address: &dyn Display, nonce: &dyn Display) -> String {
    fill(NONCE, &[address, nonce])
}

pub fn account_history(address: &dyn Display) -> String {
    fill(ACCOUNT_HISTORY, &[address])
}

pub fn account_movements(address: &dyn Display) -> String {
    fill(ACCOUNT_MOVEMENTS, &[address])
}

pub fn space_history(name: &str) -> String {
    fill(SPACE_HISTORY, &[&name])
}

pub fn record_history(space_name: &str, key: &str) -> String {
    fill(RECORD_HISTORY, &[&space_name, &key])
}

pub fn space(name: &str) -> String {
    fill(SPACE, &[&name])
}

pub fn records(space_name: &str) -> String {
    fill(RECORDS, &[&space_name])
}

pub fn record(space_name: &str, key: &str) -> String {
    fill(RECORD, &[&space_name, &key])
}

pub fn record_range(space_name: &str) -> String {
    fill(RECORD_RANGE, &[&space_name])
}

pub fn program_query(program: &str, method: &str) -> String {
    fill(PROGRAM_QUERY, &[&program, &method])
}

pub fn block(name: &dyn Display) -> String {
    fill(BLOCK, &[name])
}

pub fn light(name: &dyn Display) -> String {
    fill(LIGHT, &[name])
}

pub fn root(height: &dyn Display) -> String {
    fill(ROOT, &[height])
}

pub fn snapshot(height: &dyn Display) -> String {
    fill(SNAPSHOT, &[height])
}

pub fn picture(height: &dyn Display) -> String {
    fill(PICTURE, &[height])
}

pub fn picture_transactions(height: &dyn Display) -> String {
    fill(PICTURE_TRANSACTIONS, &[height])
}

pub fn picture_bodies(height: &dyn Display) -> String {
    fill(PICTURE_BODIES, &[height])
}

pub fn log(from: &dyn Display) -> String {
    fill(LOG, &[from])
}

pub fn chunk(height: &dyn Display, id: &dyn Display) -> String {
    fill(CHUNK, &[height, id])
}

pub fn state_parts(height: &dyn Display) -> String {
    fill(STATE_PARTS, &[height])
}

pub fn state_entries(height: &dyn Display) -> String {
    fill(STATE_ENTRIES, &[height])
}

/// Encodes a text for a path or a query string.
pub fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Replaces the parts in braces with `names`, in order.
fn fill(template: &str, names: &[&dyn Display]) -> String {
    let mut names = names.iter();
    let segment = |segment: &str| match segment.starts_with('{') {
        true => {
            let name = names.next().map(ToString::to_string).unwrap_or_default();
            encoded(&name)
        }
        false => segment.to_owned(),
    };
    let segments: Vec<String> = template.split('/').map(segment).collect();
    segments.join("/")
}

/// The query string with `height`, if given, and `others`. Empty if there are no parameters.
pub fn query(height: Option<u64>, others: &[&str]) -> String {
    let height = height.map(|h| format!("height={h}"));
    let parts: Vec<&str> = height
        .as_deref()
        .into_iter()
        .chain(others.iter().copied())
        .collect();
    if parts.is_empty() {
        String::new()
    } else {
        format!("?{}", parts.join("&"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_encoded_as_one_segment() {
        assert_eq!(record("a/b", "ü?"), "/v1/spaces/a%2Fb/records/%C3%BC%3F");
        assert_eq!(chunk(&7, &"00ff"), "/v1/snapshots/7/chunks/00ff");
    }

    #[test]
    fn parameters_are_joined() {
        assert_eq!(query(None, &[]), "");
        assert_eq!(query(Some(7), &["proof=true"]), "?height=7&proof=true");
    }
}
