//! Settings and commands that worked with an earlier release still work.

use crate::net::Testnet;
use node::config::{NodeDir, random_key, write_key};
use std::fs;

#[test]
fn a_node_that_keeps_more_snapshots_than_pictures_starts_with_a_warning() {
    let net = Testnet::up_with("--validators 1");
    net.kill("node0");
    let dir = NodeDir::new(net.dir().join("node0"));
    let mut config = dir.config().unwrap();
    config.snapshots.keep = 1000;
    dir.write_config(&config).unwrap();
    net.start("node0");
    net.wait_for_log_line("node0", "snapshots.keep is 1000");
}

#[test]
fn a_snapshot_is_local_if_no_default_key_has_an_account() {
    let net = Testnet::up_with("--validators 1");
    for (name, is_local) in [("faucet", false), ("alice", true)] {
        let file = net.dir().join(format!("keys/{name}"));
        fs::remove_file(&file).unwrap();
        write_key(&file, &random_key()).unwrap();
        let taken = net.run("snapshot take");
        assert_eq!(taken.exit_code, Some(0), "{taken:?}");
        assert_eq!(taken.stderr.contains("only node0"), is_local, "{taken:?}");
    }
    net.fails("snapshot take --from alice", 3, "unknown_account");
}
