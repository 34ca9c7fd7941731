//! The replica's thread: processes one request after another, and applies its effects in order.
//!
//! This is a thread and not an async task because it waits for the disk: a vote must not be sent before the log is durable.

mod commit;
mod effects;
mod queue;

pub use effects::EffectHandler;

use crate::{
    replica::{ConsensusError, Effect, Input, Replica},
    runtime::{
        services::replica_handle::{ReplicaRequest, WAITING_MAX},
        storage::journal::DiskJournal,
        threads::clock::now,
    },
};
use node_network::{NetworkInput, OWN_DELAY_MAX};
use queue::{RequestQueue, Submission};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

/// How often the thread checks whether to stop, and publishes what prevents this node or the chain from working.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Votes wait while this many transactions enter the mempool, which takes about 10 ms.
const SUBMITTED_TOGETHER_MAX: usize = 8192;
/// After a slow sync, transactions go before votes for this fraction of its time.
const CATCH_UP_DIVISOR: u32 = 8;

/// The replica with its journal, its requests and the handler of its effects.
pub struct ReplicaThread {
    replica: Replica,
    journal: DiskJournal,
    requests: RequestQueue,
    effects: EffectHandler,
    /// When to publish obstacles next.
    next_check: Instant,
    /// Set to true when the thread is to stop. A request would not work, since the queue may be full.
    stop: Arc<AtomicBool>,
}

impl ReplicaThread {
    pub fn new(
        replica: Replica,
        mut journal: DiskJournal,
        requests: Receiver<ReplicaRequest>,
        effects: EffectHandler,
        stop: Arc<AtomicBool>,
    ) -> Self {
        journal.measure(&effects.services.monitor.instruments);
        journal.overlap_commits();
        Self {
            replica,
            journal,
            requests: RequestQueue::new(requests, WAITING_MAX),
            effects,
            next_check: Instant::now(),
            stop,
        }
    }

    /// Runs until it is told to stop. `first` are the effects of the replica's start.
    ///
    /// # Errors
    /// [`ConsensusError`] if the disk has failed.
    pub fn run(mut self, first: Vec<Effect>) -> Result<(), ConsensusError> {
        self.apply(first)?;
        self.update_pace()?;
        while !self.stop.load(Ordering::Acquire) {
            self.catch_up_after_sync()?;
            // A timer that these steps set waits for the next turn, so that requests get theirs.
            let turn = Instant::now();
            while let Some(timer) = self.effects.timers.next_due(turn) {
                self.step(Input::Timer(timer))?;
                self.catch_up_after_sync()?;
            }
            self.update_pace()?;
            let now = Instant::now();
            self.publish_obstacles(now);
            self.effects.repeat_divergence(now);
            let due = self.effects.timers.first();
            let wait = due.map_or(POLL_INTERVAL, |at| {
                at.saturating_duration_since(now).min(POLL_INTERVAL)
            });
            match self.requests.next(wait) {
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Ok(request) => self.handle(request)?,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        Ok(())
    }

    /// Handles the transactions that have arrived during a slow sync. Otherwise they would also wait
    /// for the syncs of the votes that have arrived, and miss a block.
    fn catch_up_after_sync(&mut self) -> Result<(), ConsensusError> {
        let Some(waited) = self.journal.take_slow_sync() else {
            return Ok(());
        };
        let until = Instant::now() + waited / CATCH_UP_DIVISOR;
        while Instant::now() < until
            && let Some(request) = self.requests.next_other()
        {
            self.handle(request)?;
        }
        Ok(())
    }

    /// Tells the replica what the links allow, if that has changed.
    fn update_pace(&mut self) -> Result<(), ConsensusError> {
        match self.effects.services.peers.driver.take_pace() {
            Some(pace) => self.step(Input::Pace(pace)),
            None => Ok(()),
        }
    }

    /// Publishes why this node does not vote, and what the current height waits for if no block has become final for a long time.
    fn publish_obstacles(&mut self, now: Instant) {
        if now < self.next_check {
            return;
        }
        self.next_check = now + POLL_INTERVAL;
        let stalled = self.effects.services.chain.stalled().is_some();
        let waiting = stalled.then(|| self.replica.waiting_for()).flatten();
        let handle = &self.effects.services.replica;
        handle.set_waiting_for(waiting);
        handle.set_not_voting(self.replica.why_not_voting());
    }

    fn handle(&mut self, request: ReplicaRequest) -> Result<(), ConsensusError> {
        match request {
            ReplicaRequest::Input(input) => self.step(input),
            ReplicaRequest::Fetched(answer) => {
                let driver = &self.effects.services.peers.driver;
                let inputs = driver.step_for_replica([answer]);
                inputs.into_iter().try_for_each(|input| self.step(input))
            }
            ReplicaRequest::FromPeer {
                input,
                report_accepted,
                permit,
            } => {
                let before = self.replica.mempool().accepted_total();
                let done = self.step(input);
                if let Some(report) = report_accepted {
                    // Fewer than before if the new transactions have displaced others.
                    let total = self.replica.mempool().accepted_total();
                    let accepted = total.saturating_sub(before);
                    report(usize::try_from(accepted).unwrap_or(usize::MAX));
                }
                if permit.arrived_at.elapsed() > OWN_DELAY_MAX {
                    let driver = &self.effects.services.peers.driver;
                    driver.step(NetworkInput::Overloaded);
                }
                drop(permit);
                done
            }
            ReplicaRequest::Submit {
                transactions,
                answer,
            } => self.submit((transactions, answer)),
            ReplicaRequest::Bodies { ids, answer, .. } => {
                let found = ids.iter();
                let found = found.filter_map(|id| self.replica.transaction(id).cloned());
                // The task that asked may have ended.
                let _ = answer.send(found.collect());
                Ok(())
            }
            ReplicaRequest::Proposal {
                height,
                round,
                block,
                answer,
            } => {
                let _ = answer.send(self.replica.proposal(height, round, &block));
                Ok(())
            }
            ReplicaRequest::NextNonce { address, answer } => {
                match self.replica.next_nonce(&address) {
                    Ok(nonce) => {
                        let _ = answer.try_send(nonce);
                    }
                    Err(error) => tracing::error!(%error, "cannot read an account"),
                }
                Ok(())
            }
            ReplicaRequest::CorruptBalance(account) => {
                self.replica.corrupt_balance(account);
                Ok(())
            }
            ReplicaRequest::Wake => Ok(()),
        }
    }

    /// Submits together what all waiting clients have sent. Otherwise the first would begin a block,
    /// and a validator that needs no votes of others would commit it alone.
    fn submit(&mut self, first: Submission) -> Result<(), ConsensusError> {
        let (mut all, mut clients, mut next) = (Vec::new(), Vec::new(), Some(first));
        while let Some((transactions, answer)) = next.take() {
            clients.push((transactions.len(), answer));
            all.extend(transactions);
            if all.len() < SUBMITTED_TOGETHER_MAX {
                next = self.requests.next_submission();
            }
        }
        let (answers, effects) = self.replica.submit(all, now(), &mut self.journal)?;
        // Record the accepted transactions as pending before their client gets the answer.
        self.apply(effects)?;
        let mut answers = answers.into_iter();
        for (count, answer) in clients {
            let _ = answer.send(answers.by_ref().take(count).collect());
        }
        Ok(())
    }

    fn step(&mut self, input: Input) -> Result<(), ConsensusError> {
        let effects = self.replica.step(input, now(), &mut self.journal)?;
        self.apply(effects)
    }

    fn apply(&mut self, effects: Vec<Effect>) -> Result<(), ConsensusError> {
        self.journal.finish_commit()?;
        let handle = self.effects.services.replica.clone();
        // Set the round before a new height is published. Otherwise votes for its first round would be compared with a later round of the
        // last height.
        handle.set_round(self.replica.round());
        for effect in effects {
            self.effects.apply(effect);
        }
        self.effects.send_messages();
        handle.set_mempool_counts(self.replica.mempool());
        handle.set_voting(self.replica.is_voting());
        Ok(())
    }
}
