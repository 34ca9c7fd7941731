//! Finds out whether the validators that do not answer have voted since a command began.
//!
//! Nodes report an absent validator only after about ten seconds. Until then, one that has just
//! crashed looks like one whose API is behind a firewall.

use super::NetworkStatus;
use crate::nodes::REMOTE_TIMEOUT;
use client::api::{ListedNode, Nodes, paths};
use std::time::{Duration, Instant};

/// A vote that arrives this soon after the start may have been sent before it.
const IN_TRANSIT: Duration = Duration::from_millis(300);
/// After this long, an absence would have been reported. That is all that a follower can tell,
/// because it does not get the late votes of a slow validator.
const ABSENCE_NOTICED: Duration = Duration::from_secs(15);

/// The names of the validators that have neither answered, nor voted since `begun`.
pub fn validators_without_new_vote(
    status: &NetworkStatus,
    begun: Instant,
    is_last_try: bool,
) -> Vec<String> {
    let witness = status
        .nodes
        .iter()
        .filter(|node| node.spaces.is_empty())
        .min_by_key(|node| !node.voting);
    let Some((witness, client)) =
        witness.and_then(|node| Some((node, &node.answer.as_ref()?.client)))
    else {
        return Vec::new();
    };
    let waited = begun.elapsed();
    let Ok(Nodes { nodes: listed, .. }) = client.get_within(paths::NODES, REMOTE_TIMEOUT) else {
        return vec![witness.name.clone()];
    };
    let has_vote_times = listed.iter().any(|node| node.last_vote_age_ms.is_some());
    if !(witness.voting && has_vote_times) && waited >= ABSENCE_NOTICED {
        return Vec::new();
    }
    // A script with a short --wait must still pass on a follower that gets no votes.
    let trusts_connections = !has_vote_times && is_last_try;
    let is_alive = |node: &ListedNode| {
        let age = node.last_vote_age_ms.map(Duration::from_millis);
        age.is_some_and(|age| age + IN_TRANSIT < waited)
            || trusts_connections && !node.missing
            || status
                .nodes
                .iter()
                .any(|asked| asked.voting && asked.public_key == node.validator)
    };
    listed
        .into_iter()
        .filter(|node| node.validator.is_some() && !is_alive(node))
        .map(|node| node.name.unwrap_or_else(|| node.node_key.to_bech32()))
        .collect()
}
