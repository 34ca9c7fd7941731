//! Holds `docs/reference/errors.md` against the places where the Rust source constructs errors.

use crate::files::{File, assert_none, root, rust};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

/// What stands right before an error code, without white space, and the exit code that it means.
const CONSTRUCTORS: [(&str, Option<u8>); 16] = [
    ("::failed(", Some(1)),
    ("Exit::Failed,", Some(1)),
    ("Exit::Usage,", Some(2)),
    ("Exit::Refused,", Some(3)),
    ("Exit::Disagreement,", Some(4)),
    ("Exit::Unreachable,", Some(5)),
    ("Exit::Interrupted,", Some(130)),
    ("ErrorKind::Failed,", Some(1)),
    ("ErrorKind::Refused,", Some(3)),
    ("ErrorKind::NotVerified,", Some(4)),
    ("ErrorKind::Unreachable,", Some(5)),
    ("::new(status,", None),
    ("::new(kind,", None),
    ("letcode=", None),
    ("_CODE:&str=", None),
    (".code.clone().unwrap_or_else(||", None),
];

/// Files in which every string of one word is an error code.
const CODE_TABLES: [&str; 2] = ["node/api/src/codes.rs", "ledger/src/store/error.rs"];

fn is_code(text: &str) -> bool {
    text.len() > 1
        && text
            .chars()
            .all(|c| matches!(c, 'a'..='z' | '0'..='9' | '_'))
}

/// The error codes of a file, each with its exit code if the source names it there.
fn codes(file: &File) -> Vec<(String, Option<u8>)> {
    let text: Vec<&str> = file.lines().map(|(_, line)| line).collect();
    let text = text.join("\n");
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let parts: Vec<&str> = text.split('"').collect();
    let is_table = CODE_TABLES.contains(&file.path.as_str());
    let pairs = parts.windows(2).filter(|pair| is_code(pair[1]));
    pairs
        .filter_map(|pair| {
            let before: String = pair[0].split_whitespace().collect();
            let known = CONSTRUCTORS.iter().find(|(end, _)| before.ends_with(end));
            let without_name = before.trim_end_matches(|c| matches!(c, 'A'..='Z' | '_' | ','));
            let has_status = without_name.ends_with("StatusCode::");
            let is_io_kind = before.contains("io::ErrorKind::") && before.ends_with("=>");
            let is_found = known.is_some() || has_status || is_io_kind || is_table;
            is_found.then(|| (pair[1].to_owned(), known.and_then(|(_, exit)| *exit)))
        })
        .collect()
}

/// The codes in the first column of the page's tables, with the exit codes of the second.
fn documented() -> BTreeMap<String, BTreeSet<u8>> {
    let page = fs::read_to_string(root().join("docs/reference/errors.md")).unwrap();
    let mut found = BTreeMap::new();
    for row in page.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let exits = cells[2].split(", ").filter_map(|exit| exit.parse().ok());
        let earlier = found.insert(cells[1].trim_matches('`').to_owned(), exits.collect());
        assert!(earlier.is_none(), "{} is listed twice", cells[1]);
    }
    found
}

#[test]
fn every_error_code_is_listed_with_its_exit_codes_and_no_other() {
    let documented = documented();
    let mut unused: BTreeSet<&String> = documented.keys().collect();
    let mut breaches = Vec::new();
    let is_product =
        |file: &File| !file.is_test() && !file.is_within("tests/") && !file.is("/fake_node.rs");
    for file in rust().into_iter().filter(is_product) {
        for (code, exit) in codes(&file) {
            unused.remove(&code);
            match (documented.get(&code), exit) {
                (None, _) => breaches.push(format!("{}: `{code}` is not listed", file.path)),
                (Some(listed), Some(exit)) if !listed.contains(&exit) => {
                    breaches.push(format!("{}: `{code}` has exit code {exit}", file.path));
                }
                _ => {}
            }
        }
    }
    breaches.extend(unused.iter().map(|code| format!("no source has `{code}`")));
    assert_none("differences from docs/reference/errors.md", &breaches);
}
