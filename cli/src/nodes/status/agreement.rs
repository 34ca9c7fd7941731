//! Finds out whether the nodes of a status have the same state.

use super::{Agreement, Asked, NodeStatus};
use crate::nodes::{ask_all, roots::common_root};
use client::{api, paths};
use ledger::{
    hash::{ChainId, StateRoot},
    units::Height,
};
use std::collections::BTreeSet;

/// Compares the state roots at the lowest height of the comparable nodes. If others have pruned
/// that, the next one is tried. Marks the nodes that were compared.
pub(super) fn agreement(nodes: &mut [Asked], chain: Option<ChainId>) -> Option<Agreement> {
    let is_comparable = |node: &NodeStatus| node.is_comparable() && node.chain_id == chain;
    let comparable = || nodes.iter().filter(|(node, _)| is_comparable(node));
    let heights: BTreeSet<Height> = comparable()
        .filter_map(|(node, _)| last_executed(node))
        .collect();
    let mut best: Option<(Agreement, Vec<Option<StateRoot>>)> = None;
    for height in heights {
        let reached = comparable()
            .filter(|(node, _)| last_executed(node) >= Some(height))
            .count();
        if best
            .as_ref()
            .is_some_and(|(best, _)| !best.agree || best.nodes >= reached)
        {
            break;
        }
        let roots = ask_all(nodes, |(node, client)| {
            let (client, limit) = client.as_ref().filter(|_| is_comparable(node))?;
            match last_executed(node)? {
                own if own < height => None,
                _ if node.height == Some(height) => node.state_root,
                _ => Some(
                    client
                        .get_within::<api::Root>(&paths::root(&height), *limit)
                        .ok()?
                        .root,
                ),
            }
        });
        // Nodes that stopped since their status do not disagree.
        let known: Vec<StateRoot> = roots.iter().flatten().copied().collect();
        let root = common_root(&known);
        let most = best.as_ref().map_or(0, |(best, _)| best.nodes);
        if known.len() > most || (root.is_none() && !known.is_empty()) {
            let found = Agreement {
                height,
                root,
                agree: root.is_some(),
                nodes: known.len(),
            };
            best = Some((found, roots));
        }
    }
    let (agreement, roots) = best?;
    for ((node, _), root) in nodes.iter_mut().zip(roots) {
        node.compared = root.is_some();
    }
    Some(agreement)
}

/// A diverged node has executed one block more than it has committed.
fn last_executed(node: &NodeStatus) -> Option<Height> {
    node.height
        .max(node.disputed.filter(|_| node.alarm.is_some()))
}
