//! Nodes with a large state load it in the background.

use crate::net::Testnet;

#[test]
fn a_killed_node_with_a_large_state_continues() {
    // A state is large from 16 MiB on.
    let net = Testnet::up_with("--validators 1 --entries 150000");
    net.ok("snapshot take");
    let before = net.transfer("alice", "bob", 1);
    net.kill("node0");
    net.start("node0");
    let after = net.transfer("carol", "dave", 1);
    net.wait_for_log_line("node0", "the whole state is loaded");
    net.ok("testnet add --sync snapshot");
    // The new node may start from a snapshot that is newer than both transfers.
    net.assert_goes_on(2);
    net.assert_still_committed(&[before, after]);
}
