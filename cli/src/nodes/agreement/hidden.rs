//! Asks the nodes that answer about the validators that do not.

use super::{AnsweringNode, Certifier, SOURCES_MAX};
use crate::nodes::ask_all;
use client::api::{Attestations, ListedNode, Nodes, paths};
use ledger::{envelope::AttestedRoot, keys::PublicKey, units::Height};
use std::collections::{BTreeMap, BTreeSet};

/// The newest validly signed root of each of these validators, up to `height`.
pub(super) fn attested_roots(
    validators: &BTreeSet<PublicKey>,
    height: Height,
    sources: &[&AnsweringNode],
) -> BTreeMap<PublicKey, AttestedRoot> {
    let path = format!("{}?height={height}", paths::ATTESTATIONS);
    let sources = &sources[..sources.len().min(SOURCES_MAX)];
    // Releases before 0.1.6 do not have the route.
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
                && let Ok(verified) = signed
                    .attestation()
                    .verify(&source.document.status.chain_id)
            {
                newest.insert(verified.node, verified.claim);
            }
        }
    }
    newest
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
