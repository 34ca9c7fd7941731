//! Deletes stopped nodes, and whatever else in the testnet's folder names them.

use super::{Testnet, layout::Layout, lock, network_config, remove};
use crate::failure::Result;
use client::api::TestnetFault;
use node::config::write_faults;

pub fn delete_nodes(testnet: &Testnet, names: &[String]) -> Result {
    let _lock = lock::lock_testnet(testnet)?;
    let mut layout = Layout::of(testnet)?;
    let mut faults = testnet.faults()?;
    for name in names {
        remove(testnet.node_dir(name).path())?;
        layout.forget(name);
    }
    layout.save(testnet)?;
    let remaining = testnet.members()?.len();
    faults.retain_mut(|fault| still_applies(fault, names, remaining));
    write_faults(testnet.dir(), &faults)?;
    network_config::update_peers(testnet).map(drop)
}

/// Takes the deleted nodes out of a fault. Otherwise it would hit a new node with the same name.
fn still_applies(fault: &mut TestnetFault, deleted: &[String], remaining: usize) -> bool {
    match fault {
        TestnetFault::Partition(partition) => {
            for group in &mut partition.groups {
                group.retain(|name| !deleted.contains(name));
            }
            if partition.one_way && partition.groups.first().is_none_or(Vec::is_empty) {
                return false;
            }
            partition.groups.retain(|group| !group.is_empty());
            (partition.groups.first()).is_some_and(|first| first.len() < remaining)
        }
        TestnetFault::Link(link) => !link.nodes.iter().any(|name| deleted.contains(name)),
        _ => true,
    }
}
