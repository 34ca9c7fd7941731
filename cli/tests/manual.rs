//! Completion scripts and man pages, from the built program.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use harness::program::{Program, RunningCommand, split_args};
use serde_json::Value;
use std::{fs, path::Path};

/// Runs the program in `dir`, checks the exit code, and returns standard output.
fn tintype(dir: &Path, line: &str, exit: i32) -> String {
    let mut command = Program::new(env!("CARGO_BIN_EXE_tintype"), dir).command(&split_args(line));
    let output = RunningCommand::start(command.current_dir(dir).env_remove("TINTYPE_DIR")).finish();
    assert_eq!(output.exit_code, Some(exit), "{line}: {output:?}");
    output.stdout
}

fn json(dir: &Path, line: &str, exit: i32) -> Value {
    serde_json::from_str(&tintype(dir, &format!("{line} --json"), exit)).unwrap()
}

#[test]
fn each_shell_gets_its_script_as_text_or_in_one_document() {
    let dir = tempfile::tempdir().unwrap();
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let line = format!("completions {shell}");
        let script = tintype(dir.path(), &line, 0);
        assert!(script.contains("snapshot-interval"), "{shell}");
        let document = json(dir.path(), &line, 0);
        assert_eq!(document["shell"], shell);
        assert_eq!(document["script"].as_str().unwrap().trim(), script.trim());
    }
    let unknown = json(dir.path(), "completions csh", 2);
    assert_eq!(unknown["error"]["code"], "usage");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn each_command_gets_a_man_page() {
    let dir = tempfile::tempdir().unwrap();
    let document = json(dir.path(), "man new/man1", 0);
    let folder = dir.path().join("new/man1");
    let pages = document["pages"].as_array().unwrap();
    assert_eq!(pages.len(), fs::read_dir(&folder).unwrap().count());
    assert_eq!(pages[0], "tintype.1");
    let page = fs::read_to_string(folder.join("tintype-tx-space-create.1")).unwrap();
    assert!(page.contains("\\-\\-writer") && page.contains("\\-\\-json"));
    assert_eq!(json(dir.path(), "man new/man1", 0), document);

    let refused = json(dir.path(), "man new/man1/tintype.1", 1);
    assert_eq!(refused["error"]["code"], "io");
}
