//! Picks the nodes to ask among those of a [`Selection`]: synced ones first, and none of another chain.

use super::{
    KnownNode, LOCAL_TIMEOUT, Selection, other_chain_text,
    probes::{Probes, was_silent},
};
use crate::{
    failure::{Exit, Failure, Result},
    testnet::separates,
};
use client::{Client, ProbedNode, Readiness};
use ledger::hash::ChainId;
use std::time::Duration;

/// How long a remote may take before the next one is asked, too. A host that is down sends no
/// refusal, and must not cost each command a whole timeout.
pub(super) const HEAD_START: Duration = Duration::from_millis(300);

impl Selection {
    /// The first node that is synced, or else the best of the others. The nodes are asked in turn,
    /// so this usually takes one request.
    ///
    /// # Errors
    /// Exit code 5 if none answers, `other_chain` if it is not clear which chain is meant.
    pub fn best(&self) -> Result<Client> {
        if let Some(node) = self.named_alone() {
            return node.client();
        }
        let (own, mut probes) = (self.chain_to_check()?, Probes::of(&[]));
        let is_found = |probes: &Probes| probes.answering().any(|one| self.is_ideal(one, own));
        for (index, node) in self.by_preference().into_iter().enumerate() {
            if is_found(&probes) {
                break;
            }
            probes.ask(node);
            probes.wait(|probes| match node.local() {
                _ if is_found(probes) || probes.answers.contains_key(&index) => Duration::ZERO,
                Some(_) => LOCAL_TIMEOUT,
                None => HEAD_START,
            });
        }
        probes.wait(|probes| {
            if is_found(probes) {
                Duration::ZERO
            } else {
                Duration::MAX
            }
        });
        Ok(self.ranked(&probes, own)?.swap_remove(0).client)
    }

    /// The nodes that run. If there are remotes, only the nodes that answer and run the right chain,
    /// the best one first.
    ///
    /// # Errors
    /// As [`Self::best`].
    pub fn usable(&self) -> Result<Vec<Client>> {
        if let Some(node) = self.named_alone() {
            return Ok(vec![node.client()?]);
        }
        let nodes = self.by_preference();
        if !self.has_remotes() {
            let running = Vec::from_iter(nodes.into_iter().flat_map(KnownNode::client));
            if running.is_empty() {
                return Err(self.none_running());
            }
            return Ok(running);
        }
        // The API of a node that was found may be behind a firewall.
        let is_doubtful =
            |node: &KnownNode| was_silent(node) || node.found().is_some() && !self.is_given;
        let awaited = Vec::from_iter((0..nodes.len()).filter(|&at| !is_doubtful(nodes[at])));
        let mut probes = Probes::of(&nodes);
        probes.wait(|probes| {
            let has_awaited = awaited.iter().all(|at| probes.answers.contains_key(at));
            if has_awaited && probes.answering().next().is_some() {
                HEAD_START
            } else {
                Duration::MAX
            }
        });
        let ranked = self.ranked(&probes, self.chain_to_check()?)?;
        Ok(ranked.into_iter().map(|one| one.client).collect())
    }

    /// A node that the user has named alone is used without a probe.
    pub(super) fn named_alone(&self) -> Option<&KnownNode> {
        self.nodes
            .first()
            .filter(|_| self.is_given && self.nodes.len() == 1)
    }

    /// The largest group of a partition comes first, because a node that was just cut off calls
    /// itself synced for a few more seconds.
    pub(super) fn by_preference(&self) -> Vec<&KnownNode> {
        let mut nodes = Vec::from_iter(&self.nodes);
        let partition = self.dir.files().partition();
        if let Some(partition) = partition.filter(|_| !self.is_given) {
            nodes.sort_by_key(|node| {
                let is_cut = |other: &&KnownNode| separates(&partition, node.name(), other.name());
                self.nodes.iter().filter(is_cut).count()
            });
        }
        nodes
    }

    /// The folder's chain. Only remotes have to be compared with it.
    pub(super) fn chain_to_check(&self) -> Result<Option<ChainId>> {
        if self.has_remotes() {
            self.dir.chain_id()
        } else {
            Ok(None)
        }
    }

    /// Whether the node is synced, and known to run the right chain.
    pub(super) fn is_ideal(&self, node: &ProbedNode, own: Option<ChainId>) -> bool {
        node.head.readiness == Readiness::Synced
            && (own == Some(node.head.chain) || !self.has_remotes())
    }

    /// The nodes that have answered and run the right chain: at least one, and synced ones first.
    pub(super) fn ranked(&self, probes: &Probes, own: Option<ChainId>) -> Result<Vec<ProbedNode>> {
        let found = Vec::from_iter(probes.answering().map(|one| one.head.chain));
        let expected = self.expected_chain(own, &found);
        let is_right = |one: &ProbedNode| Some(one.head.chain) == expected || !self.has_remotes();
        let (mut right, wrong): (Vec<_>, Vec<_>) = probes.answering().cloned().partition(is_right);
        if let (Some(first), Some(other), true) = (right.first(), wrong.first(), expected != own) {
            let (first, other) = (first.client.name(), other.client.name());
            let message = format!("{first} and {other} belong to different chains");
            return Err(Failure::failed("other_chain", message)
                .help("name only nodes of one chain; `tintype status` shows which is wrong"));
        }
        if !right.is_empty() {
            right.sort_by_key(|one| one.head.readiness);
            return Ok(right);
        }
        if !self.has_remotes() {
            return Err(self.none_running());
        }
        let why = |answer: &Result<ProbedNode>| match answer {
            Err(failure) => failure.clone(),
            Ok(ProbedNode { client, head }) => {
                let text = other_chain_text(head.chain, expected.unwrap_or(head.chain));
                Failure::failed("other_chain", format!("{} {text}", client.name()))
                    .help("correct its URL with `tintype remote`, or choose another --dir; if its chain was restored or replaced, run `tintype remote add NAME URL --chain-id ID` with the new id from its operator")
            }
        };
        Err(none_answers(&Vec::from_iter(
            probes.answers.values().map(why),
        )))
    }

    /// The failure if all nodes have their folders here, or there are none.
    pub fn none_running(&self) -> Failure {
        let dir = self.dir.display();
        let help = match (self.dir.genesis(), self.nodes.first()) {
            // Its nodes cannot start, for example before a migration.
            (Err(failure), _) if failure.code == "genesis_malformed" => failure.message,
            (_, None) => {
                "ask a node with --node URL, or name one with `tintype remote add NAME URL`".into()
            }
            (_, Some(KnownNode::OfTestnet(_))) => {
                "start the testnet with `tintype testnet`, or check it with `tintype testnet status`"
                    .into()
            }
            _ => format!(
                "start its service or run `tintype node --dir {dir}`, or ask another node with --node URL"
            ),
        };
        let message = format!("no node in {dir} is responding");
        Failure::unreachable(message).help(help)
    }
}

/// One failure with the reason of each node. A rare reason, such as a certificate, gives the advice.
pub fn none_answers(failures: &[Failure]) -> Failure {
    let reasons: Vec<&str> = failures.iter().map(|f| f.message.as_str()).collect();
    let message = format!("no node can be used: {}", reasons.join("; "));
    let is_usual = |failure: &&Failure| matches!(&*failure.code, "unreachable" | "not_running");
    let rare = failures.iter().find(|failure| !is_usual(failure));
    // A backup ends with `other_chain`, but must wait for a node that is only down.
    let may_return = failures.iter().any(|failure| is_usual(&failure));
    let code = rare.filter(|failure| !may_return || failure.code != "other_chain");
    let code = code.map_or("unreachable".into(), |failure| failure.code.clone());
    let help = rare
        .or(failures.first())
        .map(|failure| failure.help.clone());
    Failure::new(Exit::Unreachable, code, message).help(help.unwrap_or_default())
}

/// The first client whose node is synced. If none is, the best of the others; `None` if no node answers.
pub fn best_client(clients: Vec<Client>) -> Option<Client> {
    let mut best: Option<(Readiness, Client)> = None;
    for client in clients {
        let Some(readiness) = client.readiness(LOCAL_TIMEOUT) else {
            continue;
        };
        if readiness == Readiness::Synced {
            return Some(client);
        }
        if best.as_ref().is_none_or(|(other, _)| readiness < *other) {
            best = Some((readiness, client));
        }
    }
    best.map(|(_, client)| client)
}
