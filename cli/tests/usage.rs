//! Runs the built program as a script would, and checks exit codes and that standard output has exactly one JSON document.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

use harness::program::{Program, RunningCommand, text};
use serde_json::Value;
use std::path::Path;

fn program(dir: &Path) -> Program {
    Program::new(env!("CARGO_BIN_EXE_tintype"), dir)
}

fn json(dir: &Path, arguments: &[&str], exit: i32) -> Value {
    program(dir).json(arguments, exit)
}

#[test]
fn invalid_usage_is_exit_code_2_with_an_error_document() {
    let dir = tempfile::tempdir().unwrap();
    for arguments in [
        &["nonsense"][..],
        &["tx", "transfer", "alice"],
        &["tx", "transfer", "alice", "bob", "much"],
        &["testnet", "--validators", "0"],
        &["keys", "add", "../x"],
        &["init", "extra"],
        &["testnet", "--base-port", "43000", "add"],
        &["testnet", "--validators", "4", "down"],
        &["testnet", "--base-port", "65535"],
        &["testnet", "--snapshot-interval", "9999999999"],
        &["testnet", "--entries", "100000001"],
        &["testnet", "--fresh", "--snapshot-interval", "9999999999"],
        &["query", "block", "latest", "--height", "3"],
        &["query", "tx", "0123456789", "--height", "3"],
        &["keys", "add", "deadbeef"],
        &["keys", "add", &"ab".repeat(32)],
        &["init", "--name", "a b"],
        &["init", "--name", "a", "--listen", "here"],
        &["init", "--name", "a", "--peer", "there"],
    ] {
        let document = program(dir.path()).fails_with(arguments, 2, "usage");
        assert!(!text(&document["error"], "message").is_empty());
    }
    let left = std::fs::read_dir(dir.path()).unwrap().count();
    assert_eq!(left, 0, "invalid usage must not create files");
    let plain = program(dir.path()).run(&["nonsense"]);
    assert_eq!(plain.exit_code, Some(2));
    assert!(plain.stdout.is_empty() && !plain.stderr.is_empty());
}

#[test]
fn help_lists_every_command() {
    let output = program(Path::new(".")).run(&["--help"]);
    assert_eq!(output.exit_code, Some(0));
    let text = output.stdout;
    let commands = "testnet tx query keys snapshot verify bench init genesis node doctor";
    for command in commands.split(' ') {
        assert!(
            text.contains(&format!("\n  {command} ")),
            "{command} is not in {text}"
        );
    }
}

#[test]
fn a_missing_testnet_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let missing = dir.path().join("none");
    for line in [
        "testnet status",
        "testnet down",
        "verify roots",
        "query account alice",
    ] {
        program(&missing).fails(line, 1, "no_testnet");
    }
    assert!(!missing.exists(), "queries must not create files");
    std::fs::write(dir.path().join("thesis.txt"), "x").unwrap();
    program(dir.path()).fails("testnet --detach", 1, "not_a_testnet");
    assert_eq!(
        std::fs::read_dir(dir.path()).unwrap().count(),
        1,
        "the folder must not change"
    );
}

#[test]
fn a_file_instead_of_a_folder_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("passwd");
    std::fs::write(&file, "x").unwrap();
    for arguments in [
        &["query", "account", "alice"][..],
        &["verify", "ledger", "node0"],
        &["keys", "show", "alice"],
        &["doctor"],
        &["tx", "transfer", "alice", "bob", "5"],
    ] {
        let document = json(&file, arguments, 1);
        let message = document["error"]["message"].as_str().unwrap();
        assert!(message.contains("is a file, not a folder"), "{document}");
    }
}

#[test]
fn keys_are_created_listed_exported_and_imported() {
    let dir = tempfile::tempdir().unwrap();
    let made = json(dir.path(), &["keys", "add", "erin"], 0);
    let list = json(dir.path(), &["keys", "list"], 0);
    assert_eq!(list["keys"][0], made);
    program(dir.path()).fails("keys add erin", 1, "exists");
    let prefix = &made["address"].as_str().unwrap()[..8];
    assert_eq!(json(dir.path(), &["keys", "show", prefix], 0), made);
    program(dir.path()).fails("keys show nobody", 3, "not_found");

    let file = dir.path().join("seed");
    let file = file.to_str().unwrap();
    json(dir.path(), &["keys", "export", "erin", file], 0);
    let imported = json(dir.path(), &["keys", "import", "erin2", file], 0);
    assert_eq!(imported["address"], made["address"]);
}

#[test]
fn an_unreachable_node_is_exit_code_5() {
    let dir = tempfile::tempdir().unwrap();
    let query = "query block latest --node http://127.0.0.1:1 --unverified";
    program(dir.path()).fails(query, 5, "unreachable");
}

#[test]
fn nodes_can_be_created_without_a_testnet() {
    let dir = tempfile::tempdir().unwrap();
    let at = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    // Port 0 takes any free port. The default ports may be in use by a testnet.
    let any_port = ["--listen", "/ip4/127.0.0.1/tcp/0", "--http", "127.0.0.1:0"];
    for name in ["a", "b"] {
        let folder = at(name);
        let words = [&["init", "--dir", &folder], &any_port[..]].concat();
        let made = json(dir.path(), &words, 0);
        assert_eq!(made["name"], name);
    }
    let out = at("genesis.json");
    let chain = json(
        dir.path(),
        &["genesis", &at("a"), &at("b"), "--out", &out],
        0,
    );
    assert_eq!(chain["validators"], 2);
    assert_eq!(
        std::fs::read(&out).unwrap(),
        std::fs::read(dir.path().join("b/genesis.json")).unwrap()
    );
    let again = json(dir.path(), &["genesis", &at("a"), "--out", &out], 1);
    assert_eq!(again["error"]["code"], "exists");
    let doctor = json(dir.path(), &["doctor", "--dir", &at("a")], 0);
    assert_eq!(doctor["ok"], true, "{doctor}");
}

#[test]
fn the_version_is_a_json_field() {
    let document = json(Path::new("."), &["--version"], 0);
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(document["version"], version);
    assert_eq!(document["commit"], env!("TINTYPE_BUILD_COMMIT"));
    assert_eq!(document["chain_protocols"][0], 5);
    assert_eq!(document["chain_protocols"][1], 6);
    assert_eq!(document["peer_protocols"][0], 10);
}

#[test]
fn a_missing_genesis_has_help() {
    let dir = tempfile::tempdir().unwrap();
    json(dir.path(), &["init", "--name", "a"], 0);
    let document = program(dir.path()).fails("node", 1, "genesis_missing");
    let help = document["error"]["help"].as_str().unwrap();
    assert!(
        help.contains("tintype genesis") && help.contains("copy"),
        "{help}"
    );
}

#[test]
fn an_invalid_key_file_gets_no_advice_on_permissions() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("passwd");
    std::fs::write(&file, "root:x:0:0").unwrap();
    let sent = format!("tx transfer alice bob 1 --key {}", file.display());
    let document = program(dir.path()).fails(&sent, 1, "key_malformed");
    assert!(!document.to_string().contains("chmod"), "{document}");
}

/// Interrupts a query to a node that accepts the connection, but never responds.
#[test]
fn an_interruption_prints_one_document_or_one_line() {
    use rustix::process::Signal;
    let dir = tempfile::tempdir().unwrap();
    for (signal, is_json) in [
        (Signal::INT, true),
        (Signal::INT, false),
        (Signal::TERM, true),
    ] {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", silent.local_addr().unwrap());
        let mut command = program(dir.path()).command(&[
            "query",
            "block",
            "latest",
            "--unverified",
            "--node",
            &url,
        ]);
        let running = RunningCommand::start(command.args(is_json.then_some("--json")));
        let _connection = silent.accept().unwrap();
        running.process.signal(signal);
        let output = running.finish();
        assert_eq!(output.exit_code, Some(130));
        let (stdout, stderr) = (output.stdout, output.stderr);
        if is_json {
            let document: Value = serde_json::from_str(&stdout).unwrap();
            assert_eq!(document["error"]["code"], "interrupted", "{document}");
            assert_eq!(stderr, "");
        } else {
            assert_eq!((&*stdout, &*stderr), ("", "interrupted\n"));
        }
    }
}

#[cfg(not(feature = "s3"))]
#[test]
fn a_build_without_s3_explains_how_to_enable_it() {
    let dir = tempfile::tempdir().unwrap();
    let trust = format!("1:{}", "ab".repeat(32));
    let words = ["snapshot", "verify", "s3://b/x", "--trust", &trust];
    // Even a program that has S3 by mistake must reach no real server or metadata address.
    let mut command = program(dir.path()).isolated_command(&words);
    command
        .arg("--json")
        .env("AWS_ENDPOINT", "http://127.0.0.1:1")
        .env("AWS_ACCESS_KEY_ID", "key")
        .env("AWS_SECRET_ACCESS_KEY", "secret");
    let document = RunningCommand::start(&mut command).finish_json(1);
    assert_eq!(document["error"]["code"], "no_s3", "{document}");
    let help = document["error"]["help"].as_str().unwrap();
    assert!(help.contains("--features s3"), "{document}");
}
