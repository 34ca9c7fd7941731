//! Commands show what is wrong with a node, and a wrong log level never switches the log off.

use crate::{net::Testnet, newer::contents};
use node::config::NodeDir;
use std::fs;

fn set_log_level(dir: &NodeDir, level: &str) {
    let mut config = dir.config().unwrap();
    config.log_level = level.into();
    dir.write_config(&config).unwrap();
}

#[test]
fn a_node_that_cannot_write_snapshots_fails_the_commands_that_depend_on_it() {
    let net = Testnet::up_with("--validators 2 --snapshot-interval 1000");
    let dir = NodeDir::new(net.dir().join("node1"));
    let (snapshots, aside) = (dir.snapshots(), net.temp_path("aside"));
    fs::rename(&snapshots, &aside).unwrap();
    fs::write(&snapshots, "").unwrap();
    let failed = net.fails("snapshot take", 1, "snapshot_failed").to_string();
    assert!(
        failed.contains("node1") && failed.contains("Not a directory"),
        "{failed}"
    );
    let local = net.run("snapshot take --local --node node1");
    assert!(
        local.exit_code != Some(0) && format!("{local:?}").contains("Not a directory"),
        "{local:?}"
    );
    let report = net.fails("doctor", 1, "unhealthy").to_string();
    assert!(report.contains("cannot write snapshots"), "{report}");
    net.ok("tx transfer alice bob 1 --node node1");

    fs::remove_file(&snapshots).unwrap();
    fs::rename(&aside, &snapshots).unwrap();
    net.ok("snapshot take --local --node node1");
    net.wait_for_success("doctor");

    net.kill_all();
    set_log_level(&dir, "loud");
    let before = contents(net.dir());
    let report = net.fails("doctor", 1, "unhealthy").to_string();
    assert!(report.contains("warn, info, debug"), "{report}");
    assert!(contents(net.dir()) == before, "doctor has changed a file");
    let start = ["node", "--dir", dir.path().to_str().unwrap()];
    net.fails_with(&start, 1, "bad_config");
}

#[test]
fn a_folder_that_a_release_may_have_started_still_starts_with_an_unknown_log_level() {
    let net = Testnet::up_with("--validators 1 --protocol 5");
    let dir = NodeDir::new(net.dir().join("node0"));
    net.kill("node0");
    set_log_level(&dir, "loud");
    net.start("node0");
    net.wait_for_log_line("node0", "logging at the level info");
}
