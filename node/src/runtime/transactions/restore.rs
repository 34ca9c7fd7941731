//! Returns the accepted transactions to the mempool when the node starts again.

use super::{
    TransactionTracker,
    accepted_file::{Accepted, DropNote, with_drops},
    dropped::Dropped,
};
use crate::{handle::Refusal, runtime::lock};
use ledger::{
    hash::ChainId,
    state::{Inadmissible, State, entries::Account},
    transaction::{SignedTransaction, verify_batch},
    units::Height,
};
use std::time::Instant;

impl TransactionTracker {
    /// Returns the transactions from the file that still wait after `state`, for the replica's
    /// mempool. Call this before clients can submit transactions. Each comes with the node's height
    /// when it was accepted. They keep their order, because one may need what an earlier one pays.
    pub fn take_restored(&self, chain: &ChainId, state: &State) -> Vec<Accepted> {
        let found = std::mem::take(&mut lock(&self.tracked).stored);
        let (mut notes, mut claims) = (Vec::new(), Vec::new());
        for ((accepted_at, claim), dropped) in with_drops(found, Height(u64::MAX)) {
            if let Some(why) = why_decided(claim.claim(), state) {
                self.restore_decided(claim.claim(), why, accepted_at);
            } else {
                notes.push((accepted_at, dropped));
                claims.push(claim);
            }
        }
        let verified = verify_batch(claims, chain).into_iter().zip(notes);
        // An invalid signature means that the record was damaged on disk.
        let undecided = verified.filter_map(|(transaction, (height, dropped))| {
            Some(((height, transaction.ok()?), dropped))
        });
        let waiting = self.restore_undecided(undecided, state.height());
        let count = waiting.len();
        if count > 0 {
            tracing::info!(count, "returning accepted transactions to the mempool");
        }
        waiting
    }

    /// Most of these are committed. `status` asks the index first, so only clients that ask pay for
    /// a lookup.
    fn restore_decided(&self, signed: &SignedTransaction, why: Inadmissible, accepted_at: Height) {
        let why = self.explain(why.into(), accepted_at);
        let mut tracked = lock(&self.tracked);
        tracked.has_dropped_in_file = true;
        let since = tracked.restored_since.get_or_insert(accepted_at);
        *since = accepted_at.min(*since);
        tracked.dropped.add(Dropped {
            id: signed.id(),
            sender: Some(signed.transaction.account()),
            why,
            accepted: None,
            at: Instant::now(),
        });
    }

    /// Records transactions of the file as pending or dropped. Returns the pending ones.
    fn restore_undecided(
        &self,
        undecided: impl Iterator<Item = (Accepted, Option<DropNote>)>,
        height: Height,
    ) -> Vec<Accepted> {
        let (mut tracked, now) = (lock(&self.tracked), Instant::now());
        let mut waiting = Vec::new();
        for (accepted, dropped) in undecided {
            let transaction = &accepted.1;
            if let Some((_, cause)) = dropped {
                tracked.dropped.add(Dropped {
                    id: transaction.id(),
                    sender: Some(transaction.sender()),
                    why: Refusal::DroppedBefore(cause),
                    accepted: Some(transaction.into()),
                    at: now,
                });
            } else {
                tracked.pending.insert(transaction.id(), now);
                waiting.push(accepted.clone());
            }
            tracked.filed.insert(accepted, dropped);
        }
        (tracked.height, tracked.is_restoring) = (height, false);
        waiting
    }
}

/// Why no block after `state` can contain a transaction.
fn why_decided(signed: &SignedTransaction, state: &State) -> Option<Inadmissible> {
    let (found, last_valid) = (signed.transaction.nonce, signed.transaction.last_valid);
    // The mempool refuses a transaction of an unreadable account, and tells its client why.
    let account = state.entry::<Account>(&signed.transaction.account());
    let (expected, height) = (
        account.ok()?.unwrap_or_default().nonce,
        state.height().next(),
    );
    if found < expected {
        return Some(Inadmissible::StaleNonce { found, expected });
    }
    (last_valid < height).then_some(Inadmissible::Expired { last_valid, height })
}
