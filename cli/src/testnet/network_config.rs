//! The network part of the nodes' configurations: their ports and peers.

use super::{
    LocalNode, Testnet,
    layout::Layout,
    ports::{self, Ports},
};
use crate::failure::{Failure, Result};
use client::api::NetworkNode;
use ledger::keys::PublicKey;
use node::config::{Config, read_testnet_nodes, write_testnet_nodes};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddr},
};

/// The peer id of a node's key as libp2p writes it: base58 of the key's protobuf in an identity multihash.
pub fn peer_id(key: &PublicKey) -> String {
    // An identity multihash of 36 bytes. Its content is a protobuf: field 1 is the key type Ed25519, field 2 the 32 bytes of the key.
    let mut bytes = vec![0x00, 0x24, 0x08, 0x01, 0x12, 0x20];
    bytes.extend_from_slice(key.as_bytes());
    bs58::encode(bytes).into_string()
}

fn address(port: u16, key: &PublicKey) -> String {
    format!("/ip4/127.0.0.1/tcp/{port}/p2p/{}", peer_id(key))
}

pub fn tcp_port(multiaddr: &str) -> Option<u16> {
    let (_, rest) = multiaddr.split_once("/tcp/")?;
    rest.split('/').next()?.parse().ok()
}

/// The ports in a configuration. `None` if they are not fixed.
pub fn configured_ports(config: &Config) -> Option<Ports> {
    let p2p = config.p2p.listen.iter().find_map(|a| tcp_port(a))?;
    let http = config.http.address.port();
    (p2p != 0 && http != 0).then_some(Ports { p2p, http })
}

/// The nodes that have a configuration. A node that lost it gets a new one when it starts.
pub(super) fn configured_nodes(testnet: &Testnet) -> Result<Vec<LocalNode>> {
    let mut nodes = testnet.nodes()?;
    nodes.retain(|node| node.dir.config_file().exists());
    Ok(nodes)
}

/// All ports in the configurations of the testnet's nodes, and the peer ports of removed ones.
pub fn reserved_ports(testnet: &Testnet) -> Result<BTreeSet<u16>> {
    let mut ports = BTreeSet::from_iter(testnet.removed_nodes().into_values().flatten());
    for node in configured_nodes(testnet)? {
        if let Some(pair) = configured_ports(&node.dir.config()?) {
            ports.extend([pair.p2p, pair.http]);
        }
    }
    Ok(ports)
}

pub fn set_ports(node: &LocalNode, ports: Ports) -> Result {
    let mut config = node.dir.config()?;
    config.p2p.listen = vec![format!("/ip4/127.0.0.1/tcp/{}", ports.p2p)];
    config.http.address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports.http));
    Ok(node.dir.write_config(&config)?)
}

/// Lets web pages of these origins use the nodes, besides those that are allowed already.
pub fn allow_origins(nodes: &[LocalNode], origins: &[String]) -> Result {
    if origins.is_empty() {
        return Ok(());
    }
    for node in nodes {
        let mut config = node.dir.config()?;
        let allowed = &mut config.http.allow_origins;
        let new = origins.iter().filter(|origin| !allowed.contains(origin));
        let new: Vec<String> = new.cloned().collect();
        allowed.extend(new);
        node.dir.write_config(&config)?;
    }
    Ok(())
}

/// Tells each node where the APIs of all nodes are, so that its page can ask them.
fn write_nodes(configs: &[(LocalNode, Config)], layout: &Layout) -> Result {
    let node = |(member, config): &(LocalNode, Config)| {
        let http = configured_ports(config)?.http;
        Some(NetworkNode {
            name: member.name.clone(),
            http: format!("http://127.0.0.1:{http}"),
            public_key: member.dir.key().ok().map(|key| key.public_key()),
            address: None,
            connected: None,
            sentry: layout.sentry_of(&member.name).map(Into::into),
        })
    };
    let nodes: Vec<NetworkNode> = configs.iter().filter_map(node).collect();
    for (member, _) in configs {
        write_testnet_nodes(&member.dir.testnet_file(), &nodes)?;
    }
    Ok(())
}

/// Gives each node the peers that its [`Layout`] prescribes, with their current ports. Peers outside
/// the testnet are kept. Returns the running nodes that have lost a link until their next start,
/// because a peer has moved and does not dial them.
pub fn update_peers(testnet: &Testnet) -> Result<Vec<String>> {
    let layout = Layout::of(testnet)?;
    let mut outdated = Vec::new();
    let mut known = BTreeMap::new();
    let mut configs = Vec::new();
    for node in configured_nodes(testnet)? {
        let config = node.dir.config()?;
        let key = node.dir.key()?.public_key();
        if let Some(ports) = configured_ports(&config) {
            known.insert(node.name.clone(), (peer_id(&key), address(ports.p2p, &key)));
        }
        configs.push((node, config));
    }
    let former = former_nodes(testnet)?;
    let former = Vec::from_iter(former.values().map(peer_id));
    write_nodes(&configs, &layout)?;
    for (node, mut config) in configs {
        let ids = known.values().map(|(id, _)| id).chain(&former);
        let is_in_testnet = |peer: &String| ids.clone().any(|id| peer.ends_with(id.as_str()));
        let mut peers: Vec<String> = config
            .p2p
            .peers
            .iter()
            .filter(|p| !is_in_testnet(p))
            .cloned()
            .collect();
        let others = known
            .iter()
            .filter(|(name, _)| layout.dials(&node.name, name));
        peers.extend(others.clone().map(|(_, (_, address))| address.clone()));
        let mut one_way = others.filter(|(name, _)| !layout.dials(name, &node.name));
        let has_moved = |id: &str, address: &String| {
            let mut before = config.p2p.peers.iter();
            before.any(|old| old.ends_with(id) && old != address)
        };
        if one_way.any(|(_, (id, address))| has_moved(id, address)) && node.dir.is_running() {
            outdated.push(node.name.clone());
        }
        if peers != config.p2p.peers {
            config.p2p.peers = peers;
            node.dir.write_config(&config)?;
        }
    }
    Ok(outdated)
}

/// The nodes that the others still list although their folders are gone, with their keys.
pub fn former_nodes(testnet: &Testnet) -> Result<BTreeMap<String, PublicKey>> {
    let nodes = testnet.nodes()?;
    let listed = nodes
        .iter()
        .flat_map(|member| read_testnet_nodes(&member.dir.testnet_file()));
    let gone = listed.filter(|node| nodes.iter().all(|member| member.name != node.name));
    Ok(gone
        .filter_map(|node| Some((node.name, node.public_key?)))
        .collect())
}

/// A peer that is none of these nodes, with the name of the node that dials it.
pub(super) fn outside_peer(nodes: &[LocalNode]) -> Result<Option<(String, String)>> {
    let id = |node: &LocalNode| Ok(peer_id(&node.dir.key()?.public_key()));
    let ids = nodes.iter().map(id).collect::<Result<Vec<String>>>()?;
    for node in nodes {
        let mut peers = node.dir.config()?.p2p.peers.into_iter();
        if let Some(peer) = peers.find(|peer| !ids.iter().any(|id| peer.ends_with(id))) {
            return Ok(Some((node.name.clone(), peer)));
        }
    }
    Ok(None)
}

/// Gives all nodes ports that none of them has.
pub(super) fn move_to_free_ports(testnet: &Testnet) -> Result {
    let members = configured_nodes(testnet)?;
    let pairs = ports::choose(members.len(), &reserved_ports(testnet)?)?;
    let mut moves = members.iter().zip(pairs);
    moves.try_for_each(|(member, pair)| set_ports(member, pair))
}

pub fn has_free_ports(node: &LocalNode) -> Result<bool> {
    Ok(configured_ports(&node.dir.config()?).is_some_and(Ports::are_free))
}

/// Makes sure that a node that is about to start has free ports. Its configured ports may still be in use by its own killed process. So
/// this function waits for them while `keep_waiting` returns true, and then chooses others. Returns the new ports, if any.
pub fn ensure_free_ports(
    testnet: &Testnet,
    node: &LocalNode,
    keep_waiting: &mut dyn FnMut() -> bool,
) -> Result<Option<Ports>> {
    while configured_ports(&node.dir.config()?).is_some() {
        if has_free_ports(node)? {
            return Ok(None);
        }
        if !keep_waiting() {
            break;
        }
    }
    let pair = ports::choose(1, &reserved_ports(testnet)?)?;
    let pair = pair.first().copied();
    let pair = pair.ok_or_else(|| Failure::failed("no_free_ports", "no free pair of ports"))?;
    set_ports(node, pair)?;
    Ok(Some(pair))
}

/// Moves all nodes to the ports from `base` on. Returns whether any node had other ports.
///
/// # Errors
/// `port_taken` if one of the ports is in use. Nothing is changed then.
pub fn move_to_ports(nodes: &[LocalNode], base: u16) -> Result<bool> {
    let pairs = ports::from_base(nodes.len(), base)?;
    let mut moved = false;
    for (node, pair) in nodes.iter().zip(pairs) {
        if configured_ports(&node.dir.config()?) != Some(pair) {
            set_ports(node, pair)?;
            moved = true;
        }
    }
    Ok(moved)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_ids_match_libp2p() {
        // From the peer id specification's Ed25519 test vector.
        let key = "1ed1e8fae2c4a144b8be8fd4b47bf3d3b34b871c3cacf6010f0e42d474fce27e";
        let id = peer_id(&key.parse().unwrap());
        assert!(id.starts_with("12D3KooW") && id.len() == 52, "{id}");
    }

    #[test]
    fn moving_reports_whether_ports_changed() {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        let dir = testnet.node_dir("node0");
        std::fs::create_dir(dir.path()).unwrap();
        dir.write_config(&Config::named("node0")).unwrap();
        let nodes = testnet.nodes().unwrap();
        let base = ports::choose(1, &BTreeSet::new()).unwrap()[0].p2p;
        assert!(move_to_ports(&nodes, base).unwrap());
        assert!(
            !move_to_ports(&nodes, base).unwrap(),
            "the ports are unchanged"
        );
        let moved = configured_ports(&dir.config().unwrap()).unwrap();
        assert_eq!((moved.p2p, moved.http), (base, base + 1));
    }

    /// A node keeps its ports if they become free in time, and gets others if they do not.
    #[test]
    fn a_node_waits_for_its_own_ports() {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        let dir = testnet.node_dir("node0");
        std::fs::create_dir(dir.path()).unwrap();
        dir.write_config(&Config::named("node0")).unwrap();
        let node = testnet.nodes().unwrap().remove(0);
        let holder = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let http = holder.local_addr().unwrap().port();
        let own = Ports {
            p2p: ports::choose(1, &BTreeSet::new()).unwrap()[0].p2p,
            http,
        };
        set_ports(&node, own).unwrap();
        let mut holder = Some(holder);
        let moved = ensure_free_ports(&testnet, &node, &mut || holder.take().is_some());
        assert_eq!(moved.unwrap(), None);
        let _other = std::net::TcpListener::bind(("127.0.0.1", http)).unwrap();
        let moved = ensure_free_ports(&testnet, &node, &mut || false).unwrap();
        assert!(moved.is_some_and(|pair| pair.http != http), "{moved:?}");
    }

    #[test]
    fn the_port_of_a_multiaddress_is_found() {
        assert_eq!(tcp_port("/ip4/127.0.0.1/tcp/26000/p2p/x"), Some(26_000));
        assert_eq!(tcp_port("/ip4/127.0.0.1/udp/1"), None);
    }
}
