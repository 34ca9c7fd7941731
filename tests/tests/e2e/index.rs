//! Nodes find every committed transaction by its id, even after a restart from a later snapshot.

use crate::net::Testnet;

#[test]
fn transactions_before_a_snapshot_are_found_by_id() {
    let net = Testnet::up_with("--snapshot-interval 10");
    let mut transfers = vec![net.transfer("alice", "bob", 1)];
    while transfers.last().unwrap().height < 25 {
        transfers.push(net.transfer("alice", "bob", 1));
    }
    net.kill_all();
    net.ok("testnet --detach");
    net.assert_still_committed(&transfers);
}
