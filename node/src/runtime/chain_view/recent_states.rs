//! The states and blocks of the last heights.

use super::{
    disputed::Disputed,
    paged_reads::{PagedReads, READ_MAX},
    tip::Tip,
};
use crate::replica::Committed;
use ledger::{
    block::{Block, CertifiedHeader},
    hash::StateRoot,
    state::{State, tree::StateMemory},
    units::Height,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Instant,
};

/// States that are kept in memory, for queries about recent heights.
const STATES_MAX: usize = 64;
const STATES_MIN: usize = StateMemory::VERSIONS_MIN;
const STATES_BYTES_MIN: u64 = 32 << 20;
/// The most that they take beyond the newest, whatever the budget is. Under full load among a million
/// accounts, all 64 would take five times the memory of the state.
const STATES_BYTES_MAX: u64 = 256 << 20;
/// Blocks whose transactions are kept for peers that still need them to complete a proposal.
const BLOCKS_MIN: usize = 16;
/// Small blocks are kept longer. They come fast, and a follower may ask a few seconds later.
const BLOCKS_MAX: usize = 256;
const SMALL_BLOCKS_BYTES_MAX: u64 = 4 << 20;

/// States and blocks that are no longer kept. The caller drops them without holding the lock.
pub type OldStates = (Vec<State>, Vec<Arc<Block>>);

pub struct RecentStates {
    states: VecDeque<State>,
    pub tip: Arc<Tip>,
    /// The certified header that this node started from. After a snapshot, the block log does not have this block.
    pub snapshot_header: Option<CertifiedHeader>,
    /// When a block last became final here, or the node was started.
    pub committed_at: Instant,
    /// Each with the bytes of its transactions.
    blocks: VecDeque<(Arc<Block>, u64)>,
    /// The roots of the states that are kept, and of the one this node started from.
    roots: BTreeMap<Height, StateRoot>,
    disputed: Option<Disputed>,
    paged_reads: PagedReads<ReadState>,
}

/// An old state that a client still reads.
struct ReadState {
    state: State,
    /// The memory that it no longer shares with the recent states. `None` once it is on disk, or on its way there.
    own_bytes: Option<u64>,
}

impl RecentStates {
    pub fn new(tip: Tip) -> Self {
        Self {
            roots: tip.state.iter().map(|s| (s.height(), s.root())).collect(),
            states: tip.state.iter().cloned().collect(),
            snapshot_header: tip.head.clone(),
            tip: Arc::new(tip),
            committed_at: Instant::now(),
            blocks: VecDeque::new(),
            disputed: None,
            paged_reads: PagedReads::default(),
        }
    }

    /// Adds a block with the state after it. Returns what is no longer kept.
    pub fn push(&mut self, tip: Tip, committed: &Committed, now: Instant) -> OldStates {
        let Committed {
            block, executed, ..
        } = committed;
        self.tip = Arc::new(tip);
        self.committed_at = now;
        let mut old_states = self.push_state(executed.state.clone(), now);
        let old_blocks = self.push_block(block);
        let height = executed.state.height();
        let settled = self.disputed.take_if(|d| d.is_over(height));
        old_states.extend(settled.map(Disputed::into_state));
        (old_states, old_blocks)
    }

    fn push_block(&mut self, block: &Arc<Block>) -> Vec<Arc<Block>> {
        let bytes = block
            .transactions
            .iter()
            .map(|one| one.encoded_bytes())
            .sum();
        self.blocks.push_back((Arc::clone(block), bytes));
        let mut total = 0;
        let small = self.blocks.iter().rev().take_while(|(_, bytes)| {
            total += bytes;
            total <= SMALL_BLOCKS_BYTES_MAX
        });
        let kept = small.count().clamp(BLOCKS_MIN, BLOCKS_MAX);
        let old = self.blocks.drain(..self.blocks.len().saturating_sub(kept));
        old.map(|(block, _)| block).collect()
    }

    fn push_state(&mut self, state: State, now: Instant) -> Vec<State> {
        self.roots.insert(state.height(), state.root());
        let bytes_max = state
            .budget()
            .map_or(u64::MAX, StateMemory::versions_bytes_max);
        self.states.push_back(state);
        let mut old = self.paged_reads.take_unread(now);
        while are_too_many(self.states.iter().map(State::copied_bytes), bytes_max)
            && let Some(oldest) = self.states.pop_front()
        {
            let own_bytes = oldest.tree().memory().is_none().then_some(0);
            let (height, state) = (oldest.height(), oldest);
            old.extend(
                self.paged_reads
                    .keep(height, ReadState { state, own_bytes }, now),
            );
            let copied = self.states.front().map_or(0, State::copied_bytes);
            for ReadState { state, own_bytes } in self.paged_reads.all_mut() {
                let all = state.tree().totals().memory_bytes();
                *own_bytes = own_bytes.map(|bytes| all.min(bytes + copied));
            }
        }
        let old: Vec<State> = old.into_iter().map(|read| read.state).collect();
        for state in &old {
            self.roots.remove(&state.height());
        }
        old
    }

    /// The states of readers that the budget has no more room for. Each is returned once, and stays
    /// here until it is [replaced](Self::replace_for_reader).
    pub fn outgrown(&mut self, memory: &StateMemory) -> Vec<State> {
        let spare = self
            .newest()
            .and_then(|newest| memory.spare_bytes(newest.tree().totals()));
        let bytes_max = spare.unwrap_or(0) / READ_MAX as u64;
        let outgrown = |read: &mut ReadState| {
            read.own_bytes.take_if(|bytes| *bytes > bytes_max)?;
            Some(read.state.clone())
        };
        self.paged_reads.all_mut().filter_map(outgrown).collect()
    }

    /// Puts a copy in place of a reader's state, if that is still kept.
    pub fn replace_for_reader(&mut self, copy: &State) {
        let mut all = self.paged_reads.all_mut();
        if let Some(read) = all.find(|read| read.state.height() == copy.height()) {
            read.state = copy.clone();
        }
    }

    fn newest(&self) -> Option<&State> {
        self.states.back()
    }

    /// The lowest height whose state is kept for everybody.
    pub fn earliest(&self) -> Height {
        self.states.front().map(State::height).unwrap_or_default()
    }

    /// The state of a height, if it is kept.
    pub fn state(&self, height: Height) -> Option<&State> {
        let recent = self.states.iter().find(|state| state.height() == height);
        recent.or_else(|| Some(&self.paged_reads.get(height)?.state))
    }

    pub fn root(&self, height: Height) -> Option<StateRoot> {
        self.roots.get(&height).copied()
    }

    /// The last blocks, newest first.
    pub fn last_blocks(&self) -> Vec<Arc<Block>> {
        self.blocks
            .iter()
            .rev()
            .map(|(block, _)| Arc::clone(block))
            .collect()
    }

    /// Keeps the state of a height for a client that has read a page of it and will ask for more.
    pub fn keep_for_reader(&mut self, height: Height, now: Instant) {
        if self.state(height).is_some() {
            self.paged_reads.record_read(height, now);
        }
    }

    /// Keeps the state that this node computed where the chain has another one.
    pub fn keep_diverged(&mut self, state: State) {
        self.roots.insert(state.height(), state.root());
        self.disputed = Some(Disputed::own(state));
    }

    /// Keeps the state of a height at which a peer has another one.
    pub fn keep_disputed(&mut self, height: Height) {
        if let Some(own) = self.state(height).cloned() {
            let before = self.disputed.take();
            self.disputed = Some(Disputed::by_a_peer(before, own));
        }
    }

    /// This node's state at a height at which another node, or the chain, has a different one.
    pub fn disputed(&self) -> Option<&State> {
        self.disputed.as_ref().map(Disputed::state)
    }
}

/// Whether the oldest state must go. Each has copied some bytes of the one before it.
fn are_too_many(copied_bytes: impl ExactSizeIterator<Item = u64>, bytes_max: u64) -> bool {
    let count = copied_bytes.len();
    let bytes: u64 = copied_bytes.skip(1).sum();
    count > STATES_MAX
        || (count > STATES_MIN && bytes > bytes_max.clamp(STATES_BYTES_MIN, STATES_BYTES_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_states_are_kept_if_they_share_little() {
        let kept = |copied, bytes_max| {
            let fits =
                |count: &usize| !are_too_many(std::iter::repeat_n(copied, *count), bytes_max);
            (1..).take_while(fits).last().unwrap()
        };
        assert_eq!(kept(4 << 20, u64::MAX), STATES_MAX);
        assert_eq!(kept(25 << 20, u64::MAX), 11);
        assert_eq!(kept(10 << 20, 200 << 20), 21);
        assert_eq!(kept(10 << 20, 1), STATES_MIN);
        assert_eq!(kept(10 << 10, 1), STATES_MAX);
    }
}
