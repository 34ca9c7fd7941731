//! Asks the nodes that answer about the validators that do not.

use super::{AnsweringNode, Certifier, SOURCES_MAX};
use crate::nodes::ask_all;
use client::api::{Attestations, ListedNode, Nodes, PictureList, paths};
use ledger::{envelope::AttestedRoot, keys::PublicKey, units::Height};
use std::collections::{BTreeMap, BTreeSet};

/// How many blocks the attestations of the newest snapshot get to arrive. The explorer has the same.
const ARRIVAL_BLOCKS: u64 = 10;

/// The newest validly signed root of each of these validators, up to `height`.
pub(super) fn attested_roots(
    validators: &BTreeSet<PublicKey>,
    height: Height,
    sources: &[&AnsweringNode],
) -> BTreeMap<PublicKey, AttestedRoot> {
    let path = format!("{}?height={height}", paths::ATTESTATIONS);
    let sources = &sources[..sources.len().min(SOURCES_MAX)];
    let answers = ask_all(sources, |source| {
        (source
            .client
            .get_within::<Attestations>(&path, source.limit))
        .unwrap_or_default()
    });
    let mut newest: BTreeMap<PublicKey, AttestedRoot> = BTreeMap::new();
    for (source, answer) in sources.iter().zip(answers) {
        // Each source costs at most one signature check for each validator.
        let mut unchecked = validators.clone();
        for signed in answer.attestations {
            let known = newest.get(&signed.validator);
            if signed.height <= height
                && known.is_none_or(|known| known.height < signed.height)
                && unchecked.remove(&signed.validator)
                && let Ok(verified) = signed.attestation().verify(&source.status.chain_id)
            {
                newest.insert(verified.node, verified.claim);
            }
        }
    }
    newest
}

/// The last snapshot height that every running validator has attested when the chain is at `height`.
/// Returns `None` if no source lists its snapshots. Those up to `required` are due at once.
pub(super) fn due_height(
    height: Height,
    required: Height,
    sources: &[&AnsweringNode],
) -> Option<Height> {
    let sources = &sources[..sources.len().min(SOURCES_MAX)];
    // Each snapshot of the whole chain has a picture. A node's own list also has local snapshots.
    let answers = ask_all(sources, |source| {
        match source
            .client
            .get_within::<PictureList>(paths::PICTURES, source.limit)
        {
            Ok(list) => Some(last_due(list.pictures.heights(), height, required)),
            Err(error) => (error.code == "not_found").then_some(Height::GENESIS),
        }
    });
    answers.into_iter().flatten().max()
}

fn last_due(snapshots: impl Iterator<Item = Height>, height: Height, required: Height) -> Height {
    let mut taken = BTreeSet::from_iter(snapshots.filter(|at| *at <= height));
    let newest = taken
        .pop_last()
        .filter(|at| *at <= required || at.after(ARRIVAL_BLOCKS) <= height);
    newest.or_else(|| taken.pop_last()).unwrap_or_default()
}

/// The entries of `source` for these validators. A name from the genesis replaces the listed one.
pub(super) fn listed(
    validators: &[PublicKey],
    certifier: &Certifier,
    source: &AnsweringNode,
) -> Vec<ListedNode> {
    let all: Nodes = source
        .client
        .get_within(paths::NODES, source.limit)
        .unwrap_or_default();
    let entry = |key: &PublicKey| {
        let found = all.nodes.iter().find(|node| node.validator == Some(*key));
        let mut node = found.cloned().unwrap_or_else(|| ListedNode::new(*key));
        node.validator = Some(*key);
        node.name = certifier.genesis_names.get(key).cloned().or(node.name);
        node
    };
    let mut listed = Vec::from_iter(validators.iter().map(entry));
    listed.sort_by(|a, b| a.name.cmp(&b.name));
    listed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_due_after_some_blocks_or_with_the_next_one() {
        let snapshots = [100, 200, 203].map(Height);
        for (height, due) in [(109, 0), (110, 100), (202, 100), (203, 200), (213, 203)] {
            assert_eq!(
                last_due(snapshots.into_iter(), Height(height), Height::GENESIS),
                Height(due)
            );
        }
        assert_eq!(
            last_due(snapshots.into_iter(), Height(100), Height(100)),
            Height(100)
        );
    }
}
