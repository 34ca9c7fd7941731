//! Each demo runs its own testnet and keeps its guarantee while nodes fail.

use crate::{
    net::Testnet,
    program::{number, split_args},
};
use serde_json::Value;

fn run(line: &str, exit_code: i32) -> Value {
    Testnet::empty().json(&split_args(line), exit_code)
}

#[test]
fn demos_keep_their_guarantees_while_nodes_fail() {
    for name in ["cloud", "traffic", "document"] {
        let report = run(&format!("demo {name} --seconds 6"), 0);
        assert_eq!(report["ok"], true, "{report}");
        assert!(number(&report, "pictures") > 0, "{report}");
        assert_eq!(report["nodes"][0], "node1 was killed", "{report}");
    }
}

#[test]
fn the_document_loses_words_if_people_overwrite_each_other() {
    let report = run("demo document --overwrite --seconds 6", 4);
    assert_eq!(report["ok"], false, "{report}");
    let broken = report["broken"].as_object().unwrap();
    assert!(!broken.is_empty(), "{report}");
}
