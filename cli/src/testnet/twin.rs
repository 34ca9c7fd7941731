//! Keeps a testnet apart from a twin: its copy or its original, with the same chain and keys.
//!
//! Twins begin with the same ports. If a node of one dialled the other, or listened where the other
//! dials, each key would sign twice in one network. So a testnet that finds a twin on the ports of
//! any stopped node moves all its nodes away, also those whose ports are free.

use super::{LocalNode, Testnet, network_config, ports};
use crate::failure::{Failure, Result};
use client::Client;
use ledger::hash::ChainId;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::time::Duration;

const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

/// What has the ports of a stopped node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Occupant {
    /// It has both ports and does not answer, like a node that is paused.
    Silent {
        port: u16,
    },
    SameChain {
        port: u16,
    },
}

/// Looks for a twin. Returns a note for the user if all nodes must move to other ports.
///
/// # Errors
/// `copy_running` if other ports would not keep the two apart.
pub fn find(testnet: &Testnet) -> Result<Option<String>> {
    let chain = testnet.genesis()?.chain_id();
    let nodes = network_config::configured_nodes(testnet)?;
    let (running, stopped): (Vec<&LocalNode>, Vec<&LocalNode>) =
        nodes.iter().partition(|m| m.dir.process().is_some());
    let found = stopped.par_iter().filter_map(|m| occupant(m, chain)).max();
    let dir = testnet.dir().display();
    let port = match found {
        Some(Occupant::SameChain { port }) => port,
        Some(Occupant::Silent { port }) if running.is_empty() => {
            return Ok(Some(format!(
                "port {port} is in use by a process that does not respond, maybe a paused node of \
                 this chain outside {dir}; all nodes move to other ports"
            )));
        }
        _ => return Ok(None),
    };
    let twin = format!("a node of this chain runs on port {port} from a folder outside {dir}");
    let refuse = |why: String, help: &'static str| {
        let message = format!("{twin}, and {why}: a key could sign twice in one network");
        Err(Failure::failed("copy_running", message).help(help))
    };
    if let Some(node) = running.first() {
        let help = "stop that node, or run `tintype testnet down` and start all nodes here again";
        return refuse(format!("{} connects to it", node.name), help);
    }
    if let Some((name, peer)) = network_config::outside_peer(&nodes)? {
        let help = "stop the other testnet, or remove this peer from tintype.toml";
        return refuse(format!("{name} could reach it through {peer}"), help);
    }
    Ok(Some(format!(
        "{twin}: one is a copy of the other. This testnet moves to other ports and runs as a \
         separate network. Both have the same chain id, so a signed transaction is valid on both"
    )))
}

fn occupant(node: &LocalNode, chain: ChainId) -> Option<Occupant> {
    let pair = network_config::configured_ports(&node.dir.config().ok()?)?;
    let port = pair.http;
    if ports::is_free(port) || ports::is_free(pair.p2p) {
        return None;
    }
    let mut client = Client::new(&node.name, &format!("http://127.0.0.1:{port}"));
    // A private twin accepts its own key. The API token must not go to an unknown process.
    if let Ok(key) = node.dir.key() {
        let receiver = key.public_key();
        client = client.with_node_key(key, chain, receiver);
    }
    let occupant = match client.status(ANSWER_TIMEOUT) {
        Ok(status) => (status.chain_id == chain).then_some(Occupant::SameChain { port }),
        Err(_) => Some(Occupant::Silent { port }),
    };
    // Another command may have started the node meanwhile.
    occupant.filter(|_| node.dir.process().is_none())
}
