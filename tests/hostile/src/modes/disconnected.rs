//! Without an attacker: a validator's network is down for a while, or its machine loses power.

use crate::{network_namespace, pause::pause, scene::Scene, testnet::Node};
use anyhow::Result;
use std::{
    fs,
    os::unix::{
        fs::{PermissionsExt, chown},
        process::CommandExt,
    },
    path::Path,
    process::{Child, Stdio},
    time::Duration,
};

const DISCONNECTED: &str = "node3";
/// The user that runs the disconnected node. Routing rules recognise the node's packets by it.
const USER: u32 = 54_321;
/// Long enough that only one side considers the connections dead.
const DISCONNECTED_FOR: Duration = Duration::from_secs(70);
const WITHOUT_POWER: Duration = Duration::from_secs(1);

/// The network of a validator is down for a while.
pub fn network_down(scene: &mut Scene) -> Result<()> {
    let (node, mut process) = separate(scene)?;
    scene.measure_before()?;
    network_namespace::block_traffic(USER, node.p2p_port)?;
    pause(DISCONNECTED_FOR);
    network_namespace::restore_traffic()?;
    scene.expect_vote_of(DISCONNECTED)?;
    scene.measure_during();
    end(&mut process)
}

/// A validator's process ends without closing its connections. A second later a new process starts and connects again.
pub fn power_loss(scene: &mut Scene) -> Result<()> {
    let (node, mut process) = separate(scene)?;
    scene.measure_before()?;
    network_namespace::block_traffic(USER, node.p2p_port)?;
    network_namespace::lose_connections(USER)?;
    end(&mut process)?;
    pause(WITHOUT_POWER);
    network_namespace::restore_traffic()?;
    let mut process = run_as_another_user(scene, &node)?;
    scene.expect_vote_of(DISCONNECTED)?;
    scene.measure_during();
    end(&mut process)
}

/// Restarts the validator as another user, so that routing rules can recognise its packets.
fn separate(scene: &mut Scene) -> Result<(Node, Child)> {
    scene
        .testnet
        .tintype(&format!("testnet stop {DISCONNECTED}"))?;
    let node = scene.testnet.node(DISCONNECTED)?;
    let process = run_as_another_user(scene, &node)?;
    scene.expect_vote_of(DISCONNECTED)?;
    Ok((node, process))
}

fn end(process: &mut Child) -> Result<()> {
    process.kill()?;
    process.wait()?;
    Ok(())
}

fn run_as_another_user(scene: &Scene, node: &Node) -> Result<Child> {
    for folder in scene.testnet.dir().ancestors().take(2) {
        fs::set_permissions(folder, fs::Permissions::from_mode(0o711))?;
    }
    give(node.dir.path())?;
    let mut command = scene.testnet.command(&[]);
    command
        .arg("node")
        .arg("--dir")
        .arg(node.dir.path())
        .uid(USER)
        .gid(USER)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    Ok(command.spawn()?)
}

fn give(path: &Path) -> Result<()> {
    chown(path, Some(USER), Some(USER))?;
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            give(&entry?.path())?;
        }
    }
    Ok(())
}
