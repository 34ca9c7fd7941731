//! The nodes that a command asks: those whose folders are here, the remotes, and those of `--node`.
//! A node's folder without remotes has the validators that it has [`found`] instead.
//!
//! `--dir` can be a testnet, the folder of one node, or a folder that has only `remotes.json`.
//! [`Selection`] resolves names in it, `choice` picks among the nodes by their `probes`, `readers`
//! orders them for a read, [`reading`] verifies it, and [`status`] and [`roots`] report their
//! [`agreement`].
//!
//! # Trust
//! Only the client of a node whose folder is here has that node's API token, and it sends to the
//! address in the folder's `run.json`. A typed URL gets that token only if it is that address
//! (`own_url`). Any other URL gets only its own [`credentials`].

pub mod agreement;
mod choice;
pub(crate) mod circumstances;
pub mod context;
pub mod credentials;
#[cfg(test)]
pub(crate) mod fake_node;
pub mod folder;
pub mod found;
pub mod others;
pub(crate) mod own_url;
pub(crate) mod peers;
pub mod pinning;
mod probes;
pub mod proofs;
mod readers;
pub mod reading;
pub mod remedies;
pub mod roots;
pub mod saved_proof;
pub mod sender;
pub(crate) mod snapshot_wait;
pub mod status;
pub mod strictness;
#[cfg(test)]
mod tests;
pub(crate) mod token_advice;
pub mod view;

pub use choice::{best_client, none_answers};
pub(crate) use client::ask_all;

use crate::{
    failure::{Exit, Failure, Result},
    home::Home,
    testnet::{LocalNode, Testnet, not_running},
};
use agreement::{AnsweringNode, ComparisonRole, NodeToCompare};
use client::{Client, api::Status, is_node_address, paths};
use found::{FoundNode, FoundNodes};
use ledger::{
    hash::ChainId,
    text::secrets::{concealed, without_passwords},
};
use node::config::{NodeDir, REMOTES_MAX, Remote, read_remotes, remotes_file};
use std::{path::Path, time::Duration};

/// The advice for a node that a check expected on another chain.
pub const OTHER_CHAIN_HELP: &str = "check the node's URL (see `tintype remote list`) and its genesis.json, or set --dir to the folder of its chain";
/// How long a node on this machine may take for its status. It may be paused.
const LOCAL_TIMEOUT: Duration = Duration::from_millis(1500);
/// Another host may need a name lookup and a TLS handshake first.
pub const REMOTE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Debug)]
pub enum KnownNode {
    OfTestnet(LocalNode),
    /// The node whose folder is `--dir`.
    Own(LocalNode),
    /// A remote, or a URL in `--node`.
    Remote(Client),
    Found(Box<FoundNode>),
}

impl KnownNode {
    pub fn name(&self) -> &str {
        match self {
            Self::OfTestnet(node) | Self::Own(node) => &node.name,
            Self::Remote(client) => client.name(),
            Self::Found(found) => &found.name,
        }
    }

    /// The node with its folder, if that is on this machine.
    pub const fn local(&self) -> Option<&LocalNode> {
        match self {
            Self::OfTestnet(node) | Self::Own(node) => Some(node),
            Self::Remote(_) | Self::Found(_) => None,
        }
    }

    pub fn found(&self) -> Option<&FoundNode> {
        match self {
            Self::Found(found) => Some(found),
            Self::OfTestnet(_) | Self::Own(_) | Self::Remote(_) => None,
        }
    }

    fn status(&self, client: &Client, limit: Duration) -> Result<Status> {
        let answer = client
            .get_within(paths::STATUS, limit)
            .map_err(|error| match self {
                Self::Remote(_) => token_advice::with_token_help(error.into(), client),
                _ => error.into(),
            })?;
        self.found()
            .map_or(Ok(()), |found| found.check_identity(&answer))?;
        Ok(answer)
    }

    fn answer(&self, limit: Duration) -> Result<AnsweringNode> {
        let client = self.client()?;
        let status = self.status(&client, limit)?;
        Ok(AnsweringNode {
            client,
            limit,
            status,
        })
    }

    /// Describes a node that has not answered. `dir` is the folder that knows it.
    fn silent(&self, dir: &Path, why: String, role: ComparisonRole) -> NodeToCompare {
        let key = match self {
            Self::OfTestnet(node) | Self::Own(node) => node.dir.validator_key().ok(),
            Self::Found(found) => found.listed.validator,
            Self::Remote(client) => (read_remotes(dir).into_iter().flatten())
                .find(|remote| remote.name == client.name())
                .and_then(|remote| remote.public_key),
        };
        NodeToCompare {
            name: without_passwords(self.name()),
            key,
            answer: Err(why),
            role,
        }
    }

    /// # Errors
    /// Exit code 5 if the node's folder is here and no process runs in it.
    pub fn client(&self) -> Result<Client> {
        let stopped = || Failure {
            exit: Exit::Unreachable,
            ..not_running(self.name())
        };
        match self {
            Self::Remote(client) => Ok(client.clone()),
            Self::Found(found) => found.client(),
            Self::OfTestnet(node) => running_client(node).ok_or_else(stopped),
            Self::Own(node) => running_client(node).ok_or_else(|| {
                stopped().help(format!(
                    "start its service or run `tintype node --dir {}`, or ask another node with --node",
                    node.dir.path().display()
                ))
            }),
        }
    }

    const fn timeout(&self) -> Duration {
        match self {
            Self::Remote(_) | Self::Found(_) => REMOTE_TIMEOUT,
            _ => LOCAL_TIMEOUT,
        }
    }

    /// Whether both have one name or one address.
    pub fn is_same(&self, other: &Self) -> bool {
        let clients = self.client().ok().zip(other.client().ok());
        self.name() == other.name() || clients.is_some_and(|(a, b)| is_same_url(a.url(), b.url()))
    }
}

/// The nodes that a command is about, in the order of preference.
#[derive(Clone, Debug)]
pub struct Selection {
    dir: Home,
    pub nodes: Vec<KnownNode>,
    /// The further validators and members. They decide nothing, and stand in for no node.
    pub others: Vec<KnownNode>,
    /// Whether the user named them.
    pub is_given: bool,
    /// Whether even nodes that the user named must run the chain of the folder's genesis.
    is_bound: bool,
}

impl Selection {
    /// The nodes with these names or URLs, or without any, all that `dir` knows.
    ///
    /// # Errors
    /// `not_found` for an unknown name, `no_testnet` if a folder is needed and knows no nodes.
    pub fn of(dir: &Home, given: &[String]) -> Result<Self> {
        let needs_folder = given.is_empty() || !given.iter().all(|text| is_node_address(text));
        let (known, others) = match needs_folder {
            true => known_and_other_nodes(dir)?,
            false => Default::default(),
        };
        let mut nodes: Vec<KnownNode> = Vec::new();
        for text in given {
            let node = resolve(dir, &[&known[..], &others].concat(), text)?;
            if !nodes.iter().any(|other| other.is_same(&node)) {
                nodes.push(node);
            }
        }
        let is_given = !given.is_empty();
        Ok(Self {
            dir: dir.clone(),
            nodes: if is_given { nodes } else { known },
            others: if is_given { Vec::new() } else { others },
            is_given,
            is_bound: false,
        })
    }

    /// These nodes of `dir`, without its remotes or the nodes that it has found.
    pub fn only(dir: &Home, nodes: Vec<KnownNode>) -> Self {
        Self {
            dir: dir.clone(),
            nodes,
            others: Vec::new(),
            is_given: false,
            is_bound: false,
        }
    }

    /// For a check, which must not pass for another chain than that of a folder that the user chose.
    /// The default folder may be a testnet that has nothing to do with the named nodes.
    #[must_use]
    pub fn bound_to_genesis(mut self, is_dir_given: bool) -> Self {
        self.is_bound = is_dir_given && self.dir.has_genesis();
        self
    }

    /// Leaves out the nodes that nobody has named. A firewall may hide their APIs for good.
    #[must_use]
    pub fn without_found(mut self) -> Self {
        self.nodes
            .retain(|node| self.is_given || node.found().is_none());
        self.others.clear();
        self
    }

    /// Says how to repair the node with this name, whose state has diverged.
    pub fn repair_advice(&self, name: &str) -> String {
        match self.nodes.iter().find(|node| node.name() == name) {
            Some(KnownNode::OfTestnet(_)) => {
                format!("rebuild the state of {name} with `tintype testnet restart {name}`")
            }
            _ => format!(
                "check the blocks of {name} with `tintype verify ledger` on its host, and restart it to rebuild its state"
            ),
        }
    }

    pub fn has_remotes(&self) -> bool {
        self.nodes.iter().any(|node| node.local().is_none())
    }

    /// The chain that these nodes should run, if those that answer run `found`. That is the chain
    /// of the folder, unless the user named only nodes of other chains. See [`Self::bound_to_genesis`].
    pub fn expected_chain(&self, own: Option<ChainId>, found: &[ChainId]) -> Option<ChainId> {
        let own = own.filter(|own| self.is_bound || !self.is_given || found.contains(own));
        own.or(found.first().copied())
    }
}

fn resolve(dir: &Path, known: &[KnownNode], text: &str) -> Result<KnownNode> {
    if is_node_address(text) {
        let client = own_url::with_folder_token(dir, Client::new(text, text));
        return Ok(KnownNode::Remote(client));
    }
    let found = known.iter().find(|node| node.name() == text.trim());
    found.cloned().ok_or_else(|| {
        let names: Vec<&str> = known.iter().map(KnownNode::name).collect();
        let others = "give a URL, or name one with `tintype remote add NAME URL`";
        let help = match names.as_slice() {
            [] => others.to_owned(),
            names => format!(
                "available nodes: {}; for another, {others}",
                names.join(", ")
            ),
        };
        let message = format!("no node named {:?} in {}", concealed(text), dir.display());
        Failure::not_found(message).help(help)
    })
}

/// The nodes whose folders are here: a testnet's, one node, or none beside remotes.
///
/// # Errors
/// If `dir` is none of these.
pub fn local_nodes(dir: &Path) -> Result<Vec<KnownNode>> {
    let single = NodeDir::new(dir);
    if single.config_file().is_file() {
        let name = single.config()?.name;
        return Ok(vec![KnownNode::Own(LocalNode { name, dir: single })]);
    }
    let testnet = match remotes_file(dir).exists() {
        true => Testnet::at(dir),
        false => Testnet::open(dir).map_err(|failure| {
            failure.help(
                "set --dir or TINTYPE_DIR to the folder of a node or a testnet, ask a node with --node URL, or create a testnet with `tintype testnet`; after a lost disk, `tintype node` prints the steps to recover",
            )
        })?,
    };
    let nodes = testnet.nodes()?.into_iter();
    Ok(nodes.map(KnownNode::OfTestnet).collect())
}

/// The local nodes, and then the remotes, or without any the validators that have an API or are missing.
pub fn known_nodes(dir: &Home) -> Result<Vec<KnownNode>> {
    Ok(known_and_other_nodes(dir)?.0)
}

/// All hosts may have the same file of remotes, so one with the name of a local node is that node.
fn known_and_other_nodes(dir: &Home) -> Result<(Vec<KnownNode>, Vec<KnownNode>)> {
    let (mut nodes, remotes, found) = (local_nodes(dir)?, dir.remotes()?, FoundNodes::read(dir));
    for Remote { name, url, .. } in &remotes {
        if nodes.iter().all(|node| node.name() != name) {
            let client = found
                .iter()
                .fold(Client::new(name, url), |client, found| found.prove(client));
            nodes.push(KnownNode::Remote(client));
        }
    }
    let at_remotes = remotes
        .iter()
        .filter_map(|one| Some(found.as_ref()?.at(&one.url)?.node_key));
    let (at_remotes, mut others) = (Vec::from_iter(at_remotes), Vec::new());
    for node in found.iter().flat_map(FoundNodes::others) {
        let (listed, key) = (&node.listed, node.listed.node_key);
        let is_remote =
            |remote: &Remote| remote.name == node.name || remote.public_key == Some(key);
        if at_remotes.contains(&key) || remotes.iter().any(is_remote) {
            continue;
        }
        let decides = remotes.is_empty()
            && listed.validator.is_some()
            && (listed.http.is_some() || listed.missing);
        let list = if decides && nodes.len() <= REMOTES_MAX {
            &mut nodes
        } else {
            &mut others
        };
        list.push(KnownNode::Found(Box::new(node)));
    }
    Ok((nodes, others))
}

/// A client for the node's API, if the node is running.
pub fn running_client(node: &LocalNode) -> Option<Client> {
    let info = node.dir.running()?;
    let client = Client::new(&node.name, &info.http).without_proxy();
    // The address is one of this host, even if it is not a loopback address.
    Some(client.with_token(node.dir.token()).allow_http(true))
}

/// `localhost` and the address that a node listens on for all interfaces both mean this machine.
fn is_same_url(a: &str, b: &str) -> bool {
    let numeric = |url: &str| {
        url.replace("//localhost:", "//127.0.0.1:")
            .replace("//0.0.0.0:", "//127.0.0.1:")
    };
    numeric(a) == numeric(b)
}

/// What to say of a node that runs `found`.
fn other_chain_text(found: ChainId, expected: ChainId) -> String {
    format!("runs chain {found:.12}, not {expected:.12}")
}
