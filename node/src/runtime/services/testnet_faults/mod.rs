//! Applies the faults that `tintype testnet partition`, `link` and `diverge` ask for.
//!
//! The commands write files, the node polls them, and its status says what it has applied.
//!
//! # Trust
//! No route and no peer can set a fault. A node reads the files only if its folder is inside a
//! testnet, whose launcher has listed the node's key in `testnet.json`. The testnet's folder may be
//! one that all users can write, so `faults.json` must belong to root or to the owner of the node's
//! folder.

mod shaping;
#[cfg(test)]
mod tests;

use super::replica_handle::{ReplicaHandle, ReplicaRequest};
use crate::{
    config::{FAULTS_FILE, NodeDir, read_faults, read_testnet_nodes, read_text},
    runtime::lock,
    tasks,
};
use api_types::{ChangedBalance, TestnetFault};
use ledger::{hash::Address, keys::PublicKey};
use p2p::{Network, ShapingRules};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Mutex,
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub struct InjectedFaults {
    files: FaultFiles,
    links: Mutex<LinkFaults>,
    changed_account: Mutex<Option<Address>>,
}

#[derive(Clone)]
struct FaultFiles {
    testnet: PathBuf,
    dir: NodeDir,
    /// This node's name in the testnet.
    name: String,
}

#[derive(Default, PartialEq)]
struct LinkFaults {
    listed: Vec<TestnetFault>,
    rules: ShapingRules,
}

impl InjectedFaults {
    /// Returns `None` unless the node with this folder and key belongs to a testnet.
    pub fn open(dir: &NodeDir, key: PublicKey) -> Option<Self> {
        let mut nodes = read_testnet_nodes(&dir.testnet_file()).into_iter();
        let name = nodes.find(|node| node.public_key == Some(key))?.name;
        let testnet = dir.path().canonicalize().ok()?.parent()?.to_owned();
        if !testnet.join("genesis.json").is_file() {
            return None;
        }
        let dir = dir.clone();
        let files = FaultFiles { testnet, dir, name };
        // A restart repairs a diverged node, so a request from before it must not apply.
        files.take_diverge_request();
        Some(Self {
            links: Mutex::new(files.read_links().unwrap_or_default()),
            changed_account: Mutex::default(),
            files,
        })
    }

    pub fn shaping_rules(&self) -> ShapingRules {
        lock(&self.links).rules.clone()
    }

    /// The faults that are in effect on this node.
    pub fn active(&self) -> Vec<TestnetFault> {
        let mut faults = lock(&self.links).listed.clone();
        if let Some(account) = *lock(&self.changed_account) {
            let changed = ChangedBalance {
                node: self.files.name.clone(),
                account,
            };
            faults.push(TestnetFault::Diverged(changed));
        }
        faults
    }

    /// Applies each change of the files, until the task is aborted.
    pub async fn watch(&self, network: &Network, replica: &ReplicaHandle) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let files = self.files.clone();
            let read = move || (files.read_links(), files.take_diverge_request());
            let Ok((links, account)) = tasks::spawn_blocking(read).await else {
                return;
            };
            if let Some(links) = links.filter(|links| *links != *lock(&self.links)) {
                network.shape(links.rules.clone()).await;
                let faults: Vec<String> = links.listed.iter().map(ToString::to_string).collect();
                tracing::info!(?faults, "the testnet's faults have changed");
                *lock(&self.links) = links;
            }
            if let Some(account) = account
                && replica.send(ReplicaRequest::CorruptBalance(account))
            {
                tracing::warn!(%account, "`testnet diverge` changes a balance in this node's memory");
                *lock(&self.changed_account) = Some(account);
            }
        }
    }
}

impl FaultFiles {
    /// Returns `None` if the file is invalid. `tintype testnet status` reports that.
    fn read_links(&self) -> Option<LinkFaults> {
        let owner = |path: &Path| fs::symlink_metadata(path).ok().map(|file| file.uid());
        let is_trusted = |user| user == 0 || Some(user) == owner(self.dir.path());
        if !owner(&self.testnet.join(FAULTS_FILE)).is_some_and(is_trusted) {
            return Some(LinkFaults::default());
        }
        let listed = read_faults(&self.testnet).ok()?;
        let nodes = read_testnet_nodes(&self.dir.testnet_file());
        let rules = shaping::rules_for(&self.name, &nodes, &listed);
        Some(LinkFaults { listed, rules })
    }

    fn take_diverge_request(&self) -> Option<Address> {
        let file = self.dir.diverge_file();
        let text = read_text(&file).ok()?;
        fs::remove_file(&file).ok()?;
        serde_json::from_str(&text).ok()
    }
}
