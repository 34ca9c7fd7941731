//! Chooses among several nodes, and moves on when one fails.
//!
//! [`Error::retry`] decides whether another attempt is worth it. A single request goes through
//! `failover`, which asks each node once. A sender or a list stays with one node of a [`NodePool`]
//! for as long as that works. `probes` compares the heights of nodes, and `lag_watch` does so for a
//! stream. Heights are not verified, so they only decide who is asked, and never what is believed.

mod failover;
mod lag_watch;
mod probes;

pub use failover::{first_valid_answer, from_any_node, from_nodes_in_order};
pub(crate) use lag_watch::LagWatch;
pub(crate) use probes::others_at;
pub use probes::{ProbedNode, ask_all, probe_all};

use crate::{Client, Error, Result, Retry};
use std::{
    cell::Cell,
    iter::once,
    time::{Duration, Instant},
};

const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The nodes of one chain, of which one is in use.
#[derive(Clone, Debug)]
pub struct NodePool {
    /// Never empty. A URL can occur twice.
    nodes: Vec<Client>,
    current: Cell<usize>,
}

impl NodePool {
    /// Begins with `first`. The `others` may include it.
    pub fn new(first: Client, others: impl IntoIterator<Item = Client>) -> Self {
        Self {
            nodes: once(first).chain(others).collect(),
            current: Cell::new(0),
        }
    }

    /// The node in use.
    pub fn node(&self) -> &Client {
        &self.nodes[self.current.get()]
    }

    pub fn all(&self) -> &[Client] {
        &self.nodes
    }

    /// The node in use, and then the others.
    pub fn in_order(&self) -> impl Iterator<Item = &Client> {
        let node = self.node();
        once(node).chain(self.nodes.iter().filter(|other| other.url() != node.url()))
    }

    /// Uses the node with the URL of `node`, if the pool has one.
    pub fn switch_to(&self, node: &Client) {
        if let Some(index) = self.nodes.iter().position(|one| one.url() == node.url()) {
            self.current.set(index);
        }
    }

    /// Uses the next node that `is_usable`. The node in use is the last choice. Returns false if
    /// there is none.
    pub(crate) fn switch_to_next(&self, is_usable: impl Fn(&Client) -> bool) -> bool {
        let (current, count) = (self.current.get(), self.nodes.len());
        let mut order: Vec<usize> = (1..=count).map(|step| (current + step) % count).collect();
        order.sort_by_key(|&index| self.nodes[index].url() == self.node().url());
        let Some(index) = order.into_iter().find(|&at| is_usable(&self.nodes[at])) else {
            return false;
        };
        self.current.set(index);
        true
    }

    /// Prepares another attempt after `error`: moves to the next node, and pauses for a moment.
    ///
    /// # Errors
    /// `error` if it is [not worth a retry](Retry::Never), or if the deadline has passed.
    pub fn recover_from(&self, error: Error, deadline: Instant) -> Result {
        if error.retry() == Retry::Never || Instant::now() >= deadline {
            return Err(error);
        }
        self.switch_to_next(|_| true);
        std::thread::sleep(RETRY_PAUSE);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
