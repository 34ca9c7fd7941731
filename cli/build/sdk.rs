//! Collects the sources that `tintype program new` writes into a project: the SDK, and the engine
//! and the ledger on which its tests run.

#![allow(clippy::unwrap_used, reason = "a build script may fail")]

use std::{env, fs, path::Path};
use toml::{Table, Value};

pub fn write_list() {
    let mut files = Vec::new();
    collect(Path::new("../ledger/src"), "ledger/src", &mut files);
    for package in ["sdk", "engine"] {
        let folder = Path::new("../ledger/programs").join(package);
        collect(&folder.join("src"), &format!("{package}/src"), &mut files);
        let manifest = read(&folder.join("Cargo.toml")).replace(r#""../..""#, r#""../ledger""#);
        files.push((format!("{package}/Cargo.toml"), manifest));
    }

    // A project always executes, so one package serves as its ledger.
    let manifest = read(Path::new("../ledger/core/Cargo.toml"))
        .replace("tintype-ledger-core", "tintype-ledger")
        .replace("ledger_core", "ledger")
        .replace("../src/", "src/")
        .replace("[features]\n", "[features]\ndefault = [\"execute\"]\n");
    let mut ledger: Table = manifest.parse().unwrap();
    ledger.retain(|name, _| !["bench", "dev-dependencies", "lints", "test"].contains(&name));
    files.push(("ledger/Cargo.toml".into(), ledger.to_string()));

    // The ledger takes its versions from the workspace.
    let mut root: Table = read(Path::new("../Cargo.toml")).parse().unwrap();
    root.retain(|name, _| name == "workspace");
    let workspace = root
        .get_mut("workspace")
        .and_then(Value::as_table_mut)
        .unwrap();
    workspace.retain(|name, _| ["dependencies", "package", "resolver"].contains(&name));
    let versions = workspace
        .get_mut("dependencies")
        .and_then(Value::as_table_mut)
        .unwrap();
    versions.retain(|name, _| ledger["dependencies"].get(name).is_some());
    workspace.insert("members".into(), vec!["engine", "ledger"].into());
    // This takes a quarter off the time that the engine needs to compile.
    let profile = "\n[profile.dev]\ndebug = false\nincremental = false\n";
    files.push(("Cargo.toml".into(), root.to_string() + profile));

    files.sort();
    let list = Path::new(&env::var_os("OUT_DIR").unwrap()).join("sdk_files.rs");
    fs::write(list, format!("&{files:?}")).unwrap();
}

fn read(file: &Path) -> String {
    // Not whole folders, which also have tests. A new file changes the one that declares it.
    println!("cargo::rerun-if-changed={}", file.display());
    fs::read_to_string(file).unwrap()
}

fn collect(folder: &Path, path: &str, files: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let (file, path) = (entry.path(), format!("{path}/{name}"));
        match name.as_str() {
            "store" | "tests" | "tests.rs" => {}
            _ if file.is_dir() => collect(&file, &path, files),
            _ if name.ends_with(".rs") => files.push((path, read(&file))),
            _ => {}
        }
    }
}
