//! Checks the text of all files.

use crate::files::{assert_none, files, patterns, root, rust};
use std::path::{Path, PathBuf};

/// The top folders that every Linux host has for the system. The manual names files in them.
const SYSTEM_FOLDERS: [&str; 6] = ["/etc", "/opt", "/run", "/tmp", "/usr", "/var"];

/// The words of a line that begin with a slash.
fn absolute_paths(line: &str) -> impl Iterator<Item = &Path> {
    let is_in_path = |c: char| c.is_alphanumeric() || "/._-~*$})>".contains(c);
    let words = line.split(move |c| !is_in_path(c)).map(Path::new);
    words.filter(|path| path.has_root())
}

/// Whoever pastes a path of their machine takes it from a home folder, or from beside the checkout.
#[test]
fn nothing_names_a_folder_of_this_machine() {
    let checkout = root().canonicalize().unwrap();
    let own = [checkout.parent().map(Path::to_owned), std::env::home_dir()];
    let is_personal = |folder: &PathBuf| {
        folder.parent().is_some() && !SYSTEM_FOLDERS.iter().any(|one| folder.starts_with(one))
    };
    let mut own = Vec::from_iter(own.into_iter().flatten().filter(is_personal));
    // Where Linux and macOS keep the home folders.
    own.extend(["/home", "/Users"].map(PathBuf::from));
    let is_own = |path: &&Path| own.iter().any(|one| path.starts_with(one) && path != one);
    let mut breaches = Vec::new();
    for file in files() {
        for (number, line) in (1..).zip(file.text.lines()) {
            let found = absolute_paths(line).filter(is_own);
            breaches.extend(found.map(|path| format!("{}:{number}: {path:?}", file.path)));
        }
    }
    assert_none("paths of one machine", &breaches);
}

/// `clippy` forbids some of these patterns, too. This test also covers files that it does not build, and code that has an `allow`
/// attribute.
#[test]
fn nothing_is_left_for_later() {
    let later = patterns(&["dbg!(", "todo!(", "unimplemented!(", "#[ignore"]);
    let words = patterns(&["FIXME", "XXX", "TODO"]);
    let breaches = files().into_iter().flat_map(|file| {
        let mut found = if file.is(".rs") {
            file.find(&later)
        } else {
            Vec::new()
        };
        let numbered = (1..).zip(file.text.lines()).filter(|_| !file.is(".lock"));
        for (number, line) in numbered {
            let word = words
                .iter()
                .find(|w| line.split(|c: char| !c.is_alphanumeric()).any(|x| x == *w));
            found.extend(word.map(|word| format!("{}:{number}: {word}", file.path)));
        }
        found
    });
    assert_none("left for later", &breaches.collect::<Vec<_>>());
}

#[test]
fn every_file_says_what_it_is() {
    let breaches: Vec<_> = rust()
        .into_iter()
        .filter(|file| !file.text.starts_with("//! "))
        .map(|file| file.path)
        .collect();
    assert_none("Rust files without a head", &breaches);
}

/// Tests must wait for a condition. A test that sleeps for a fixed time fails on a slow machine, and wastes time on a fast one. The
/// exceptions give their reasons.
#[test]
fn no_test_sleeps_to_let_something_happen() {
    let allowed = [
        (
            "cli/client/src/tests/slow_links.rs",
            "the pauses are the slow link",
        ),
        (
            "node/api/src/tests/bounds.rs",
            "tokio's clock is paused: time itself is what is tested",
        ),
        ("p2p/src/task/tests.rs", "asks again until a deadline"),
        ("p2p/tests/loopback/net.rs", "asks again until a deadline"),
        ("tests/harness/src/wait.rs", "asks again until a deadline"),
        (
            "tests/hostile/src/pause.rs",
            "no test: attacks are paced by the clock",
        ),
    ];
    let breaches: Vec<_> = rust()
        .into_iter()
        .filter(|f| f.is_test() || f.is_within("tests/"))
        .filter(|f| !allowed.iter().any(|(path, _)| f.path == *path))
        .flat_map(|f| f.find(&patterns(&["sleep("])))
        .collect();
    assert_none("tests that sleep", &breaches);
}
