//! Asks known nodes for their status, each in a thread, so that a caller need not wait for all.

use super::KnownNode;
use crate::failure::Result;
use client::{NodeHead, ProbedNode};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Mutex, MutexGuard, PoisonError,
        mpsc::{self, Receiver, Sender},
    },
    time::{Duration, Instant},
};

/// The URLs of the remotes that did not answer their last probe. A backup chooses its nodes every
/// few seconds, and would fall behind if it waited for a dead host each time.
static SILENT: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

pub(super) struct Probes {
    /// The keys count the nodes in the order in which they were asked.
    pub answers: BTreeMap<usize, Result<ProbedNode>>,
    asked: usize,
    sender: Sender<(usize, Result<ProbedNode>)>,
    receiver: Receiver<(usize, Result<ProbedNode>)>,
}

impl Probes {
    pub fn of(nodes: &[&KnownNode]) -> Self {
        let (sender, receiver) = mpsc::channel();
        let mut probes = Self {
            answers: BTreeMap::new(),
            asked: 0,
            sender,
            receiver,
        };
        nodes.iter().for_each(|node| probes.ask(node));
        probes
    }

    pub fn ask(&mut self, node: &KnownNode) {
        let (index, node, sender) = (self.asked, node.clone(), self.sender.clone());
        self.asked += 1;
        std::thread::spawn(move || {
            let answer = probe(&node);
            if let KnownNode::Remote(client) = &node {
                match answer {
                    Ok(_) => silent().remove(client.url()),
                    Err(_) => silent().insert(client.url().to_owned()),
                };
            }
            drop(sender.send((index, answer)));
        });
    }

    /// Waits for the nodes that were asked. `limit` says for how long in all, given the answers so far.
    pub fn wait(&mut self, limit: impl Fn(&Self) -> Duration) {
        let begun = Instant::now();
        while self.answers.len() < self.asked {
            let left = limit(self).saturating_sub(begun.elapsed());
            let Ok((index, answer)) = self.receiver.recv_timeout(left) else {
                break;
            };
            self.answers.insert(index, answer);
        }
    }

    pub fn answering(&self) -> impl Iterator<Item = &ProbedNode> {
        self.answers.values().flatten()
    }

    /// The nodes that answer from now on. The iterator waits for each.
    pub fn into_late(self) -> impl Iterator<Item = ProbedNode> {
        self.receiver.into_iter().flat_map(|(_, answer)| answer)
    }
}

fn probe(node: &KnownNode) -> Result<ProbedNode> {
    let client = node.client()?;
    let head = NodeHead::of(&node.status(&client, node.timeout())?);
    Ok(ProbedNode { client, head })
}

fn silent() -> MutexGuard<'static, BTreeSet<String>> {
    SILENT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether this is a remote that did not answer its last probe.
pub(super) fn was_silent(node: &KnownNode) -> bool {
    matches!(node, KnownNode::Remote(client) if silent().contains(client.url()))
}
