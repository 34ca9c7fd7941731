//! Remembers at which operation the newest failed transactions have failed.
//!
//! Blocks and the index do not contain this. So a node knows it only for the blocks that it has
//! executed since it started, including those that it replayed.

use crate::handle::Position;
use ledger::state::{ExecutedBlock, FailedOperation};
use std::collections::VecDeque;

/// Failed transactions that are remembered. They take 4 MiB.
const REMEMBERED_MAX: usize = 1 << 17;

/// Ordered by position.
#[derive(Debug, Default)]
pub struct FailedOperations(VecDeque<(Position, FailedOperation)>);

impl FailedOperations {
    /// Adds the failures of a block that is newer than all earlier ones.
    pub fn record(&mut self, executed: &ExecutedBlock) {
        let height = executed.state.height();
        for &(index, failed) in &executed.failed_operations {
            let index = u32::try_from(index).unwrap_or(u32::MAX);
            self.push(Position { height, index }, failed);
        }
    }

    fn push(&mut self, position: Position, failed: FailedOperation) {
        debug_assert!(self.0.back().is_none_or(|(last, _)| *last < position));
        if self.0.len() == REMEMBERED_MAX {
            self.0.pop_front();
        }
        self.0.push_back((position, failed));
    }

    pub fn get(&self, position: Position) -> Option<FailedOperation> {
        let found = self.0.binary_search_by_key(&position, |(at, _)| *at).ok()?;
        Some(self.0[found].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::units::Height;

    #[test]
    fn only_the_newest_failures_are_remembered() {
        let at = |n: usize| Position {
            height: Height(n as u64),
            index: 0,
        };
        let failed = |position: usize| FailedOperation { position, of: 3 };
        let mut failures = FailedOperations::default();
        for n in 0..=REMEMBERED_MAX {
            failures.push(at(n), failed(n % 3));
        }
        let found = [0, 1, 2, REMEMBERED_MAX + 1].map(|n| failures.get(at(n)));
        assert_eq!(found, [None, Some(failed(1)), Some(failed(2)), None]);
    }
}
