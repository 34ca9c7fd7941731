//! Tells the waiting transactions that blocks have decided from those that a restore carries.

use crate::{
    sources::Sources,
    waiting_outcome::{KnownOrders, WaitingOutcome, apply_in_order},
};
use client::Result;
use ledger::{
    block::CommittedBlock,
    hash::{Address, TxId},
    outcome::{Code, Outcome},
    state::State,
    transaction::VerifiedTransaction,
    units::{Nonce, TimestampMs},
};
use std::collections::{BTreeMap, BTreeSet};

/// The transactions of the new chain's first block, in order.
pub type CarriedTransactions = Vec<(VerifiedTransaction, Outcome)>;

#[derive(Default)]
pub struct Undecided {
    by_nonce: BTreeMap<(Address, Nonce), Vec<VerifiedTransaction>>,
    /// Reported even if a block has them.
    pictured: BTreeSet<TxId>,
    decided: Vec<WaitingOutcome>,
    orders: KnownOrders,
    /// Those that have failed in a block that the restore undoes.
    had_failed: BTreeSet<TxId>,
}

impl Undecided {
    /// Moves the waiting transactions out of the sources.
    pub fn take_from(sources: &mut Sources) -> Self {
        let mut all = Self {
            pictured: std::mem::take(&mut sources.pictured),
            orders: std::mem::take(&mut sources.orders),
            ..Self::default()
        };
        for (id, transaction) in std::mem::take(&mut sources.waiting) {
            sources.completeness.found(&id);
            all.by_nonce
                .entry((transaction.sender(), transaction.nonce))
                .or_default()
                .push(transaction);
        }
        all
    }

    /// Adds the long transaction that the last blocks have steps of. A backup has it nowhere else.
    pub fn add_under_way(&mut self, state: &State) {
        if let Some(long) = state.carried_transaction() {
            let rivals = self
                .by_nonce
                .entry((long.sender(), long.nonce))
                .or_default();
            if !rivals.contains(long) {
                rivals.push(long.clone());
            }
        }
    }

    pub fn settle(&mut self, committed: &CommittedBlock) {
        let height = committed.block.header.height;
        let all = committed.block.transactions.iter().zip(&committed.outcomes);
        for (signed, outcome) in all.filter(|(signed, _)| signed.transaction.uses_nonce()) {
            let slot = (signed.transaction.account(), signed.transaction.nonce);
            for waiting in self.by_nonce.remove(&slot).unwrap_or_default() {
                let decided = match waiting.signed() == signed {
                    true if !self.pictured.contains(&waiting.id()) => continue,
                    true => WaitingOutcome::in_block(&waiting, height, *outcome),
                    false => WaitingOutcome::replaced(&waiting, height, signed.id()),
                };
                self.decided.push(WaitingOutcome {
                    certified: true,
                    ..decided
                });
            }
        }
    }

    /// Notes what became of the rest on the old chain, before and after the block of `state`.
    pub fn read_fates(&mut self, sources: &mut Sources, state: &State) -> Result {
        sources.warnings.extend(self.forget_used(state));
        let waiting = self.by_nonce.values().flatten();
        let open: BTreeSet<TxId> = waiting.map(VerifiedTransaction::id).collect();
        if open.is_empty() {
            return Ok(());
        }
        sources.read_after(state.height(), |_, committed| {
            for (id, code) in committed {
                if open.contains(&id) && code.is_some_and(|code| code != Code::Applied) {
                    self.had_failed.insert(id);
                }
            }
        })
    }

    /// Forgets the transactions whose nonces are used in blocks that no source has, with a warning.
    /// A node's file has committed ones for long. Those of the picture stay, to be reported.
    fn forget_used(&mut self, state: &State) -> Option<String> {
        let mut count = 0;
        for waiting in self.by_nonce.values_mut() {
            waiting.retain(|transaction| {
                let account = state.account(&transaction.sender());
                let is_used = account.is_some_and(|account| account.nonce > transaction.nonce);
                let goes = is_used && !self.pictured.contains(&transaction.id());
                count += usize::from(goes);
                !goes
            });
        }
        (count > 0).then(|| format!(
            "{count} of the transactions that nodes accepted were decided in blocks that no source \
             has, so their outcomes are not listed. Their nonces are used, and none was waiting"
        ))
    }

    /// Executes or drops the rest. Returns the state of the next height, and all outcomes.
    pub fn carry(
        self,
        (state, time): (&State, TimestampMs),
        drops: bool,
    ) -> (State, CarriedTransactions, Vec<WaitingOutcome>) {
        let (mut outcomes, mut kept) = (self.decided, BTreeMap::new());
        for waiting in self.by_nonce.into_values().flatten() {
            let (id, nonce) = (waiting.id(), waiting.nonce);
            if state
                .account(&waiting.sender())
                .is_some_and(|account| account.nonce > nonce)
            {
                let message = format!(
                    "the nonce {nonce} was used already, by this transaction or another one, in a block that no source has"
                );
                outcomes.push(WaitingOutcome::left_out(id, "inadmissible", message));
            } else if drops {
                outcomes.push(WaitingOutcome::left_out(id, "dropped", "dropped".into()));
            } else {
                kept.insert(id, waiting);
            }
        }
        let run = |kept: &BTreeMap<TxId, VerifiedTransaction>| {
            let waiting = Vec::from_iter(kept.values().cloned());
            apply_in_order((state, time), &waiting, &self.orders)
        };
        let (mut after, mut applied) = run(&kept);
        // Their senders were told that they had failed, and may have sent others in their place.
        let revives =
            |w: &WaitingOutcome| w.outcome == "applied" && self.had_failed.contains(&w.id);
        if applied.iter().any(revives) {
            for &id in self
                .had_failed
                .iter()
                .filter(|id| kept.remove(*id).is_some())
            {
                let message = "it had failed in an undone block".into();
                outcomes.push(WaitingOutcome::left_out(id, "dropped", message));
            }
            (after, applied) = run(&kept);
        }
        let carried = applied
            .iter()
            .filter_map(|w| kept.remove(&w.id).zip(w.executed))
            .chain(after.pages.into_iter().map(|page| (page, Outcome::APPLIED)))
            .collect();
        outcomes.extend(applied);
        (after.state, carried, outcomes)
    }
}
