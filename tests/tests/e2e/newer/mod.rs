//! Commands refuse the data of a newer program by name, and leave the folder as it is.

mod files;

use crate::{net::Testnet, program::split_args, wait::eventually};
use files::{FORMAT, KINDS};
use node::{config::NodeDir, versions::check_files};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

pub type Contents = BTreeMap<PathBuf, Vec<u8>>;

pub fn contents(dir: &Path) -> Contents {
    let mut all = Contents::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            all.extend(contents(&path));
        } else {
            all.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    all
}

fn put_back(dir: &Path, wanted: &Contents) {
    for path in contents(dir).keys().filter(|p| !wanted.contains_key(*p)) {
        fs::remove_file(path).unwrap();
    }
    for (path, bytes) in wanted {
        fs::write(path, bytes).unwrap();
    }
}

/// A stopped validator with leftovers that a start would remove, an archive, and the saved `copy`.
fn stopped() -> (Testnet, NodeDir) {
    let net = Testnet::up_with("--validators 1");
    net.ok("snapshot take");
    let archive = net.temp_path("archive");
    net.ok(&format!("snapshot export latest {}", archive.display()));
    net.ok("testnet save copy");
    net.ok("testnet down");
    let dir = NodeDir::new(net.dir().join("node0"));
    for folder in [dir.ledger(), dir.snapshots().join("chunks")] {
        fs::write(folder.join("unfinished.new"), "left by a crash").unwrap();
    }
    (net, dir)
}

/// Runs a command, in which `NODE` and `ARCHIVE` stand for paths. Returns all that it printed.
fn assert_refused(net: &Testnet, line: &str, file: &Path, has: &str) -> String {
    let (node, archive) = (net.dir().join("node0"), net.temp_path("archive"));
    let expand = |arg| match arg {
        "NODE" => node.to_str().unwrap(),
        "ARCHIVE" => archive.to_str().unwrap(),
        arg => arg,
    };
    let args: Vec<&str> = split_args(line).into_iter().map(expand).collect();
    let output = net.program().run(&args);
    assert_ne!(output.exit_code, Some(0), "`{line}`: {output:?}");
    let text = output.stdout + &output.stderr;
    let named = format!("{} has {has}", file.display());
    for part in [&named, "supports up to", "use a newer version of tintype"] {
        assert!(text.contains(part), "`{line}` lacks {part:?}: {text}");
    }
    text
}

#[test]
fn newer_data_is_refused_and_left_untouched() {
    let (net, dir) = stopped();
    newer_files_are_refused(&net, &dir);
    a_newer_saved_copy_replaces_nothing(&net);
    a_newer_archive_is_not_called_invalid(&net, &dir);
    a_newer_index_is_refused_until_it_is_deleted(&net, &dir);
}

/// All commands share `check_files`. So each way to start a node meets each kind, and the other
/// commands meet the first kind and the last one that it checks.
fn newer_files_are_refused(net: &Testnet, dir: &NodeDir) {
    let supported = contents(dir.path());
    for (index, write) in KINDS.iter().enumerate() {
        let newer = write(dir);
        let before = contents(dir.path());
        let lines = [
            "node --dir NODE",
            "node --dir NODE --resync",
            "node --dir NODE --vote-from 9",
            "testnet --detach",
            "testnet start node0",
            "testnet resync node0",
            "testnet save other",
            "testnet load copy",
            "verify ledger node0",
            "doctor",
            "snapshot import ARCHIVE node0",
        ];
        let meets_all = index == 0 || index == KINDS.len() - 1;
        let is_tried = |line: &&str| meets_all || line.starts_with("node ");
        for line in lines.into_iter().filter(is_tried) {
            assert_refused(net, line, &newer.path, &newer.has);
            assert!(contents(dir.path()) == before, "`{line}`: {}", newer.has);
        }
        // With a wrong checksum, a high version is only damage.
        let mut damaged = before[&newer.path].clone();
        damaged[newer.offset] ^= 0x10;
        fs::write(&newer.path, damaged).unwrap();
        check_files(dir).unwrap();
        put_back(dir.path(), &supported);
    }
}

/// Returns the version that the index had.
fn make_index_newer(dir: &Path) -> u32 {
    let db = eventually("the index is free", || {
        sled::open(dir).map_err(|e| e.to_string())
    });
    let meta = db.open_tree("meta").unwrap();
    let before = meta.insert("version", &[0, 0, 0, FORMAT]).unwrap().unwrap();
    db.flush().unwrap();
    u32::from_be_bytes((*before).try_into().unwrap())
}

fn a_newer_index_is_refused_until_it_is_deleted(net: &Testnet, dir: &NodeDir) {
    // sled may rewrite its own files whenever it opens them.
    let beside_indexes = || {
        let mut all = contents(dir.path());
        all.retain(|path, _| !path.starts_with(dir.index()) && !path.starts_with(dir.history()));
        all
    };
    let before = beside_indexes();
    for index in [dir.history(), dir.index()] {
        make_index_newer(&index);
        for line in ["node --dir NODE", "node --dir NODE --resync", "doctor"] {
            let text = assert_refused(net, line, &index, &format!("format version {FORMAT}"));
            assert!(text.contains("or delete this folder"), "{text}");
            assert!(beside_indexes() == before, "`{line}`");
        }
        assert_eq!(make_index_newer(&index), u32::from(FORMAT));
        fs::remove_dir_all(index).unwrap();
    }
    net.ok("testnet --detach");
}

fn a_newer_saved_copy_replaces_nothing(net: &Testnet) {
    let saved = NodeDir::new(net.dir().join("saved/copy/node0"));
    let supported = contents(saved.path());
    let assert_not_loaded = |file: &Path, has: &str| {
        let before = contents(net.dir());
        assert_refused(net, "testnet load copy", file, has);
        assert!(contents(net.dir()) == before, "{has}");
    };
    for write in KINDS {
        let newer = write(&saved);
        assert_not_loaded(&newer.path, &newer.has);
        put_back(saved.path(), &supported);
    }
    make_index_newer(&saved.index());
    assert_not_loaded(&saved.index(), "format version");
}

fn a_newer_archive_is_not_called_invalid(net: &Testnet, dir: &NodeDir) {
    let restored = Testnet::empty();
    let before = contents(dir.path());
    for (format, manifest, has) in [
        (FORMAT, Vec::new(), format!("archive format {FORMAT}")),
        (1, vec![FORMAT], format!("manifest format {FORMAT}")),
        (1, files::manifest(), files::protocol()),
    ] {
        let bytes = [
            b"tintype archive\n",
            &[format][..],
            &files::length(&manifest),
            &manifest,
        ];
        for (net, line) in [
            (net, "snapshot verify ARCHIVE"),
            (net, "snapshot import ARCHIVE node0"),
            (&restored, "restore ARCHIVE"),
        ] {
            let archive = net.temp_path("archive");
            fs::write(&archive, bytes.concat()).unwrap();
            let text = assert_refused(net, line, &archive, &has);
            assert!(!text.contains("invalid"), "{text}");
        }
    }
    assert!(contents(dir.path()) == before);
    assert!(!restored.dir().exists() || contents(restored.dir()).is_empty());
}
