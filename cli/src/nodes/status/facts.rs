//! Gathers what a node's own answer cannot say: the state of its folder, and whether the chain
//! continues without it.

use super::one_node::{NodeStatus, State};
use crate::nodes::{KnownNode, ask_all, folder::FolderChecks, known_and_other_nodes};
use client::api::Status;
use node::{config::REMOTES_MAX, diagnosis::FolderFault};
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

/// Checking a stopped node copies its write-ahead log and indexes, which is too slow for each poll.
const RECHECK_INTERVAL: Duration = Duration::from_secs(3);

/// The last checks of each local node's folder.
#[derive(Debug, Default)]
pub(super) struct FolderCache(BTreeMap<String, CheckedFolder>);

#[derive(Debug)]
struct CheckedFolder {
    at: Instant,
    state: State,
    faults: Vec<FolderFault>,
}

impl FolderCache {
    /// Only a check that `is_thorough` reads the data of a stopped node.
    pub(super) fn faults(
        &mut self,
        node: &KnownNode,
        state: State,
        is_thorough: bool,
    ) -> Vec<FolderFault> {
        let Some(member) = node.member() else {
            return Vec::new();
        };
        if let Some(last) = self.0.get(&member.name)
            && last.state == state
            && last.at.elapsed() < RECHECK_INTERVAL
        {
            return last.faults.clone();
        }
        let checks = match state {
            State::Stopped if is_thorough => FolderChecks::all(&member.dir),
            State::Stopped => FolderChecks::of_start_files(&member.dir),
            _ => FolderChecks::of_running(&member.dir),
        };
        // The files of a node that has started meanwhile can look damaged in a copy.
        if state == State::Stopped && member.dir.is_running() {
            return Vec::new();
        }
        let checked = CheckedFolder {
            at: Instant::now(),
            state,
            faults: checks.faults(),
        };
        self.0.insert(member.name.clone(), checked);
        checks.faults()
    }
}

/// The nodes of a folder that a command was not told to ask.
pub(super) fn ask_further_nodes(dir: &Path, asked: &[KnownNode]) -> Vec<Status> {
    let (mut nodes, others) = known_and_other_nodes(dir).unwrap_or_default();
    nodes.extend(others);
    nodes.retain(|node| !asked.iter().any(|other| other.is_same(node)));
    nodes.truncate(REMOTES_MAX);
    let ask = |node: &KnownNode| node.status(&node.client().ok()?, node.timeout()).ok();
    ask_all(&nodes, ask).into_iter().flatten().collect()
}

/// Whether one of the other nodes is ahead of `node`, and has committed a block recently.
pub(super) fn quorum_commits(node: &NodeStatus, polled: &[NodeStatus], further: &[Status]) -> bool {
    let is_ahead = |chain, height| chain == node.chain_id && height > node.height;
    // A node that follows only some spaces is ready even if the chain has halted.
    polled.iter().any(|other| {
        other.ready && other.spaces.is_empty() && is_ahead(other.chain_id, other.height)
    }) || further.iter().any(|other| {
        other.ready && other.spaces.is_empty() && is_ahead(Some(other.chain_id), Some(other.height))
    })
}
