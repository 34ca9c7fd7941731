//! Asks the nodes that decide no exit code, and compares each with one that does.

use super::{KnownNode, Selection, ask_all};
use crate::{
    failure::{Failure, Result},
    output::table::{or_dash, table},
};
use client::{Client, api, paths};
use ledger::{keys::PublicKey, units::Height};
use node::config::REMOTES_MAX;
use serde::Serialize;
use std::time::Duration;

/// Nothing depends on their answers, so a host that is down must cost little.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OtherNode {
    pub name: String,
    pub node_key: PublicKey,
    pub validator: bool,
    /// Whether it is a peer of the folder's node.
    pub connected: bool,
    pub http: Option<String>,
    pub height: Option<Height>,
    /// Whether it has the same state root. `None` if no height could be compared.
    pub agrees: Option<bool>,
    /// Why it has no height.
    pub why: Option<String>,
}

impl OtherNode {
    /// Returns a validator that was found and votes, but whose API cannot be used. It signs its
    /// roots, so the other nodes would report a difference.
    pub(super) fn if_hidden(
        node: &KnownNode,
        failure: &Failure,
        absence: &api::Absence,
        is_own_running: bool,
    ) -> Option<Self> {
        let listed = &node.found()?.listed;
        // A validator without a known address may be behind a sentry.
        let votes = match &absence.absent_validators {
            Some(absent) => absent
                .iter()
                .all(|one| Some(one.public_key) != listed.validator),
            None => is_own_running && (listed.connected || listed.p2p.is_empty()),
        };
        Self::unasked(node, failure.message.clone()).filter(|_| votes && !listed.missing)
    }

    /// `None` for a node that is configured.
    pub(super) fn unasked(node: &KnownNode, why: String) -> Option<Self> {
        let listed = &node.found()?.listed;
        Some(Self {
            name: node.name().to_owned(),
            node_key: listed.node_key,
            validator: listed.validator.is_some(),
            connected: listed.connected,
            http: listed.http.clone(),
            height: None,
            agrees: None,
            why: Some(why),
        })
    }
}

/// Whether the folder's node has lost its connection to a found node since it last wrote
/// `nodes.json`, which it does once a second.
pub(super) fn has_just_left(node: &KnownNode, selection: &Selection) -> bool {
    let Some(found) = node.found().filter(|found| found.listed.connected) else {
        return false;
    };
    let own = selection.nodes.first().and_then(|own| own.client().ok());
    let now = own.and_then(|own| {
        own.get_within::<api::Nodes>(api::paths::NODES, TIMEOUT)
            .ok()
    });
    let mut listed = now.into_iter().flat_map(|now| now.nodes);
    listed.any(|one| one.node_key == found.listed.node_key && !one.connected)
}

/// `reference` is a node with its height.
pub(super) fn ask(nodes: &[KnownNode], reference: Option<(&Client, Height)>) -> Vec<OtherNode> {
    let (asked, rest) = nodes.split_at(nodes.len().min(REMOTES_MAX));
    let answers = ask_all(asked, |node| match compare(node, reference) {
        Ok((height, agrees)) => Some(OtherNode {
            height: Some(height),
            agrees,
            why: None,
            ..OtherNode::unasked(node, String::new())?
        }),
        Err(failure) => OtherNode::unasked(node, failure.message),
    });
    let rest = rest
        .iter()
        .map(|node| OtherNode::unasked(node, "not asked; name it with --node".into()));
    answers.into_iter().chain(rest).flatten().collect()
}

fn compare(
    node: &KnownNode,
    reference: Option<(&Client, Height)>,
) -> Result<(Height, Option<bool>)> {
    let client = node.client()?;
    let own = node.status(&client, TIMEOUT)?.status.height;
    let agrees = reference.and_then(|(reference, height)| {
        let at = |height: Height| {
            let root = |node: &Client| {
                Some(
                    node.get_within::<api::Root>(&paths::root(&height), TIMEOUT)
                        .ok()?
                        .root,
                )
            };
            Some(root(&client)? == root(reference)?)
        };
        at(own).or_else(|| at(height))
    });
    Ok((own, agrees))
}

/// The table that follows that of the other nodes. Empty if there are none.
pub fn text(others: &[OtherNode]) -> String {
    let row = |node: &OtherNode| {
        let verdict = node
            .agrees
            .map(|agrees| if agrees { "agrees" } else { "DISAGREES" });
        vec![
            node.name.clone(),
            if node.validator {
                "validator"
            } else {
                "member"
            }
            .to_owned(),
            if node.connected { "yes" } else { "no" }.to_owned(),
            or_dash(node.height),
            or_dash(verdict.or(node.why.as_deref())),
        ]
    };
    match others {
        [] => String::new(),
        all => table(
            &["OTHER-NODE", "ROLE", "CONNECTED", "HEIGHT", "AGREEMENT"],
            &Vec::from_iter(all.iter().map(row)),
        ),
    }
}
