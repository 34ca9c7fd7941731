//! Checks the version and the licence files of everything that is released.

use crate::files::{assert_none, files, root};
use std::{fs, process::Command};

#[test]
fn every_package_has_the_version_of_the_workspace() {
    let script = root().join(".ci/version");
    let output = Command::new(script).arg("--check").output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}

/// Crates use symbolic links, which Cargo resolves. The clients use copies, because npm drops links.
#[test]
fn every_package_contains_both_licences() {
    let mut manifests = vec![
        "node/clients/javascript/package.json".to_owned(),
        "node/clients/python/pyproject.toml".to_owned(),
    ];
    for file in files() {
        if file.is("Cargo.toml") && !file.text.contains("\npublish") {
            manifests.push(file.path);
        }
    }
    let mut breaches = Vec::new();
    for name in ["LICENSE-APACHE", "LICENSE-MIT"] {
        let original = fs::read(root().join(name)).unwrap();
        for manifest in &manifests {
            let copy = fs::read(root().join(manifest).with_file_name(name));
            if !copy.is_ok_and(|copy| copy == original) {
                breaches.push(format!("{name} beside {manifest}"));
            }
        }
    }
    assert_none("licence files that are missing or differ", &breaches);
}
