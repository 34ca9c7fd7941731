//! What readers see of the committed chain: recent states, blocks, the transaction index, validator sets, and the state roots that peers
//! attest.
//!
//! The replica's thread publishes each block here ([`ChainView::publish`]). All other code only reads, and never waits for the replica.

mod attestations;
mod disputed;
pub mod failed_operations;
mod fetched_blocks;
pub mod history;
pub mod index;
pub mod kept_headers;
pub mod paged_reads;
mod recent_states;
mod state_dropper;
pub mod validator_sets;

pub use attestations::Difference;

use super::{
    NodeError, lock,
    monitoring::{alarms::Alarms, jobs::Jobs},
    movement_log::MovementLog,
};
use crate::{
    handle::{HistoryPage, Position, ReadError},
    replica::{Alarm, Committed, Start},
    tasks,
};
use attestations::Attestations;
use failed_operations::FailedOperations;
use fetched_blocks::FetchedBlocks;
use history::History;
use index::{IndexedBlock, TransactionIndex};
use kept_headers::KeptHeaders;
use ledger::{
    block::{CertifiedHeader, CommittedBlock, Header},
    envelope::AttestedRoot,
    genesis::Genesis,
    hash::{StateRoot, TxId, ValidatorSetHash},
    keys::PublicKey,
    state::{FailedOperation, State, StateView, entries::Key, tree::StateMemory},
    store::{BlockRecord, Index, LogReader, StoreError, scratch::pace_this_thread},
    transaction::VerifiedTransaction,
    units::Height,
    validators::ValidatorSet,
};
use p2p::Peer;
use recent_states::{RecentStates, Tip};
use state_dropper::StateDropper;
use std::{
    collections::HashSet,
    ops::RangeInclusive,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use validator_sets::ValidatorSetStore;

/// The chain stands still if no block comes for this time, plus twice the pause of an idle chain.
const STANDSTILL: Duration = Duration::from_secs(10);

pub struct ChainView {
    blocks: LogReader,
    index: TransactionIndex,
    /// `None` if it is switched off.
    history: Option<History>,
    validator_sets: ValidatorSetStore,
    pub kept_headers: KeptHeaders,
    pub movements: MovementLog,
    pub fetched_blocks: FetchedBlocks,
    recent: Arc<Mutex<RecentStates>>,
    failed_operations: Mutex<FailedOperations>,
    attestations: Mutex<Attestations>,
    state_dropper: StateDropper,
    /// The highest block that a peer has proven to be final.
    highest_certified: AtomicU64,
    transactions_total: AtomicU64,
    /// Whether a block became final since the start.
    has_committed: AtomicBool,
    /// How long an idle chain may pause.
    idle: Duration,
}

pub struct ChainViewInit {
    pub blocks: LogReader,
    pub index: TransactionIndex,
    pub history: Option<History>,
    pub movements: MovementLog,
    /// `None` if this node has to get a state first.
    pub state: Option<State>,
    pub head: Option<CertifiedHeader>,
    /// Those of the blocks that were replayed.
    pub failed_operations: FailedOperations,
    pub idle: Duration,
}

impl ChainView {
    /// # Errors
    /// If the genesis has no validators, or the thread that drops old states cannot be started.
    pub fn new(
        genesis: &Genesis,
        validators_dir: &Path,
        init: ChainViewInit,
        jobs: &Jobs,
    ) -> Result<Self, NodeError> {
        let validators = genesis.validator_set();
        let validators = validators.map_err(|error| NodeError::Genesis(error.to_string()))?;
        let state_dropper = StateDropper::start(jobs).map_err(NodeError::os(
            "cannot start the thread that drops old states",
        ))?;
        Ok(Self {
            blocks: init.blocks,
            index: init.index,
            history: init.history,
            movements: init.movements,
            validator_sets: ValidatorSetStore::new(validators_dir, validators, jobs),
            kept_headers: KeptHeaders::new(validators_dir),
            fetched_blocks: FetchedBlocks::default(),
            recent: Arc::new(Mutex::new(RecentStates::new(init.state, init.head))),
            failed_operations: Mutex::new(init.failed_operations),
            attestations: Mutex::default(),
            state_dropper,
            highest_certified: AtomicU64::new(0),
            transactions_total: AtomicU64::new(0),
            has_committed: AtomicBool::new(false),
            idle: init.idle,
        })
    }

    /// Replaces the recent states with the one that the replica starts from.
    pub fn start_from(&self, start: &Start) {
        lock(&self.recent).start_from(start);
    }

    /// Adds a block that became final. State and index entry are added under one lock, so whoever finds a transaction in the index also
    /// finds the state after it.
    pub fn publish(&self, committed: &Arc<Committed>) {
        let Committed {
            block, executed, ..
        } = &**committed;
        let indexed = IndexedBlock::new(block, &executed.outcomes);
        lock(&self.failed_operations).record(executed);
        self.movements.record(&block.header, &executed.movements);
        // Wait without the lock: checking votes needs it too.
        self.index.wait_for_room();
        self.keep_change(&block.header);
        let old = {
            let mut recent = lock(&self.recent);
            self.index.add(indexed);
            recent.push(committed, Instant::now())
        };
        if let Some(history) = &self.history {
            history.notify(block.header.height);
        }
        self.state_dropper.drop_in_background(old);
        if let Some(memory) = executed.state.budget() {
            self.move_outgrown_states_to_disk(memory);
        }
        let transactions = block.transactions.iter();
        let sent = transactions.filter(|transaction| !transaction.is_made_by_node());
        self.transactions_total
            .fetch_add(sent.count() as u64, Ordering::Relaxed);
        self.has_committed.store(true, Ordering::Relaxed);
    }

    fn move_outgrown_states_to_disk(&self, memory: &StateMemory) {
        let outgrown = lock(&self.recent).outgrown(memory);
        for state in outgrown {
            let (recent, memory) = (Arc::clone(&self.recent), memory.clone());
            let moved = move || {
                pace_this_thread();
                let on_disk = state.within(&memory);
                lock(&recent).replace_for_reader(&on_disk);
            };
            if let Err(error) = tasks::spawn_thread("old-state", moved) {
                tracing::warn!(%error, "an old state that a client reads stays in memory");
            }
        }
    }

    pub fn drop_in_background(&self, state: State) {
        self.state_dropper.drop_in_background((vec![state], None));
    }

    /// Keeps the headers around a change of the validators at once. Damage or a resync can take
    /// their blocks without notice.
    fn keep_change(&self, header: &Header) {
        let parent = |head: &CertifiedHeader| (head.header.height, head.header.validators);
        let parent = lock(&self.recent).head.as_ref().map(parent);
        if let Some((height, _)) = parent.filter(|(_, set)| *set != header.validators)
            && let Err(error) = self.keep_headers(height..=height)
        {
            tracing::warn!(%error, "cannot keep the headers around a change of the validators");
        }
    }

    /// The height of the last state.
    pub fn latest(&self) -> Height {
        let recent = lock(&self.recent);
        recent.newest().map(State::height).unwrap_or_default()
    }

    pub fn newest_state(&self) -> Option<State> {
        lock(&self.recent).newest().cloned()
    }

    /// The last block's certified header; `None` at the genesis.
    pub fn head(&self) -> Option<CertifiedHeader> {
        lock(&self.recent).head.clone()
    }

    /// The last state with its certified header.
    pub fn newest_certified(&self) -> Option<(State, CertifiedHeader)> {
        let recent = lock(&self.recent);
        Some((recent.newest()?.clone(), recent.head.clone()?))
    }

    pub fn tip(&self) -> Tip {
        lock(&self.recent).tip()
    }

    /// How many transactions of a recent block users have sent.
    pub fn sent_transactions(&self, height: Height) -> Option<u64> {
        let blocks = lock(&self.recent).last_blocks();
        let found = blocks.iter().find(|b| b.header.height == height)?;
        let sent = found.transactions.iter();
        Some(sent.filter(|t| !t.is_made_by_node()).count() as u64)
    }

    /// The certified header of the state that this node started from. After a snapshot, the block log does not have this block.
    pub fn snapshot_header(&self) -> Option<CertifiedHeader> {
        lock(&self.recent).snapshot_header.clone()
    }

    /// The state after a height, or the newest one.
    ///
    /// # Errors
    /// [`ReadError`] if it is not in memory.
    pub fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        let recent = lock(&self.recent);
        let newest = recent.newest();
        let newest = newest.ok_or_else(|| ReadError::Unknown("the state".into()))?;
        let Some(asked) = height else {
            return Ok(newest.clone().into());
        };
        if let Some(state) = recent.state(asked) {
            return Ok(state.clone().into());
        }
        let latest = newest.height();
        if asked > latest {
            return Err(ReadError::Future { asked, latest });
        }
        let earliest = recent.earliest();
        Err(ReadError::StateGone { earliest })
    }

    /// Keeps the state of a height in memory for a client that reads it page by page.
    pub fn keep_for_reader(&self, height: Height) {
        lock(&self.recent).keep_for_reader(height, Instant::now());
    }

    /// The state root after a height, if it is known.
    pub fn root(&self, height: Height) -> Option<StateRoot> {
        let recent = lock(&self.recent).root(height);
        recent.or_else(|| self.index.root(height))
    }

    pub fn first_block(&self) -> Option<Height> {
        self.blocks.first()
    }

    pub fn block_payload(&self, height: Height) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.index.read(height)?.map(|record| record.payload))
    }

    /// While a block cannot be read: the height of this node when it noticed that.
    pub fn damage_noticed_at(&self) -> Option<Height> {
        Some(self.index.damage_noticed_at()?.min(self.latest()))
    }

    /// A block of the log, if it is there.
    pub fn block(&self, height: Height) -> Result<Option<CommittedBlock>, String> {
        let payload = self.block_payload(height).map_err(|e| e.to_string())?;
        let decode = |payload: Vec<u8>| CommittedBlock::from_log(&payload);
        payload.map(decode).transpose().map_err(|e| e.to_string())
    }

    /// The height of the block whose hash begins with `prefix`.
    pub fn block_height(&self, prefix: &str) -> Result<Height, ReadError> {
        self.index.block_height(prefix)
    }

    /// The id of the committed transaction that begins with `prefix`.
    pub fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        self.index.transaction_id(prefix)
    }

    /// Where the transaction at this position failed, if it did and is remembered.
    pub fn failed_operation(&self, position: Position) -> Option<FailedOperation> {
        lock(&self.failed_operations).get(position)
    }

    /// The height from which on this node has all blocks and finds their transactions.
    pub fn history_start(&self) -> Option<Height> {
        self.index.history_start()
    }

    pub fn is_indexed_from_first_block(&self) -> bool {
        let first = self.blocks.first();
        // After pruning or damage, the index can still have blocks that have left the log.
        self.index.begins_at().is_some_and(|at| Some(at) <= first)
    }

    /// The transaction index, and the history's if there is one.
    pub fn indexes(&self) -> impl Iterator<Item = &Index> {
        std::iter::once(self.index.disk()).chain(self.history.as_ref().map(History::disk))
    }

    /// Keeps the headers that light clients need of these blocks.
    pub fn keep_headers(&self, heights: RangeInclusive<Height>) -> Result<(), StoreError> {
        let validators = |hash: &_| self.validator_set(hash);
        self.kept_headers
            .keep_changes(&self.blocks, heights, &validators)
    }

    /// Indexes the blocks again that the transaction index has lost through damage.
    pub fn repair_index(&self, stop: &AtomicBool) -> Result<(), NodeError> {
        self.index.repair(stop)
    }

    /// Indexes blocks that were put before the first block of the log.
    ///
    /// # Errors
    /// [`StoreError`]; then the next start indexes them.
    pub fn index_earlier(&self, records: &[BlockRecord]) -> Result<(), StoreError> {
        self.index.add_earlier(records)
    }

    /// The committed transactions that concern an account, a space or a record, below the position `before`. The newest come first.
    pub fn history(
        &self,
        subject: &Key,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError> {
        let off = || ReadError::NotReady("its history is switched off in tintype.toml".into());
        let history = self.history.as_ref().ok_or_else(off)?;
        // The log can have a block that readers do not see yet.
        let latest = self.latest();
        let end = Position {
            height: latest.next(),
            index: 0,
        };
        let page = history.page(subject, Some(before.unwrap_or(end).min(end)), limit)?;
        Ok(HistoryPage {
            to: page.to.min(latest),
            ..page
        })
    }

    /// Returns those of the given transactions that are in one of the last blocks.
    pub fn recent_transactions(&self, ids: &[TxId]) -> Vec<VerifiedTransaction> {
        // Search without the lock: checking votes needs it too.
        let blocks = lock(&self.recent).last_blocks();
        let wanted: HashSet<&TxId> = ids.iter().collect();
        let transactions = blocks.iter().flat_map(|block| &block.transactions);
        transactions
            .filter(|t| wanted.contains(&t.id()))
            .cloned()
            .collect()
    }

    /// The validators that vote on the next block. A node without a state knows only those of the genesis.
    pub fn next_validators(&self) -> ValidatorSet {
        match lock(&self.recent).newest() {
            Some(state) => state.next_validators().clone(),
            None => self.validator_sets.of_genesis().clone(),
        }
    }

    pub const fn genesis_validators(&self) -> &ValidatorSet {
        self.validator_sets.of_genesis()
    }

    pub fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.validator_sets.get(hash)
    }

    /// Stores the validator sets of a state. If they have changed, returns the validators as peers.
    pub fn record_validators(&self, state: &State) -> Option<Vec<Peer>> {
        self.validator_sets.record(state)
    }

    /// The validators that voted on the last block.
    pub fn validators(&self) -> Option<ValidatorSet> {
        let recent = lock(&self.recent);
        Some(recent.newest()?.validators().current.clone())
    }

    pub fn is_validator(&self, key: &PublicKey) -> bool {
        self.next_validators().get(&key.address()).is_some()
    }

    /// How long no block has become final here, if that is longer than an idle chain may pause.
    pub fn stalled(&self) -> Option<Duration> {
        let since = lock(&self.recent).committed_at.elapsed();
        let paused = self.idle.saturating_mul(2).saturating_add(STANDSTILL);
        (since > paused).then_some(since)
    }

    pub fn has_committed(&self) -> bool {
        self.has_committed.load(Ordering::Relaxed)
    }

    /// Transactions committed since the start.
    pub fn transactions_total(&self) -> u64 {
        self.transactions_total.load(Ordering::Relaxed)
    }

    /// The highest block that a peer has proven to be final.
    pub fn highest_certified(&self) -> Height {
        Height(self.highest_certified.load(Ordering::Relaxed))
    }

    pub fn record_certified(&self, height: Height) {
        self.highest_certified
            .fetch_max(height.0, Ordering::Relaxed);
    }

    /// Keeps the state that this node computed where the chain has another one, so that the two can be compared.
    pub fn keep_diverged(&self, state: State) {
        lock(&self.recent).keep_diverged(state);
    }

    /// This node's state at a height at which another node, or the chain, has a different one.
    pub fn disputed(&self) -> Option<State> {
        lock(&self.recent).disputed().cloned()
    }

    /// Whether a validator's attestation is worth verifying: one for each height, and only near this node's own height.
    pub fn needs_attestation(&self, node: &PublicKey, height: Height) -> bool {
        let newest = self.latest();
        lock(&self.attestations).is_worth_checking(node, height, newest)
    }

    /// Compares the root that a validator attests with this node's own.
    pub fn record_attestation(&self, node: PublicKey, claim: AttestedRoot, alarms: &Alarms) {
        let difference = lock(&self.attestations).record(node, claim);
        self.report(difference, alarms);
    }

    /// Compares this node's root with those that validators have attested.
    pub fn record_own_root(&self, height: Height, root: StateRoot, alarms: &Alarms) {
        let differences = lock(&self.attestations).record_own(height, root);
        self.report(differences, alarms);
    }

    fn report(&self, differences: impl IntoIterator<Item = Difference>, alarms: &Alarms) {
        for difference in differences {
            lock(&self.recent).keep_disputed(difference.height);
            let Difference {
                node: peer,
                height,
                own_root,
                other_root,
            } = difference;
            alarms.raise(Alarm::PeerDiffers {
                peer,
                height,
                own_root,
                other_root,
            });
        }
    }

    /// The validators whose last attested root is not this node's, each with its height.
    pub fn differing_validators(&self) -> Vec<(PublicKey, Height)> {
        let differing = lock(&self.attestations).differing.clone().into_iter();
        differing
            .filter(|(key, _)| self.is_validator(key))
            .collect()
    }

    pub fn attestations_agreed(&self) -> u64 {
        lock(&self.attestations).agreed_total
    }

    /// Pretends that the last block came earlier.
    #[cfg(test)]
    pub fn age(&self, by: Duration) {
        lock(&self.recent).committed_at -= by;
    }
}
