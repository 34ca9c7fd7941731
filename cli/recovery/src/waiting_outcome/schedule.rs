//! Chooses the order in which waiting transactions run. `docs/internals/formats-recovery.md` defines it.
//!
//! The old chain would have run them in the order of their arrival. A source that shows this order
//! gives a *lane*, in which no transaction overtakes an admissible one. Apart from that and from
//! the nonces the order is unknown, so a transaction that would fail waits as long as another one
//! can run. The result depends on the set of the lanes, and not on the order of the sources.

use super::WaitingOutcome;
use ledger::{
    hash::{Address, TxId},
    meaning::Reason,
    state::{ExecutedBlock, Execution, State},
    transaction::VerifiedTransaction,
    units::{Height, Nonce, TimestampMs},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound,
};

/// Transactions in the orders in which nodes accepted or proposed them.
pub type KnownOrders = BTreeSet<Vec<TxId>>;

/// A sender's nonce. One of the transactions that have it can run.
type Slot = (Address, Nonce);
/// How late a slot is given up. Most have the turn 0, and no entry.
type Turns = BTreeMap<Slot, usize>;

/// How often all transactions are run, to learn which ones are worth waiting for.
const RUNS_MAX: usize = 8;
/// The most work that a run spends on transactions that then have to wait, which can be quadratic.
/// It is counted in their bytes, and takes some seconds.
const WAITING_WORK_MAX: u64 = 1 << 28;
/// The fuel that counts as one byte of work.
const FUEL_PER_BYTE: u64 = 16;

/// Applies the transactions as one block of this time, which has no limit on its size or fuel.
pub fn apply_in_order(
    (state, time): (&State, TimestampMs),
    waiting: &[VerifiedTransaction],
    orders: &KnownOrders,
) -> (ExecutedBlock, Vec<WaitingOutcome>) {
    let lanes = lanes(waiting, orders);
    let run = |turns: &Turns| Run::new((state, time), waiting, lanes.clone()).finish(turns);
    let mut turns = Turns::new();
    let mut best = run(&turns);
    let mut too_early = best.too_early.clone();
    for turn in 1..RUNS_MAX {
        if too_early.is_empty() {
            break;
        }
        turns.extend(too_early.iter().map(|slot| (*slot, turn)));
        let next = run(&turns);
        // The same slots would be given up in the same order again.
        let is_stuck = next.too_early == too_early;
        too_early.clone_from(&next.too_early);
        if next.applied_count() > best.applied_count() {
            best = next;
        }
        if is_stuck {
            break;
        }
    }
    (best.executed, best.outcomes)
}

fn slot_of(transaction: &VerifiedTransaction) -> Slot {
    (transaction.sender(), transaction.nonce)
}

/// The longest first, since a proposal joins the orders of several nodes.
fn lanes(waiting: &[VerifiedTransaction], orders: &KnownOrders) -> Vec<VecDeque<Slot>> {
    let slots: BTreeMap<TxId, Slot> = waiting.iter().map(|t| (t.id(), slot_of(t))).collect();
    let lane = |order: &Vec<TxId>| {
        let lane: VecDeque<Slot> = order
            .iter()
            .filter_map(|id| slots.get(id).copied())
            .collect();
        (Reverse(lane.len()), lane)
    };
    let sorted: BTreeSet<_> = orders.iter().map(lane).collect();
    sorted.into_iter().map(|(_, lane)| lane).collect()
}

struct RunResult {
    executed: ExecutedBlock,
    outcomes: Vec<WaitingOutcome>,
    /// The slots whose transactions have failed, and would succeed after all others.
    too_early: BTreeSet<Slot>,
}

impl RunResult {
    fn applied_count(&self) -> usize {
        let applied = self.outcomes.iter().filter(|w| w.outcome == "applied");
        applied.count()
    }
}

struct Run<'a> {
    execution: Execution<'a>,
    height: Height,
    /// The transactions of each unused slot, sorted by id.
    open: BTreeMap<Slot, Vec<&'a VerifiedTransaction>>,
    lanes: Vec<VecDeque<Slot>>,
    /// The open slots that no lane holds.
    free: BTreeSet<Slot>,
    outcomes: Vec<WaitingOutcome>,
    failed: Vec<&'a VerifiedTransaction>,
    work_left: u64,
}

impl<'a> Run<'a> {
    fn new(
        (state, time): (&'a State, TimestampMs),
        waiting: &'a [VerifiedTransaction],
        lanes: Vec<VecDeque<Slot>>,
    ) -> Self {
        let mut open = BTreeMap::<Slot, Vec<_>>::new();
        for transaction in waiting {
            open.entry(slot_of(transaction))
                .or_default()
                .push(transaction);
        }
        for rivals in open.values_mut() {
            rivals.sort_by_key(|transaction| transaction.id());
        }
        let mut free: BTreeSet<Slot> = open.keys().copied().collect();
        for held in lanes.iter().flatten() {
            free.remove(held);
        }
        Self {
            execution: Execution::new(state).at(time),
            height: state.height().next(),
            open,
            lanes,
            free,
            outcomes: Vec::new(),
            failed: Vec::new(),
            work_left: WAITING_WORK_MAX,
        }
    }

    fn finish(mut self, turns: &Turns) -> RunResult {
        while self.work_left > 0 && (self.advance() || self.unblock(turns)) {}
        let mut too_early = BTreeSet::new();
        if self.work_left > 0 {
            let failed = self.failed.iter();
            let late = failed.filter(|transaction| self.execution.trial(transaction).applies);
            too_early.extend(late.map(|transaction| slot_of(transaction)));
        }
        for slot in std::mem::take(&mut self.lanes).into_iter().flatten() {
            if self.admitted(slot).is_some() {
                self.execute(slot);
            }
        }
        while let Some((&slot, _)) = self.open.first_key_value() {
            self.execute(slot);
        }
        RunResult {
            executed: self.execution.finish(),
            outcomes: self.outcomes,
            too_early,
        }
    }

    /// Goes once through the lanes and the free slots. Returns whether a transaction has succeeded.
    fn advance(&mut self) -> bool {
        let before = self.outcomes.len();
        for lane in 0..self.lanes.len() {
            while self.head(lane).is_some_and(|slot| self.try_slot(slot)) {}
        }
        let mut next = self.free.first().copied();
        while let Some(slot) = next {
            next = match self.try_slot(slot) {
                true => self.free_after(slot),
                false => self.free_of_next_sender(slot),
            };
        }
        self.outcomes.len() > before
    }

    /// Gives up what stands in the way when nothing succeeds. Returns whether there was anything.
    fn unblock(&mut self, turns: &Turns) -> bool {
        let (mut inadmissible, mut failing) = (Vec::new(), Vec::new());
        for lane in 0..self.lanes.len() {
            match self.head(lane) {
                Some(slot) if self.admitted(slot).is_none() => inadmissible.push(slot),
                Some(slot) => failing.push((slot, self.lanes[lane].len() > 1)),
                None => {}
            }
        }
        if !inadmissible.is_empty() {
            // A proposer skips these, too, and tries them again for its next block.
            self.free.extend(inadmissible);
            return true;
        }
        let first = self.free.first().copied();
        let firsts = std::iter::successors(first, |slot| self.free_of_next_sender(*slot));
        let admitted = firsts.filter(|slot| self.admitted(*slot).is_some());
        failing.extend(admitted.map(|slot| (slot, false)));
        // A slot that holds up no other can wait until the end.
        let rank = |(slot, has_followers): (Slot, bool)| {
            let holds_up = has_followers || self.open.contains_key(&(slot.0, slot.1.next()));
            ((!holds_up, turns.get(&slot).copied().unwrap_or(0)), slot)
        };
        let ranked: BTreeSet<_> = failing.into_iter().map(rank).collect();
        let Some(&(lowest, _)) = ranked.first() else {
            return false;
        };
        for (_, slot) in ranked.into_iter().take_while(|(rank, _)| *rank == lowest) {
            self.execute(slot);
        }
        true
    }

    /// The first slot that a lane still holds.
    fn head(&mut self, lane: usize) -> Option<Slot> {
        let lane = self.lanes.get_mut(lane)?;
        while let Some(slot) = lane.front() {
            if self.open.contains_key(slot) && !self.free.contains(slot) {
                return Some(*slot);
            }
            lane.pop_front();
        }
        None
    }

    fn free_after(&self, slot: Slot) -> Option<Slot> {
        let mut later = self.free.range((Bound::Excluded(slot), Bound::Unbounded));
        later.next().copied()
    }

    fn free_of_next_sender(&self, (sender, _): Slot) -> Option<Slot> {
        self.free_after((sender, Nonce(u64::MAX)))
    }

    /// The transaction that would get the slot now.
    fn admitted(&self, slot: Slot) -> Option<&'a VerifiedTransaction> {
        let mut rivals = self.open.get(&slot)?.iter().copied();
        rivals.find(|transaction| self.execution.admits(transaction))
    }

    /// Executes a slot if its transaction succeeds now.
    fn try_slot(&mut self, slot: Slot) -> bool {
        if self.work_left == 0 {
            return false;
        }
        let trial = self.admitted(slot).map(|t| self.execution.trial(t));
        let trial = trial.unwrap_or_default();
        if trial.applies {
            self.execute(slot);
        } else {
            let rivals = self.open.get(&slot).into_iter().flatten();
            let bytes: u64 = rivals.map(|t| t.encoded_bytes()).sum();
            let work = bytes + trial.fuel / FUEL_PER_BYTE;
            self.work_left = self.work_left.saturating_sub(work);
        }
        trial.applies
    }

    /// Gives the slot to its first admissible transaction, and records the outcomes of all.
    fn execute(&mut self, slot: Slot) {
        self.free.remove(&slot);
        let mut winner = None;
        for transaction in self.open.remove(&slot).unwrap_or_default() {
            let id = transaction.id();
            let outcome = match (self.execution.apply(transaction), winner) {
                (Ok(outcome), _) => {
                    winner = Some(id);
                    let mut shown = WaitingOutcome::in_block(transaction, self.height, outcome);
                    if shown.outcome != "applied" {
                        self.failed.push(transaction);
                    }
                    if Reason::of(outcome.code, &transaction.operations, None)
                        == Some(Reason::Program)
                        && let Some(receipt) = self.execution.last_receipt()
                        && let Some(error) = &receipt.error
                    {
                        shown.message = ledger::text::shown::visible(&error.message).to_string();
                    }
                    shown
                }
                (Err(_), Some(by)) => WaitingOutcome::replaced(transaction, self.height, by),
                (Err(why), None) => WaitingOutcome::left_out(id, "inadmissible", why.to_string()),
            };
            self.outcomes.push(outcome);
        }
    }
}
