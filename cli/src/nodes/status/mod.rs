//! Collects the status of several nodes, and checks whether their states agree.

mod blame;
mod facts;
mod new_votes;
mod one_node;

pub(crate) use blame::{is_about_absence, is_about_no_blocks, is_about_stall, partition_effect};
pub use new_votes::validators_without_new_vote;
#[cfg(test)]
pub use one_node::SnapshotHead;
pub use one_node::{NodeStatus, State};

use super::{
    KnownNode, Selection,
    agreement::{
        AnsweringNode, Certifier, ComparisonOptions, NodeToCompare, RootComparison,
        text::NamedVerdict,
    },
    ask_all, chain_of, local_nodes,
    others::{self, OtherNode},
    remedies::{self, Advice, NodePlace},
};
use crate::{
    failure::Result,
    testnet::{
        Member, Testnet,
        process::{ProcessState, process_state},
    },
};
use blame::{blame_differing_nodes, blame_partition};
use client::{
    Client,
    api::{Absence, RemedyKind, TestnetFault},
};
use facts::{FolderCache, ask_further_nodes, quorum_commits};
use ledger::{
    hash::{ChainId, StateRoot},
    text::secrets::without_passwords,
    units::Height,
};
use node::{diagnosis::FolderFault, platform::Process};
use serde::Serialize;
use std::{
    cell::LazyCell,
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

/// How long a check waits for a node on this machine that is not paused. The machine may be busy.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NetworkStatus {
    /// `None` if the folder has no genesis and no node answers.
    pub chain_id: Option<ChainId>,
    pub dir: String,
    /// Whether the nodes that respond agree. `None` if there are none.
    pub agreement: Option<Agreement>,
    /// Describes a false certificate, or two valid ones for one height.
    pub certificate_fault: Option<String>,
    /// Whether there is a genesis of these nodes' chain to verify certificates with.
    #[serde(skip)]
    pub has_trust: bool,
    /// What the node `reported_by` says.
    #[serde(flatten)]
    pub absence: Absence,
    pub reported_by: Option<String>,
    pub nodes: Vec<NodeStatus>,
    /// The further validators and members, which need not answer.
    pub others: Vec<OtherNode>,
    /// Those of all `nodes`, in the order in which to try them.
    pub remedies: Vec<Advice>,
    /// The faults that were injected into a testnet.
    pub faults: Vec<TestnetFault>,
}

impl NetworkStatus {
    pub fn node(&self, name: &str) -> Option<&NodeStatus> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The verdicts on the `nodes` and the `others`.
    pub fn verdicts(&self) -> Vec<NamedVerdict<'_>> {
        let nodes = self.nodes.iter().map(|node| (&*node.name, &node.verdict));
        nodes
            .chain(self.others.iter().map(|node| (&*node.name, &node.verdict)))
            .collect()
    }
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
    /// Whether they were compared with a verified certificate, and not only with each other.
    pub certified: bool,
}

impl Agreement {
    fn of(comparison: &RootComparison, nodes: &[NodeStatus]) -> Option<Self> {
        let agree = !comparison.differs
            && comparison.certificate_fault.is_none()
            && !nodes.iter().any(|node| node.verdict.differs());
        let root = comparison
            .nodes
            .iter()
            .find_map(|judged| judged.root.clone().ok());
        Some(Self {
            height: comparison.height?,
            root: root.filter(|_| agree),
            agree,
            nodes: nodes.iter().filter(|node| node.compared).count(),
            certified: comparison.block.is_some(),
        })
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
    certifier: Option<Certifier>,
    genesis_written: Option<SystemTime>,
    clients: BTreeMap<String, Client>,
    folders: FolderCache,
    is_patient: bool,
    asks_found: bool,
    is_dir_given: bool,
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
            certifier: None,
            genesis_written: None,
            clients: BTreeMap::new(),
            folders: FolderCache::default(),
            is_patient: false,
            asks_found: true,
            is_dir_given: false,
        }
    }

    /// See [`Selection::bound_to_genesis`].
    #[must_use]
    pub const fn bound_to_genesis(mut self, is_dir_given: bool) -> Self {
        self.is_dir_given = is_dir_given;
        self
    }

    /// For a verdict, which must not take a slow node for a dead one. A live view cannot wait.
    #[must_use]
    pub const fn patient(mut self) -> Self {
        self.is_patient = true;
        self
    }

    /// For a probe, which must not fail for a node that nobody has named.
    #[must_use]
    pub const fn without_found(mut self) -> Self {
        self.asks_found = false;
        self
    }

    /// The status of nodes whose folders have these faults, whatever the state of `dir` around them.
    /// Also returns the other validators, as these nodes know them, and any false certificate.
    pub fn poll_members(
        dir: &Path,
        members: &[Member],
        faults: Vec<Vec<FolderFault>>,
    ) -> (Vec<NodeStatus>, Vec<OtherNode>, Option<String>) {
        let known = Vec::from_iter(members.iter().map(|member| match member.dir.path() == dir {
            true => KnownNode::Own(member.clone()),
            false => KnownNode::OfTestnet(member.clone()),
        }));
        let mut poller = Self::of(dir, Vec::new()).patient();
        // The caller reports a genesis that cannot be read.
        let _ = poller.read_genesis();
        let (mut nodes, answers) = poller.ask(&known);
        let options = ComparisonOptions {
            certifier: poller.certifier.as_ref(),
            adds_validators: true,
            ..ComparisonOptions::default()
        };
        let selected = poller.to_compare(&known, &nodes, answers, poller.chain);
        let selection = Selection {
            dir: dir.to_owned(),
            nodes: known,
            others: Vec::new(),
            is_given: false,
            is_bound: false,
        };
        let (comparison, others) = others::compare_all(&selection, selected, poller.chain, options);
        poller.diagnose(&selection.nodes, &mut nodes, &comparison, faults);
        blame_differing_nodes(&mut nodes, &others);
        blame_partition(&mut nodes, Testnet::at(dir).partition().as_ref());
        (nodes, others, comparison.certificate_fault)
    }

    /// The client with which the last poll has asked this node.
    pub fn client_of(&self, node: &NodeStatus) -> Option<&Client> {
        let is_its = |client: &&Client| Some(without_passwords(client.url())) == node.http;
        self.clients.values().find(is_its)
    }

    /// Requests the status of all nodes in parallel.
    pub fn poll(&mut self) -> Result<NetworkStatus> {
        // `--fresh` replaces the chain, and leaves no genesis for a moment.
        let selection = self.select().or_else(|e| self.selection.clone().ok_or(e))?;
        let (mut nodes, answers) = self.ask(&selection.nodes);
        let found: Vec<ChainId> = nodes.iter().filter_map(|node| node.chain_id).collect();
        let chain_id = selection.expected_chain(self.chain, &found);
        let options = ComparisonOptions {
            certifier: self.certifier.as_ref(),
            adds_validators: self.asks_found && self.given.as_ref().is_some_and(Vec::is_empty),
            ..ComparisonOptions::default()
        };
        let selected = self.to_compare(&selection.nodes, &nodes, answers, chain_id);
        let (comparison, others) = others::compare_all(&selection, selected, chain_id, options);
        let faults = (selection.nodes.iter().zip(&nodes))
            .map(|(known, node)| self.folders.faults(known, node.state, self.is_patient))
            .collect();
        self.diagnose(&selection.nodes, &mut nodes, &comparison, faults);
        blame_differing_nodes(&mut nodes, &others);
        blame_partition(&mut nodes, Testnet::at(&self.dir).partition().as_ref());
        let reporter = best_informed(&nodes, chain_id);
        let mut status = NetworkStatus {
            chain_id,
            dir: self.dir.display().to_string(),
            agreement: Agreement::of(&comparison, &nodes),
            certificate_fault: comparison.certificate_fault.clone(),
            has_trust: comparison.has_trust,
            absence: reporter.map(|n| n.absence.clone()).unwrap_or_default(),
            reported_by: reporter.map(|node| node.name.clone()),
            nodes,
            others,
            remedies: Vec::new(),
            faults: Testnet::at(&self.dir).faults()?,
        };
        excuse_hidden(&mut status, &selection, &comparison);
        for fault in status
            .nodes
            .iter()
            .flat_map(|node| node.faults.iter().flatten())
        {
            if !status.faults.contains(fault) {
                status.faults.push(fault.clone());
            }
        }
        status.remedies = self.remedies(&status, &selection);
        self.selection = Some(selection);
        Ok(status)
    }

    /// Polls until the status is as wanted or the time is up, and returns the last status.
    pub fn poll_until(
        &mut self,
        limit: Duration,
        is_wanted: &dyn Fn(&NetworkStatus) -> bool,
    ) -> Result<NetworkStatus> {
        let deadline = Instant::now() + limit;
        loop {
            let status = self.poll()?;
            if is_wanted(&status) || Instant::now() >= deadline {
                return Ok(status);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn ask(&mut self, known: &[KnownNode]) -> (Vec<NodeStatus>, Vec<Option<AnsweringNode>>) {
        let prepared = Vec::from_iter(known.iter().map(|node| (node, self.prepare(node))));
        let asked = ask_all(&prepared, |(known, (node, client))| {
            let mut node = node.clone();
            let answer = client
                .as_ref()
                .and_then(|(client, limit)| node.ask(known, client, *limit));
            (node, answer)
        });
        asked.into_iter().unzip()
    }

    fn to_compare(
        &self,
        known: &[KnownNode],
        nodes: &[NodeStatus],
        answers: Vec<Option<AnsweringNode>>,
        chain: Option<ChainId>,
    ) -> Vec<NodeToCompare> {
        (known.iter().zip(nodes).zip(answers))
            .map(|((known, node), answer)| node.to_compare(known, answer, &self.dir, chain))
            .collect()
    }

    fn diagnose(
        &self,
        known: &[KnownNode],
        nodes: &mut [NodeStatus],
        comparison: &RootComparison,
        faults: Vec<Vec<FolderFault>>,
    ) {
        let further = LazyCell::new(|| ask_further_nodes(&self.dir, known));
        for (index, folder) in faults.into_iter().enumerate() {
            let node = &nodes[index];
            let commits = node.assumes_stall() && quorum_commits(node, nodes, &further);
            nodes[index].set_verdict(&comparison.nodes[index]);
            nodes[index].diagnose(&known[index], &self.dir, folder, commits);
        }
    }

    fn remedies(&self, status: &NetworkStatus, selection: &Selection) -> Vec<Advice> {
        let mut all = Vec::new();
        if status.faults.iter().any(TestnetFault::is_network_fault)
            && let Some(first) = selection.nodes.first()
        {
            all.push(NodePlace::of_known(first).advice(first.name(), RemedyKind::Heal.into()));
        }
        all.extend(status.others.iter().filter_map(OtherNode::remedy));
        for node in &status.nodes {
            // The launcher shows its nodes while they start and sync, which needs no remedy.
            let is_launching = self.given.is_none() && node.problems.is_empty();
            let is_shown = |advice: &&Advice| match advice.remedy.kind {
                RemedyKind::Wait => !is_launching,
                RemedyKind::Inspect => !(is_launching && node.http.is_none()),
                _ => true,
            };
            all.extend(node.remedies.iter().filter(is_shown).cloned());
        }
        remedies::merged(all.into_iter())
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
                is_bound: false,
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
        Ok(selection.bound_to_genesis(self.is_dir_given))
    }

    fn read_genesis(&mut self) -> Result {
        let written = genesis_written(&self.dir);
        let genesis = Testnet::at(&self.dir).genesis()?;
        (self.genesis_written, self.chain) = (written, Some(genesis.chain_id()));
        self.certifier = Certifier::new(Some(&genesis), None);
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
                let is_known = node.state == State::Stopped || known.found().is_some();
                node.failure = is_known.then_some(stopped);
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
        let at_least = (self.is_patient && known.member().is_some()).then_some(CHECK_TIMEOUT);
        let limit = known.timeout().max(at_least.unwrap_or_default());
        (node, Some((client, limit)))
    }
}

/// Moves the validators with hidden APIs to `others`.
fn excuse_hidden(status: &mut NetworkStatus, selection: &Selection, comparison: &RootComparison) {
    let is_own_running = status
        .nodes
        .first()
        .is_some_and(|own| own.state == State::Running);
    let judged = selection.nodes.iter().zip(&comparison.nodes);
    for ((known, judged), node) in judged.zip(std::mem::take(&mut status.nodes)) {
        match OtherNode::if_hidden(known, judged, selection, &status.absence, is_own_running) {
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
    let process = member
        .dir
        .process()
        .filter(|process| *process != Process::HIDDEN);
    node.pid = process.map(|process| process.pid);
    let Some(info) = member.dir.running() else {
        return;
    };
    node.p2p = Some(info.p2p);
    if member.dir.runs_in_other_container() {
        return;
    }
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
        node.absence.absent_validators.as_ref()?;
        let figure = node.absence.fault_tolerance.as_ref();
        let is_cut_off = !node.ready || node.stands_still_seconds.is_some();
        let is_reported = figure.is_some_and(|figure| figure.source != "votes");
        (node.chain_id == chain).then_some(((is_cut_off, figure.is_none(), is_reported), node))
    });
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, node)| node)
}
