//! Backups say what they lack and keep to their chain, and what is brought back from them works.

use crate::{
    by_hand::{Background, StandaloneNode},
    net::{Testnet, program},
    program::{number, split_args, text},
    wait::eventually,
};
use serde_json::Value;
use std::{fs, os::unix::fs::PermissionsExt, process::Command};

fn one_validator() -> Testnet {
    Testnet::up_with("--validators 1")
}

#[test]
fn every_command_says_whether_an_archive_is_complete() {
    let net = Testnet::up_with("--snapshot-interval 10");
    let path = net.temp_path("archive");
    let file = path.display();
    let commands = |height: u64| {
        [
            format!("snapshot export {height} {file}"),
            format!("snapshot verify {file}"),
            format!("picture check {file}"),
            format!("restore {file} --dry-run"),
        ]
    };
    let take = || {
        let height = number(&net.ok("snapshot take"), "height");
        for _ in 0..10 {
            net.transfer("alice", "bob", 1);
        }
        height
    };
    let complete_with = |reports: usize| {
        eventually("all nodes have reported", || {
            let picture = net.ok(&format!("picture show {}", take()));
            (picture["complete"] == true && picture["parts"].as_array().unwrap().len() == reports)
                .then(|| number(&picture, "height"))
                .ok_or(picture.to_string())
        })
    };
    // A follower that is down may hold transactions. One that has left does not count.
    net.ok("testnet add newcomer");
    complete_with(5);
    net.kill("newcomer");
    let [export, ..] = commands(take());
    net.fails(&format!("{export} --require-complete"), 4, "incomplete");
    net.ok("testnet remove newcomer");
    let whole = complete_with(4);
    let reports = commands(whole).map(|line| net.ok(&format!("{line} --require-complete")));
    assert!(
        reports.iter().all(|report| report["complete"] == true),
        "{reports:?}"
    );
    let has_one_silent = |report: &Value| report["silent_followers"].as_array().unwrap().len() == 1;
    assert!(reports.iter().all(has_one_silent), "{reports:?}");
    assert!(number(&reports[0], "blocks_behind") >= 10);

    // Another folder cannot tell whether the follower has left, or is only down.
    let elsewhere = net.temp_path("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    fs::copy(
        net.dir().join("genesis.json"),
        elsewhere.join("genesis.json"),
    )
    .unwrap();
    let line = format!("snapshot verify {file} --require-complete");
    program(&elsewhere).fails(&line, 4, "incomplete");

    fs::remove_file(&path).unwrap();
    net.kill("node3");
    for line in commands(take()) {
        net.fails(&format!("{line} --require-complete"), 4, "incomplete");
        let output = net.run(&format!("{line} --json"));
        let report: Value = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(
            (output.exit_code, &report["complete"]),
            (Some(0), &false.into()),
            "{output:?}"
        );
        assert!(
            output.stderr.contains("a report of node3 is missing"),
            "{output:?}"
        );
    }
}

#[test]
fn regular_exports_wait_for_a_snapshot_and_refuse_the_folder_of_another_chain() {
    let net = one_validator();
    let folder = net.temp_path("backups");
    let line = format!(
        "snapshot export latest {} --every 5 --keep 1",
        folder.display()
    );
    let exporting = Background::start(&mut net.command(&split_args(&line)), net.temp_path("log"));
    exporting.wait_for("waiting for the first snapshot");
    let file = folder.join(format!("{}.tintype", net.ok("snapshot take")["height"]));
    let backup = eventually("the export exists", || {
        fs::read(&file).map_err(|e| e.to_string())
    });
    drop(exporting);

    net.ok("testnet down");
    net.ok("testnet --detach --validators 1 --fresh");
    net.ok("snapshot take");
    net.fails(&line, 1, "other_chain");
    assert_eq!(fs::read(&file).unwrap(), backup);
}

#[test]
fn a_restored_chain_is_followed_from_its_first_height() {
    let old = one_validator();
    // Half-way from height 0 to any height of this test is then a block of the old chain.
    for _ in 0..60 {
        old.transfer("alice", "bob", 1);
    }
    let (archive, key) = (old.temp_path("archive"), old.temp_path("public"));
    let height = number(&old.ok("snapshot take"), "height");
    old.ok(&format!("snapshot export {height} {}", archive.display()));
    let validator = &old.ok("query validators")["validators"][0];
    fs::write(&key, text(validator, "public_key")).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    old.kill_all();

    let new = Testnet::empty();
    let restore = format!("restore {} --validators 1", archive.display());
    let refused = new.fails(
        &format!("{restore} --validator-key {}", key.display()),
        2,
        "usage",
    );
    assert!(text(&refused["error"], "message").contains("not a secret key"));
    let restored = new.ok(&restore);
    assert_eq!(
        restored["public_keys"][0],
        new.ok("query validators")["validators"][0]["public_key"]
    );

    new.ok("snapshot take --from node0");
    new.ok("testnet add --sync blocks --validator");
    new.wait_for_log_line("node1", "this node has all blocks");
    new.ok(&format!("query block {} --node node1", height + 2));
    new.ok("tx validator remove node0");
    let validators = new.ok("query validators --node node0");
    assert_eq!(validators["validators"].as_array().unwrap().len(), 1);
    assert_eq!(validators["verified"], true);
    new.ok("verify chain");
    // The validator of the genesis has signed no snapshot that is left.
    new.ok("snapshot take --from node0");
    for node in ["node0", "node1"] {
        new.ok(&format!("testnet stop {node}"));
        let dir = node::config::NodeDir::new(new.dir().join(node));
        let mut config = dir.config().unwrap();
        config.snapshots.keep = 1;
        dir.write_config(&config).unwrap();
        new.start(node);
    }
    new.ok("testnet add --sync snapshot");
    new.kill("node2");
    new.kill("node0");
    new.fails("verify roots", 4, "unchecked");
}

#[test]
fn a_validator_from_a_backup_signs_nothing_twice() {
    let net = Testnet::up();
    let (folder, copy) = (net.dir().join("node3"), net.temp_path("copy"));
    net.ok("testnet stop node3");
    let copied = Command::new("cp").arg("-a").args([&folder, &copy]).status();
    assert!(copied.unwrap().success());
    net.start("node3");
    net.wait_for_vote_of("node3");
    let signed_up_to = (0..25)
        .map(|_| net.transfer("alice", "bob", 1).height)
        .max()
        .unwrap();
    net.assert_agreement(signed_up_to, 4);
    net.ok("testnet stop node3");
    fs::remove_dir_all(&folder).unwrap();
    fs::rename(&copy, &folder).unwrap();

    let _node = StandaloneNode::start(net.program(), folder.to_str().unwrap(), &["--from-backup"]);
    let line = net.wait_for_log_line("node3", "found a safe height");
    let (_, height) = line.rsplit_once("height=").unwrap();
    let votes_from: u64 = height.trim().parse().unwrap();
    assert!(votes_from > signed_up_to + 1, "{line}");
    net.wait_for_vote_of("node3");
    for node in ["node0", "node1", "node2", "node3"] {
        let evidence = fs::read_dir(net.dir().join(node).join("evidence"));
        assert_eq!(evidence.into_iter().flatten().count(), 0, "{node}");
    }
}
