//! Returns the accepted transactions to the mempool when the node starts again.

use super::{TransactionTracker, accepted_file::Accepted};
use crate::runtime::lock;
use ledger::{
    hash::ChainId,
    state::{Inadmissible, State, entries::Account},
    transaction::verify_batch,
    units::Height,
};
use std::time::Instant;

impl TransactionTracker {
    /// Returns the transactions from the file that can still be in a block after `state`, for the replica's mempool. Call this before
    /// clients can submit transactions. Each comes with the node's height when it was accepted.
    pub fn take_restored(&self, chain: &ChainId, state: &State) -> Vec<Accepted> {
        let found = std::mem::take(&mut lock(&self.tracked).stored);
        let mut waiting = Vec::new();
        for (accepted_at, claim) in found {
            let signed = claim.claim();
            let sender = signed.transaction.sender.address();
            let expected = match state.entry::<Account>(&sender) {
                Ok(account) => account.unwrap_or_default().nonce,
                // The mempool refuses the transaction, and tells its client why.
                Err(_) => signed.transaction.nonce,
            };
            if signed.transaction.nonce >= expected {
                waiting.push((accepted_at, claim));
            } else {
                // Most of these are committed. `status` asks the index first, so only clients that ask pay for a lookup.
                let found = signed.transaction.nonce;
                let stale = Inadmissible::StaleNonce { found, expected };
                let why = self.explain(stale.into(), accepted_at);
                let mut tracked = lock(&self.tracked);
                tracked.has_dropped_in_file = true;
                let since = tracked.restored_since.get_or_insert(accepted_at);
                *since = accepted_at.min(*since);
                let now = Instant::now();
                tracked.dropped.add(signed.id(), Some(sender), why, now);
            }
        }
        let (heights, claims): (Vec<Height>, Vec<_>) = waiting.into_iter().unzip();
        let verified = verify_batch(claims, chain).into_iter().zip(heights);
        // An invalid signature means that the record was damaged on disk.
        let accepted: Vec<_> = verified
            .filter_map(|(transaction, height)| Some((height, transaction.ok()?)))
            .collect();
        let count = accepted.len();
        if count > 0 {
            tracing::info!(count, "returning accepted transactions to the mempool");
        }
        self.restore(accepted)
    }

    /// Records transactions that are already in the file as pending. Returns them ordered by nonce, as the mempool needs them.
    fn restore(&self, mut accepted: Vec<Accepted>) -> Vec<Accepted> {
        accepted.sort_by_key(|(_, transaction)| transaction.nonce);
        let (mut tracked, now) = (lock(&self.tracked), Instant::now());
        for (height, transaction) in &accepted {
            let id = transaction.id();
            tracked.pending.insert(id, now);
            tracked.accepted.insert(id, (*height, transaction.clone()));
        }
        accepted
    }
}
