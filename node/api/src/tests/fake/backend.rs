//! What the fake node answers.

use super::{FakeNode, STATES_KEPT};
use crate::handle::{
    Backend, BlockName, BoxFuture, ChainReader, ChartSample, Event, HistoryPage, NodeView, Outages,
    Position, ReadError, Refusal, Snapshot, SnapshotList, StateReader, Status, Submitter,
    TransactionStatus, Upgrade, light_block_of,
};
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    envelope::Attestation,
    genesis::Genesis,
    hash::{Address, Hash, StateRoot, TxId, ValidatorSetHash},
    keys::PublicKey,
    light::LightBlock,
    state::{FailedOperation, Preview, State, StateView, entries::Key, subjects},
    state::{
        key_order::{KeyRange, SortedKeys},
        tree::Subtree,
    },
    transaction::{IdentifiedTransaction, SignedTransaction, VerifiedTransaction},
    units::{Height, Nonce, Round, TimestampMs},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use node_folder::past::Past;
use std::{sync::Arc, time::Duration};
use tokio::sync::broadcast;

impl Backend for FakeNode {
    fn with_view(&self, read: &mut dyn FnMut(&dyn NodeView)) {
        read(self);
        let mut inner = self.inner();
        inner.pruned_views = inner.pruned_views.saturating_sub(1);
    }

    fn past(&self) -> Option<&Past> {
        None
    }

    fn failed_operation(&self, _: Position) -> Option<FailedOperation> {
        None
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

    fn submitter(&self) -> Result<&dyn Submitter, Refusal> {
        Ok(self)
    }

    fn is_private(&self) -> bool {
        self.genesis().members.is_some()
    }

    fn is_member(&self, key: &PublicKey) -> bool {
        self.inner().members.contains(key)
    }

    fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    fn is_connected(&self, _: &PublicKey) -> Option<bool> {
        None
    }

    fn last_vote_age(&self, _: &PublicKey) -> Option<Duration> {
        None
    }

    fn attestations(&self, _: Height) -> Vec<Attestation> {
        Vec::new()
    }

    fn why_abandoned(&self) -> Option<String> {
        None
    }

    fn charts(&self) -> Vec<ChartSample> {
        Vec::new()
    }

    fn outages(&self) -> Outages {
        Outages::default()
    }

    fn subscribe(&self) -> broadcast::Receiver<Arc<Event>> {
        self.events.subscribe()
    }
}

impl NodeView for FakeNode {
    fn backend(&self) -> &dyn Backend {
        self
    }

    fn is_outdated(&self) -> bool {
        self.inner().pruned_views > 0
    }

    fn chain(&self) -> Result<&dyn ChainReader, ReadError> {
        Ok(self)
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
            problem_details: Vec::new(),
            votes_included: None,
            ready: inner.sync.is_none(),
            spaces: vec![],
            absence: api_types::Absence::default(),
            clock: None,
            last_block_sent_transactions: None,
            private: self.is_private(),
            signer: None,
            remedies: Vec::new(),
            notices: Vec::new(),
            faults: None,
        }
    }

    fn peers(&self) -> api_types::Peers {
        api_types::Peers::default()
    }

    fn nodes(&self) -> api_types::Nodes {
        api_types::Nodes::default()
    }

    fn metrics(&self) -> String {
        "tintype_height 0\n".into()
    }
}

impl StateReader for FakeNode {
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

    fn light_block(&self, name: &BlockName) -> Result<LightBlock, ReadError> {
        light_block_of(self, name)
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        let inner = self.inner();
        let mut sets = inner.states.iter().map(|s| s.validators().current.clone());
        sets.find(|set| set.hash() == *hash)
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

    fn keep_for_reader(&self, _: Height) {}

    fn disputed(&self, _: Height) -> Option<StateView> {
        None
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        self.state(Some(height)).map(|state| state.root())
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        let inner = self.inner();
        let account = inner.head().account(address).unwrap_or_default();
        let pending = inner.pending.iter().filter(|t| t.sender() == *address);
        Nonce(account.nonce.0 + pending.count() as u64)
    }

    fn first_keys(
        &self,
        space: &str,
        records: Option<Subtree>,
        range: &KeyRange,
        limit: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError> {
        let mut keys = SortedKeys::default();
        keys.update(space, records);
        Ok(keys.first(range, limit))
    }

    fn snapshots(&self) -> SnapshotList {
        SnapshotList {
            snapshots: self.inner().snapshots.clone(),
            failed: None,
        }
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
}

impl ChainReader for FakeNode {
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

    fn searched_from(&self) -> Result<Height, ReadError> {
        let earliest = self.inner().earliest;
        if self.is_outdated() {
            return Err(ReadError::Pruned { earliest });
        }
        Ok(earliest)
    }

    fn snapshot_header(&self) -> Option<CertifiedHeader> {
        self.inner().snapshot_header.clone()
    }

    fn kept_header(&self, _: Height) -> Result<Option<LightBlock>, ReadError> {
        Ok(None)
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

    fn movements(
        &self,
        header: &ledger::block::Header,
    ) -> Option<ledger::movement::BlockMovements> {
        self.inner().movements.get(&header.height).cloned()
    }

    fn heights_with_movements(&self) -> ledger::heights::Heights {
        Vec::from_iter(self.inner().movements.keys().map(|at| *at..=*at))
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

    fn state_for_programs(&self) -> Result<(State, TimestampMs), ReadError> {
        Err(ReadError::FollowsSpaces)
    }

    fn upgrade(&self) -> Result<Upgrade, ReadError> {
        Err(ReadError::FollowsSpaces)
    }
}

impl Submitter for FakeNode {
    fn submit(
        &self,
        transactions: Vec<IdentifiedTransaction>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>> {
        self.inner().submissions += 1;
        let mut paused = self.answers_paused.subscribe();
        Box::pin(async move {
            let _ = paused.wait_for(|paused| !paused).await;
            let mut inner = self.inner();
            transactions
                .into_iter()
                .map(|claim| {
                    let id = claim.id();
                    let claim = Untrusted::new(claim.claim().clone());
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

    fn preview(&self, transaction: Untrusted<SignedTransaction>) -> Result<Preview, Refusal> {
        let verified = transaction.verify(&self.genesis.chain_id())?;
        Ok(self.inner().head().preview(&verified, Default::default())?)
    }

    fn approve_upgrade(&self, _: Untrusted<SignedTransaction>) -> Result<(), Refusal> {
        Err(Refusal::FollowsSpaces)
    }

    fn pending_ids(&self) -> Vec<TxId> {
        let inner = self.inner();
        inner.pending.iter().map(VerifiedTransaction::id).collect()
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

    fn pictured(&self, _: Height, _: TxId) -> Vec<VerifiedTransaction> {
        Vec::new()
    }
}
