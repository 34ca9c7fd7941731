//! Selects the transactions of a block that a client has asked for.

use super::indexed_block::IndexedBlock;
use crate::extract::EventsQuery;
use ledger::{
    state::{entries::Key, failed_calls},
    units::Height,
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// While its filter selects nothing, a client gets a block without transactions this often. So it
/// can continue from there, even if the node then removes old blocks.
const POSITION_INTERVAL: Duration = Duration::from_secs(5);
/// The same in blocks, for a fast chain and for a stream that catches up. A node that keeps fewer
/// than four times as many sends them more often.
const POSITION_INTERVAL_BLOCKS: u64 = 100;

pub(super) struct Filter {
    pub query: EventsQuery,
    pub key_prefix: Option<Vec<u8>>,
}

impl Filter {
    pub(super) const fn has_filter(&self) -> bool {
        self.query.account.is_some() || self.query.space.is_some()
    }

    pub(super) const fn has_details(&self) -> bool {
        self.query.details || self.has_filter()
    }

    /// The positions of the selected transactions. `None` if there is a filter, and nothing matches.
    pub(super) fn select(&self, block: &IndexedBlock) -> Option<Vec<u32>> {
        let in_space = (self.query.space.as_ref())
            .map(|space| BTreeSet::from_iter(self.in_space(block, space)));
        let selected: Vec<u32> = match (self.query.account, in_space) {
            (None, None) => return Some(block.all_positions()),
            (None, Some(in_space)) => in_space.into_iter().collect(),
            (Some(account), in_space) => block
                .about(&Key::Account(account))
                .filter(|at| in_space.as_ref().is_none_or(|all| all.contains(at)))
                .collect(),
        };
        Some(selected).filter(|selected| !selected.is_empty())
    }

    /// False only if [`select`](Self::select) finds nothing. Its time does not grow with the matches.
    pub(super) fn may_select(&self, block: &IndexedBlock) -> bool {
        let has_account = |account| block.about(&Key::Account(account)).next().is_some();
        let has_space = |space| self.in_space(block, space).next().is_some();
        self.query.account.is_none_or(has_account)
            && self.query.space.as_deref().is_none_or(has_space)
    }

    /// In no order, and a position can come twice.
    fn in_space<'a>(
        &'a self,
        block: &'a IndexedBlock,
        space: &'a str,
    ) -> Box<dyn Iterator<Item = u32> + 'a> {
        if let Some(prefix) = &self.key_prefix {
            return Box::new(block.about_records(space, prefix));
        }
        let failed = self.query.failed.then(|| block.about(&failed_calls(space)));
        let changes = block.about(&Key::Space(space.to_owned()));
        Box::new(changes.chain(failed.into_iter().flatten()))
    }
}

/// The blocks that a filter has left out since its last event.
#[derive(Clone, Copy)]
pub(super) struct QuietBlocks {
    first: Height,
    /// From then on, the newest block is sent even if the filter selects nothing of it.
    position_due: Instant,
}

impl QuietBlocks {
    pub(super) fn at_opening(first: Height) -> Self {
        Self {
            first,
            position_due: Instant::now(),
        }
    }

    pub(super) fn after_event(first: Height) -> Self {
        Self {
            first,
            position_due: Instant::now() + POSITION_INTERVAL,
        }
    }

    /// Whether to send a block of which the filter selects nothing.
    pub(super) fn needs_position(&self, block: &IndexedBlock, newest: Height) -> bool {
        let count = block.height().next().0.saturating_sub(self.first.0);
        let is_due = count >= block.kept_blocks / 4 || self.position_due <= Instant::now();
        count >= POSITION_INTERVAL_BLOCKS || block.height() == newest && is_due
    }
}
