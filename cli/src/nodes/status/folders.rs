//! Checks the folders of local nodes, less often than a live view polls them.

use super::State;
use crate::nodes::{KnownNode, folder::FolderChecks};
use node::diagnosis::FolderFault;
use std::{
    collections::BTreeMap,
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
        let Some(member) = node.local() else {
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
