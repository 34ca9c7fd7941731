//! The testnet of a demo: four validators in a temporary folder. They end with this process, however it ends.

use crate::{
    failure::{Failure, Result},
    nodes::running_client,
    output::Output,
    testnet::{Testnet, create, launch, lock::LauncherLock, process, readiness::wait_until_ready},
};
use client::Client;
use node::config::Sync;
use std::sync::{Mutex, PoisonError};
use tempfile::TempDir;

pub struct DemoTestnet {
    pub testnet: Testnet,
    nodes: Mutex<Vec<Client>>,
    out: Output,
    children: Mutex<launch::Children>,
    _lock: LauncherLock,
    _folder: TempDir,
}

impl DemoTestnet {
    /// Creates and starts the nodes, and waits for the first block.
    pub fn start(out: Output) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("tintype-demo-").tempdir();
        let folder = folder.map_err(|e| {
            Failure::failed("not_writable", format!("cannot create a folder: {e}"))
                .help("set TMPDIR to a folder that you can write to")
        })?;
        let testnet = Testnet::at(folder.path());
        let lock = LauncherLock::acquire(&testnet)?;
        let plan = create::Plan {
            validators: Some(4),
            parameters: [("snapshot_interval".into(), 25)].into(),
            ..create::Plan::default()
        };
        create::ensure(&testnet, &plan)?;
        let members = testnet.nodes()?;
        let children = launch::start(out, &testnet, &members, Some(&testnet.lock_file()), &|| {
            false
        })?;
        let started = Self {
            testnet,
            nodes: Mutex::default(),
            out,
            children: Mutex::new(children),
            _lock: lock,
            _folder: folder,
        };
        started.update_nodes()?;
        wait_until_ready(&started.nodes())?;
        Ok(started)
    }

    pub fn nodes(&self) -> Vec<Client> {
        let nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        nodes.clone()
    }

    /// A node that starts again can have other ports than before.
    fn update_nodes(&self) -> Result {
        let nodes = self.testnet.nodes()?;
        let running = nodes.iter().filter_map(running_client).collect();
        *self.nodes.lock().unwrap_or_else(PoisonError::into_inner) = running;
        Ok(())
    }

    pub fn kill(&self, name: &str) -> Result {
        process::kill(&self.testnet.node(name)?)?;
        let mut children = self.children.lock().unwrap_or_else(PoisonError::into_inner);
        children.reap();
        drop(children);
        self.update_nodes()
    }

    pub fn restart(&self, name: &str) -> Result {
        launch::start_one(self.out, &self.testnet, &self.testnet.node(name)?)?;
        self.update_nodes()
    }

    /// Adds a node, and waits until it follows the chain. Returns its name.
    pub fn add(&self) -> Result<String> {
        let node = create::add_node(&self.testnet, None, Sync::default(), Default::default())?;
        launch::start_one(self.out, &self.testnet, &node)?;
        wait_until_ready(running_client(&node).as_slice())?;
        self.update_nodes()?;
        Ok(node.name)
    }
}

impl Drop for DemoTestnet {
    fn drop(&mut self) {
        let nodes = self.testnet.nodes().unwrap_or_default();
        process::stop_all(&nodes, &|| false);
    }
}
