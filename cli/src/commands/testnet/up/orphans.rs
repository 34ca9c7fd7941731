//! What a start does about nodes that are running already.

use crate::{
    failure::{Failure, Result},
    testnet::{LocalNode, Testnet, process},
};
use std::time::{Duration, Instant};

/// How long nodes may take to stop after their launcher died.
const ORPHANS_TIMEOUT: Duration = Duration::from_secs(20);

/// Handles nodes that are running although no launcher is. If their launcher died, they are about to stop, and this function waits for
/// them. If they were started with `--detach`, the testnet is already running.
pub(super) fn wait_for_orphans(testnet: &Testnet) -> Result {
    process::wait_for_killed(&testnet.nodes()?);
    let deadline = Instant::now() + ORPHANS_TIMEOUT;
    loop {
        let nodes = testnet.nodes()?;
        let running: Vec<&LocalNode> = nodes.iter().filter(|m| m.dir.process().is_some()).collect();
        if running.is_empty() {
            return Ok(());
        }
        let mut processes = running.iter().filter_map(|m| m.dir.process());
        if processes.any(process::is_detached) {
            return Err(already_running(testnet, &nodes, &running));
        }
        if Instant::now() > deadline {
            let orphans: Vec<LocalNode> = running.into_iter().cloned().collect();
            process::stop_all(&orphans, &|| false);
            return Ok(());
        }
        for node in running {
            if process::process_state(node) == process::ProcessState::Paused {
                process::signal(node, rustix::process::Signal::CONT)?;
            }
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn already_running(testnet: &Testnet, nodes: &[LocalNode], running: &[&LocalNode]) -> Failure {
    let dir = testnet.dir().display();
    let is_stopped = |m: &&LocalNode| running.iter().all(|r| r.name != m.name);
    let stopped: Vec<&str> = nodes
        .iter()
        .filter(is_stopped)
        .map(|m| m.name.as_str())
        .collect();
    let help =
        "watch it with `tintype testnet status --watch`, or stop it with `tintype testnet down`";
    let Some(first) = stopped.first() else {
        let message = format!("the testnet in {dir} is already running");
        return Failure::failed("already_running", message).help(help);
    };
    let running: Vec<&str> = running.iter().map(|m| m.name.as_str()).collect();
    let message = format!(
        "the testnet in {dir} is already running: {}; stopped: {}",
        running.join(", "),
        stopped.join(", ")
    );
    let help = format!("start a stopped node with `tintype testnet start {first}`; {help}");
    Failure::failed("already_running", message).help(help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopped_nodes_of_a_running_testnet_are_named() {
        let testnet = Testnet::at(std::path::Path::new("net"));
        let nodes: Vec<LocalNode> = ["node0", "node1", "node2"]
            .map(|name| LocalNode {
                name: name.into(),
                dir: testnet.node_dir(name),
            })
            .into();
        let all: Vec<&LocalNode> = nodes.iter().collect();
        let some = already_running(&testnet, &nodes, &all[..2]);
        assert_eq!(some.code, "already_running");
        assert!(
            some.message.ends_with("node0, node1; stopped: node2"),
            "{some}"
        );
        assert!(some.help.contains("testnet start node2"), "{}", some.help);
        let whole = already_running(&testnet, &nodes, &all);
        assert!(!whole.help.contains("testnet start"), "{}", whole.help);
    }
}
