//! Adds the further validators and members to a comparison. A command does not need their answers.

use super::{
    KnownNode, Selection,
    agreement::{
        self, ComparisonOptions, ComparisonRole, JudgedNode, NodeToCompare, NodeVerdict,
        RootComparison,
    },
    ask_all, other_chain_text,
    remedies::{Advice, NodePlace},
};
use crate::output::table::{or_dash, table};
use client::api::{self, ListedNode};
use ledger::{hash::ChainId, keys::PublicKey, units::Height};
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
    pub verdict: NodeVerdict,
    #[serde(skip)]
    pub validator_key: Option<PublicKey>,
}

impl OtherNode {
    fn new(listed: &ListedNode, judged: &JudgedNode) -> Self {
        let (answer, verdict) = (judged.node.answer.as_ref(), judged.verdict.clone());
        Self {
            name: judged.node.name.clone(),
            node_key: listed.node_key,
            validator: listed.validator.is_some(),
            connected: listed.connected,
            http: listed.http.clone(),
            height: answer.ok().map(|answer| answer.status.height),
            agrees: verdict.result.compared().map(|_| verdict.agrees()),
            why: answer.err().cloned(),
            verdict,
            validator_key: listed.validator,
        }
    }

    /// The restart that rebuilds its state, if it differs.
    pub fn remedy(&self) -> Option<Advice> {
        let restart = || NodePlace::Remote.advice(&self.name, api::RemedyKind::Restart.into());
        self.verdict.differs().then(restart)
    }

    /// Returns a validator that was found and votes, but whose API cannot be used.
    pub(super) fn if_hidden(
        node: &KnownNode,
        judged: &JudgedNode,
        selection: &Selection,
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
        let is_hidden = judged.node.answer.is_err()
            && judged.node.role != ComparisonRole::Skipped
            && !selection.is_given
            && votes
            && !listed.missing
            && !has_just_left(node, selection);
        is_hidden.then(|| Self::new(listed, judged))
    }
}

/// Whether the folder's node has lost its connection to a found node since it last wrote
/// `nodes.json`, which it does once a second.
fn has_just_left(node: &KnownNode, selection: &Selection) -> bool {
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

/// Compares the `selected` nodes and all others. The comparison lists only the former.
pub(super) fn compare_all(
    selection: &Selection,
    selected: Vec<NodeToCompare>,
    chain: Option<ChainId>,
    options: ComparisonOptions<'_>,
) -> (RootComparison, Vec<OtherNode>) {
    let silent =
        |node: &KnownNode, why: String| node.silent(&selection.dir, why, ComparisonRole::Other);
    let ask = |node: &KnownNode| {
        let answer = node.answer(TIMEOUT).map_err(|failure| failure.message)?;
        let found = answer.status.chain_id;
        match chain {
            Some(expected) if found != expected => Err(other_chain_text(found, expected)),
            _ => Ok(answer),
        }
    };
    let (asked, rest) = selection
        .others
        .split_at(selection.others.len().min(REMOTES_MAX));
    let selected_count = selected.len();
    let mut nodes = selected;
    // The key comes from the folder, so a member cannot answer in the name of a validator.
    nodes.extend(ask_all(asked, |node| NodeToCompare {
        answer: ask(node),
        ..silent(node, String::new())
    }));
    nodes.extend(
        rest.iter()
            .map(|node| silent(node, "not asked; name it with --node".into())),
    );

    let mut comparison = agreement::compare(nodes, options);
    let judged = comparison.nodes.split_off(selected_count);
    let found = selection.others.iter().filter_map(KnownNode::found);
    let listed = found.map(|found| &found.listed).chain(&comparison.added);
    let others = listed
        .zip(&judged)
        .map(|(listed, judged)| OtherNode::new(listed, judged))
        .collect();
    (comparison, others)
}

/// The table that follows that of the other nodes. Empty if there are none.
pub fn text(others: &[OtherNode]) -> String {
    let row = |node: &OtherNode| {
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
            format!("{} ({})", node.verdict.summary(), node.verdict.evidence()),
        ]
    };
    let mut sorted = Vec::from_iter(others);
    sorted.sort_by_key(|node| node.verdict.rank());
    match others {
        [] => String::new(),
        _ => table(
            &["OTHER-NODE", "ROLE", "CONNECTED", "HEIGHT", "AGREEMENT"],
            &Vec::from_iter(sorted.into_iter().map(row)),
        ),
    }
}
