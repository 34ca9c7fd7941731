//! Dials the configured peers of a running node.
//!
//! A node also finds a peer that has moved. So an address that does not answer fails the check only
//! if the node may be missing that peer.

use super::Finding;
use crate::{
    nodes::running_client,
    testnet::{LocalNode, network_config::tcp_port},
};
use client::api;
use node::Peer;
use std::{
    collections::BTreeMap,
    net::{TcpStream, ToSocketAddrs},
    time::Duration,
};

const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns each address, without its peer id, and what was found there. The peers that are `missing`
/// have a check of their own.
pub(super) fn check_all(
    node: &LocalNode,
    missing: &BTreeMap<String, String>,
) -> Vec<(String, Finding)> {
    let configured = node.dir.config().map(|config| config.p2p.peers);
    let mut findings = Vec::new();
    for peer in configured.iter().flatten() {
        // A `/dnsaddr` is a list of peers. The node logs it if it cannot read one.
        if peer.starts_with("/dnsaddr/") {
            continue;
        }
        let (address, id) = peer.split_once("/p2p/").unwrap_or((peer, ""));
        if let Some(name) = missing.get(id) {
            findings.push((address.to_owned(), Ok(format!("{name} is not running"))));
            continue;
        }
        let found = dial(address).or_else(|(error, help)| match why_not_needed(node, id) {
            Some(why) => Ok(format!(
                "{error}, but {why}: update `p2p.peers` if the peer has moved"
            )),
            None => Err((error, help)),
        });
        findings.push((address.to_owned(), found));
    }
    findings
}

/// `id` is empty if the address does not say who was there.
fn why_not_needed(member: &LocalNode, id: &str) -> Option<String> {
    let client = running_client(member)?.within(DIAL_TIMEOUT);
    let peers = client.get::<api::Peers>(api::paths::PEERS).ok()?.peers;
    if let Ok(id) = id.parse::<Peer>() {
        let peer = peers
            .iter()
            .find(|peer| peer.public_key == id.public_key())?;
        return Some(format!("the peer is connected through {}", peer.address));
    }
    let nodes = client.get::<api::Nodes>(api::paths::NODES).ok()?.nodes;
    let mut validators = nodes.iter().filter(|node| node.validator.is_some());
    (!peers.is_empty() && validators.all(|node| node.connected))
        .then(|| "the node is connected to all validators".into())
}

fn dial(address: &str) -> Finding {
    let failed = |found: &str, help: &str| Err((found.to_owned(), help.to_owned()));
    let Some(target) = address.split('/').nth(2).zip(tcp_port(address)) else {
        return failed("invalid address", "fix it in tintype.toml");
    };
    let mut found = failed("unknown host", "fix the address in tintype.toml");
    for resolved in target.to_socket_addrs().into_iter().flatten() {
        let Err(error) = TcpStream::connect_timeout(&resolved, DIAL_TIMEOUT) else {
            return Ok("reachable".into());
        };
        let help = "check that the peer is running and its address is correct";
        found = failed(&error.to_string(), help);
    }
    found
}
