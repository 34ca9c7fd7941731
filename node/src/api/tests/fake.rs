//! A fake node with one validator, which makes a block whenever a test asks for one.

use crate::handle::{
    Backend, BlockName, BoxFuture, Event, HistoryPage, Inclusion, Position, ReadError, Refusal,
    Snapshot, Status, SyncProgress, TransactionStatus,
};
use api_types::BlockEvent;
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    genesis::Genesis,
    hash::{Address, Hash, StateRoot, TxId, ValidatorSetHash},
    keys::SecretKey,
    state::{Execution, Outcome, Preview, State, StateView, entries::Key, subjects},
    test_chain::{self, committed_block, key},
    transaction::{Operation, SignedTransaction, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce, Round, TimestampMs},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use std::{
    collections::BTreeMap,
    slice,
    sync::{Mutex, MutexGuard},
    time::Duration,
};
use tokio::sync::{broadcast, watch};

/// How many recent states the node keeps.
pub const STATES_KEPT: u64 = 8;

pub struct FakeNode {
    pub genesis: Genesis,
    pub validator: SecretKey,
    pub alice: SecretKey,
    inner: Mutex<Inner>,
    pub events: broadcast::Sender<Event>,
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
    pending: Vec<VerifiedTransaction>,
    done: BTreeMap<TxId, Inclusion>,
    snapshots: Vec<Snapshot>,
    /// If set, every transaction is refused with this.
    pub refuse: Option<Refusal>,
    pub sync: Option<SyncProgress>,
    /// The first block that the node has.
    pub earliest: Height,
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
        let (validator, alice) = (key(1), key(2));
        let accounts = vec![test_chain::alice(&alice, 1_000_000)];
        let genesis = Genesis {
            time: TimestampMs(1_000),
            ..test_chain::genesis("made-up", slice::from_ref(&validator), accounts)
        };
        let inner = Inner {
            states: vec![State::genesis(&genesis).unwrap()],
            blocks: vec![],
            pending: vec![],
            done: BTreeMap::new(),
            snapshots: vec![],
            refuse: None,
            sync: None,
            earliest: Height(1),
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
        let transaction = Transaction {
            chain: self.genesis.chain_id(),
            sender: key.public_key(),
            nonce: Nonce(nonce),
            last_valid: Height(1_000),
            operations,
        };
        transaction.sign(key)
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
        inner.states.push(executed.state);
        drop(inner);
        self.blocks_made.send_modify(|made| *made += 1);
        let header = &committed.block.header;
        let ids = executed.outcomes.iter().map(|(id, _)| *id).collect();
        let event = BlockEvent::new(header, header.round, ids);
        let _ = self.events.send(Event::Block(event));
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

impl Backend for FakeNode {
    fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    fn status(&self) -> Status {
        let inner = self.inner();
        let head = inner.blocks.last();
        Status {
            name: "node0".into(),
            public_key: self.validator.public_key(),
            chain_id: self.genesis.chain_id(),
            validator: true,
            voting: true,
            height: inner.head().height(),
            earliest_block: Some(inner.earliest),
            backfill: None,
            version: "0".into(),
            chain_name: self.genesis.chain_name.clone(),
            block_hash: head.map(|committed| committed.block.header.hash()),
            block_time: head.map(|committed| committed.block.header.time),
            state_root: Some(inner.head().root()),
            last_block_transactions: head.map_or(0, |b| b.block.transactions.len() as u64),
            peers: 3,
            p2p: vec!["/ip4/127.0.0.1/tcp/26000".into()],
            mempool: inner.pending.len() as u64,
            snapshot: inner.snapshots.first().cloned(),
            sync: inner.sync.clone(),
            fetched: None,
            alarm: None,
            origin: None,
            disputed: None,
            round: Round(0),
            stands_still_seconds: None,
            problems: Vec::new(),
            votes_included: None,
            ready: inner.sync.is_none(),
            spaces: vec![],
        }
    }

    fn head(&self) -> Option<CertifiedHeader> {
        let inner = self.inner();
        let CommittedBlock {
            block, certificate, ..
        } = inner.blocks.last()?;
        Some(CertifiedHeader {
            header: block.header.clone(),
            certificate: certificate.clone(),
        })
    }

    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        let inner = self.inner();
        let latest = inner.head().height();
        let asked = height.unwrap_or(latest);
        let earliest = Height((latest.0 + 1).saturating_sub(STATES_KEPT));
        if asked > latest {
            return Err(ReadError::Future { asked, latest });
        }
        if asked < earliest {
            return Err(ReadError::StateGone { earliest });
        }
        Ok(inner.states[usize::try_from(asked.0).unwrap()]
            .clone()
            .into())
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        let inner = self.inner();
        let account = inner.head().account(address).unwrap_or_default();
        let pending = inner.pending.iter().filter(|t| t.sender() == *address);
        Nonce(account.nonce.0 + pending.count() as u64)
    }

    fn block(&self, name: &BlockName) -> Result<CommittedBlock, ReadError> {
        let inner = self.inner();
        let latest = inner.head().height();
        let found = match name {
            BlockName::Latest => inner.blocks.last(),
            BlockName::Height(asked) if *asked > latest => {
                let asked = *asked;
                return Err(ReadError::Future { asked, latest });
            }
            BlockName::Height(asked) if *asked < inner.earliest && asked.0 > 0 => {
                let earliest = inner.earliest;
                return Err(ReadError::Pruned { earliest });
            }
            BlockName::Height(height) => inner
                .blocks
                .iter()
                .find(|b| b.block.header.height == *height),
            BlockName::Hash(prefix) => inner
                .blocks
                .iter()
                .find(|b| b.block.header.hash().to_string().starts_with(prefix)),
        };
        found
            .cloned()
            .ok_or_else(|| ReadError::Unknown(format!("the block {name:?}")))
    }

    fn history(
        &self,
        subject: &Key,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError> {
        let inner = self.inner();
        let mut positions = Vec::new();
        for committed in &inner.blocks {
            let block = &committed.block;
            let transactions = block.transactions.iter().zip(&committed.outcomes);
            for (index, (signed, outcome)) in (0..).zip(transactions) {
                if subjects(&signed.transaction, outcome).contains(subject) {
                    let height = block.header.height;
                    positions.push(Position { height, index });
                }
            }
        }
        positions.retain(|at| before.is_none_or(|before| *at < before));
        positions.reverse();
        let has_more = positions.len() > limit;
        positions.truncate(limit);
        Ok(HistoryPage {
            next: positions.last().copied().filter(|_| has_more),
            positions,
            from: inner.earliest,
            to: inner.head().height(),
        })
    }

    fn preview(&self, transaction: Untrusted<SignedTransaction>) -> Result<Preview, Refusal> {
        let verified = transaction.verify(&self.genesis.chain_id())?;
        Ok(self.inner().head().preview(&verified, Default::default())?)
    }

    fn snapshot_header(&self) -> Option<CertifiedHeader> {
        self.inner().snapshot_header.clone()
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        let inner = self.inner();
        let mut sets = inner.states.iter().map(|s| s.validators().current.clone());
        sets.find(|set| set.hash() == *hash)
    }

    fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        let inner = self.inner();
        let pending = inner.pending.iter().map(VerifiedTransaction::id);
        let mut known = inner.done.keys().copied().chain(pending);
        if prefix == "aaaaaaaa" {
            return Err(ReadError::Ambiguous(prefix.into()));
        }
        known
            .find(|id| id.to_string().starts_with(prefix))
            .ok_or_else(|| ReadError::Unknown(format!("the transaction {prefix}")))
    }

    fn transaction(&self, id: &TxId) -> TransactionStatus {
        self.inner().status_of(id)
    }

    fn pending_ids(&self) -> Vec<TxId> {
        let inner = self.inner();
        let newest_first = inner.pending.iter().rev();
        newest_first.map(VerifiedTransaction::id).collect()
    }

    fn pending_transactions(&self, ids: Vec<TxId>) -> BoxFuture<'_, Vec<SignedTransaction>> {
        if self.inner().commits_meanwhile {
            self.commit();
        }
        let inner = self.inner();
        let found = inner.pending.iter().filter(|t| ids.contains(&t.id()));
        let found = found.map(|t| t.signed().clone()).collect();
        Box::pin(std::future::ready(found))
    }

    fn snapshots(&self) -> Vec<Snapshot> {
        self.inner().snapshots.clone()
    }

    fn manifest(&self, _: Height) -> Result<Vec<u8>, ReadError> {
        Ok(vec![0xca, 0xfe])
    }

    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError> {
        match id {
            Hash([7, ..]) => Ok(vec![1, 2, 3]),
            _ => Err(ReadError::Unknown(format!("chunk {id} at height {height}"))),
        }
    }

    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>> {
        let mut inner = self.inner();
        let head = inner.head();
        let totals = head.tree().totals();
        let info = Snapshot {
            height: head.height(),
            root: head.root(),
            manifest: Hash([7; 32]),
            entries: totals.entries,
            chunks: 1,
            bytes: totals.bytes,
            new_bytes: totals.bytes,
        };
        if inner.snapshots_hang {
            return Box::pin(std::future::pending());
        }
        inner.snapshots.insert(0, info.clone());
        Box::pin(std::future::ready(Ok(info)))
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        self.state(Some(height)).map(|state| state.root())
    }

    fn subscribe(&self) -> broadcast::Receiver<Event> {
        self.events.subscribe()
    }

    fn metrics(&self) -> String {
        "tintype_height 0\n".into()
    }

    fn submit(
        &self,
        transactions: Vec<Untrusted<SignedTransaction>>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>> {
        self.inner().submissions += 1;
        let mut paused = self.answers_paused.subscribe();
        Box::pin(async move {
            let _ = paused.wait_for(|paused| !paused).await;
            let mut inner = self.inner();
            transactions
                .into_iter()
                .map(|claim| {
                    let id = claim.claim().id();
                    let refused = inner.submit(&self.genesis, claim).err();
                    match inner.status_of(&id) {
                        TransactionStatus::Unknown => refused.map(TransactionStatus::Dropped),
                        status => Some(status),
                    }
                    .unwrap_or(TransactionStatus::Unknown)
                })
                .collect()
        })
    }

    fn wait_for(&self, id: TxId, timeout: Duration) -> BoxFuture<'_, TransactionStatus> {
        Box::pin(async move {
            use TransactionStatus::{Pending, Unknown};
            let settled = || !matches!(self.transaction(&id), Pending | Unknown);
            let mut made = self.blocks_made.subscribe();
            let is_settled = made.wait_for(|_| settled());
            self.waits.send_modify(|waits| *waits += 1);
            let _ = tokio::time::timeout(timeout, is_settled).await;
            self.transaction(&id)
        })
    }
}

/// An outcome without details, to test the codes.
pub const fn outcome(code: ledger::state::Code) -> Outcome {
    Outcome { code, found: 0 }
}
