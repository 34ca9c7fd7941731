//! Takes a client's transactions through the verifier, the mempool and the file `accepted`.

use super::{NO_STATE, state_for_programs};
use crate::{
    handle::{BoxFuture, Refusal, Submitter, TransactionStatus},
    runtime::services::Services,
    tasks,
};
use ledger::{
    hash::TxId,
    state::Preview,
    transaction::{IdentifiedTransaction, SignedTransaction, Verdicts, VerifiedTransaction},
    units::Height,
    untrusted::Untrusted,
};
use std::{sync::Arc, time::Duration};

impl Submitter for Services {
    fn submit(
        &self,
        transactions: Vec<IdentifiedTransaction>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>> {
        Box::pin(self.verify_and_submit(transactions))
    }

    fn wait_for(&self, id: TxId, timeout: Duration) -> BoxFuture<'_, TransactionStatus> {
        Box::pin(self.intake.transactions.wait_for(id, timeout))
    }

    fn preview(&self, transaction: Untrusted<SignedTransaction>) -> Result<Preview, Refusal> {
        let verified = transaction.verify(&self.id.chain_id)?;
        let no_state = || Refusal::NotReady(NO_STATE.into());
        let (state, time) = state_for_programs(&self.chain.tip()).ok_or_else(no_state)?;
        Ok(state.preview(&verified, time)?)
    }

    fn approve_upgrade(&self, approval: Untrusted<SignedTransaction>) -> Result<(), Refusal> {
        let state = self.chain.newest_state();
        let state = state.ok_or_else(|| Refusal::NotReady(NO_STATE.into()))?;
        self.intake.upgrades.add(approval, &state)
    }

    fn pending_ids(&self) -> Vec<TxId> {
        self.intake.transactions.pending()
    }

    fn pending_transactions(&self, ids: Vec<TxId>) -> BoxFuture<'_, Vec<SignedTransaction>> {
        Box::pin(async move {
            let found = self.replica.transactions(ids, false).await;
            found
                .iter()
                .map(|pending| pending.signed().clone())
                .collect()
        })
    }

    fn pictured(&self, height: Height, after: TxId) -> Vec<VerifiedTransaction> {
        self.intake.pictured.of_picture(height, after)
    }
}

impl Services {
    async fn verify_and_submit(
        &self,
        transactions: Vec<IdentifiedTransaction>,
    ) -> Vec<TransactionStatus> {
        let sent = transactions
            .iter()
            .map(|t| (t.id(), t.claim().transaction.last_valid));
        let sent: Vec<(TxId, Height)> = sent.collect();
        let refused = |(id, last_valid), why| {
            self.intake
                .transactions
                .status_of_refused(&id, last_valid, why)
        };
        let verdicts = match self.verify(transactions).await {
            Ok(verdicts) => verdicts,
            Err(why) => {
                return sent
                    .into_iter()
                    .map(|one| refused(one, why.clone()))
                    .collect();
            }
        };
        let valid: Vec<VerifiedTransaction> = verdicts.iter().flatten().cloned().collect();
        self.prefetch(&valid).await;
        let answers = self.replica.submit(valid.clone()).await;
        let accepted = valid
            .into_iter()
            .zip(&answers)
            .filter_map(|(t, answer)| answer.is_ok().then_some(t));
        let stored = self.store_accepted(accepted.collect()).await;
        let mut answers = answers.into_iter();
        let mut outcome = |verdict: Result<VerifiedTransaction, _>| {
            verdict.map_err(Refusal::Invalid)?;
            answers.next().ok_or_else(stopping)??;
            stored.clone()
        };
        let status = |(one, verdict)| match outcome(verdict) {
            Ok(()) => TransactionStatus::Pending,
            Err(why) => refused(one, why),
        };
        sent.into_iter().zip(verdicts).map(status).collect()
    }

    /// Verifies the signatures. Fails if this node accepts no transactions at the moment.
    async fn verify(&self, transactions: Vec<IdentifiedTransaction>) -> Result<Verdicts, Refusal> {
        let verdicts = self.intake.verifier.verify(transactions).await;
        if !self.replica.is_running() {
            return Err(Refusal::NotReady(NO_STATE.into()));
        }
        match self.monitor.alarms.needs_upgrade() {
            Some(why) => Err(Refusal::NotReady(why)),
            None => verdicts.ok_or_else(stopping),
        }
    }

    /// Reads what the transactions name from disk, so that the replica need not wait for it.
    async fn prefetch(&self, transactions: &[VerifiedTransaction]) {
        let state = self.chain.newest_state();
        if let Some(state) = state.filter(|state| state.tree().is_cold()) {
            let transactions = transactions.to_vec();
            let read = move || state.prefetch(transactions.iter().map(|verified| &**verified));
            // This fails only if the node is stopping.
            let _ = tasks::spawn_blocking(read).await;
        }
    }

    /// Writes accepted transactions to disk, so that they survive a restart.
    async fn store_accepted(&self, accepted: Vec<VerifiedTransaction>) -> Result<(), Refusal> {
        if accepted.is_empty() {
            return Ok(());
        }
        let tracker = Arc::clone(&self.intake.transactions);
        let height = self.chain.latest();
        let stored = tasks::spawn_blocking(move || tracker.store(height, &accepted)).await;
        let stored = stored.unwrap_or_else(|_| Err("the node is stopping".into()));
        stored.map_err(Refusal::NotStored)
    }
}

fn stopping() -> Refusal {
    Refusal::NotReady("it is stopping".into())
}
