//! The API of a node that follows only some spaces.

use super::Spaces;
use crate::{
    handle::{
        Absence, Backend, BlockName, BoxFuture, Event, Outages, ReadError, Refusal, Snapshot,
        Status, TransactionStatus,
    },
    runtime::{health::Health, sync::SyncContext},
};
use ::snapshot::{chunk::ChunkId, manifest::Manifest};
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    genesis::Genesis,
    hash::{Address, Hash, StateRoot, TxId, ValidatorSetHash},
    light::LightBlock,
    state::{StateView, entries::Account},
    transaction::SignedTransaction,
    units::{Height, Nonce, Round},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::broadcast;

pub struct SpacesNode {
    pub spaces: Arc<Spaces>,
    pub context: Arc<SyncContext>,
    pub health: Arc<Health>,
    pub events: broadcast::Sender<Event>,
}

impl Backend for SpacesNode {
    fn genesis(&self) -> &Genesis {
        &self.context.id.genesis
    }

    fn status(&self) -> Status {
        let SyncContext {
            id,
            network,
            status,
            ..
        } = &*self.context;
        let newest = self.spaces.newest().map(|snapshot| snapshot.manifest);
        let newest = newest.as_deref();
        let peers = network.peers().len();
        let listening = network.listening();
        Status {
            name: id.name.clone(),
            public_key: id.public_key,
            version: env!("CARGO_PKG_VERSION").into(),
            chain_id: id.chain_id,
            chain_name: id.genesis.chain_name.clone(),
            validator: false,
            voting: false,
            height: newest.map(Manifest::height).unwrap_or_default(),
            earliest_block: None,
            backfill: None,
            block_hash: newest.map(Manifest::block),
            block_time: newest.map(|manifest| manifest.header().time),
            state_root: newest.map(Manifest::root),
            last_block_transactions: 0,
            peers: peers as u64,
            p2p: listening.iter().map(ToString::to_string).collect(),
            mempool: 0,
            snapshot: None,
            origin: None,
            sync: status.snapshot_progress(),
            // This node fetches each snapshot, so there is always a last one.
            fetched: None,
            alarm: None,
            disputed: None,
            round: Round::default(),
            stands_still_seconds: None,
            problems: self.health.problems(),
            votes_included: None,
            ready: newest.is_some()
                && peers > 0
                && self.context.diagnostics.went_back().is_none()
                && !self.spaces.last_fetch_failed()
                && self.health.alarms.needs_upgrade().is_none(),
            spaces: self.spaces.names().to_vec(),
        }
    }

    fn why_abandoned(&self) -> Option<String> {
        let proof = self.context.diagnostics.went_back();
        proof.map(|proof| proof.to_string())
    }

    fn head(&self) -> Option<CertifiedHeader> {
        let newest = self.spaces.newest()?;
        Some(newest.manifest.certified())
    }

    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        self.spaces.view(height)
    }

    fn keep_for_reader(&self, height: Height) {
        self.spaces.keep_for_reader(height, Instant::now());
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        let state = self.state(None).ok();
        let account = state.and_then(|s| s.entry::<Account>(address).ok()?);
        account.map(|account| account.nonce).unwrap_or_default()
    }

    fn block(&self, _: &BlockName) -> Result<CommittedBlock, ReadError> {
        Err(ReadError::FollowsSpaces)
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.context.chain.validator_set(hash)
    }

    fn light_block(&self, name: &BlockName) -> Result<LightBlock, ReadError> {
        match name {
            BlockName::Latest => self.spaces.light_block(None),
            BlockName::Height(height) => self.spaces.light_block(Some(*height)),
            BlockName::Hash(_) => Err(ReadError::FollowsSpaces),
        }
    }

    fn transaction_id(&self, _: &str) -> Result<TxId, ReadError> {
        Err(ReadError::FollowsSpaces)
    }

    fn transaction(&self, _: &TxId) -> TransactionStatus {
        TransactionStatus::Unknown
    }

    fn snapshots(&self) -> Vec<Snapshot> {
        self.context.snapshots.list()
    }

    fn manifest(&self, height: Height) -> Result<Vec<u8>, ReadError> {
        self.context.snapshots.manifest_at(height)
    }

    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError> {
        self.context.snapshots.chunk_at(height, ChunkId(id))
    }

    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>> {
        Box::pin(async { Err(ReadError::FollowsSpaces) })
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        Ok(self.spaces.view(Some(height))?.root())
    }

    fn subscribe(&self) -> broadcast::Receiver<Event> {
        self.events.subscribe()
    }

    fn absence(&self) -> Absence {
        self.health.absence.absence()
    }

    fn outages(&self) -> Outages {
        self.health.absence.outages()
    }

    fn metrics(&self) -> String {
        let protocol = self.head().map_or(0, |head| head.header.protocol_version);
        let supported = ledger::protocol::NEWEST;
        self.health.metrics(&self.status(), protocol, supported)
    }

    fn submit(
        &self,
        transactions: Vec<Untrusted<SignedTransaction>>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>> {
        let refused = TransactionStatus::Dropped(Refusal::FollowsSpaces);
        Box::pin(async move { vec![refused; transactions.len()] })
    }

    fn wait_for(&self, id: TxId, _: Duration) -> BoxFuture<'_, TransactionStatus> {
        // This node never gets blocks, so there is nothing to wait for.
        Box::pin(async move { self.transaction(&id) })
    }
}
