//! Creates the folders of nodes: for a new testnet, for an existing one, or again after a loss.

use super::make_dir;
use crate::{
    failure::{Failure, Result},
    testnet::{
        LocalNode, Testnet,
        copy::{share, sync_tree},
        is_reserved,
        layout::Layout,
        looks_like_address, network_config, ports,
        tokens::inherit_tokens,
    },
};
use ledger::{
    keys::SecretKey,
    store::{disk::write_atomic, volume},
};
use node::config::{Config, NodeDir, Retention, Snapshots, Sync, is_name, random_key};
use std::fs;

/// The most bytes of snapshots that a node of a testnet keeps.
const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;

/// The configuration of a testnet's node, without ports. It keeps many snapshots, so that one can look at the past.
pub fn config(name: &str) -> Config {
    Config {
        snapshots: Snapshots {
            keep: 100,
            bytes_max: Some(SNAPSHOT_BYTES_MAX),
        },
        ..Config::named(name)
    }
}

/// Sets the limits of the ledger. The blocks after each kept snapshot stay, so a testnet's many
/// snapshots would defeat them.
pub(super) fn limit(own: &mut Config, retention: Retention) {
    own.ledger = retention;
    if !retention.keeps_all() && own.snapshots == config(&own.name).snapshots {
        own.snapshots.keep = Snapshots::default().keep;
    }
}

/// Creates a node's folder with a key and a configuration, but without ports and genesis.
pub(super) fn create_node(
    testnet: &Testnet,
    mut config: Config,
    key: &SecretKey,
) -> Result<LocalNode> {
    Layout::of(testnet)?.configure(&mut config);
    let dir = testnet.node_dir(&config.name);
    make_dir(dir.path())?;
    // The configuration is written first, since it marks the folder as a node's.
    dir.write_config(&config)?;
    dir.create_identity_with(key)?;
    let name = config.name;
    Ok(LocalNode { name, dir })
}

/// Recreates the genesis and the configuration of a node that lost them, but still has its key. The write-ahead log is not recreated: if it
/// is missing, the node knows that it lost its voting history. Returns the names of the created files.
pub fn restore_missing_files(testnet: &Testnet, node: &LocalNode) -> Result<Vec<&'static str>> {
    let mut created = Vec::new();
    if !node.dir.genesis_file().exists() {
        let genesis = testnet.genesis()?.to_json();
        write_atomic(&node.dir.genesis_file(), genesis.as_bytes())?;
        created.push("genesis.json");
    }
    if !node.dir.config_file().exists() {
        let ports = ports::choose(1, &network_config::reserved_ports(testnet)?)?;
        let mut config = config(&node.name);
        Layout::of(testnet)?.configure(&mut config);
        node.dir.write_config(&config)?;
        for ports in ports {
            network_config::set_ports(node, ports)?;
        }
        created.push("tintype.toml");
    }
    Ok(created)
}

/// Whether the operator has prepared this folder for a new node.
fn has_only_empty_volumes(dir: &NodeDir) -> bool {
    let is_empty = |name: &String| !volume::is_used(&dir.path().join(name));
    volume::content(dir.path()).is_ok_and(|names| !names.is_empty() && names.iter().all(is_empty))
}

/// Checks that a new node can have this name. Without one, it chooses the next free one.
fn free_name(testnet: &Testnet, layout: &Layout, name: Option<&str>) -> Result<String> {
    let name = match name {
        Some(name) if is_reserved(name) => {
            let message =
                format!("invalid node name {name:?}: a testnet uses it for its own files");
            return Err(Failure::usage(message).help("choose another name"));
        }
        Some(name) if is_name(name) && !looks_like_address(name) => name.to_owned(),
        Some(name) => {
            return Err(Failure::usage(format!("invalid node name {name:?}"))
                .help("use letters, digits, '-', '_' and '.', but not just 8 or more hex digits"));
        }
        None => (0..)
            .map(|index: u32| format!("node{index}"))
            .find(|name| {
                !testnet.node_dir(name).path().exists() && layout.sentry_of(name).is_none()
            })
            .unwrap_or_default(),
    };
    let dir = testnet.node_dir(&name);
    if dir.path().exists() && !has_only_empty_volumes(&dir) {
        let message = format!("{} already exists", dir.path().display());
        return Err(Failure::failed("exists", message).help(format!(
            "start it with `tintype testnet start {name}`, or choose another name"
        )));
    }
    if testnet.keys_dir().join(&name).exists() {
        let message = format!("there is already a client key named {name}");
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    Ok(name)
}

/// Adds a node to an existing testnet, with its genesis and its peers. The caller holds the lock on the testnet, so that two new nodes
/// cannot choose the same name or ports.
///
/// # Errors
/// If the name or the sync options are invalid, or if the folder cannot be written. The folder is removed then.
pub fn add_node(
    testnet: &Testnet,
    name: Option<&str>,
    sync: Sync,
    retention: Retention,
) -> Result<LocalNode> {
    let name = free_name(testnet, &Layout::of(testnet)?, name)?;
    create_added(testnet, &name, sync, retention)
}

/// Like [`add_node`], for a node that is to become a validator. In a testnet with sentries, it also
/// returns a new sentry, which syncs in the same way and has the same limits.
pub fn add_validator_node(
    testnet: &Testnet,
    name: Option<&str>,
    sync: Sync,
    retention: Retention,
) -> Result<(LocalNode, Option<LocalNode>)> {
    let before = Layout::of(testnet)?;
    let name = free_name(testnet, &before, name)?;
    if before.is_sentry(&name) {
        let message = format!("{name} is the name of a sentry, which cannot be a validator");
        return Err(Failure::usage(message).help("choose another name"));
    }
    if !before.has_sentries() || before.sentry_of(&name).is_some() {
        return Ok((create_added(testnet, &name, sync, retention)?, None));
    }
    let mut layout = before.clone();
    let sentry = free_name(testnet, &before, Some(&layout.guard(&name)))?;
    layout.save(testnet)?;
    let create = || {
        let sentry = create_added(testnet, &sentry, sync.clone(), retention)?;
        let node = create_added(testnet, &name, sync, retention)
            .inspect_err(|_| drop(fs::remove_dir_all(sentry.dir.path())))?;
        Ok((node, Some(sentry)))
    };
    create().inspect_err(|_| drop(before.save(testnet)))
}

fn create_added(
    testnet: &Testnet,
    name: &str,
    sync: Sync,
    retention: Retention,
) -> Result<LocalNode> {
    let genesis = testnet.genesis()?;
    let dir = testnet.node_dir(name);
    let mut config = config(name);
    config.sync = sync;
    Layout::of(testnet)?.configure(&mut config);
    limit(&mut config, retention);
    // Apps in the browser can use all nodes of a testnet.
    let nodes = testnet.nodes()?;
    if let Some(other) = nodes.iter().find_map(|node| node.dir.config().ok()) {
        config.http.allow_origins = other.http.allow_origins;
        config.state = other.state;
    }
    config
        .check(&dir.config_file())
        .map_err(|e| Failure::usage(e.to_string()))?;
    let pair = ports::choose(1, &network_config::reserved_ports(testnet)?)?;
    let create = || {
        let node = create_node(testnet, config, &random_key())?;
        for ports in pair {
            network_config::set_ports(&node, ports)?;
        }
        write_atomic(&node.dir.genesis_file(), genesis.to_json().as_bytes())?;
        inherit_tokens(&node, &nodes)?;
        // Peers do not send the past of a restored chain.
        if let Some(past) = nodes
            .iter()
            .map(|m| m.dir.past())
            .find(|past| past.is_dir())
        {
            share(&past, &dir.past())
                .and_then(|()| sync_tree(&dir.past()))
                .map_err(|e| Failure::io("cannot copy", &past, &e))?;
        }
        network_config::update_peers(testnet)?;
        Ok(node)
    };
    let created = create();
    if created.is_err() {
        // An incomplete node would block the next attempt.
        let _ = fs::remove_dir_all(dir.path());
    }
    created
}
