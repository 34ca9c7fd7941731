//! Checks the titles and links of documents, and that documents and code refer only to names that exist.

use crate::files::{assert_none, files, root, rust};
use std::{collections::BTreeSet, fs, path::Path};

/// The lines of a document outside its code blocks.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let fence = line.trim_start().starts_with("```");
        code ^= fence;
        !code && !fence
    })
}

/// Returns the anchor of a heading, as GitHub generates it.
fn anchor(heading: &str) -> String {
    let kept = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = kept
        .chars()
        .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

fn anchors(text: &str) -> BTreeSet<String> {
    let headings = prose(text).filter(|(_, line)| line.starts_with('#'));
    headings.map(|(_, line)| anchor(line)).collect()
}

#[test]
fn documents_have_one_title_and_links_that_resolve() {
    let mut breaches = Vec::new();
    for file in files().iter().filter(|file| file.is(".md")) {
        let titles = prose(&file.text)
            .filter(|(_, line)| line.starts_with("# "))
            .count();
        if titles != 1 {
            breaches.push(format!("{}: {titles} titles", file.path));
        }
        for (number, line) in prose(&file.text) {
            for link in line
                .split("](")
                .skip(1)
                .filter_map(|rest| rest.split(')').next())
            {
                if link.contains("://") || link.starts_with("mailto:") {
                    continue;
                }
                let (path, wanted) = link.split_once('#').unwrap_or((link, ""));
                let folder = Path::new(&file.path).parent().unwrap();
                let target = root().join(folder).join(path);
                let text = if path.is_empty() {
                    Some(file.text.clone())
                } else if wanted.is_empty() {
                    target.exists().then(String::new)
                } else {
                    fs::read_to_string(target).ok()
                };
                let resolves =
                    text.is_some_and(|t| wanted.is_empty() || anchors(&t).contains(wanted));
                if !resolves {
                    breaches.push(format!("{}:{number}: {link}", file.path));
                }
            }
        }
    }
    assert_none("titles and links", &breaches);
}

/// Every document in `docs/` that a file mentions must exist.
#[test]
fn documents_that_the_code_names_exist() {
    let mut breaches = Vec::new();
    for file in files() {
        for (number, line) in (1..).zip(file.text.lines()) {
            for rest in line.split("docs/").skip(1) {
                let end = rest.find(|c: char| !(c.is_alphanumeric() || "-_./".contains(c)));
                let name = rest[..end.unwrap_or(rest.len())].trim_end_matches('.');
                let is_document = name.ends_with(".md") && file.path != "CHANGELOG.md";
                if is_document && !root().join("docs").join(name).exists() {
                    breaches.push(format!("{}:{number}: docs/{name}", file.path));
                }
            }
        }
    }
    assert_none("documents that are not there", &breaches);
}

/// The files, tests and functions that these documents name must exist.
#[test]
fn names_in_the_documents_exist() {
    let files = rust();
    let code: BTreeSet<String> = files.iter().flat_map(|file| words(&file.text)).collect();
    // Some sections leave out the folders that all their paths begin with.
    let is_file = |path: &str| {
        let end = format!("/{path}");
        root().join(path).exists() || files.iter().any(|f| f.path.ends_with(&end))
    };
    let mut breaches = Vec::new();
    for name in [
        "docs/internals/architecture.md",
        "docs/internals/attacks.md",
        "docs/internals/reliability.md",
    ] {
        let text = fs::read_to_string(root().join(name)).unwrap();
        for (number, line) in prose(&text) {
            let quoted: Vec<&str> = line.split('`').skip(1).step_by(2).collect();
            let is_path = |text: &str| text.ends_with(".rs") || text.ends_with(".py");
            let paths = quoted.iter().filter(|text| is_path(text));
            let missing = paths.filter(|path| !is_file(path));
            breaches.extend(missing.map(|path| format!("{name}:{number}: {path}")));
            // Shorter names may be JSON fields or folders.
            let names = quoted
                .into_iter()
                .filter(|text| !is_path(text) && text.matches('_').count() > 1);
            let missing = names.flat_map(words).filter(|word| !code.contains(word));
            breaches.extend(missing.map(|word| format!("{name}:{number}: {word}")));
        }
    }
    assert_none("names that no code has", &breaches);
}

fn words(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|c: char| !(c.is_alphanumeric() || c == '_'));
    words.map(str::to_owned)
}
