//! Attributes a divergence or a partition to its cause, and not to the healthy nodes that report it.

use super::{NodeStatus, State};
use crate::nodes::{others::OtherNode, remedies::NodePlace};
use client::api::{Partition, RemedyKind};
use node::{diagnosis::DIVERGED, runtime::ANOTHER_ROOT};

const IS_ABSENT: &str = " is absent since height ";

pub fn is_about_no_blocks(problem: &str) -> bool {
    problem.starts_with("this node cannot follow the chain: ")
}

pub fn is_about_stall(problem: &str) -> bool {
    problem.starts_with("the chain is stalled: ")
}

/// Whether a problem says that one of `validators` is absent.
pub fn is_about_absence(problem: &str, validators: &[&str]) -> bool {
    let is_about = |name: &&str| problem.starts_with(&format!("validator {name}{IS_ABSENT}"));
    validators.iter().any(is_about)
}

/// Marks the problems that a partition causes. [`partition_effect`] sums them up.
pub(super) fn blame_partition(nodes: &mut [NodeStatus], partition: Option<&Partition>) {
    if partition.is_none() || partition_effect(nodes).is_none() {
        return;
    }
    let running = nodes.iter().filter(|node| node.state == State::Running);
    let running = Vec::from_iter(running.map(|node| node.name.clone()));
    let running = Vec::from_iter(running.iter().map(String::as_str));
    for node in nodes {
        let is_effect = |problem: &&String| {
            is_about_absence(problem, &running)
                || is_about_stall(problem)
                || is_about_no_blocks(problem) && is_cut_off(node)
        };
        let effects = Vec::from_iter(node.own_problems().filter(is_effect).cloned());
        node.echoes.extend(effects);
    }
}

fn is_cut_off(node: &NodeStatus) -> bool {
    node.state == State::Running && (node.stands_still_seconds.is_some() || node.peers == 0)
}

/// What the nodes have noticed of a partition, if anything.
pub fn partition_effect(nodes: &[NodeStatus]) -> Option<String> {
    let running = nodes.iter().filter(|node| node.state == State::Running);
    let (cut_off, others): (Vec<_>, Vec<_>) = running.partition(|node| is_cut_off(node));
    let height = cut_off.iter().filter_map(|node| node.height).max();
    // A node that follows only some spaces stays ready without blocks.
    let gets_blocks = |node: &&NodeStatus| node.ready && node.spaces.is_empty();
    if let Some(height) = height.filter(|_| !others.iter().any(gets_blocks)) {
        return Some(format!(
            "no group has a quorum, so the chain is stalled at height {height}"
        ));
    }
    let mut problems = others.iter().flat_map(|node| &node.problems);
    let effect = if !cut_off.is_empty() {
        let names = Vec::from_iter(cut_off.iter().map(|node| node.name.as_str()));
        format!("no blocks reach {}", names.join(", "))
    } else if problems.any(|problem| problem.contains(IS_ABSENT)) {
        "votes are missing".into()
    } else {
        return None;
    };
    // A node that misses no vote may only not have noticed yet.
    let has_quorum = |node: &&NodeStatus| {
        let figure = node.absence.fault_tolerance.as_ref();
        figure.is_some_and(|figure| figure.absent_power.0 > 0 && figure.spare_power >= 0)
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

/// Marks the problems that only repeat a verdict, and removes their remedies.
pub(super) fn blame_differing_nodes(nodes: &mut [NodeStatus], others: &[OtherNode]) {
    let own = nodes.iter().map(|node| (node.public_key, &node.verdict));
    let (keys, reports): (Vec<_>, Vec<_>) = own
        .chain(
            others
                .iter()
                .map(|node| (node.validator_key, &node.verdict)),
        )
        .filter_map(|(key, verdict)| {
            let height = verdict.result.difference()?.height;
            Some((key, format!("{ANOTHER_ROOT} at height {height}")))
        })
        .unzip();
    if keys.is_empty() {
        return;
    }
    for node in nodes {
        let mut absent = node.absence.absent_validators.iter().flatten();
        // A diverged node has halted, so its view of the others is outdated.
        let explains_absence =
            node.verdict.differs() || absent.all(|one| keys.contains(&Some(one.public_key)));
        let is_echo = |problem: &&String| {
            *problem == DIVERGED
                || reports.iter().any(|report| problem.contains(report))
                || explains_absence && problem.contains(IS_ABSENT)
        };
        node.echoes = node.problems.iter().filter(is_echo).cloned().collect();
        if !node.verdict.differs() && !node.echoes.is_empty() && node.echoes == node.problems {
            node.remedies.clear();
        } else if !node.own_problems().any(|text| text.contains(ANOTHER_ROOT)) {
            node.remedies
                .retain(|advice| advice.remedy.kind != RemedyKind::FindDiverged);
        }
        if node.verdict.differs() && node.state == State::Unreachable && node.pid.is_none() {
            node.remedies = vec![NodePlace::Remote.advice(&node.name, RemedyKind::Restart.into())];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::units::Height;

    #[test]
    fn a_follower_of_spaces_does_not_hide_a_stall() {
        let ready = NodeStatus {
            state: State::Running,
            ready: true,
            peers: 1,
            height: Some(Height(7)),
            ..NodeStatus::default()
        };
        let stalled = NodeStatus {
            stands_still_seconds: Some(15),
            ..ready.clone()
        };
        let reader = NodeStatus {
            spaces: vec!["notes".parse().unwrap()],
            ..ready.clone()
        };
        let is_stalled = |other| {
            let effect = partition_effect(&[stalled.clone(), other]).unwrap();
            effect.contains("stalled at height 7")
        };
        assert!(is_stalled(reader));
        assert!(!is_stalled(ready));
    }
}
