//! Starts nodes, one or all together.

use super::{LocalNode, Testnet, create, lock, network_config, ports, process, saved, twin};
use crate::{failure::Result, output::Output, thread_limit};
use node::versions;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use recovery::restore::replaced;
use std::{
    path::Path,
    process::Child,
    time::{Duration, Instant},
};

/// The node processes started by this process.
#[derive(Debug, Default)]
pub struct Children(Vec<Child>);

impl Children {
    pub fn reap(&mut self) {
        self.0
            .retain_mut(|child| !matches!(child.try_wait(), Ok(Some(_))));
    }
}

/// How long to wait while other launchers on this machine bind their ports.
const OTHER_LAUNCHERS_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a starting node waits for its previous ports to become free.
const OWN_PORTS_TIMEOUT: Duration = Duration::from_secs(2);
const OWN_PORTS_POLL: Duration = Duration::from_millis(20);
/// How often to choose new ports because another program took them before the nodes could bind them.
const PORT_ATTEMPTS_MAX: u32 = 5;

/// Starts stopped nodes, and waits until all have bound their ports. If one fails, the others of this call are stopped again. If it failed
/// because its ports were taken, all are started again with new ports: two testnets that start at the same time may choose the same ones.
/// The user is told when a node moves to other ports.
pub fn start(
    out: Output,
    testnet: &Testnet,
    nodes: &[LocalNode],
    launcher_lock: Option<&Path>,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<Children> {
    saved::refuse_unfinished_load(testnet)?;
    process::wait_for_killed(nodes);
    if let Some(first) = nodes.first() {
        thread_limit::check_nodes(nodes.len(), process::pool_threads(first))?;
    }
    let mut attempts = 1;
    loop {
        match start_once(out, testnet, nodes, launcher_lock, is_interrupted) {
            Err(failure) if failure.code == "node_ended" && attempts < PORT_ATTEMPTS_MAX => {
                // Two testnets that collide may both have given up the port by now.
                let mut taken = failure.message.contains("already in use");
                for node in nodes {
                    taken |= !network_config::has_free_ports(node)?;
                }
                if !taken {
                    return Err(failure);
                }
                attempts += 1;
            }
            done => return done,
        }
    }
}

/// Starts nodes while the launcher may run in another terminal.
pub fn start_again(out: Output, testnet: &Testnet, nodes: &[LocalNode]) -> Result {
    // `None` unless a launcher runs in the foreground.
    let launcher_lock = lock::holder(testnet)?.map(|_| testnet.lock_file());
    start(out, testnet, nodes, launcher_lock.as_deref(), &|| false).map(drop)
}

/// Like [`start_again`], for a node whose files have not been checked.
pub fn start_one(out: Output, testnet: &Testnet, node: &LocalNode) -> Result {
    let nodes = std::slice::from_ref(node);
    check_versions(nodes)?;
    restore_missing_files(out, testnet, nodes)?;
    start_again(out, testnet, nodes)
}

/// Fails if a newer program wrote the data of one of these nodes, or a restore has replaced it.
/// Each node checks this itself, but by then the launcher and the other nodes have changed files.
pub fn check_versions(nodes: &[LocalNode]) -> Result {
    nodes.iter().try_for_each(|m| replaced::refuse(&m.dir))?;
    let check = |node: &LocalNode| versions::check_files(&node.dir).map(drop);
    Ok(nodes.par_iter().try_for_each(check)?)
}

/// Recreates missing files of nodes that have only their key left, and tells the user.
pub fn restore_missing_files(out: Output, testnet: &Testnet, nodes: &[LocalNode]) -> Result {
    for node in nodes {
        let created = create::restore_missing_files(testnet, node)?;
        if !created.is_empty() {
            let (name, created) = (&node.name, created.join(" and "));
            out.note(&format!(
                "{name} had only its key left; recreated {created}"
            ));
        }
    }
    Ok(())
}

fn start_once(
    out: Output,
    testnet: &Testnet,
    nodes: &[LocalNode],
    launcher_lock: Option<&Path>,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<Children> {
    let _lock = ports::lock_port_selection(OTHER_LAUNCHERS_TIMEOUT);
    // Otherwise the ports of a running node would be changed.
    nodes.iter().try_for_each(process::check_stopped)?;
    assign_ports(out, testnet, nodes)?;
    saved::spread_mark(testnet.genesis()?.chain_id(), &testnet.nodes()?)?;
    let mut children = Vec::new();
    let mut start_all = || -> Result {
        for node in nodes {
            children.push(process::spawn(node, launcher_lock)?);
        }
        let mut pairs = nodes.iter().zip(&mut children);
        pairs.try_for_each(|(node, child)| process::wait_started(node, child, is_interrupted))
    };
    let Err(failure) = start_all() else {
        return Ok(Children(children));
    };
    // A node that another command started meanwhile keeps running.
    let is_child = |pid: u32| children.iter().any(|child| child.id() == pid);
    let mut own = nodes.to_vec();
    own.retain(|node| node.dir.process().is_some_and(|p| is_child(p.pid)));
    process::stop_all(&own, &|| false);
    // Kills the processes that had not locked their folders yet.
    for child in &mut children {
        let _ = child.kill();
        let _ = child.wait();
    }
    Err(failure)
}

/// Makes sure that the nodes to start have free ports, and updates the peer lists of all nodes.
fn assign_ports(out: Output, testnet: &Testnet, nodes: &[LocalNode]) -> Result {
    if let Some(note) = twin::find(testnet)? {
        network_config::move_to_free_ports(testnet)?;
        out.note(&note);
    }
    let deadline = Instant::now() + OWN_PORTS_TIMEOUT;
    let mut keep_waiting = || {
        std::thread::sleep(OWN_PORTS_POLL);
        Instant::now() < deadline
    };
    for node in nodes {
        if let Some(ports) = network_config::ensure_free_ports(testnet, node, &mut keep_waiting)? {
            let (name, p2p, http) = (&node.name, ports.p2p, ports.http);
            out.note(&format!(
                "{name} moves to ports {p2p} (peers) and {http} (HTTP), because its configured ports are in use"
            ));
        }
    }
    testnet.publish_accounts()?;
    for name in network_config::update_peers(testnet)? {
        out.note(&format!(
            "{name} still dials the old port of a sentry; run `tintype testnet restart {name}`"
        ));
    }
    Ok(())
}

/// The address of the explorer. It has the chain id, so that the page need not trust its node. `None` if no node runs.
///
/// # Errors
/// If the testnet has no genesis.
pub fn explorer_address(testnet: &Testnet) -> Result<Option<String>> {
    let chain = testnet.genesis()?.chain_id();
    let nodes = testnet.nodes()?;
    let running = nodes.iter().find_map(|member| member.dir.running());
    Ok(running.map(|node| format!("{}/#chain={chain}", node.http)))
}
