//! The other nodes that a node lists: those of its testnet, which the launcher writes to each node's
//! folder, and its remotes. The pages of these nodes can use its API.

use super::{ConfigError, NodeDir, files::read_text, is_origin, origin_of, read_remotes};
use api_types::NetworkNode;
use ledger::{hash::Address, keys::PublicKey, store::disk::write_atomic};
use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// How long the content of the file is used. Nodes can be added while this one runs.
const FRESH: Duration = Duration::from_secs(1);
/// The most nodes that are read.
const NODES_MAX: usize = 256;
/// In a testnet's folder: the accounts of its client keys, by the names of the keys.
pub const ACCOUNTS_FILE: &str = "accounts.json";
/// The most names of accounts that are served.
const ACCOUNTS_MAX: usize = 256;

/// Reads the files when they are needed, at most once a second.
#[derive(Debug, Default)]
pub struct TestnetNodes {
    dir: Option<NodeDir>,
    read: Mutex<Option<(Instant, Listed)>>,
}

#[derive(Clone, Debug, Default)]
struct Listed {
    /// Those of the testnet, and then the remotes.
    nodes: Arc<Vec<NetworkNode>>,
    of_testnet: usize,
    accounts: Arc<BTreeMap<String, Address>>,
    /// Why the remotes cannot be read.
    fault: Option<String>,
}

impl TestnetNodes {
    pub fn new(dir: &NodeDir) -> Self {
        Self {
            dir: Some(dir.clone()),
            read: Mutex::default(),
        }
    }

    /// The nodes of the testnet, and then the remotes.
    pub fn nodes(&self) -> Arc<Vec<NetworkNode>> {
        self.listed().nodes
    }

    /// The accounts that the testnet has keys for, by their names.
    pub fn accounts(&self) -> Arc<BTreeMap<String, Address>> {
        self.listed().accounts
    }

    pub fn is_testnet(&self) -> bool {
        self.listed().of_testnet > 0
    }

    /// Whether a node of the testnet has this key.
    pub fn has_member(&self, key: &PublicKey) -> bool {
        let listed = self.listed();
        let mut members = listed.nodes.iter().take(listed.of_testnet);
        members.any(|node| node.public_key.as_ref() == Some(key))
    }

    /// The origins of the remotes. They are safe to put into a header.
    pub fn remote_origins(&self) -> Vec<String> {
        let listed = self.listed();
        let remotes = listed.nodes.iter().skip(listed.of_testnet);
        remotes.filter_map(|node| origin_of(&node.http)).collect()
    }

    /// Whether a page of this origin belongs to a listed node. `localhost` is another name of 127.0.0.1.
    pub fn has_origin(&self, origin: &str) -> bool {
        let numeric = |origin: &str| origin.replacen("//localhost:", "//127.0.0.1:", 1);
        let nodes = self.nodes();
        let mut origins = nodes.iter().filter_map(|node| origin_of(&node.http));
        origins.any(|listed| numeric(&listed) == numeric(origin))
    }

    fn listed(&self) -> Listed {
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        let known_fault = match &*read {
            Some((at, listed)) if at.elapsed() < FRESH => return listed.clone(),
            Some((_, listed)) => listed.fault.clone(),
            None => None,
        };
        let listed = self.dir.as_ref().map(Listed::read).unwrap_or_default();
        if let Some(fault) = listed
            .fault
            .as_ref()
            .filter(|_| listed.fault != known_fault)
        {
            tracing::warn!(target: "node::config::testnet_nodes", "the remotes are not listed: {fault}");
        }
        *read = Some((Instant::now(), listed.clone()));
        listed
    }
}

impl Listed {
    fn read(dir: &NodeDir) -> Self {
        let mut nodes = read_testnet_nodes(&dir.testnet_file());
        let of_testnet = nodes.len();
        let accounts = (of_testnet > 0).then(|| read_accounts(dir)).flatten();
        let remotes = read_remotes(dir.path());
        let fault = remotes.as_ref().err().map(ToString::to_string);
        nodes.extend(remotes.into_iter().flatten().map(|remote| NetworkNode {
            name: remote.name,
            http: remote.url,
            public_key: remote.public_key,
            address: None,
            connected: None,
            sentry: None,
        }));
        Self {
            nodes: Arc::new(nodes),
            of_testnet,
            accounts: Arc::new(accounts.unwrap_or_default()),
            fault,
        }
    }
}

fn read_accounts(dir: &NodeDir) -> Option<BTreeMap<String, Address>> {
    let text = read_text(&dir.path().join("..").join(ACCOUNTS_FILE)).ok()?;
    let all: BTreeMap<String, Address> = serde_json::from_str(&text).ok()?;
    Some(all.into_iter().take(ACCOUNTS_MAX).collect())
}

/// Returns no nodes if the file is missing or invalid.
pub fn read_testnet_nodes(file: &Path) -> Vec<NetworkNode> {
    let text = read_text(file).unwrap_or_default();
    let mut nodes: Vec<NetworkNode> = serde_json::from_str(&text).unwrap_or_default();
    nodes.retain(|node| node.http != "*" && is_origin(&node.http));
    nodes.truncate(NODES_MAX);
    nodes
}

/// Writes the file that the nodes of a testnet read.
pub fn write_testnet_nodes(file: &Path, nodes: &[NetworkNode]) -> Result<(), ConfigError> {
    let text = serde_json::to_vec(nodes).map_err(|e| ConfigError::io(file, io::Error::other(e)))?;
    Ok(write_atomic(file, &text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_testnet_allows_the_pages_of_its_nodes_under_both_names_of_their_host() {
        let folder = tempfile::tempdir().unwrap();
        let dir = NodeDir::new(folder.path());
        let node = NetworkNode {
            name: "node0".into(),
            http: "http://127.0.0.1:8000".into(),
            public_key: None,
            address: None,
            connected: None,
            sentry: None,
        };
        write_testnet_nodes(&dir.testnet_file(), &[node]).unwrap();
        let testnet = TestnetNodes::new(&dir);
        assert!(testnet.is_testnet() && testnet.remote_origins().is_empty());
        assert!(testnet.has_origin("http://127.0.0.1:8000"));
        assert!(testnet.has_origin("http://localhost:8000"));
        assert!(!testnet.has_origin("http://localhost:8001"));
        assert!(!testnet.has_origin("http://localhost.example:8000"));
    }

    #[test]
    fn remotes_are_listed_with_their_path_and_allowed_by_their_origin() {
        let folder = tempfile::tempdir().unwrap();
        let text = r#"{"remotes": [{"name": "rome", "url": "https://Rome.test:443/chain"}]}"#;
        std::fs::write(crate::config::remotes_file(folder.path()), text).unwrap();
        let listed = TestnetNodes::new(&NodeDir::new(folder.path()));
        assert_eq!(listed.nodes()[0].http, "https://Rome.test:443/chain");
        assert_eq!(listed.remote_origins(), ["https://rome.test"]);
        assert!(listed.has_origin("https://rome.test") && !listed.is_testnet());
        assert!(!listed.has_origin("http://rome.test"));
    }
}
