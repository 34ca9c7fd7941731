//! A fake node with one validator, which makes a block whenever a test asks for one.

mod backend;

use crate::handle::{Event, Inclusion, Refusal, Snapshot, SyncProgress, TransactionStatus};
use api_types::BlockEvent;
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    genesis::Genesis,
    hash::TxId,
    keys::SecretKey,
    state::{Execution, Outcome, State},
    test_chain::{self, committed_block, key},
    transaction::{Operation, SignedTransaction, VerifiedTransaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
};
use std::{
    collections::BTreeMap,
    slice,
    sync::{Arc, Mutex, MutexGuard},
};
use tokio::sync::{broadcast, watch};

pub const STATES_KEPT: u64 = 8;

pub struct FakeNode {
    pub genesis: Genesis,
    pub validator: SecretKey,
    pub alice: SecretKey,
    inner: Mutex<Inner>,
    pub events: broadcast::Sender<Arc<Event>>,
    /// Number of clients that started to wait for a transaction.
    waits: watch::Sender<u64>,
    /// Number of blocks made. Waiting clients check their transaction when it changes.
    blocks_made: watch::Sender<u64>,
    /// While true, submissions are not answered.
    pub answers_paused: watch::Sender<bool>,
}

pub struct Inner {
    states: Vec<State>,
    blocks: Vec<CommittedBlock>,
    pub movements: BTreeMap<Height, ledger::movement::BlockMovements>,
    pending: Vec<VerifiedTransaction>,
    done: BTreeMap<TxId, Inclusion>,
    snapshots: Vec<Snapshot>,
    /// If set, every transaction is refused with this.
    pub refuse: Option<Refusal>,
    pub sync: Option<SyncProgress>,
    pub members: Vec<ledger::keys::PublicKey>,
    /// The first block that the node has.
    pub earliest: Height,
    /// How many of the next views lose blocks while they are read.
    pub pruned_views: usize,
    /// The certified header before that block.
    pub snapshot_header: Option<CertifiedHeader>,
    pub dropped: BTreeMap<TxId, Refusal>,
    /// Number of submissions received, answered or not.
    pub submissions: u64,
    /// If true, snapshots never finish.
    pub snapshots_hang: bool,
    /// If true, a block is committed right before the mempool answers.
    pub commits_meanwhile: bool,
}

impl FakeNode {
    pub fn new() -> Self {
        let validator = key(1);
        let alice = key(2);
        let accounts = vec![test_chain::alice(&alice, 1_000_000)];
        let genesis = Genesis {
            time: TimestampMs(1_000),
            ..test_chain::genesis("made-up", slice::from_ref(&validator), accounts)
        };
        let inner = Inner {
            states: vec![State::genesis(&genesis).unwrap()],
            blocks: vec![],
            movements: BTreeMap::new(),
            pending: vec![],
            done: BTreeMap::new(),
            snapshots: vec![],
            refuse: None,
            sync: None,
            members: Vec::new(),
            earliest: Height(1),
            pruned_views: 0,
            snapshot_header: None,
            dropped: BTreeMap::new(),
            submissions: 0,
            snapshots_hang: false,
            commits_meanwhile: false,
        };
        Self {
            genesis,
            validator,
            alice,
            inner: Mutex::new(inner),
            events: broadcast::channel(4).0,
            waits: watch::Sender::new(0),
            blocks_made: watch::Sender::new(0),
            answers_paused: watch::Sender::new(false),
        }
    }

    pub fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap()
    }

    /// Returns when a client waits for a transaction that is not in a block yet.
    pub async fn wait_for_waiting_client(&self) {
        let mut waits = self.waits.subscribe();
        let _ = waits.wait_for(|waits| *waits > 0).await;
    }

    /// A transaction signed by alice.
    pub fn sign(&self, nonce: u64, operations: Vec<Operation>) -> SignedTransaction {
        self.sign_with(&self.alice, nonce, operations)
    }

    pub fn sign_with(
        &self,
        key: &SecretKey,
        nonce: u64,
        operations: Vec<Operation>,
    ) -> SignedTransaction {
        test_chain::signed(self.genesis.chain_id(), key, nonce, 1_000, operations)
    }

    pub fn transfer(&self, nonce: u64, amount: u64) -> SignedTransaction {
        let to = self.validator.address();
        let amount = Amount(amount);
        self.sign(nonce, vec![Operation::Transfer { to, amount }])
    }

    /// Makes a block with these transactions.
    pub fn commit_transactions(&self, transactions: Vec<SignedTransaction>) -> CommittedBlock {
        let chain = self.genesis.chain_id();
        let verified = |t: SignedTransaction| Untrusted::new(t).verify(&chain).unwrap();
        self.inner()
            .pending
            .extend(transactions.into_iter().map(verified));
        self.commit()
    }

    /// Makes a block of the pending transactions.
    pub fn commit(&self) -> CommittedBlock {
        let mut inner = self.inner();
        let parent = inner.states.last().unwrap().clone();
        let transactions = std::mem::take(&mut inner.pending);
        let mut execution = Execution::new(&parent);
        for transaction in &transactions {
            execution.apply(transaction).unwrap();
        }
        let executed = execution.finish();
        let committed = committed_block(
            self.genesis.chain_id(),
            inner.blocks.last(),
            &executed,
            transactions.iter().map(|t| t.signed().clone()).collect(),
            slice::from_ref(&self.validator),
        );
        let header = &committed.block.header;
        for (index, (id, outcome)) in (0..).zip(&executed.outcomes) {
            let committed = Inclusion {
                height: header.height,
                block: header.hash(),
                state_root: header.state_root,
                index,
                outcome: *outcome,
            };
            inner.done.insert(*id, committed);
        }
        inner.blocks.push(committed.clone());
        inner.movements.insert(header.height, executed.movements);
        inner.states.push(executed.state);
        drop(inner);
        self.blocks_made.send_modify(|made| *made += 1);
        let header = &committed.block.header;
        let ids = executed.outcomes.iter().map(|(id, _)| *id).collect();
        let event = BlockEvent::new(header, header.round, ids);
        let _ = self.events.send(Arc::new(Event::Block(event)));
        committed
    }
}

impl Inner {
    fn head(&self) -> &State {
        self.states.last().unwrap()
    }

    fn submit(
        &mut self,
        genesis: &Genesis,
        claim: Untrusted<SignedTransaction>,
    ) -> Result<(), Refusal> {
        if let Some(refusal) = &self.refuse {
            return Err(refusal.clone());
        }
        let transaction = claim.verify(&genesis.chain_id())?;
        let head = self.head().clone();
        let mut execution = Execution::new(&head);
        for pending in &self.pending {
            execution.apply(pending).unwrap();
        }
        execution.apply(&transaction)?;
        self.pending.push(transaction);
        Ok(())
    }

    fn status_of(&self, id: &TxId) -> TransactionStatus {
        if let Some(committed) = self.done.get(id) {
            return TransactionStatus::Committed(*committed);
        }
        if let Some(refusal) = self.dropped.get(id) {
            return TransactionStatus::Dropped(refusal.clone());
        }
        if self.pending.iter().any(|t| t.id() == *id) {
            return TransactionStatus::Pending;
        }
        TransactionStatus::Unknown
    }
}

/// An outcome without details, to test the codes.
pub const fn outcome(code: ledger::state::Code) -> Outcome {
    Outcome { code, found: 0 }
}
