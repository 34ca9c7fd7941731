//! Each demo runs its own testnet and keeps its guarantee while nodes fail.

use crate::{
    net::{self, Testnet},
    program::{number, split_args},
    wait::wait_for,
};
use rustix::process::Signal;
use serde_json::Value;

fn run(line: &str, exit_code: i32) -> Value {
    Testnet::empty().json(&split_args(line), exit_code)
}

fn assert_keeps_its_guarantee(name: &str) {
    let report = run(&format!("demo {name} --seconds 5"), 0);
    assert_eq!(report["ok"], true, "{report}");
    assert!(number(&report, "pictures") > 0, "{report}");
    assert_eq!(report["nodes"][0], "node1 was killed", "{report}");
}

#[test]
fn the_cloud_loses_no_item() {
    assert_keeps_its_guarantee("cloud");
}

#[test]
fn the_traffic_lights_never_conflict() {
    assert_keeps_its_guarantee("traffic");
}

#[test]
fn the_document_keeps_every_word() {
    assert_keeps_its_guarantee("document");
}

/// Five people write to three paragraphs all the time, so some always share one.
#[test]
fn the_document_loses_words_if_people_overwrite_each_other() {
    let report = run("demo document --overwrite --seconds 5", 4);
    assert_eq!(report["ok"], false, "{report}");
    let broken = report["broken"].as_object().unwrap();
    assert!(!broken.is_empty(), "{report}");
}

#[test]
fn an_interrupted_demo_prints_its_summary_and_leaves_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let tintype = net::program(path).with_variable("TMPDIR", path.to_str().unwrap());
    let demo = tintype.start(&split_args("demo cloud --seconds 600 --json"));
    // The demo catches signals before it creates its folder.
    wait_for("the demo has created its folder", || {
        let mut entries = path.read_dir().unwrap().flatten();
        entries.find(|entry| entry.path().join("node0").exists())
    });
    demo.process.signal(Signal::INT);
    let output = demo.finish();
    assert_eq!(output.exit_code, Some(130), "{output:?}");
    assert!(output.stderr.contains("--dir"), "{output:?}");
    let report: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(report["broken"], serde_json::json!({}), "{report}");
    assert_eq!(path.read_dir().unwrap().count(), 0);
}
