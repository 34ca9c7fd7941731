//! Backups keep to their chain, and what is brought back from them works.

use crate::{
    by_hand::{Background, StandaloneNode},
    net::Testnet,
    program::{number, split_args, text},
    wait::eventually,
};
use std::{fs, os::unix::fs::PermissionsExt, process::Command};

fn one_validator() -> Testnet {
    Testnet::up_with("--validators 1")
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
    old.advance_to(60);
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
    net.assert_votes("node3");
    let signed_up_to = net.advance_to(net.height() + 25).last().unwrap().height;
    net.assert_agreement(signed_up_to, 4);
    net.ok("testnet stop node3");
    fs::remove_dir_all(&folder).unwrap();
    fs::rename(&copy, &folder).unwrap();

    let _node = StandaloneNode::start(net.program(), folder.to_str().unwrap(), &["--from-backup"]);
    let line = net.wait_for_log_line("node3", "found a safe height");
    let (_, height) = line.rsplit_once("height=").unwrap();
    let votes_from: u64 = height.trim().parse().unwrap();
    assert!(votes_from > signed_up_to + 1, "{line}");
    net.assert_votes("node3");
    for node in ["node0", "node1", "node2", "node3"] {
        let evidence = fs::read_dir(net.dir().join(node).join("evidence"));
        assert_eq!(evidence.into_iter().flatten().count(), 0, "{node}");
    }
}
