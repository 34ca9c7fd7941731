//! Counts the pieces of its parent's state that a block reads, and those of each transaction.
//!
//! The counts decide whether a block is valid, so they must not depend on any cache or budget. A piece
//! counts once, also if it lacks the entry or the transaction fails. Counting entries instead would
//! cost a chain with many records and 20,000 accounts over a third of its rate.

use super::{
    Execution,
    overlay::{Overlay, Seed},
};
use crate::{
    hash::Hash,
    protocol::{BLOCK_PIECES_MAX, LARGE_STATE_BYTES, LARGE_STATE_ENTRIES},
    state::{
        entries::Key,
        long::HeldBySteps,
        prefetch::{PREFETCHED_OPERATIONS_MAX, named_places},
        tree::{EntryRef, Held, Place, Totals},
    },
    transaction::{Operation, VerifiedTransaction},
};
use std::{
    cell::{Cell, RefCell},
    collections::{HashMap, HashSet},
};

/// The operations, or small transactions, that are read ahead at once.
const AHEAD_OPERATIONS: usize = 64;
/// A larger transaction is read ahead by itself.
const SMALL_OPERATIONS_MAX: usize = 2;
/// With fewer reads of the scratch file for so many transactions, looking ahead costs more than it saves.
const COLD_READS_MIN: u64 = 4;
/// The most chunks of its snapshot that a node loads for a block of its own. One takes milliseconds.
const PROPOSAL_LOADS_MAX: usize = 32;
/// Before protocol 10, a proposer ends its block after this many pieces, so that the block fits the
/// budgets of other nodes. The lower limit of protocol 10 would slow existing chains.
const PROPOSAL_PIECES_MAX: usize = 768;

pub(super) struct PiecesRead {
    /// Each piece, and the number of the last run that has read it.
    runs: RefCell<HashMap<Hash, u64, Seed>>,
    of_block: Cell<usize>,
    run: Cell<Run>,
    /// Those that the run has looked up.
    places: RefCell<HashSet<Place, Seed>>,
    counts: Cell<bool>,
    /// `None` unless the protocol limits the pieces, and they may be on disk.
    held: RefCell<Option<Held>>,
    /// The chunks that it has loaded. `None` unless this node proposes the block.
    loads: Cell<Option<usize>>,
    operations_read_ahead: Cell<usize>,
    /// Those of the scratch file, at the last [look ahead](Execution::look_ahead).
    scratch_reads: Cell<u64>,
}

/// The reads of one run of a transaction. They must not depend on the runs before it: a proposer
/// also makes some that are not in its block.
#[derive(Clone, Copy, Default)]
struct Run {
    number: u64,
    /// The places that earlier steps have read. They count for no piece.
    repeated: usize,
    pieces: usize,
}

impl PiecesRead {
    pub(super) fn of(parent: Totals) -> Self {
        let is_large = parent.entries >= LARGE_STATE_ENTRIES || parent.bytes >= LARGE_STATE_BYTES;
        Self {
            runs: RefCell::default(),
            of_block: Cell::new(0),
            run: Cell::default(),
            places: RefCell::default(),
            counts: Cell::new(is_large),
            held: RefCell::default(),
            loads: Cell::new(None),
            operations_read_ahead: Cell::new(0),
            scratch_reads: Cell::new(0),
        }
    }

    /// Begins a run that repeats this many reads.
    pub(super) fn next_run(&self, repeated: u32) {
        self.run.set(Run {
            number: self.run.get().number + 1,
            repeated: repeated as usize,
            pieces: 0,
        });
        self.places.borrow_mut().clear();
    }

    /// How many places the run has read.
    pub(super) fn reads(&self) -> u32 {
        u32::try_from(self.places.borrow().len()).unwrap_or(u32::MAX)
    }

    pub(super) const fn of_run(&self) -> usize {
        self.run.get().pieces
    }
}

impl Execution<'_> {
    /// How many pieces of a large state the block has read.
    pub const fn pieces_read(&self) -> usize {
        self.pieces_read.of_block.get()
    }

    /// Whether the block has read so many pieces of a large state that it should end:
    /// [`BLOCK_PIECES_MAX`], or more under a protocol without that rule.
    pub const fn has_read_many_pieces(&self) -> bool {
        if self.rules.limits_pieces {
            self.pieces_read() >= BLOCK_PIECES_MAX
        } else {
            self.pieces_read() >= PROPOSAL_PIECES_MAX
        }
    }

    /// Ends the block early if the state is still being loaded after a start. What has been loaded
    /// stays, so a transaction that had to wait gets further in the next block. The result depends
    /// on this node, so only a proposer may call this.
    pub fn limit_loads(&mut self) {
        self.pieces_read.loads.get_mut().get_or_insert(0);
    }

    /// Whether [`Self::limit_loads`] has ended the block.
    pub fn has_loaded_many_chunks(&self) -> bool {
        self.pieces_read.loads.get() >= Some(PROPOSAL_LOADS_MAX)
    }

    /// Whether the protocol limits the pieces of this block.
    pub(super) const fn limits_pieces(&self) -> bool {
        self.rules.limits_pieces && self.pieces_read.counts.get()
    }

    /// From now on, the block holds each piece that it counts.
    pub(super) fn hold_pieces(&mut self) {
        let held = self.pieces_read.held.get_mut();
        if held.is_none() && self.parent.tree().memory().is_some() {
            *held = Some(Held::default());
        }
    }

    /// Holds what the run has read and changed for the later runs of its transaction.
    pub(super) fn hold_run(&self, steps: &HeldBySteps, changed: &Overlay) {
        let (mut held, tree) = (steps.lock(), self.parent.tree());
        for (_, change) in changed.changes() {
            held.add_changed(tree, &change.place);
        }
        for place in &*self.pieces_read.places.borrow() {
            held.read(tree, place, |_| ());
        }
    }

    /// The system may have dropped what was prefetched, and a disk is faster with many reads at once.
    /// These reads need a bound of their own: a transaction may fail before it counts any of them.
    pub(super) fn read_ahead(&self, operations: &[Operation], position: usize) {
        let (run, done) = (
            self.pieces_read.run.get(),
            &self.pieces_read.operations_read_ahead,
        );
        if operations.len() > SMALL_OPERATIONS_MAX
            && position.is_multiple_of(AHEAD_OPERATIONS)
            && self.pieces_read.places.borrow().len() >= run.repeated
            && done.get() < PREFETCHED_OPERATIONS_MAX
            && self.parent.tree().memory().is_some()
        {
            let end = operations.len().min(position + AHEAD_OPERATIONS);
            done.set(done.get() + end - position);
            self.fetch(named_places(&operations[position..end]));
        }
    }

    /// Has the disk fetch what the next small transactions name, if those before had to wait for
    /// it. Call it before each transaction, with that one first. It changes no result.
    pub fn look_ahead<'t>(&self, next: impl Iterator<Item = &'t VerifiedTransaction>) {
        let (counted, tree) = (&self.pieces_read, self.parent.tree());
        let is_due = self.outcomes.len().is_multiple_of(AHEAD_OPERATIONS)
            && counted.operations_read_ahead.get() < PREFETCHED_OPERATIONS_MAX;
        let Some(memory) = is_due.then(|| tree.memory()).flatten() else {
            return;
        };
        let reads = memory.usage().reads;
        if reads - counted.scratch_reads.replace(reads) < COLD_READS_MIN {
            return;
        }
        let next = next.take(AHEAD_OPERATIONS);
        for small in next.filter(|one| one.operations.len() <= SMALL_OPERATIONS_MAX) {
            counted
                .operations_read_ahead
                .update(|done| done + small.operations.len());
            let sender = Key::Account(small.sender()).place();
            self.fetch(named_places(&small.operations).chain([sender]));
        }
    }

    /// Loading a chunk earlier would gain nothing, and would not be counted.
    fn fetch(&self, places: impl Iterator<Item = Place>) {
        let tree = self.parent.tree();
        let loaded = places.filter(|place| tree.is_loaded(place));
        loaded.for_each(|place| tree.read_ahead(&place));
    }

    /// Runs reads that not every node makes. Counted reads must bound them.
    pub(super) fn uncounted<R>(&self, read: impl FnOnce() -> R) -> R {
        let counted = self.pieces_read.counts.replace(false);
        let result = read();
        self.pieces_read.counts.set(counted);
        result
    }

    pub(super) fn read_parent<R>(
        &self,
        place: &Place,
        read: impl FnOnce(Option<EntryRef<'_>>) -> R,
    ) -> R {
        let (counted, tree) = (&self.pieces_read, self.parent.tree());
        if !counted.counts.get() {
            return tree.read(place, read);
        }
        let (mut run, mut places) = (counted.run.get(), counted.places.borrow_mut());
        let is_first = places.insert(*place);
        let is_new = is_first && places.len() > run.repeated;
        drop(places);
        if let Some(loads) = counted.loads.get().filter(|_| is_first) {
            counted
                .loads
                .set(Some(loads + usize::from(!tree.is_loaded(place))));
        }
        if let Some(steps) = self.held.as_ref().filter(|_| !is_new && run.repeated > 0) {
            return steps.lock().read(tree, place, read);
        }
        if is_new && let Some(held) = &mut *counted.held.borrow_mut() {
            held.add_piece(tree, place);
        }
        if is_new && let Some((piece, weight)) = tree.piece_of(place) {
            let last = counted.runs.borrow_mut().insert(piece, run.number);
            if last.is_none() {
                counted.of_block.set(counted.of_block.get() + weight);
            }
            if last != Some(run.number) {
                run.pieces += weight;
            }
        }
        counted.run.set(run);
        tree.read(place, read)
    }
}
