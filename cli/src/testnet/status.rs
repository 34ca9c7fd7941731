//! Collects the status of a testnet's nodes, and checks whether their states agree.

use super::{
    Member, Testnet,
    process::{ProcessState, process_state},
};
use crate::{
    api::{self, Origin, SyncProgress},
    failure::Result,
};
use client::{Client, paths};
use ledger::{
    hash::{BlockHash, ChainId, StateRoot},
    units::Height,
};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, SystemTime},
};

const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TestnetStatus {
    pub chain_id: ChainId,
    pub dir: String,
    /// Whether the nodes that respond agree. `None` if there are none.
    pub agreement: Option<Agreement>,
    pub nodes: Vec<NodeStatus>,
}

/// Whether the nodes have the same state root at one height.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Agreement {
    /// The latest height that all of them have reached.
    pub height: Height,
    /// The common state root. `None` if they differ.
    pub root: Option<StateRoot>,
    pub agree: bool,
    /// The number of nodes compared.
    pub nodes: usize,
}

/// A node's latest snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct SnapshotHead {
    pub height: Height,
    pub root: StateRoot,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Running,
    /// Its process is suspended with SIGSTOP.
    Paused,
    /// It has no process.
    Stopped,
    /// It has a process, but does not respond.
    #[default]
    Unreachable,
}

impl State {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Stopped => "stopped",
            Self::Unreachable => "unreachable",
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct NodeStatus {
    pub name: String,
    pub pid: Option<u32>,
    pub state: State,
    pub validator: bool,
    /// Whether it votes. A validator that lost its data does not vote until it knows what it has signed.
    pub voting: bool,
    /// Whether it is synced.
    pub ready: bool,
    /// The URL of its HTTP API.
    pub http: Option<String>,
    /// The multiaddress for peers.
    pub p2p: Option<String>,
    /// The number of connected peers.
    pub peers: u64,
    pub height: Option<Height>,
    /// The block at that height.
    pub block_hash: Option<BlockHash>,
    /// The number of transactions in that block.
    pub transactions: u64,
    /// The state root after that block.
    pub state_root: Option<StateRoot>,
    pub snapshot: Option<SnapshotHead>,
    /// The state it started from, and why.
    pub origin: Option<Origin>,
    pub sync: Option<SyncProgress>,
    pub alarm: Option<String>,
    /// A height at which another node has a different state. `tintype diff` shows the differences.
    pub disputed: Option<Height>,
    /// Seconds since the last block, if that is longer than an idle chain ever pauses.
    pub stands_still_seconds: Option<u64>,
    /// Problems that keep the node from working properly, one sentence each.
    pub problems: Vec<String>,
    /// The spaces that it syncs. Empty if it follows the whole chain.
    pub spaces: Vec<String>,
}

impl NodeStatus {
    /// A node of which only the state is known.
    pub(super) fn without_details(name: &str, state: State, validator: bool) -> Self {
        Self {
            name: name.to_owned(),
            state,
            validator,
            ..Self::default()
        }
    }

    /// Whether its state root can be compared. This excludes nodes that are still syncing, and those that sync only spaces.
    pub(super) fn is_comparable(&self) -> bool {
        let caught_up = self.ready || self.sync.is_none();
        self.state == State::Running && self.spaces.is_empty() && caught_up
    }

    fn fill(&mut self, status: api::Status) {
        self.state = State::Running;
        self.validator = status.validator;
        self.voting = status.voting;
        self.ready = status.ready;
        self.peers = status.peers;
        self.height = Some(status.height);
        self.block_hash = status.block_hash;
        self.transactions = status.last_block_transactions;
        self.state_root = status.state_root;
        self.snapshot = status.snapshot.map(|snapshot| SnapshotHead {
            height: snapshot.height,
            root: snapshot.root,
        });
        self.origin = status.origin;
        self.sync = status.sync;
        self.alarm = status.alarm;
        self.disputed = status.disputed;
        self.stands_still_seconds = status.stands_still_seconds;
        self.problems.extend(status.problems);
        self.spaces = status.spaces;
    }
}

/// Polls the nodes of a testnet over connections that stay open.
#[derive(Debug)]
pub struct Poller {
    testnet: Testnet,
    chain: ChainId,
    validators: Vec<String>,
    genesis_written: Option<SystemTime>,
    clients: BTreeMap<String, Client>,
}

impl Poller {
    pub fn new(testnet: &Testnet) -> Result<Self> {
        let genesis_written = genesis_written(testnet);
        let genesis = testnet.genesis()?;
        Ok(Self {
            genesis_written,
            testnet: testnet.clone(),
            chain: genesis.chain_id(),
            validators: genesis.validators.into_iter().map(|v| v.name).collect(),
            clients: BTreeMap::new(),
        })
    }

    /// Requests the status of all nodes in parallel.
    pub fn poll(&mut self) -> Result<TestnetStatus> {
        // `--fresh` replaces the chain, and leaves no genesis for a moment.
        if genesis_written(&self.testnet) != self.genesis_written
            && let Ok(replaced) = Self::new(&self.testnet)
        {
            *self = replaced;
        }
        let members = self.testnet.members()?;
        let targets: Vec<(NodeStatus, Option<Client>)> =
            members.iter().map(|member| self.prepare(member)).collect();
        let nodes: Vec<(NodeStatus, Option<Client>)> = std::thread::scope(|scope| {
            let threads: Vec<_> = targets
                .into_iter()
                .map(|(mut node, client)| {
                    scope.spawn(move || {
                        if let Some(Ok(status)) = client.as_ref().map(|c| c.status(ANSWER_TIMEOUT))
                        {
                            node.fill(status);
                        }
                        (node, client)
                    })
                })
                .collect();
            threads
                .into_iter()
                .filter_map(|thread| thread.join().ok())
                .collect()
        });
        let agreement = agreement(&nodes);
        Ok(TestnetStatus {
            chain_id: self.chain,
            dir: self.testnet.dir().display().to_string(),
            agreement,
            nodes: nodes.into_iter().map(|(node, _)| node).collect(),
        })
    }

    /// What is known about a node without a request, and the client to ask it with.
    fn prepare(&mut self, member: &Member) -> (NodeStatus, Option<Client>) {
        let state = match process_state(member) {
            ProcessState::Stopped => State::Stopped,
            ProcessState::Paused => State::Paused,
            ProcessState::Running => State::Unreachable,
        };
        let validator = self.validators.contains(&member.name);
        let mut node = NodeStatus::without_details(&member.name, state, validator);
        if state == State::Stopped {
            return (node, None);
        }
        node.pid = member.dir.process().map(|process| process.pid);
        let Some(info) = member.dir.running() else {
            return (node, None);
        };
        node.problems.extend(member.dir.started_elsewhere().map(|path| {
            format!(
                "its folder was moved from {} while it ran, so it cannot create files: stop it and start it again",
                path.display()
            )
        }));
        node.http = Some(info.http.clone());
        node.p2p = Some(info.p2p);
        if state == State::Paused {
            return (node, None);
        }
        let known = self
            .clients
            .get(&member.name)
            .filter(|c| c.url() == info.http)
            .cloned();
        let client = known.unwrap_or_else(|| Client::new(&member.name, &info.http));
        self.clients.insert(member.name.clone(), client.clone());
        (node, Some(client))
    }
}

fn genesis_written(testnet: &Testnet) -> Option<SystemTime> {
    fs::metadata(testnet.genesis_file()).ok()?.modified().ok()
}

/// Compares the state roots at the latest height that all comparable nodes have.
fn agreement(nodes: &[(NodeStatus, Option<Client>)]) -> Option<Agreement> {
    let comparable: Vec<(&NodeStatus, &Client)> = nodes
        .iter()
        .filter(|(node, _)| node.is_comparable())
        .filter_map(|(node, client)| client.as_ref().map(|c| (node, c)))
        .collect();
    let height = comparable
        .iter()
        .filter_map(|(node, _)| node.height)
        .min()?;
    let roots: Vec<StateRoot> = std::thread::scope(|scope| {
        let ask = |node: &NodeStatus, client: &Client| {
            if node.height == Some(height) {
                return node.state_root;
            }
            let root = client.get_within::<api::Root>(&paths::root(&height), ANSWER_TIMEOUT);
            root.ok().map(|answer| answer.root)
        };
        let threads: Vec<_> = comparable
            .iter()
            .map(|(node, client)| scope.spawn(move || ask(node, client)))
            .collect();
        threads
            .into_iter()
            .filter_map(|t| t.join().ok().flatten())
            .collect()
    });
    // Nodes that stopped since their status do not disagree.
    (!roots.is_empty()).then(|| Agreement {
        height,
        root: common_root(&roots),
        agree: common_root(&roots).is_some(),
        nodes: roots.len(),
    })
}

/// The common state root, if all are equal.
pub fn common_root(roots: &[StateRoot]) -> Option<StateRoot> {
    let first = roots.first()?;
    roots.iter().all(|root| root == first).then_some(*first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_roots_agree() {
        let (a, b) = (StateRoot([1; 32]), StateRoot([2; 32]));
        assert_eq!(common_root(&[a, a]), Some(a));
        assert_eq!(common_root(&[a, b]), None);
        assert_eq!(common_root(&[]), None);
    }

    #[test]
    fn a_stopped_node_has_null_fields_in_json() {
        let node = NodeStatus::without_details("node0", State::Stopped, true);
        let json = serde_json::to_value(node).unwrap();
        assert_eq!(json["state"], "stopped");
        for field in [
            "pid",
            "http",
            "p2p",
            "height",
            "block_hash",
            "state_root",
            "snapshot",
            "sync",
        ] {
            assert!(json[field].is_null(), "{field} of {json}");
        }
    }
}
