//! The API of a node that follows the whole chain. [`FullNode`] passes each question to the owner of the answer.

use super::{
    health::Health,
    monitoring::charts::Charts,
    sync::SyncContext,
    transactions::{TransactionTracker, pictured::PicturedBodies},
    upgrades::Upgrades,
    verifier::Verifier,
};
use crate::{
    handle::{
        Absence, Backend, Backfill, BlockName, BoxFuture, ChartSample, Event, FailedSnapshot,
        HistoryPage, Outages, Position, ReadError, Refusal, Snapshot, Status, TransactionStatus,
        Upgrade,
    },
    past::Past,
    replica::Answers,
};
use ::snapshot::chunk::ChunkId;
use ledger::{
    block::{CertifiedHeader, CommittedBlock, Header},
    genesis::Genesis,
    hash::{Address, Hash, StateRoot, TxId, ValidatorSetHash},
    hash_prefix::HashPrefix,
    keys::PublicKey,
    light::LightBlock,
    state::{
        FailedOperation, Preview, State, StateView,
        entries::{Account, Key},
    },
    transaction::{SignedTransaction, VerifiedTransaction},
    units::{Height, Nonce, TimestampMs},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use p2p::Peer;
use std::{sync::Arc, time::Duration};
use tokio::sync::broadcast;

/// The answer of a node that has no state yet.
const NO_STATE: &str = "it has no state yet: it is starting, or fetching a snapshot";

pub struct FullNode {
    pub context: Arc<SyncContext>,
    pub transactions: Arc<TransactionTracker>,
    pub health: Arc<Health>,
    pub events: broadcast::Sender<Event>,
    pub charts: Arc<Charts>,
    pub upgrades: Arc<Upgrades>,
    pub past: Option<Arc<Past>>,
    pub pictured: Arc<PicturedBodies>,
    /// Whether this node fetches the blocks from before its history.
    pub backfills: bool,
    pub verifier: Verifier,
}

impl FullNode {
    /// The error for a height above the latest one.
    fn ahead(&self, asked: Height, latest: Height) -> ReadError {
        match self.context.replica.is_running() {
            true => ReadError::Future { asked, latest },
            false => ReadError::NotReady(NO_STATE.into()),
        }
    }

    fn check_running(&self) -> Result<(), ReadError> {
        match self.context.replica.is_running() {
            true => Ok(()),
            false => Err(ReadError::NotReady(NO_STATE.into())),
        }
    }

    /// Verifies the signatures, adds valid transactions to the mempool, and stores the accepted ones on disk. Returns an answer for each
    /// transaction, in order.
    async fn verify_and_submit(&self, transactions: Vec<Untrusted<SignedTransaction>>) -> Answers {
        let count = transactions.len();
        let checked = self.verifier.verify(transactions).await;
        let not_ready = |why: &str| Refusal::NotReady(why.into());
        if !self.context.replica.is_running() {
            return vec![Err(not_ready(NO_STATE)); count];
        }
        if let Some(why) = self.health.alarms.needs_upgrade() {
            return vec![Err(not_ready(&why)); count];
        }
        let Some(checked) = checked else {
            return vec![Err(not_ready("it is stopping")); count];
        };
        let valid = checked.iter().filter_map(|c| c.as_ref().ok().cloned());
        let valid: Vec<VerifiedTransaction> = valid.collect();
        let answers = self.context.replica.submit(valid.clone()).await;
        let mut answers = self.store_accepted(valid, answers).await.into_iter();
        let mut answer = |checked: Result<VerifiedTransaction, _>| match checked {
            Ok(_) => answers
                .next()
                .unwrap_or_else(|| Err(not_ready("it is stopping"))),
            Err(why) => Err(Refusal::Invalid(why)),
        };
        checked.into_iter().map(&mut answer).collect()
    }

    /// Writes accepted transactions to disk, so that they survive a restart. Those that cannot be written are refused.
    async fn store_accepted(&self, offered: Vec<VerifiedTransaction>, answers: Answers) -> Answers {
        let accepted = offered.into_iter().zip(&answers);
        let accepted: Vec<_> = accepted
            .filter_map(|(t, a)| a.is_ok().then_some(t))
            .collect();
        if accepted.is_empty() {
            return answers;
        }
        let (tracker, height) = (Arc::clone(&self.transactions), self.context.chain.latest());
        let stored = tokio::task::spawn_blocking(move || tracker.store(height, &accepted)).await;
        let why = match stored {
            Ok(Ok(())) => return answers,
            Ok(Err(why)) => why,
            Err(_) => "the node is stopping".into(),
        };
        let refusal = Refusal::NotStored(why);
        let refuse = |answer: Result<TxId, Refusal>| answer.and(Err(refusal.clone()));
        answers.into_iter().map(refuse).collect()
    }
}

impl Backend for FullNode {
    fn genesis(&self) -> &Genesis {
        &self.context.id.genesis
    }

    fn status(&self) -> Status {
        let (chain, network) = (&self.context.chain, &self.context.network);
        let peers = network.peers().len();
        let listening = network.listening();
        let sync = self.context.progress();
        let stalled = chain.stalled();
        let validators = chain.next_validators();
        let newest = chain.newest_state();
        let head = chain.head().map(|head| head.header);
        let alarm = self.health.diverged();
        let earliest_block = chain.history_start();
        // Without peers, a node of a chain with several validators cannot know whether the chain has gone on.
        let cut_off = peers == 0 && validators.len() > 1;
        let ready = chain.has_committed()
            && sync.is_none()
            && !cut_off
            && stalled.is_none()
            && alarm.is_none()
            && self.context.diagnostics.went_back().is_none()
            && self.health.alarms.needs_upgrade().is_none();
        Status {
            name: self.context.id.name.clone(),
            public_key: self.context.id.public_key,
            version: env!("CARGO_PKG_VERSION").into(),
            chain_id: self.context.id.chain_id,
            chain_name: self.context.id.genesis.chain_name.clone(),
            validator: validators
                .get(&self.context.id.public_key.address())
                .is_some(),
            voting: self.context.replica.is_voting(),
            height: newest.as_ref().map(State::height).unwrap_or_default(),
            earliest_block,
            backfill: self.backfills.then(|| Backfill {
                earliest: earliest_block,
                target: self.genesis().base_height().next(),
            }),
            block_hash: head.as_ref().map(Header::hash),
            block_time: head.as_ref().map(|header| header.time),
            state_root: newest.as_ref().map(State::root),
            last_block_transactions: chain.last_block_transactions(),
            peers: peers as u64,
            p2p: listening.iter().map(ToString::to_string).collect(),
            mempool: self.context.replica.mempool_count() as u64,
            snapshot: self.context.snapshots.newest(),
            origin: self.context.status.origin(),
            sync,
            fetched: self.context.status.fetched(),
            alarm,
            disputed: chain.disputed().as_ref().map(State::height),
            round: self.context.replica.round(),
            stands_still_seconds: stalled.map(|since| since.as_secs()),
            problems: self.health.problems(),
            votes_included: self.health.votes_included(),
            ready,
            spaces: Vec::new(),
        }
    }

    fn is_connected(&self, node: &PublicKey) -> Option<bool> {
        let peer = Peer::from_public_key(node)?;
        Some(self.context.network.reaches(peer))
    }

    fn why_abandoned(&self) -> Option<String> {
        let proof = self.context.diagnostics.went_back();
        proof.map(|proof| proof.to_string())
    }

    fn head(&self) -> Option<CertifiedHeader> {
        self.context.chain.head()
    }

    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        self.check_running()?;
        let recent = self.context.chain.state(height);
        if let (Err(ReadError::StateGone { .. }), Some(height)) = (&recent, height)
            && let Some(state) = self.context.snapshots.state(height)
        {
            return Ok(state.into());
        }
        recent
    }

    fn keep_for_reader(&self, height: Height) {
        self.context.chain.keep_for_reader(height);
    }

    fn disputed(&self, height: Height) -> Option<StateView> {
        let state = self.context.chain.disputed();
        Some(state.filter(|state| state.height() == height)?.into())
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        self.context
            .replica
            .next_nonce(*address)
            .unwrap_or_else(|| {
                let state = self.state(None).ok();
                let account = state.and_then(|s| s.entry::<Account>(address).ok()?);
                account.map(|account| account.nonce).unwrap_or_default()
            })
    }

    fn block(&self, name: &BlockName) -> Result<CommittedBlock, ReadError> {
        let latest = self.context.chain.latest();
        let height = match name {
            BlockName::Latest => latest,
            BlockName::Height(height) => *height,
            BlockName::Hash(prefix) => self.context.chain.block_height(prefix)?,
        };
        if height > latest {
            return Err(self.ahead(height, latest));
        }
        if height == Height::GENESIS {
            return Err(ReadError::Unknown(
                "a block of height 0 (the genesis has none)".into(),
            ));
        }
        match self.context.chain.block(height) {
            Ok(Some(block)) => Ok(block),
            Ok(None) => {
                let earliest = self.context.chain.first_block().unwrap_or(latest.next());
                Err(ReadError::Pruned { earliest })
            }
            Err(why) => Err(ReadError::Failed(why)),
        }
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.context.chain.validator_set(hash)
    }

    fn kept_header(&self, height: Height) -> Result<Option<LightBlock>, ReadError> {
        let kept = self.context.chain.kept_headers.at_or_after(height);
        kept.map_err(|error| ReadError::Failed(format!("cannot read a kept header: {error}")))
    }

    fn snapshot_header(&self) -> Option<CertifiedHeader> {
        let at_start = self.context.chain.snapshot_header();
        let Some(before) = self.context.chain.first_block().and_then(Height::previous) else {
            return at_start;
        };
        let is_parent_of_first = |header: &CertifiedHeader| header.header.height == before;
        at_start
            .filter(is_parent_of_first)
            .or_else(|| self.context.snapshots.header(before))
    }

    fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        if let Ok(id) = prefix.parse() {
            return Ok(id);
        }
        let committed = self.context.chain.transaction_id(prefix);
        let (Err(ReadError::Unknown(_)), Ok(prefix)) = (&committed, prefix.parse::<HashPrefix>())
        else {
            return committed;
        };
        let pending = self.transactions.pending().into_iter();
        let mut pending = pending.filter(|id| prefix.matches(&(*id).into()));
        match (pending.next(), pending.next()) {
            (Some(id), None) => Ok(id),
            _ => committed,
        }
    }

    fn transaction(&self, id: &TxId) -> TransactionStatus {
        let state = self.context.chain.newest_state();
        match state.is_some_and(|state| self.upgrades.is_waiting(id, &state)) {
            true => TransactionStatus::Pending,
            false => self.transactions.status(id),
        }
    }

    fn failed_operation(&self, position: Position) -> Option<FailedOperation> {
        self.context.chain.failed_operation(position)
    }

    fn past(&self) -> Option<&Past> {
        self.past.as_deref()
    }

    fn pictured(&self, height: Height, after: TxId) -> Vec<VerifiedTransaction> {
        self.pictured.of_picture(height, after)
    }

    fn pending_ids(&self) -> Vec<TxId> {
        self.transactions.pending()
    }

    fn pending_transactions(&self, ids: Vec<TxId>) -> BoxFuture<'_, Vec<SignedTransaction>> {
        Box::pin(async move {
            let found = self.context.replica.transactions(ids, false).await;
            found
                .iter()
                .map(|pending| pending.signed().clone())
                .collect()
        })
    }

    fn history(
        &self,
        subject: &Key,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError> {
        self.context.chain.history(subject, before, limit)
    }

    fn preview(&self, transaction: Untrusted<SignedTransaction>) -> Result<Preview, Refusal> {
        let verified = transaction.verify(&self.context.id.chain_id)?;
        let no_state = |_| Refusal::NotReady(NO_STATE.into());
        let (state, time) = self.state_for_programs().map_err(no_state)?;
        Ok(state.preview(&verified, time)?)
    }

    fn state_for_programs(&self) -> Result<(State, TimestampMs), ReadError> {
        let state = self.context.chain.newest_state();
        let state = state.ok_or_else(|| ReadError::NotReady(NO_STATE.into()))?;
        let last = self.context.chain.head().map(|head| head.header.time);
        Ok((
            state,
            super::clock::now().unix.max(last.unwrap_or_default()),
        ))
    }

    fn upgrade(&self) -> Result<Upgrade, ReadError> {
        if let Some(why) = self.health.alarms.needs_upgrade() {
            return Err(ReadError::NotReady(why));
        }
        let state = self.context.chain.newest_state();
        let state = state.ok_or_else(|| ReadError::NotReady(NO_STATE.into()))?;
        let following = self.context.heads.following(state.height());
        Ok(self
            .upgrades
            .describe(&state, self.genesis(), &self.context.network, &following))
    }

    fn approve_upgrade(&self, approval: Untrusted<SignedTransaction>) -> Result<(), Refusal> {
        let state = self.context.chain.newest_state();
        let state = state.ok_or_else(|| Refusal::NotReady(NO_STATE.into()))?;
        self.upgrades.add(approval, &state)
    }

    fn snapshots(&self) -> Vec<Snapshot> {
        self.context.snapshots.list()
    }

    fn failed_snapshot(&self) -> Option<FailedSnapshot> {
        self.context.snapshots.failed()
    }

    fn manifest(&self, height: Height) -> Result<Vec<u8>, ReadError> {
        self.context.snapshots.manifest_at(height)
    }

    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError> {
        self.context.snapshots.chunk_at(height, ChunkId(id))
    }

    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>> {
        Box::pin(async {
            self.check_running()?;
            let newest = self.context.chain.newest_certified();
            let no_block = || ReadError::NotReady("no block is final yet".into());
            let (state, certified) = newest.ok_or_else(no_block)?;
            self.context.snapshots.take_now(state, certified).await
        })
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        if let Some(root) = self.context.chain.root(height) {
            return Ok(root);
        }
        let latest = self.context.chain.latest();
        if height > latest || !self.context.replica.is_running() {
            return Err(self.ahead(height, latest));
        }
        Err(ReadError::Pruned {
            earliest: self.context.chain.first_block().unwrap_or(latest),
        })
    }

    fn charts(&self) -> Vec<ChartSample> {
        self.charts.samples()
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
        let state = self.context.chain.newest_state();
        let protocol = state.map_or(0, |state| state.protocol_version());
        let supported = self.upgrades.software.chain_protocol;
        self.health.metrics(&self.status(), protocol, supported)
    }

    fn submit(
        &self,
        transactions: Vec<Untrusted<SignedTransaction>>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>> {
        let claims = transactions.iter().map(Untrusted::claim);
        let ids: Vec<_> = claims.map(|t| (t.id(), t.transaction.last_valid)).collect();
        Box::pin(async move {
            let answers = self.verify_and_submit(transactions).await;
            let status = |((id, last_valid), answer): ((TxId, Height), Result<_, _>)| match answer {
                Ok(_) => TransactionStatus::Pending,
                Err(why) => self.transactions.status_of_refused(&id, last_valid, why),
            };
            ids.into_iter().zip(answers).map(status).collect()
        })
    }

    fn wait_for(&self, id: TxId, timeout: Duration) -> BoxFuture<'_, TransactionStatus> {
        Box::pin(self.transactions.wait_for(id, timeout))
    }
}
