//! Collects the status of several nodes, and checks whether their states agree.

mod agreement;

use super::{
    KnownNode, Selection, ask_all, chain_of, local_nodes, other_chain_text,
    others::{self, OtherNode},
};
use crate::{
    failure::{Failure, Result},
    testnet::{
        Member, Testnet,
        create::now,
        process::{ProcessState, process_state},
    },
};
use agreement::agreement;
use client::{
    Client,
    api::{self, Absence, Origin, SyncProgress},
    is_node_address,
};
use ledger::{
    hash::{BlockHash, ChainId, StateRoot},
    text::secrets::without_passwords,
    units::Height,
};
use node::runtime::{ANOTHER_ROOT, ClockOffset};
use serde::{Serialize, Serializer};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

/// How long a check waits for a node on this machine that is not paused. The machine may be busy.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NetworkStatus {
    /// `None` if the folder has no genesis and no node answers.
    pub chain_id: Option<ChainId>,
    pub dir: String,
    /// Whether the nodes that respond agree. `None` if there are none.
    pub agreement: Option<Agreement>,
    /// What the node `reported_by` says.
    #[serde(flatten)]
    pub absence: Absence,
    pub reported_by: Option<String>,
    pub nodes: Vec<NodeStatus>,
    /// The further validators and members, which decide no exit code.
    pub others: Vec<OtherNode>,
}

/// Whether the nodes have the same state root at one height.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Agreement {
    /// A height at which they differ, or else the latest that most of them have.
    pub height: Height,
    /// The common state root. `None` if they differ.
    pub root: Option<StateRoot>,
    pub agree: bool,
    /// The number of nodes compared.
    pub nodes: usize,
}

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
    /// It does not respond, although it has a process or is on another host.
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

/// Unlike the API's `Status`, it also describes nodes that do not answer. Scripts rely on its JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct NodeStatus {
    pub name: String,
    pub pid: Option<u32>,
    pub state: State,
    pub validator: bool,
    /// Whether it votes. A validator that lost its data does not vote until it knows what it has signed.
    pub voting: bool,
    /// `active`, `spare`, `refused` or `unreachable`, if a signer has its key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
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
    /// Those that users sent, without reports and receipts. Older programs do not say.
    pub sent_transactions: Option<u64>,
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
    pub version: Option<String>,
    pub chain_id: Option<ChainId>,
    /// The height of the first block that it has.
    pub earliest_block: Option<Height>,
    /// Whether its state root is part of the agreement.
    pub compared: bool,
    #[serde(flatten)]
    pub absence: Absence,
    /// Whether the folder's node has found it, and nobody has named it.
    #[serde(skip)]
    pub is_found: bool,
    /// Why it did not answer.
    #[serde(rename = "error", serialize_with = "error_document")]
    pub failure: Option<Failure>,
}

fn error_document<S: Serializer>(
    failure: &Option<Failure>,
    serializer: S,
) -> std::result::Result<S::Ok, S::Error> {
    let error = failure.as_ref().map(|f| f.document()["error"].take());
    error.serialize(serializer)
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
    fn is_comparable(&self) -> bool {
        let caught_up = self.ready || self.sync.is_none();
        self.state == State::Running && self.spaces.is_empty() && caught_up
    }

    /// What to say of it if it does not run this chain.
    pub fn other_chain_text(&self, expected: Option<ChainId>) -> Option<String> {
        let (found, expected) = (self.chain_id?, expected?);
        (found != expected).then(|| other_chain_text(found, expected))
    }

    /// The height of a state root that still differs. A node keeps `disputed` for longer.
    pub fn open_dispute(&self) -> Option<Height> {
        let differs = self.problems.iter().any(|text| text.contains(ANOTHER_ROOT));
        self.disputed.filter(|_| differs || self.alarm.is_some())
    }

    /// Requests the status, and compares the node's clock with this machine's.
    fn ask(&mut self, known: &KnownNode, client: &Client, limit: Duration) {
        let asked = now();
        match known.status(client, limit) {
            Ok(answer) => {
                let measure = |clock| ClockOffset::measure(clock, asked, now());
                let offset = answer.clock.and_then(measure).filter(|o| o.is_too_large());
                self.sent_transactions = answer.last_block_sent_transactions;
                self.signer = answer.signer.map(|signer| signer.state);
                self.fill(answer.status, answer.absence);
                let own = "that of the machine that runs this command";
                self.problems
                    .extend(offset.map(|offset| offset.problem("its clock", own)));
            }
            Err(mut failure) => {
                failure.message = without_passwords(&failure.message);
                self.failure = Some(failure);
            }
        }
    }

    fn fill(&mut self, status: api::Status, absence: Absence) {
        // The URL has a field of its own.
        if is_node_address(&self.name) {
            self.name = status.name;
        }
        self.absence = absence;
        self.version = Some(status.version);
        self.chain_id = Some(status.chain_id);
        self.earliest_block = status.earliest_block;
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
        self.p2p = self.p2p.take().or(status.p2p.into_iter().next());
        self.origin = status.origin;
        self.sync = status.sync;
        self.alarm = status.alarm;
        self.disputed = status.disputed;
        self.stands_still_seconds = status.stands_still_seconds;
        self.problems.extend(status.problems);
        self.spaces = status.spaces;
    }
}

/// Polls nodes over connections that stay open. Nodes may be added to the folder meanwhile.
#[derive(Debug)]
pub struct Poller {
    dir: PathBuf,
    /// As in `--node`. `None` stands for the nodes whose folders are here, without remotes.
    given: Option<Vec<String>>,
    /// The nodes of the last poll.
    selection: Option<Selection>,
    chain: Option<ChainId>,
    validators: Vec<String>,
    genesis_written: Option<SystemTime>,
    clients: BTreeMap<String, Client>,
    local_timeout_min: Duration,
    asks_found: bool,
}

/// A node, and the client and the time for asking it, unless it is known not to answer.
type Asked = (NodeStatus, Option<(Client, Duration)>);

impl Poller {
    /// For the nodes of a testnet.
    pub fn new(testnet: &Testnet) -> Result<Self> {
        let mut poller = Self::of(testnet.dir(), Vec::new());
        poller.given = None;
        poller.read_genesis()?;
        Ok(poller)
    }

    /// For the nodes of a [`Selection`].
    pub fn of(dir: &Path, given: Vec<String>) -> Self {
        Self {
            dir: dir.to_owned(),
            given: Some(given),
            selection: None,
            chain: None,
            validators: Vec::new(),
            genesis_written: None,
            clients: BTreeMap::new(),
            local_timeout_min: Duration::ZERO,
            asks_found: true,
        }
    }

    /// For a verdict, which must not take a slow node for a dead one. A live view cannot wait.
    #[must_use]
    pub const fn patient(mut self) -> Self {
        self.local_timeout_min = CHECK_TIMEOUT;
        self
    }

    /// For a probe, which must not fail for a node that nobody has named.
    #[must_use]
    pub const fn without_found(mut self) -> Self {
        self.asks_found = false;
        self
    }

    /// The status of one node, whatever the state of the folder around it.
    pub fn poll_member(member: &Member) -> NodeStatus {
        let mut poller = Self::of(member.dir.path(), Vec::new()).patient();
        let known = KnownNode::Own(member.clone());
        let (mut node, client) = poller.prepare(&known);
        if let Some((client, limit)) = client {
            node.ask(&known, &client, limit);
        }
        node
    }

    /// Requests the status of all nodes in parallel.
    pub fn poll(&mut self) -> Result<NetworkStatus> {
        // `--fresh` replaces the chain, and leaves no genesis for a moment.
        let selection = self.select().or_else(|e| self.selection.clone().ok_or(e))?;
        let asked: Vec<_> = selection
            .nodes
            .iter()
            .map(|n| (n, self.prepare(n)))
            .collect();
        let mut nodes = ask_all(&asked, |(known, (node, client))| {
            let mut node = node.clone();
            if let Some((client, limit)) = client {
                node.ask(known, client, *limit);
            }
            (node, client.clone())
        });
        let found: Vec<ChainId> = nodes.iter().filter_map(|(node, _)| node.chain_id).collect();
        let chain_id = selection.expected_chain(self.chain, &found);
        let agreement = agreement(&mut nodes, chain_id);
        let mut compared = nodes.iter().filter(|(node, _)| node.compared);
        let reference =
            compared.find_map(|(node, client)| Some((&client.as_ref()?.0, node.height?)));
        let others = others::ask(&selection.others, reference);
        let nodes: Vec<NodeStatus> = nodes.into_iter().map(|(node, _)| node).collect();
        let reporter = best_informed(&nodes, chain_id);
        let mut status = NetworkStatus {
            chain_id,
            dir: self.dir.display().to_string(),
            agreement,
            absence: reporter.map(|n| n.absence.clone()).unwrap_or_default(),
            reported_by: reporter.map(|node| node.name.clone()),
            nodes,
            others,
        };
        excuse_hidden(&mut status, &selection);
        self.selection = Some(selection);
        Ok(status)
    }

    fn select(&mut self) -> Result<Selection> {
        let selection = match &self.given {
            Some(given) if self.asks_found => Selection::of(&self.dir, given)?,
            Some(given) => Selection::of(&self.dir, given)?.without_found(),
            None => Selection {
                dir: self.dir.clone(),
                nodes: local_nodes(&self.dir)?,
                others: Vec::new(),
                is_given: false,
            },
        };
        if selection.nodes.is_empty() && self.given.is_some() {
            return Err(selection.none_running());
        }
        match genesis_written(&self.dir) {
            None => self.chain = chain_of(&self.dir)?,
            written if written != self.genesis_written => self.read_genesis()?,
            Some(_) => {}
        }
        Ok(selection)
    }

    fn read_genesis(&mut self) -> Result {
        let written = genesis_written(&self.dir);
        let genesis = Testnet::at(&self.dir).genesis()?;
        (self.genesis_written, self.chain) = (written, Some(genesis.chain_id()));
        self.validators = genesis.validators.into_iter().map(|v| v.name).collect();
        Ok(())
    }

    /// What is known about a node without a request, and the client to ask it with.
    fn prepare(&mut self, known: &KnownNode) -> Asked {
        let validator = self.validators.iter().any(|name| name == known.name());
        let name = without_passwords(known.name());
        let mut node = NodeStatus::without_details(&name, State::Unreachable, validator);
        node.is_found = known.found().is_some() && self.given.as_ref().is_some_and(Vec::is_empty);
        if let Some(member) = known.member() {
            read_process(member, &mut node);
        }
        let client = match known.client() {
            Ok(client) => client,
            Err(stopped) => {
                node.failure = Some(stopped)
                    .filter(|_| node.state == State::Stopped || known.found().is_some());
                return (node, None);
            }
        };
        node.http = Some(without_passwords(client.url()));
        if node.state != State::Unreachable {
            return (node, None);
        }
        let open = self.clients.get(known.name()).filter(|open| {
            open.url() == client.url() && open.credentials() == client.credentials()
        });
        let client = open.cloned().unwrap_or(client);
        self.clients.insert(known.name().to_owned(), client.clone());
        let at_least = known.member().map(|_| self.local_timeout_min);
        let limit = known.timeout().max(at_least.unwrap_or_default());
        (node, Some((client, limit)))
    }
}

/// Moves the validators to `others` that were found and do vote, but whose APIs cannot be used. They
/// sign their roots, so the other nodes would report a difference.
fn excuse_hidden(status: &mut NetworkStatus, selection: &Selection) {
    let is_own_running = status
        .nodes
        .first()
        .is_some_and(|own| own.state == State::Running);
    let absent = status.absence.absent_validators.as_ref();
    let excuse = |known: &KnownNode, node: &NodeStatus| {
        let listed = &known.found().filter(|_| !selection.is_given)?.listed;
        let votes = absent.map_or(listed.connected && is_own_running, |all| {
            all.iter()
                .all(|one| Some(one.public_key) != listed.validator)
        });
        OtherNode::unasked(
            known,
            node.failure
                .as_ref()
                .filter(|_| votes && !listed.missing)?
                .message
                .clone(),
        )
    };
    for (known, node) in selection
        .nodes
        .iter()
        .zip(std::mem::take(&mut status.nodes))
    {
        match excuse(known, &node) {
            Some(other) => status.others.push(other),
            None => status.nodes.push(node),
        }
    }
}

fn read_process(member: &Member, node: &mut NodeStatus) {
    node.state = match process_state(member) {
        ProcessState::Stopped => State::Stopped,
        ProcessState::Paused => State::Paused,
        ProcessState::Running => State::Unreachable,
    };
    node.pid = member.dir.process().map(|process| process.pid);
    let Some(info) = member.dir.running() else {
        return;
    };
    node.p2p = Some(info.p2p);
    node.problems.extend(member.dir.started_elsewhere().map(|path| {
        format!(
            "its folder was moved from {} while it ran, so it cannot create files: stop it and start it again",
            path.display()
        )
    }));
}

fn genesis_written(dir: &Path) -> Option<SystemTime> {
    fs::metadata(Testnet::at(dir).genesis_file())
        .ok()?
        .modified()
        .ok()
}

/// The node whose figure of absence is shown. One that is cut off misses all others, and a
/// validator sees the votes itself.
fn best_informed(nodes: &[NodeStatus], chain: Option<ChainId>) -> Option<&NodeStatus> {
    let ranked = nodes.iter().filter_map(|node| {
        let figure = node.absence.fault_tolerance.as_ref()?;
        let is_cut_off = !node.ready || node.stands_still_seconds.is_some();
        (node.chain_id == chain).then_some(((is_cut_off, figure.source != "votes"), node))
    });
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, node)| node)
}

#[cfg(test)]
mod tests {
    use super::*;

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
