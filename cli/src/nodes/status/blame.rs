//! Leaves each cause with the node that has it. Pure.
//!
//! Every healthy node reports a validator that is stopped, cut off or diverged, and advises to look
//! for it. If that validator has a row of its own, these reports are only *echoes*, and its own
//! remedy is the one to follow.

use super::{NetworkStatus, NodeStatus, State};
use crate::nodes::remedies::{Advice, NodePlace};
use client::api::{Problem, ProblemKind, RemedyKind, TestnetFault};
use ledger::hash::Address;
use std::collections::BTreeSet;

/// What the rows say about the validators.
struct Culprits {
    has_difference: bool,
    differing: BTreeSet<Address>,
    /// The validators whose own rows say why their votes are missing.
    explained: BTreeSet<Address>,
    /// The validators that some node misses.
    missed: BTreeSet<Address>,
    has_stopped_validator: bool,
    /// Whether the nodes have noticed an injected partition.
    is_partitioned: bool,
}

impl NetworkStatus {
    /// Marks the echoes, and withdraws their remedies.
    pub(super) fn blame(&mut self) {
        let culprits = Culprits::of(self);
        let lack_sentries = Vec::from_iter(self.nodes.iter().map(|node| self.lacks_sentry(node)));
        for (node, lacks_sentry) in self.nodes.iter_mut().zip(lack_sentries) {
            let is_echo = |problem: &&Problem| culprits.explain(node, problem, lacks_sentry);
            node.echoes = node.problems.iter().filter(is_echo).cloned().collect();
            let is_needed = |advice: &&Advice| culprits.leave(node, advice, lacks_sentry);
            node.remedies = node.remedies.iter().filter(is_needed).cloned().collect();
            culprits.advise_silent_remote(node);
        }
    }

    pub fn is_partitioned(&self) -> bool {
        (self.faults.iter()).any(|fault| matches!(fault, TestnetFault::Partition(_)))
    }

    /// What the nodes have noticed of a partition, if anything.
    pub fn partition_effect(&self) -> Option<String> {
        let (cut_off, others): (Vec<_>, Vec<_>) = self.running().partition(|node| is_cut_off(node));
        let height = cut_off.iter().filter_map(|node| node.height).max();
        // A node that follows only some spaces stays ready without blocks.
        let gets_blocks = |node: &&NodeStatus| node.ready && node.spaces.is_empty();
        if let Some(height) = height.filter(|_| !others.iter().any(gets_blocks)) {
            return Some(format!(
                "no group has a quorum, so the chain is stalled at height {height}"
            ));
        }
        let effect = if !cut_off.is_empty() {
            let names = Vec::from_iter(cut_off.iter().map(|node| node.name.as_str()));
            format!("no blocks reach {}", names.join(", "))
        } else if others.iter().any(|node| !node.misses().is_empty()) {
            "votes are missing".into()
        } else {
            return None;
        };
        // A node that misses no vote may only not have noticed yet.
        let has_quorum = |node: &&NodeStatus| {
            let figure = node.absence.fault_tolerance.as_ref();
            !node.misses().is_empty() && figure.is_some_and(|figure| figure.spare_power >= 0)
        };
        let has_none = |node: &&NodeStatus| {
            let figure = node.absence.fault_tolerance.as_ref();
            figure.is_some_and(|figure| figure.spare_power < 0)
        };
        let is_ahead = |node: &&NodeStatus| height.is_some() && node.height > height;
        let continues = others.iter().any(has_quorum) || others.iter().any(is_ahead);
        Some(match continues && !others.iter().any(has_none) {
            true => format!("the chain continues, but {effect}"),
            false => effect,
        })
    }
}

impl Culprits {
    fn of(status: &NetworkStatus) -> Self {
        let addresses = |is_it: &dyn Fn(&NodeStatus) -> bool| -> BTreeSet<Address> {
            let nodes = status.nodes.iter().filter(|node| is_it(node));
            nodes.filter_map(NodeStatus::address).collect()
        };
        let is_partitioned = status.is_partitioned() && status.partition_effect().is_some();
        let others = status.others.iter().filter(|node| node.verdict.differs());
        let mut differing = addresses(&|node| node.verdict.differs());
        differing.extend(others.filter_map(|node| Some(node.validator_key?.address())));
        let explained = addresses(&|node| {
            is_partitioned
                || node.state != State::Running
                || status.lacks_sentry(node)
                || node.remedies.iter().any(is_for_own_node)
        });
        let is_stopped = |node: &NodeStatus| node.is_halted() && status.is_validator(node);
        Self {
            has_difference: status
                .verdicts()
                .iter()
                .any(|(_, verdict)| verdict.differs()),
            explained: &explained | &differing,
            differing,
            missed: status.nodes.iter().flat_map(NodeStatus::misses).collect(),
            has_stopped_validator: status.nodes.iter().any(is_stopped),
            is_partitioned,
        }
    }

    fn explain(&self, node: &NodeStatus, problem: &Problem, lacks_sentry: bool) -> bool {
        match (problem.kind, &problem.validator) {
            // A diverged node has halted, so its view of the others is outdated.
            (ProblemKind::Diverged | ProblemKind::ValidatorAbsent, _) if node.verdict.differs() => {
                true
            }
            (ProblemKind::ValidatorAbsent, Some(validator)) => self.explained.contains(validator),
            (ProblemKind::RootDiffers, Some(validator)) => self.differing.contains(validator),
            (ProblemKind::Stalled, _) => self.is_partitioned,
            (ProblemKind::CannotFollow, _) => {
                lacks_sentry || self.is_partitioned && is_cut_off(node)
            }
            _ => false,
        }
    }

    /// Whether the remedy of a node adds something to those of the culprits.
    fn leave(&self, node: &NodeStatus, advice: &Advice, lacks_sentry: bool) -> bool {
        let misses = node.misses();
        match advice.remedy.kind {
            RemedyKind::Reconnect | RemedyKind::StartValidators if lacks_sentry => false,
            // A node notices a stall before it knows who is absent.
            RemedyKind::StartValidators if misses.is_empty() => !self.has_stopped_validator,
            RemedyKind::StartValidators => !misses.is_subset(&self.explained),
            RemedyKind::FindDiverged => {
                let is_open = |problem: &Problem| problem.kind == ProblemKind::RootDiffers;
                !self.has_difference || node.own_problems().any(is_open)
            }
            _ => true,
        }
    }

    /// Only the other nodes know what is wrong with a node on another host that does not answer.
    fn advise_silent_remote(&self, node: &mut NodeStatus) {
        let is_missed = (node.address()).is_some_and(|own| self.missed.contains(&own));
        let kind = match node.is_silent_remote() {
            true if node.verdict.differs() => RemedyKind::Restart,
            true if is_missed => RemedyKind::StartValidators,
            _ => return,
        };
        (node.remedies).retain(|advice| advice.remedy.kind != RemedyKind::Inspect);
        (node.remedies).push(NodePlace::Remote.advice(&node.name, kind.into()));
    }
}

const fn is_for_own_node(advice: &Advice) -> bool {
    use RemedyKind::{FindDiverged, Heal, Restore, StartValidators};
    !matches!(
        advice.remedy.kind,
        FindDiverged | Heal | Restore | StartValidators
    )
}

fn is_cut_off(node: &NodeStatus) -> bool {
    node.state == State::Running && (node.stands_still_seconds.is_some() || node.peers == 0)
}
