//! Asks one node after the other, until one has the data.

use crate::{Client, Error, ErrorKind, http::CURRENT_AGE_MAX};
use ledger::units::Height;
use serde_json::{Map, Value};
use std::time::Duration;

/// Further nodes are asked only if these fail.
const COMPARED_NODES_MAX: usize = 32;

/// The codes that say something about one node, and nothing about the chain. Of several nodes'
/// errors, the one that comes first here tells the caller most.
const OF_ONE_NODE: [&str; 11] = [
    "unverified",
    "pruned",
    "not_found",
    "future_height",
    "behind",
    "not_ready",
    "busy",
    "internal",
    "not_followed",
    "bad_answer",
    "unreachable",
];

/// An error of a read. A program with errors of its own implements this for [`from_any_node`].
pub trait ReadFailure: From<Error> {
    fn code(&self) -> &str;
    fn details(&self) -> &Map<String, Value>;
}

impl ReadFailure for Error {
    fn code(&self) -> &str {
        &self.code
    }

    fn details(&self) -> &Map<String, Value> {
        &self.details
    }
}

/// Like [`from_nodes_in_order`], but does not rely on a node that is behind the others.
///
/// Every 5 s, it checks that the first node still gets blocks, and otherwise begins with the newest
/// node. If a state lacks the entry, `read` runs again with a node that has a newer one. The nodes
/// share the newest block that was verified through any of them.
///
/// # Errors
/// As [`from_nodes_in_order`].
pub fn from_any_node<T, E: ReadFailure>(
    nodes: impl IntoIterator<Item = Client>,
    mut read: impl FnMut(&Client) -> Result<T, E>,
) -> Result<T, E> {
    let mut further = nodes.into_iter().fuse();
    let mut nodes = Vec::from_iter(further.by_ref().take(COMPARED_NODES_MAX));
    if nodes.len() < 2 {
        return from_nodes_in_order(nodes, read);
    }
    let seen = nodes.iter().filter_map(Client::newest_block);
    if let Some(newest) = seen.max_by_key(|block| block.time) {
        let whole = nodes.iter().filter(|node| !node.currency.is_space_follower);
        whole.for_each(|node| node.note_verified(newest));
    }
    if let Some(best) = current_node(&nodes) {
        nodes[..=best].rotate_right(1);
    }
    from_nodes_in_order(nodes.iter().cloned().chain(further), |node| {
        read(node).or_else(|error| {
            for newer in newer_than_absence(node, &nodes, &error) {
                match read(&newer) {
                    Err(other) if !is_absence(&other) => {}
                    answer => return answer,
                }
            }
            Err(error)
        })
    })
}

/// The first node that answers, unless it gets no blocks and another one is ahead.
fn current_node(nodes: &[Client]) -> Option<usize> {
    let mut all = nodes.iter().enumerate();
    let (first, head) = all.find_map(|(index, node)| Some((index, node.head(CURRENT_AGE_MAX)?)))?;
    if head.is_current {
        return Some(first);
    }
    let ahead = nodes[first].others_at(nodes, (head.chain, head.height.next()), CURRENT_AGE_MAX);
    Some(ahead.first().copied().unwrap_or(first))
}

/// If the state of `node` lacks an entry, returns the nodes with a newer state.
fn newer_than_absence(node: &Client, nodes: &[Client], error: &impl ReadFailure) -> Vec<Client> {
    if is_absence(error)
        && let Some(height) = error.details().get("height").and_then(Value::as_u64)
        && let Some(head) = node.head(CURRENT_AGE_MAX)
    {
        let wanted = Height(height).next();
        // A node that only claims to be ahead must not bring a deleted entry back.
        let limited = |other: &Client| {
            other
                .clone()
                .with_min_height(other.min_height().max(Some(wanted)))
        };
        let newer = node.others_at(nodes, (head.chain, wanted), Duration::ZERO);
        return newer
            .into_iter()
            .map(|index| limited(&nodes[index]))
            .collect();
    }
    Vec::new()
}

/// Whether these are the details of `behind` for a verified state that is too old.
pub(crate) fn is_old_state(details: &Map<String, Value>) -> bool {
    details.contains_key("age_seconds") && details.contains_key("node_height")
}

/// Only the absence of an entry from a state has this field.
fn is_absence(error: &impl ReadFailure) -> bool {
    error.details().contains_key("verified")
}

/// Runs `read` with the first node, and with the next one while a node lacks the data: it has
/// pruned them, has joined later, follows only some spaces, is behind, or does not answer.
///
/// # Errors
/// At once for an error that is an answer, such as an entry that the state does not have, and for
/// a false answer. If all nodes lack the data, the error of the one that has searched most.
pub fn from_nodes_in_order<T, E: ReadFailure>(
    nodes: impl IntoIterator<Item = Client>,
    mut read: impl FnMut(&Client) -> Result<T, E>,
) -> Result<T, E> {
    let mut failures = Vec::new();
    let mut has_waited = false;
    for mut node in nodes {
        // On a stalled chain, each further node would take as long as the first.
        node.currency.waits &= !has_waited;
        let error = match read(&node) {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        has_waited |= is_old_state(error.details());
        let rank = OF_ONE_NODE.iter().position(|code| *code == error.code());
        let Some(rank) = rank.filter(|_| !is_absence(&error)) else {
            return Err(error);
        };
        let searched = error.details().get("first_height_searched");
        let searched = searched.and_then(Value::as_u64).unwrap_or(u64::MAX);
        failures.push(((rank, searched), error));
    }
    let none = || Error::new(ErrorKind::Unreachable, "unreachable", "no node was given");
    let best = failures.into_iter().min_by_key(|(rank, _)| *rank);
    Err(best.map_or_else(|| none().into(), |(_, error)| error))
}
