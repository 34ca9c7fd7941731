//! Counts the pieces of its parent's state that a block reads, and those of each transaction.
//!
//! The counts decide whether a block is valid, so they must not depend on any cache or budget. A
//! piece counts once, also if it lacks the entry or the transaction fails.

use crate::{
    hash::Hash,
    state::{
        execute::overlay::Seed,
        tree::{Place, Tree},
    },
};
use std::collections::{HashMap, HashSet};

/// The count of a run must not depend on the runs before it: a proposer also runs transactions that
/// are not in its block.
#[derive(Default)]
pub(super) struct PiecesRead {
    pub of_block: usize,
    pub of_run: usize,
    run: u64,
    /// Each piece, and the last run that has read it.
    last_runs: HashMap<Hash, u64, Seed>,
    /// Those that the run has looked up.
    places: HashSet<Place, Seed>,
    /// How many of them earlier steps have read. These count for no piece.
    repeated: usize,
}

impl PiecesRead {
    /// Begins a run that repeats this many reads.
    pub fn next_run(&mut self, repeated: u32) {
        self.run += 1;
        self.of_run = 0;
        self.places.clear();
        self.repeated = repeated as usize;
    }

    /// How many places the run has read.
    pub fn reads(&self) -> u32 {
        u32::try_from(self.places.len()).unwrap_or(u32::MAX)
    }

    pub fn count(&mut self, tree: &Tree, place: &Place) {
        let is_new = self.places.insert(*place) && self.places.len() > self.repeated;
        if is_new && let Some((piece, weight)) = tree.piece_of(place) {
            let last = self.last_runs.insert(piece, self.run);
            if last.is_none() {
                self.of_block += weight;
            }
            if last != Some(self.run) {
                self.of_run += weight;
            }
        }
    }
}
