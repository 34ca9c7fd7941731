//! Shows a final block to readers, in one step.
//!
//! Work that must precede this step takes a [`StagedBlock`], and work that must follow it takes a
//! [`PublishedBlock`]. Publishing consumes the one and returns the other, so the compiler checks
//! the order.

use super::{ChainView, index::IndexedBlock, tip::Tip};
use crate::{replica::Committed, runtime::lock, tasks};
use ledger::{light::LightBlock, state::tree::StateMemory, store::scratch::pace_this_thread};
use std::{ops::Deref, sync::Arc, time::Instant};

/// A final block that no reader sees yet.
#[must_use]
pub struct StagedBlock {
    committed: Arc<Committed>,
    parent: Arc<Tip>,
}

/// A block that the index and every new view contain.
pub struct PublishedBlock(Arc<Committed>);

impl StagedBlock {
    pub fn parent(&self) -> &Tip {
        &self.parent
    }
}

impl Deref for StagedBlock {
    type Target = Committed;

    fn deref(&self) -> &Committed {
        &self.committed
    }
}

impl Deref for PublishedBlock {
    type Target = Committed;

    fn deref(&self) -> &Committed {
        &self.0
    }
}

impl ChainView {
    pub fn stage(&self, committed: Arc<Committed>) -> StagedBlock {
        let parent = self.tip();
        StagedBlock { committed, parent }
    }

    pub fn publish(&self, staged: StagedBlock) -> PublishedBlock {
        let StagedBlock { committed, parent } = staged;
        let block = &committed.block;
        let executed = &committed.executed;
        let tip = parent.after(&committed);
        let indexed = IndexedBlock::new(block, &executed.outcomes);
        lock(&self.failed_operations).record(executed);
        self.movements.record(&block.header, &executed.movements);
        // Wait without the lock: checking votes needs it too.
        self.index.wait_for_room();
        self.keep_change(&parent, &tip);
        let old = {
            // Under one lock, so that whoever finds a transaction in the index gets its tip next.
            let mut recent = lock(&self.recent);
            self.index.add(indexed);
            recent.push(tip, &committed, Instant::now())
        };
        if let Some(history) = &self.history {
            history.notify(block.header.height);
        }
        self.state_dropper.drop_in_background(old);
        if let Some(memory) = executed.state.budget() {
            self.move_outgrown_states_to_disk(memory);
        }
        PublishedBlock(committed)
    }

    /// Keeps the headers around a change of the validators at once. Damage or a resync can take
    /// their blocks without notice, and the parent of a snapshot's first block is in no log.
    fn keep_change(&self, parent: &Tip, tip: &Tip) {
        let (Some(last), Some(first)) = (&parent.head, &tip.head) else {
            return;
        };
        if last.header.validators == first.header.validators {
            return;
        }
        for certified in [last, first] {
            if let Some(set) = self.validator_set(&certified.header.validators)
                && let Err(error) = self
                    .kept_headers
                    .keep(&LightBlock::new(certified.clone(), set))
            {
                tracing::warn!(%error, "cannot keep the headers around a change of the validators");
            }
        }
    }

    fn move_outgrown_states_to_disk(&self, memory: &StateMemory) {
        let outgrown = lock(&self.recent).outgrown(memory);
        for state in outgrown {
            let recent = Arc::clone(&self.recent);
            let memory = memory.clone();
            let moved = move || {
                pace_this_thread();
                let on_disk = state.within(&memory);
                lock(&recent).replace_for_reader(&on_disk);
            };
            if let Err(error) = tasks::spawn_thread("old-state", moved) {
                tracing::warn!(%error, "an old state that a client reads stays in memory");
            }
        }
    }
}
