//! A testnet on this machine: a folder with a genesis, client keys, and one folder per node.
//!
//! ```text
//! TESTNET/
//!   genesis.json   the chain's genesis
//!   keys/NAME      client keys, mode 0600
//!   accounts.json  the accounts of these keys, see [`accounts`]
//!   faults.json    the partition and the slow links, while there are any
//!   sentries.json  each validator's sentry, if it has one, see [`layout`]
//!   removed.json   the names and ports of the nodes that were removed
//!   launcher.lock  held by the launcher while it runs in the foreground
//!   unfinished-load  exists while a load has replaced only a part of the data
//!   node0/ ...     one folder per node, recognised by its tintype.toml or by its key (a lost node may have only that left)
//!   saved/NAME/    saved copies, see [`saved`]
//!   .new/          staging folder for a new testnet; its content replaces the above when it is complete
//! ```
//!
//! The folders alone determine which nodes exist. Whether a node is running follows from a lock in its folder. The
//! testnet's folder is locked by each command that changes it, see [`lock`].

pub mod accounts;
pub mod blocks;
pub mod copy;
pub mod create;
pub mod explorer_link;
pub(crate) mod fork;
pub mod launch;
pub mod layout;
pub mod lock;
pub mod network_config;
pub mod ports;
pub mod process;
pub mod readiness;
pub(crate) mod removal;
pub mod saved;
pub mod seeded;
mod tokens;
pub mod twin;

use crate::failure::{Exit, Failure, Result};
use client::api::{Partition, TestnetFault};
use ledger::genesis::Genesis;
use node::config::{
    ACCOUNTS_FILE, ConfigError, FAULTS_FILE, NodeDir, read_faults, read_genesis_as_client,
};
use recovery::restore::report::REPORT_FILE;
use serde::Deserialize;
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

/// The testnet's folder if neither `--dir` nor `TINTYPE_DIR` is given.
pub const DEFAULT_DIR: &str = "./testnet";
const REMOVED_FILE: &str = "removed.json";
const UNFINISHED_LOAD_FILE: &str = "unfinished-load";
const STAGING: &str = ".new";
/// Where a migration keeps the original files.
pub const ORIGINALS: &str = "protocol-2";
/// The folder in which commands take turns to send.
const SENDING: &str = "sending";
const CLIENT_SETTINGS_FILE: &str = "client.toml";
const NEWEST_BLOCK_FILE: &str = "newest-block.json";
const OWN_FOLDERS: [&str; 5] = ["keys", SENDING, STAGING, ORIGINALS, saved::SAVED];
/// A file that ends in `.new` is left by a crash while it is written.
const OWN_FILES: [&str; 17] = [
    UNFINISHED_LOAD_FILE,
    "unfinished-load.new",
    CLIENT_SETTINGS_FILE,
    NEWEST_BLOCK_FILE,
    REMOVED_FILE,
    "removed.json.new",
    ACCOUNTS_FILE,
    "accounts.json.new",
    layout::SENTRIES_FILE,
    "sentries.json.new",
    FAULTS_FILE,
    "faults.json.new",
    "names.json",
    "genesis.json",
    "genesis.json.new",
    "launcher.lock",
    REPORT_FILE,
];
/// The shortest prefix of an address that a user may type instead of the address.
const PREFIX_DIGITS_MIN: usize = 8;

#[derive(Clone, Debug)]
pub struct Testnet {
    dir: PathBuf,
}

#[derive(Clone, Debug)]
pub struct LocalNode {
    /// The name of the node and of its folder.
    pub name: String,
    pub dir: NodeDir,
}

impl Testnet {
    /// Opens the existing testnet in `dir`.
    ///
    /// # Errors
    /// `no_testnet` if the folder is missing or empty, `not_a_testnet` if it contains something else.
    pub fn open(dir: &Path) -> Result<Self> {
        let testnet = Self::at(dir);
        if testnet.genesis_file().is_file() {
            return Ok(testnet);
        }
        let exists = dir.is_dir() && !testnet.foreign_entries()?.is_empty();
        let shown = dir.display();
        let help = "create a testnet with `tintype testnet`, or set --dir or TINTYPE_DIR to an existing one; after a lost disk, `tintype node` prints the steps to recover";
        if exists {
            let message = format!("{shown} is not a testnet: it has no genesis.json");
            return Err(Failure::failed("not_a_testnet", message).help(help));
        }
        let message = format!("no testnet in {shown}");
        Err(Failure::failed("no_testnet", message).help(help))
    }

    /// The testnet in `dir`, whether it exists or not.
    pub fn at(dir: &Path) -> Self {
        let dir = dir.to_owned();
        Self { dir }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn genesis_file(&self) -> PathBuf {
        self.dir.join("genesis.json")
    }

    pub fn keys_dir(&self) -> PathBuf {
        self.dir.join("keys")
    }

    /// Where commands note undecided transactions and agree on nonces, see [`client::Sender::in_turns`].
    pub fn sending_dir(&self) -> PathBuf {
        self.dir.join(SENDING)
    }

    /// How commands read in this folder.
    pub fn client_settings_file(&self) -> PathBuf {
        self.dir.join(CLIENT_SETTINGS_FILE)
    }

    /// The newest block that a command has verified, see [`client::Client::remembering_in`].
    pub fn newest_block_file(&self) -> PathBuf {
        self.dir.join(NEWEST_BLOCK_FILE)
    }

    /// The lock file of the launcher, see [`lock`].
    pub fn lock_file(&self) -> PathBuf {
        self.dir.join("launcher.lock")
    }

    /// The staging folder, where a new testnet is created before it replaces this one.
    pub fn staging(&self) -> Self {
        Self::at(&self.dir.join(STAGING))
    }

    pub fn genesis(&self) -> Result<Genesis> {
        Ok(read_genesis_as_client(&self.genesis_file())?)
    }

    /// The partition and the slow links that the user has asked for.
    pub fn faults(&self) -> Result<Vec<TestnetFault>> {
        let help = "remove all faults with `tintype testnet heal`";
        read_faults(&self.dir).map_err(|error| Failure::from(error).help(help))
    }

    pub fn partition(&self) -> Option<Partition> {
        self.faults()
            .ok()?
            .into_iter()
            .find_map(|fault| match fault {
                TestnetFault::Partition(partition) => Some(partition),
                _ => None,
            })
    }

    /// The folder of the node `name`, whether it exists or not.
    pub fn node_dir(&self, name: &str) -> NodeDir {
        NodeDir::new(self.dir.join(name))
    }

    /// The validators of the genesis, then the other nodes, and the sentries last. Each part is
    /// sorted by name, with `node2` before `node10`. So a new node displaces none with more history.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn nodes(&self) -> Result<Vec<LocalNode>> {
        let mut nodes = Vec::new();
        for (name, path) in self.entries()? {
            if is_node(&path) {
                let dir = NodeDir::new(path);
                nodes.push(LocalNode { name, dir });
            }
        }
        let mut first = self.first_validators().unwrap_or_default();
        let removed = self.removed_nodes();
        first.retain(|name| !removed.contains_key(name));
        nodes.sort_by_key(|m| sort_key(&m.name, &first));
        Ok(nodes)
    }

    /// The names of the removed nodes, with their peer ports. Running nodes still dial these.
    fn removed_nodes(&self) -> BTreeMap<String, Vec<u16>> {
        let text = fs::read(self.dir.join(REMOVED_FILE)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    /// The names in the genesis, which may be of any version, or missing.
    fn first_validators(&self) -> Option<Vec<String>> {
        #[derive(Deserialize)]
        struct Named {
            name: String,
        }
        #[derive(Deserialize)]
        struct Outline {
            validators: Vec<Named>,
        }
        let outline: Outline = serde_json::from_slice(&fs::read(self.genesis_file()).ok()?).ok()?;
        Some(outline.validators.into_iter().map(|v| v.name).collect())
    }

    /// The nodes that are not validators of the genesis.
    pub fn followers(&self) -> Result<Vec<LocalNode>> {
        let validators = self.genesis()?.validators;
        let mut nodes = self.nodes()?;
        nodes.retain(|node| validators.iter().all(|one| one.name != node.name));
        Ok(nodes)
    }

    pub fn node(&self, name: &str) -> Result<LocalNode> {
        let nodes = self.nodes()?;
        let names: Vec<String> = nodes.iter().map(|m| m.name.clone()).collect();
        nodes.into_iter().find(|m| m.name == name).ok_or_else(|| {
            let message = format!("no node named {name:?} in {}", self.dir.display());
            Failure::not_found(message).help(format!("available nodes: {}", names.join(", ")))
        })
    }

    /// Files and folders that do not belong to a testnet.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn foreign_entries(&self) -> Result<Vec<String>> {
        let entries = self.entries()?;
        let foreign = entries.into_iter().filter(|(name, path)| {
            !ledger::store::volume::is_foreign(name) && !is_testnet_entry(path)
        });
        Ok(foreign.map(|(name, _)| name).collect())
    }

    /// Deletes the genesis and then the nodes, but nothing else. The launcher's lock stays, since it is held. The client keys and settings stay, since
    /// they may be used on other chains, too.
    ///
    /// # Errors
    /// If something cannot be removed.
    pub fn wipe(&self) -> Result {
        let mut entries = self.entries()?;
        // The genesis first: if this is interrupted, the rest is not mistaken for a complete testnet.
        entries.sort_by_key(|(name, _)| name != "genesis.json");
        for (name, path) in entries {
            if !is_testnet_entry(&path)
                || matches!(
                    name.as_str(),
                    "launcher.lock"
                        | "keys"
                        | CLIENT_SETTINGS_FILE
                        | STAGING
                        | ORIGINALS
                        | saved::SAVED
                )
            {
                continue;
            }
            remove(&path)?;
        }
        Ok(())
    }

    fn entries(&self) -> Result<Vec<(String, PathBuf)>> {
        if !self.dir.is_dir() {
            return Ok(Vec::new());
        }
        let named = |entry: io::Result<fs::DirEntry>| {
            entry.map(|e| (e.file_name().to_string_lossy().into_owned(), e.path()))
        };
        fs::read_dir(&self.dir)
            .and_then(|entries| entries.map(named).collect())
            .map_err(|e| Failure::io("cannot read", &self.dir, &e))
    }
}

/// Describes a fault. A partition also names the `nodes` that are in none of its groups.
pub fn describe_fault<'a>(fault: &TestnetFault, nodes: impl Iterator<Item = &'a str>) -> String {
    let mut fault = fault.clone();
    // A single group is described as apart from all other nodes.
    if let TestnetFault::Partition(partition) = &mut fault
        && partition.groups.len() > 1
    {
        let named = partition.groups.concat();
        let others = nodes
            .map(str::to_owned)
            .filter(|node| !named.contains(node));
        let others = Some(Vec::from_iter(others)).filter(|others| !others.is_empty());
        partition.groups.extend(others);
    }
    fault.to_string()
}

/// Whether a partition cuts at least one direction between two nodes.
pub fn separates(partition: &Partition, a: &str, b: &str) -> bool {
    partition.blocks(a, b) || partition.blocks(b, a)
}

/// Removes a file or a folder, if it exists.
fn remove(path: &Path) -> Result {
    let removed = match path.is_dir() {
        true => fs::remove_dir_all(path),
        false => fs::remove_file(path),
    };
    match removed {
        Err(e) if e.kind() != io::ErrorKind::NotFound => {
            Err(Failure::io("cannot remove", path, &e))
        }
        _ => Ok(()),
    }
}

/// Whether the folder belongs to a node. Its key may be all that is left of it.
fn is_node(path: &Path) -> bool {
    let dir = NodeDir::new(path);
    // A client key may be named `key`.
    let is_keys = path
        .file_name()
        .is_some_and(|name| name == "keys" || name == ORIGINALS);
    let has_key = || matches!(dir.key(), Ok(_) | Err(ConfigError::KeyExposed { .. }));
    !is_keys && path.is_dir() && (dir.config_file().is_file() || has_key())
}

/// Whether `path`, a direct entry of a testnet's folder, belongs to the testnet.
fn is_testnet_entry(path: &Path) -> bool {
    let name = path
        .file_name()
        .and_then(|n| n.to_str())
        .unwrap_or_default();
    if path.is_symlink() {
        return false;
    }
    if path.is_dir() {
        return OWN_FOLDERS.contains(&name) || is_node(path);
    }
    OWN_FILES.contains(&name)
}

/// Whether a testnet needs this name for an entry of its own. File systems of macOS ignore case.
fn is_reserved(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    OWN_FOLDERS.contains(&&*name) || OWN_FILES.contains(&&*name)
}

/// See [`Testnet::nodes`]. A sentry has the place of its validator among the sentries.
fn sort_key(name: &str, first_validators: &[String]) -> (bool, bool, String, u64, String) {
    let guarded = name.strip_suffix(layout::SENTRY_SUFFIX);
    let name = guarded.unwrap_or(name);
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = name.get(stem.len()..).and_then(|n| n.parse().ok());
    let is_added = !first_validators.iter().any(|first| first == name);
    let (stem, name) = (stem.to_owned(), name.to_owned());
    (guarded.is_some(), is_added, stem, number.unwrap_or(0), name)
}

/// The failure for a node that must be running, but is not.
pub fn not_running(name: &str) -> Failure {
    Failure::new(
        Exit::Failed,
        "not_running",
        format!("{name} is not running"),
    )
    .help(format!("start it with `tintype testnet start {name}`"))
}

/// The failure if a command needs any one node, and all have stopped.
pub fn all_stopped() -> Failure {
    Failure::failed("not_running", "the testnet's nodes have stopped")
        .help("see why with `tintype doctor`")
}

/// Whether a name could be mistaken for an address or a prefix of one.
pub fn looks_like_address(name: &str) -> bool {
    name.len() >= PREFIX_DIGITS_MIN && name.chars().all(|c| c.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use node::config::Config;

    #[test]
    fn nodes_are_folders_with_a_configuration_sorted_by_number() {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        for name in ["node10", "node2", "other"] {
            fs::create_dir(folder.path().join(name)).unwrap();
        }
        for name in ["node10", "node2"] {
            testnet
                .node_dir(name)
                .write_config(&Config::named(name))
                .unwrap();
        }
        let names: Vec<String> = testnet
            .nodes()
            .unwrap()
            .into_iter()
            .map(|m| m.name)
            .collect();
        assert_eq!(names, ["node2", "node10"]);
        assert_eq!(testnet.foreign_entries().unwrap(), ["other"]);
        assert_eq!(testnet.node("node3").unwrap_err().exit, Exit::Refused);
        assert_eq!(
            Testnet::open(folder.path()).unwrap_err().code,
            "not_a_testnet"
        );
        testnet.wipe().unwrap();
        assert!(
            folder.path().join("other").is_dir(),
            "other folders are kept"
        );
        assert!(!folder.path().join("node2").exists());
    }
}
