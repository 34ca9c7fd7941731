//! Attributes a divergence to the node that differs, and not to the healthy nodes that report it.

use super::{NodeStatus, State};
use crate::nodes::{others::OtherNode, remedies::NodePlace};
use client::api::RemedyKind;
use node::{diagnosis::DIVERGED, runtime::ANOTHER_ROOT};

const IS_ABSENT: &str = " is absent since height ";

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
