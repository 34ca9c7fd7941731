//! Asks the nodes of a selection, and builds their rows.

use super::{NetworkStatus, NodeStatus, State, tolerance::best_informed};
use crate::{
    nodes::{
        KnownNode, Selection,
        agreement::{ComparisonOptions, ComparisonRole},
        ask_all, known_and_other_nodes,
        others::{self, OtherNode},
        remedies::{Advice, NodePlace},
    },
    testnet::layout::Layout,
};
use client::{
    Client,
    api::{RemedyKind, TestnetFault},
};
use ledger::hash::ChainId;
use node::{config::REMOTES_MAX, diagnosis::FolderFault};
use std::{cell::LazyCell, collections::BTreeMap, time::Duration};

/// How long a check waits for a node on this machine that is not paused. The machine may be busy.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// The connections of earlier surveys, by the names of their nodes.
pub(super) type OpenClients = BTreeMap<String, Client>;

/// Whom to ask, and what the folder knows without asking.
#[derive(Clone, Copy, Debug)]
pub struct Survey<'a> {
    pub selection: &'a Selection,
    /// The chain of the folder.
    pub chain: Option<ChainId>,
    pub injected: &'a [TestnetFault],
    pub roots: ComparisonOptions<'a>,
    /// A verdict must not take a slow node for a dead one. A live view cannot wait.
    pub is_patient: bool,
}

impl Survey<'_> {
    /// `folder_faults` returns what is wrong with the folder of a node, if that is on this machine.
    pub fn run(
        &self,
        folder_faults: impl FnMut(&KnownNode, State) -> Vec<FolderFault>,
    ) -> NetworkStatus {
        self.run_with(&mut OpenClients::new(), folder_faults)
    }

    pub(super) fn run_with(
        &self,
        clients: &mut OpenClients,
        mut folder_faults: impl FnMut(&KnownNode, State) -> Vec<FolderFault>,
    ) -> NetworkStatus {
        let known = &self.selection.nodes;
        let nodes = self.ask(known, clients);
        let found = Vec::from_iter(nodes.iter().filter_map(|node| node.chain_id));
        let mut status = NetworkStatus {
            chain_id: self.selection.expected_chain(self.chain, &found),
            dir: self.selection.dir.display().to_string(),
            nodes,
            ..NetworkStatus::default()
        };
        self.compare_roots(&mut status);
        let further = LazyCell::new(|| {
            let (known, others) = self.unselected();
            self.ask(&[known, others].concat(), &mut OpenClients::new())
        });
        for (index, known) in known.iter().enumerate() {
            let node = &status.nodes[index];
            let is_passed = |rows: &[NodeStatus]| rows.iter().any(|other| other.has_passed(node));
            let commits = node.assumes_stall() && (is_passed(&status.nodes) || is_passed(&further));
            let faults = folder_faults(known, node.state);
            status.nodes[index].diagnose(known, &self.selection.dir, faults, commits);
        }
        self.add_injected_faults(&mut status);
        self.excuse_hidden(&mut status);
        status.conclude();
        status.is_testnet_down = self.is_testnet_down(&status.remedies);
        status
    }

    fn ask(&self, known: &[KnownNode], clients: &mut OpenClients) -> Vec<NodeStatus> {
        // `doctor` reports a damaged file.
        let layout = Layout::of(self.selection.dir.files()).unwrap_or_default();
        let prepared = known.iter().map(|known| {
            let certifier = self.roots.certifier;
            let validator = certifier.is_some_and(|one| one.is_in_genesis(known.name()));
            let (mut node, client) = NodeStatus::before_request(known, validator);
            node.is_found = known.found().is_some() && !self.selection.is_given;
            node.sentry = layout.sentry_of(known.name()).map(Into::into);
            (known, node, client.map(|new| reused(new, known, clients)))
        });
        ask_all(&Vec::from_iter(prepared), |(known, node, client)| {
            let mut node = node.clone();
            let at_least = (self.is_patient && known.local().is_some()).then_some(CHECK_TIMEOUT);
            if let Some(client) = client {
                node.ask(
                    known,
                    client,
                    known.timeout().max(at_least.unwrap_or_default()),
                );
            }
            node
        })
    }

    /// The nodes and the further members of the folder that are not selected.
    fn unselected(&self) -> (Vec<KnownNode>, Vec<KnownNode>) {
        let (mut nodes, mut others) =
            known_and_other_nodes(&self.selection.dir).unwrap_or_default();
        let is_new = |node: &KnownNode| !self.selection.nodes.iter().any(|one| one.is_same(node));
        nodes.retain(is_new);
        others.retain(is_new);
        others.truncate(REMOTES_MAX.saturating_sub(nodes.len()));
        (nodes, others)
    }

    fn compare_roots(&self, status: &mut NetworkStatus) {
        let (selection, chain) = (self.selection, status.chain_id);
        let to_compare = |(known, node): (&KnownNode, &NodeStatus)| {
            let mut compared = node.to_compare(known, &selection.dir, chain);
            if self.roots.prefers_common_height && compared.answer.is_ok() {
                compared.role = ComparisonRole::Selected;
            }
            compared
        };
        // A validator's own answer is better evidence than its attestation, which still agrees for
        // some seconds after it has stopped.
        let mut unselected = Vec::new();
        if self.roots.adds_validators && selection.is_given {
            let (known, _) = self.unselected();
            let rows = self.ask(&known, &mut OpenClients::new());
            unselected.extend(known.iter().zip(&rows).map(to_compare));
        }
        for node in &mut unselected {
            if node.role == ComparisonRole::Selected {
                node.role = ComparisonRole::Other;
            }
        }
        let options = ComparisonOptions {
            unselected: &unselected,
            ..self.roots
        };
        let selected = selection.nodes.iter().zip(&status.nodes).map(to_compare);
        (status.comparison, status.others) =
            others::compare_all(selection, selected.collect(), chain, options);
        for (node, judged) in status.nodes.iter_mut().zip(&status.comparison.nodes) {
            node.set_verdict(judged);
        }
    }

    fn add_injected_faults(&self, status: &mut NetworkStatus) {
        let applied = status.nodes.iter().filter_map(|node| node.faults.as_ref());
        for fault in self.injected.iter().chain(applied.flatten()) {
            if !status.faults.contains(fault) {
                status.faults.push(fault.clone());
            }
        }
        if status.faults.iter().any(TestnetFault::is_network_fault)
            && let Some(first) = self.selection.nodes.first()
        {
            let heal = NodePlace::of_known(first).advice(first.name(), RemedyKind::Heal.into());
            status.remedies.push(heal);
        }
    }

    /// Moves the validators with hidden APIs to `others`.
    fn excuse_hidden(&self, status: &mut NetworkStatus) {
        let is_own_running = (status.nodes.first()).is_some_and(|own| own.state == State::Running);
        let absence = best_informed(status).map(|node| node.absence.clone());
        let absence = absence.unwrap_or_default();
        let judged = std::mem::take(&mut status.comparison.nodes);
        let rows = std::mem::take(&mut status.nodes).into_iter().zip(judged);
        for (known, (node, judged)) in self.selection.nodes.iter().zip(rows) {
            match OtherNode::if_hidden(known, &judged, self.selection, &absence, is_own_running) {
                Some(other) => status.others.push(other),
                None => {
                    status.nodes.push(node);
                    status.comparison.nodes.push(judged);
                }
            }
        }
    }

    fn is_testnet_down(&self, remedies: &[Advice]) -> bool {
        let nodes = || self.selection.dir.files().nodes();
        remedies.len() > 1
            && (remedies.iter()).all(|advice| advice.remedy.kind == RemedyKind::Start)
            && nodes().is_ok_and(|all| all.len() == remedies.len())
    }
}

/// The client that is already connected to the node, unless its address or token has changed.
fn reused(new: Client, known: &KnownNode, clients: &mut OpenClients) -> Client {
    let is_same =
        |open: &&Client| open.url() == new.url() && open.credentials() == new.credentials();
    let client = clients.get(known.name()).filter(is_same).cloned();
    let client = client.unwrap_or(new);
    clients.insert(known.name().to_owned(), client.clone());
    client
}
