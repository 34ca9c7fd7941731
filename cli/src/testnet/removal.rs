//! Deletes stopped nodes, and whatever else in the testnet's folder names them.

use super::{REMOVED_FILE, Testnet, layout::Layout, network_config, remove};
use crate::failure::Result;
use client::api::TestnetFault;
use ledger::store::disk::write_atomic;
use node::config::write_faults;

fn record_removal(testnet: &Testnet, name: &str) -> Result {
    // The folder may be gone, but the other nodes list the port.
    let key = match testnet.node_dir(name).key() {
        Ok(key) => Some(key.public_key()),
        Err(_) => network_config::former_nodes(testnet)?.remove(name),
    };
    let id = key.as_ref().map(network_config::peer_id);
    let configs = testnet
        .nodes()?
        .into_iter()
        .flat_map(|node| node.dir.config());
    let mut peers = configs.flat_map(|config| config.p2p.peers);
    let address = id.and_then(|id| peers.find(|peer| peer.ends_with(&id)));
    let mut removed = testnet.removed_nodes();
    let ports = removed.entry(name.to_owned()).or_default();
    ports.extend(address.as_deref().and_then(network_config::tcp_port));
    let text = serde_json::to_vec_pretty(&removed).unwrap_or_default();
    Ok(write_atomic(&testnet.dir().join(REMOVED_FILE), &text)?)
}

pub fn delete_nodes(testnet: &Testnet, names: &[String]) -> Result {
    let mut layout = Layout::of(testnet)?;
    let mut faults = testnet.faults()?;
    for name in names {
        record_removal(testnet, name)?;
        remove(testnet.node_dir(name).path())?;
        layout.forget(name);
    }
    layout.save(testnet)?;
    let remaining = testnet.nodes()?.len();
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
