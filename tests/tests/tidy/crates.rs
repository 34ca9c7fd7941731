//! Checks the dependencies of each crate, and code that is allowed only in some files.

use crate::files::{File, assert_none, files, patterns, root, rust};
use std::{collections::BTreeSet, fs, path::Path};

/// Each entry names a crate, the crates of this repository that it may depend on, and libraries that it must not use. Dependencies of tests
/// are not checked.
#[test]
fn crates_import_whom_they_may() {
    let ours = [
        "api-types",
        "books",
        "cli",
        "client",
        "ledger",
        "node",
        "node-api",
        "node-folder",
        "node-network",
        "node-sync",
        "replica",
        "p2p",
        "recovery",
        "snapshot",
    ];
    let runtime = ["tokio", "libp2p", "axum", "hyper", "futures-util", "ureq"];
    let consensus = [
        "arc-malachitebft-core-consensus",
        "arc-malachitebft-core-types",
    ];
    let http = ["axum", "hyper", "utoipa"];
    let rules: [(&str, &[&str], Vec<&str>); 14] = [
        ("ledger", &[], [&runtime[..], &consensus].concat()),
        (
            "snapshot",
            &["ledger"],
            [&runtime[..], &consensus, &["sled"]].concat(),
        ),
        (
            "p2p",
            &["ledger"],
            [&consensus[..], &http, &["sled"]].concat(),
        ),
        (
            "node",
            &[
                "api-types",
                "ledger",
                "node-api",
                "node-folder",
                "node-network",
                "node-sync",
                "p2p",
                "replica",
                "snapshot",
            ],
            [&consensus[..], &http, &["libp2p", "sled", "clap", "anyhow"]].concat(),
        ),
        ("node/network", &["ledger", "replica"], runtime.to_vec()),
        ("node/replica", &["api-types", "ledger"], runtime.to_vec()),
        (
            "node/sync",
            &["ledger", "node-network", "replica", "snapshot"],
            runtime.to_vec(),
        ),
        (
            "node/folder",
            &[
                "api-types",
                "ledger",
                "node-sync",
                "p2p",
                "replica",
                "snapshot",
            ],
            runtime.to_vec(),
        ),
        (
            "node/api",
            &["api-types", "ledger", "node-folder", "replica", "snapshot"],
            vec!["libp2p", "sled"],
        ),
        (
            "node/api-types",
            &["ledger"],
            [&runtime[..], &consensus, &["clap", "sled"]].concat(),
        ),
        (
            "cli/client",
            &["api-types", "ledger"],
            [&consensus[..], &["axum", "clap", "libp2p", "sled", "tokio"]].concat(),
        ),
        (
            "cli/recovery",
            &["client", "ledger", "node-folder", "replica", "snapshot"],
            vec![
                "clap",
                "console",
                "indicatif",
                "signal-hook",
                "libp2p",
                "sled",
                "axum",
            ],
        ),
        (
            "cli/books",
            &["client", "ledger", "recovery"],
            vec!["clap", "console", "indicatif", "libp2p", "sled", "axum"],
        ),
        (
            "cli",
            &[
                "api-types",
                "books",
                "client",
                "ledger",
                "node",
                "recovery",
                "snapshot",
            ],
            [&consensus[..], &["libp2p", "sled", "axum"]].concat(),
        ),
    ];
    let mut breaches = Vec::new();
    for (name, may, must_not) in rules {
        let text = fs::read_to_string(root().join(name).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = text.parse().unwrap();
        let Some(toml::Value::Table(dependencies)) = manifest.get("dependencies") else {
            panic!("{name} has no dependencies");
        };
        for dependency in dependencies.keys() {
            let name_of = dependency.as_str();
            let is_foreign = ours.contains(&name_of) && !may.contains(&name_of);
            if is_foreign || must_not.contains(&name_of) {
                breaches.push(format!("{name} depends on {name_of}"));
            }
        }
    }
    assert_none(
        "dependencies that architecture.md does not allow",
        &breaches,
    );
}

/// Pure code uses no clock, disk, network, threads or random numbers. Its tests may.
#[test]
fn what_is_pure_stays_pure() {
    let outside = [
        "tokio",
        "std::fs",
        "std::net",
        "std::env",
        "std::thread",
        "Instant::now",
        "time::Instant",
        "SystemTime",
        "rand::",
        "fs::read",
        "fs::write",
        "File::open",
    ];
    // Verifying signatures in a batch needs random factors, and a hash table of users' keys a
    // random seed. The results do not depend on them.
    let random_but = [
        "ledger/src/keys/batch.rs",
        "ledger/src/random.rs",
        "ledger/src/state/execute/overlay.rs",
        "node/replica/src/digest_map.rs",
    ];
    let is_pure = |file: &File| {
        file.is_within("node/replica/src/")
            || file.is_within("node/network/src/")
            || file.is_within("node/sync/src/")
            || file.is_within("node/src/diagnosis/")
            || (file.is_within("ledger/src/") && !file.is_within("ledger/src/store"))
            || (file.is_within("snapshot/src/") && !file.is_within("snapshot/src/store"))
    };
    let pure: Vec<_> = rust()
        .into_iter()
        .filter(|f| is_pure(f) && !f.is_test())
        .collect();
    assert!(pure.len() > 30, "only {} pure files were found", pure.len());
    let mut breaches: Vec<_> = pure
        .iter()
        .flat_map(|f| f.find(&patterns(&outside)))
        .collect();
    let random = patterns(&["random::", "getrandom", "RandomState"]);
    let random = pure
        .iter()
        .filter(|f| !random_but.contains(&f.path.as_str()))
        .flat_map(|f| f.find(&random));
    breaches.extend(random);
    assert_none("clocks, disks, networks or chance in pure code", &breaches);
}

/// `UnverifiedBlock::from_own_log` trusts the transactions of a block without verifying them. No type shows where a block came from. So
/// only code that reads a node's own block log or write-ahead log may call it, or that has verified the block's certificate, and simulations.
#[test]
fn only_what_reads_the_own_log_takes_blocks_as_verified() {
    let may = [
        "cli/recovery/src/sources/left_out.rs",
        "cli/recovery/src/walk/mod.rs",
        "ledger/src/block/mod.rs",
        "node/replica/src/proposal.rs",
        "node/replica/src/tests/mod.rs",
        "node/replica/src/tests/late.rs",
        "node/src/runtime/storage/journal/tests.rs",
        "node/src/runtime/storage/recovery/rebuild.rs",
        "tests/simulator/src/disk.rs",
        "tests/simulator/src/fetching.rs",
    ];
    let (inside, outside): (Vec<File>, Vec<File>) = rust()
        .into_iter()
        .filter(|file| file.path != "ledger/src/transaction/derived.rs")
        .partition(|file| may.contains(&file.path.as_str()));
    let call = patterns(&["from_own_log"]);
    let breaches: Vec<_> = outside.iter().flat_map(|file| file.find(&call)).collect();
    assert_none("blocks taken as verified", &breaches);
    let calls = |path: &str| {
        inside
            .iter()
            .any(|f| f.path == path && !f.find(&call).is_empty())
    };
    let idle = may.iter().filter(|path| !calls(path));
    let idle: Vec<_> = idle.map(|path| (*path).to_owned()).collect();
    assert_none("allowed, and not needed any more", &idle);
}

/// Only one module of each language knows that newer operations are writes to the space without a
/// name, and which code stands for a failed program. Tests may build such bytes.
#[test]
fn only_the_decoders_know_how_meanings_are_encoded() {
    let decoders = [
        "ledger/src/meaning/",
        "node/clients/python/tintype/meaning.py",
        "node/clients/javascript/src/meaning.js",
    ];
    let encodings = patterns(&[
        "space.is_empty()",
        "space: String::new()",
        ".program_action()",
        ".approved_fees()",
        ".validator_change()",
        ".receipts_json()",
        ".is_receipts_page()",
        "receipt::PROGRAM_FAILED",
        "{PROGRAM_FAILED",
        "\"call/",
        "`call/",
        "Put(\"\"",
        "space === ''",
        "space !== ''",
        "space: ''",
        "space == \"\"",
        "space != \"\"",
        "\"deploy/",
        "`deploy/",
        "\"renounce/",
        "b\"receipts\"",
        "=== 'unsound_change'",
        "outcome == \"unsound_change\"",
    ]);
    let is_source = |file: &File| [".rs", ".py", ".js"].iter().any(|end| file.is(end));
    let (inside, outside): (Vec<File>, Vec<File>) = files()
        .into_iter()
        .filter(|file| is_source(file) && !file.is_test() && !file.is_within("tests/"))
        .partition(|file| decoders.iter().any(|path| file.is_within(path)));
    for path in decoders {
        let knows = |file: &File| file.is_within(path) && !file.find(&encodings).is_empty();
        assert!(inside.iter().any(knows), "the patterns do not fit {path}");
    }
    let breaches: Vec<_> = outside.iter().flat_map(|f| f.find(&encodings)).collect();
    assert_none("encodings outside of the decoders", &breaches);
}

/// Every decoder has a fuzz target, and every target has a decoder.
#[test]
fn every_decoder_has_a_fuzz_target() {
    for decoder in tests::decoders::ALL {
        assert_eq!(tests::decoders::named(decoder.name).name, decoder.name);
    }

    let text = fs::read_to_string(root().join("tests/fuzz/Cargo.toml")).unwrap();
    let manifest: toml::Table = text.parse().unwrap();
    let targets = manifest.get("bin").and_then(toml::Value::as_array).unwrap();
    let names = targets
        .iter()
        .filter_map(|t| t.get("name").and_then(toml::Value::as_str));
    let targets: BTreeSet<&str> = names.collect();
    let decoders: BTreeSet<&str> = tests::decoders::ALL.iter().map(|d| d.name).collect();
    assert_eq!(targets, decoders);
}

/// A packaged crate has only its own folder. Cargo also mistakes the files outside it for those of
/// another checkout, if both share a target folder.
#[test]
fn no_crate_compiles_a_file_from_outside() {
    let crate_of = |path: &Path| {
        let path = path.canonicalize().unwrap();
        let mut folders = path.ancestors();
        folders
            .find(|one| one.join("Cargo.toml").exists())
            .map(Path::to_owned)
    };
    let mut breaches = Vec::new();
    for file in rust()
        .iter()
        .filter(|file| !file.is_test() && !file.is_within("tests/"))
    {
        let path = root().join(&file.path);
        let text = fs::read_to_string(&path)
            .unwrap()
            .replace("#[cfg(test)]\n#[path", "");
        let openings = ["include_str!(\"", "include_bytes!(\"", "#[path = \""];
        for rest in openings.iter().flat_map(|one| text.split(one).skip(1)) {
            let named = path.with_file_name(rest.split('"').next().unwrap());
            if crate_of(&named) != crate_of(&path) {
                breaches.push(file.path.clone());
            }
        }
    }
    assert_none("sources outside of their crate", &breaches);
}

#[test]
fn new_projects_get_what_this_repository_tests() {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
    let template = |name: &str| read(&format!("cli/templates/{name}"));
    let tested = |path: &str| read(&format!("ledger/programs/{path}"));
    assert_eq!(template("counter.rs"), tested("counter/src/lib.rs"));
    assert_eq!(template("config.toml"), tested(".cargo/config.toml"));
    let table = |text: String| text.parse::<toml::Table>().unwrap();
    let needs = |text| table(text)["dependencies"].as_table().unwrap().clone();
    assert_eq!(needs(template("sdk.toml")), needs(tested("sdk/Cargo.toml")));
    let workspace = &table(read("Cargo.toml"))["workspace"];
    let templates = ["project.toml", "sdk.toml", "engine.toml"].map(template);
    for manifest in templates.into_iter().chain([tested("sdk/Cargo.toml")]) {
        let needed = table(manifest)["package"].get("rust-version").cloned();
        assert_eq!(needed.as_ref(), workspace["package"].get("rust-version"));
    }
    let workspace = &workspace["dependencies"];
    for (name, version) in needs(template("engine.toml")) {
        assert_eq!(version, workspace[&name], "{name}");
    }
}
