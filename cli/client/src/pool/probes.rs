//! Asks several nodes at once how far their chains are.

use crate::{Client, NodeHead, Result};
use ledger::{hash::ChainId, units::Height};
use std::{cmp::Reverse, time::Duration};

/// A node that has answered, with what it says of its chain.
#[derive(Clone, Debug)]
pub struct ProbedNode {
    pub client: Client,
    pub head: NodeHead,
}

/// Asks all at once, so that nodes that do not answer take the time of one.
pub fn ask_all<N: Sync, T: Send>(nodes: &[N], ask: impl Fn(&N) -> T + Sync) -> Vec<T> {
    let (mut answers, ask): (Vec<Option<T>>, _) = (nodes.iter().map(|_| None).collect(), &ask);
    std::thread::scope(|scope| {
        for (node, answer) in nodes.iter().zip(&mut answers) {
            // With a box, the code that starts a thread is compiled once for all callers.
            let job: Box<dyn FnOnce() + Send> = Box::new(move || *answer = Some(ask(node)));
            scope.spawn(job);
        }
    });
    answers.into_iter().flatten().collect()
}

/// Requests the status of each node, and waits for at most `limit`.
pub fn probe_all(nodes: &[Client], limit: Duration) -> Vec<Result<ProbedNode>> {
    ask_all(nodes, |node| {
        Ok(ProbedNode {
            head: NodeHead::of(&node.status(limit)?),
            client: node.clone(),
        })
    })
}

/// The `nodes` other than `node` that have the whole `chain` up to at least `height`, the newest
/// first. A node's earlier answer is used if it is younger than `age_max`.
pub(crate) fn others_at<'a>(
    node: &Client,
    nodes: &'a [Client],
    (chain, height): (ChainId, Height),
    age_max: Duration,
) -> Vec<&'a Client> {
    let others = Vec::from_iter(nodes.iter().filter(|other| other.url() != node.url()));
    let mut found = Vec::from_iter(
        ask_all(&others, |other| Some((*other, other.head(age_max)?)))
            .into_iter()
            .flatten(),
    );
    found.retain(|(_, head)| head.has_blocks_of(chain) && head.height >= height);
    found.sort_by_key(|(_, head)| Reverse(head.height));
    found.into_iter().map(|(other, _)| other).collect()
}
