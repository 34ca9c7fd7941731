//! Asks one node after the other, until one has the data.
//!
//! A read for a user stops at a false answer, so that the user learns of it. A copy of the chain,
//! such as a backup, verifies what it gets and tries the next node.

use super::probes::others_at;
use crate::{Client, Error, ErrorKind, Retry, http::CURRENT_AGE_MAX};
use serde_json::Value;
use std::time::Duration;

/// Further nodes are asked only if these fail.
const COMPARED_NODES_MAX: usize = 32;

/// Of the errors of several nodes, the one that comes first here tells a reader most. Any other
/// code is rare, and comes before all of these.
const MOST_TELLING_FIRST: [&str; 11] = [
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

/// Like [`from_nodes_in_order`], but does not rely on a node that is behind the others.
///
/// Every 5 s, it checks that the first node still gets blocks, and otherwise begins with the newest
/// node. If a state lacks the entry, `read` runs again with a node that has a newer one. The nodes
/// share the newest block that was verified through any of them.
///
/// # Errors
/// As [`from_nodes_in_order`].
pub fn from_any_node<T, E: Clone + From<Error> + Into<Error>>(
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
            for newer in newer_than_absence(node, &nodes, &error.clone().into()) {
                match read(&newer) {
                    Err(other) if !Into::<Error>::into(other.clone()).is_absence() => {}
                    answer => return answer,
                }
            }
            Err(error)
        })
    })
}

/// The position of the first node that answers, unless it gets no blocks and another one is ahead.
fn current_node(nodes: &[Client]) -> Option<usize> {
    let probed = |node| Some((node, Client::head(node, CURRENT_AGE_MAX)?));
    let (mut best, head) = nodes.iter().find_map(probed)?;
    if !head.is_current {
        let wanted = (head.chain, head.height.next());
        let ahead = others_at(best, nodes, wanted, CURRENT_AGE_MAX);
        best = ahead.first().copied().unwrap_or(best);
    }
    nodes.iter().position(|node| std::ptr::eq(node, best))
}

/// If the state of `node` lacks an entry, returns the nodes with a newer state.
fn newer_than_absence(node: &Client, nodes: &[Client], error: &Error) -> Vec<Client> {
    if let Some(height) = error.absent_at()
        && let Some(head) = node.head(CURRENT_AGE_MAX)
    {
        let wanted = height.next();
        // A node that only claims to be ahead must not bring a deleted entry back.
        let limited = |other: &Client| {
            let min_height = other.min_height().max(Some(wanted));
            other.clone().with_min_height(min_height)
        };
        let newer = others_at(node, nodes, (head.chain, wanted), Duration::ZERO);
        return newer.into_iter().map(limited).collect();
    }
    Vec::new()
}

/// Runs `read` with the first node, and with the next one while a node lacks the data: it has
/// pruned them, has joined later, follows only some spaces, is behind, or does not answer.
///
/// # Errors
/// At once for an error that is [not worth a retry](Retry::Never), such as an entry that the state
/// does not have, or a false answer. If all nodes lack the data, the error of the one that has
/// searched most.
pub fn from_nodes_in_order<T, E: Clone + From<Error> + Into<Error>>(
    nodes: impl IntoIterator<Item = Client>,
    mut read: impl FnMut(&Client) -> Result<T, E>,
) -> Result<T, E> {
    let mut failures = Vec::new();
    let mut has_waited = false;
    for mut node in nodes {
        // On a stalled chain, each further node would take as long as the first.
        node.currency.waits &= !has_waited;
        let failure = match read(&node) {
            Ok(answer) => return Ok(answer),
            Err(failure) => failure,
        };
        let error: Error = failure.clone().into();
        if error.retry() == Retry::Never {
            return Err(failure);
        }
        has_waited |= error.is_old_state();
        let rank = MOST_TELLING_FIRST.iter().position(|it| *it == error.code);
        let searched = error.details.get("first_height_searched");
        let searched = searched.and_then(Value::as_u64).unwrap_or(u64::MAX);
        failures.push(((rank, searched), failure));
    }
    let best = failures.into_iter().min_by_key(|(rank, _)| *rank);
    Err(best.map_or_else(|| no_node().into(), |(_, failure)| failure))
}

/// Runs `ask` with one node after the other until it succeeds, whatever the errors are.
///
/// # Errors
/// The first error. It is `pruned` only if all nodes that follow the whole chain say so: one that
/// has pruned must not hide what another one shows, or that another one may return.
pub fn first_valid_answer<'a, T>(
    nodes: impl IntoIterator<Item = &'a Client>,
    mut ask: impl FnMut(&'a Client) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut errors = Vec::new();
    for node in nodes {
        match ask(node) {
            Ok(answer) => return Ok(answer),
            Err(error) => errors.push(error),
        }
    }
    let rank = |error: &Error| (error.code == "not_followed", error.code == "pruned");
    Err(errors.into_iter().min_by_key(rank).unwrap_or_else(no_node))
}

fn no_node() -> Error {
    let message = "no node is responding";
    Error::new(ErrorKind::Unreachable, "unreachable", message)
}
