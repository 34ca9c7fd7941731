//! What readers see of the committed chain: recent states, blocks, the transaction index, validator sets, and the state roots that peers
//! attest.
//!
//! The replica's thread publishes one immutable [`Tip`] for each block ([`ChainView::stage`]). All
//! other code only reads, and never waits for the replica. Two calls may see two heights, so code
//! that reads more than once takes the [tip](ChainView::tip) or a [whole view](ChainView::pin).

mod attestations;
mod disputed;
pub mod failed_operations;
mod fetched_blocks;
pub mod history;
pub mod index;
#[cfg(test)]
mod interruption;
pub mod kept_headers;
pub mod paged_reads;
mod pinned;
mod publishing;
mod recent_states;
mod state_dropper;
mod tip;
pub mod validator_sets;

pub use attestations::Difference;
pub use pinned::PinnedChain;
pub use publishing::{PublishedBlock, StagedBlock};
pub use tip::Tip;

use super::{
    NodeError, lock,
    monitoring::{alarms::Alarms, jobs::Jobs},
    movement_log::MovementLog,
};
use crate::{
    earlier_logs::EarlierLogs,
    handle::{Position, ReadError},
    replica::{Alarm, Start},
};
use attestations::Attestations;
use failed_operations::FailedOperations;
use fetched_blocks::FetchedBlocks;
use history::History;
use index::TransactionIndex;
use kept_headers::KeptHeaders;
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    envelope::Attestation,
    genesis::Genesis,
    hash::{StateRoot, TxId, ValidatorSetHash},
    keys::PublicKey,
    state::{FailedOperation, State},
    store::{BlockRecord, Index, LogReader, StoreError},
    transaction::VerifiedTransaction,
    units::Height,
    validators::ValidatorSet,
};
use p2p::Peer;
use recent_states::RecentStates;
use state_dropper::StateDropper;
use std::{
    collections::HashSet,
    ops::RangeInclusive,
    path::Path,
    sync::{Arc, Mutex, atomic::AtomicBool},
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
    pub earlier_logs: EarlierLogs,
    pub movements: MovementLog,
    pub fetched_blocks: FetchedBlocks,
    recent: Arc<Mutex<RecentStates>>,
    failed_operations: Mutex<FailedOperations>,
    attestations: Mutex<Attestations>,
    state_dropper: StateDropper,
    /// The highest block that a peer has proven to be final.
    highest_certified: Mutex<Option<CertifiedHeader>>,
    /// How long an idle chain may pause.
    pub idle: Duration,
    #[cfg(test)]
    pub interruption: interruption::Interruption,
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
        let tip = Tip::at_start(init.state, init.head, &validators);
        Ok(Self {
            earlier_logs: EarlierLogs::open(init.blocks.dir()),
            blocks: init.blocks,
            index: init.index,
            history: init.history,
            movements: init.movements,
            validator_sets: ValidatorSetStore::new(validators_dir, validators, jobs),
            kept_headers: KeptHeaders::new(validators_dir),
            fetched_blocks: FetchedBlocks::default(),
            recent: Arc::new(Mutex::new(RecentStates::new(tip))),
            failed_operations: Mutex::new(init.failed_operations),
            attestations: Mutex::default(),
            state_dropper,
            highest_certified: Mutex::default(),
            idle: init.idle,
            #[cfg(test)]
            interruption: interruption::Interruption::default(),
        })
    }

    /// Replaces the recent states with the one that the replica starts from.
    pub fn start_from(&self, start: &Start) {
        let state = Some(start.state.clone());
        let tip = Tip::at_start(state, start.head.clone(), self.genesis_validators());
        *lock(&self.recent) = RecentStates::new(tip);
    }

    pub fn drop_in_background(&self, state: State) {
        self.state_dropper
            .drop_in_background((vec![state], Vec::new()));
    }

    pub fn tip(&self) -> Arc<Tip> {
        #[cfg(test)]
        self.interruption.count_read();
        Arc::clone(&lock(&self.recent).tip)
    }

    /// The height of the last state.
    pub fn latest(&self) -> Height {
        self.tip().height
    }

    pub fn newest_state(&self) -> Option<State> {
        self.tip().state.clone()
    }

    /// The last block's certified header; `None` at the genesis.
    pub fn head(&self) -> Option<CertifiedHeader> {
        self.tip().head.clone()
    }

    /// The last state with its certified header.
    pub fn newest_certified(&self) -> Option<(State, CertifiedHeader)> {
        let tip = self.tip();
        tip.state.clone().zip(tip.head.clone())
    }

    /// The certified header of the state that this node started from. After a snapshot, the block log does not have this block.
    pub fn snapshot_header(&self) -> Option<CertifiedHeader> {
        lock(&self.recent).snapshot_header.clone()
    }

    /// Keeps the state of a height in memory for a client that reads it page by page.
    pub fn keep_for_reader(&self, height: Height) {
        lock(&self.recent).keep_for_reader(height, Instant::now());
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

    /// The id of the committed transaction that begins with `prefix`.
    pub fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError> {
        self.index.transaction_id(prefix)
    }

    /// Where the transaction at this position failed, if it did and is remembered.
    pub fn failed_operation(&self, position: Position) -> Option<FailedOperation> {
        lock(&self.failed_operations).get(position)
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
        self.tip().next_validators.clone()
    }

    pub const fn genesis_validators(&self) -> &ValidatorSet {
        self.validator_sets.of_genesis()
    }

    pub fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.validator_sets.get(hash)
    }

    /// Stores the set that a verified header from before this node's history names.
    pub fn add_earlier_validators(&self, set: &ValidatorSet) -> Result<(), StoreError> {
        self.validator_sets.add(set)
    }

    /// Whether any validator set that this node knows contains the key. Reads their files.
    pub fn has_had_validator(&self, key: &PublicKey) -> bool {
        let mut sets = self.validator_sets.all();
        sets.any(|set| set.get(&key.address()).is_some())
    }

    /// Stores the validator sets of a state. If they have changed, returns the validators as peers.
    pub fn record_validators(&self, state: &State) -> Option<Vec<Peer>> {
        self.validator_sets.record(state)
    }

    pub fn is_validator(&self, key: &PublicKey) -> bool {
        self.tip().is_validator(key)
    }

    /// How long no block has become final here, if that is longer than an idle chain may pause.
    pub fn stalled(&self) -> Option<Duration> {
        let since = lock(&self.recent).committed_at.elapsed();
        let paused = self.idle.saturating_mul(2).saturating_add(STANDSTILL);
        (since > paused).then_some(since)
    }

    /// The highest block that a peer has proven to be final.
    pub fn highest_certified(&self) -> Height {
        let highest = lock(&self.highest_certified);
        highest
            .as_ref()
            .map_or(Height::GENESIS, |head| head.header.height)
    }

    /// The proof of [`Self::highest_certified`], if this node has not reached that block.
    pub fn certified_ahead(&self) -> Option<CertifiedHeader> {
        let highest = lock(&self.highest_certified).clone();
        highest.filter(|head| head.header.height > self.latest())
    }

    /// Takes a header that the caller has verified.
    pub fn record_certified(&self, head: &CertifiedHeader) {
        let mut highest = lock(&self.highest_certified);
        if (highest.as_ref()).is_none_or(|known| known.header.height < head.header.height) {
            *highest = Some(head.clone());
        }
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

    /// See [`Attestations::may_repeat_divergence`].
    pub fn may_repeat_divergence(&self, attestation: &Attestation) -> bool {
        lock(&self.attestations).may_repeat_divergence(attestation)
    }

    /// Compares the root that a validator attests with this node's own.
    pub fn record_attestation(&self, attestation: Attestation, alarms: &Alarms) {
        let difference = lock(&self.attestations).record(attestation);
        self.report(difference, alarms);
    }

    /// Keeps this node's own attestation for clients.
    pub fn keep_attestation(&self, attestation: Attestation) {
        lock(&self.attestations).keep(attestation);
    }

    /// The newest attestation of each validator, up to `height`.
    pub fn attestations(&self, height: Height) -> Vec<Attestation> {
        let mut newest = lock(&self.attestations).newest(height);
        newest.retain(|attestation| self.is_validator(&attestation.node));
        newest
    }

    /// Compares this node's root with those that validators have attested.
    pub fn record_own_root(&self, height: Height, root: StateRoot, alarms: &Alarms) {
        let differences = lock(&self.attestations).record_own(height, root);
        self.report(differences, alarms);
    }

    /// See [`Attestations::record_votes`].
    pub fn record_voters(&self, height: Height, has_voted: impl Fn(ledger::hash::Address) -> bool) {
        lock(&self.attestations).record_votes(height, has_voted);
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
        let differing = lock(&self.attestations).differing().into_iter();
        differing
            .filter(|(key, _)| self.is_validator(key))
            .collect()
    }

    pub fn attestations_agreed(&self) -> u64 {
        lock(&self.attestations).agreed_total
    }

    #[cfg(test)]
    pub fn wait_for_history(&self) {
        self.history.iter().for_each(History::wait_until_indexed);
    }

    /// Pretends that the last block came earlier.
    #[cfg(test)]
    pub fn age(&self, by: Duration) {
        lock(&self.recent).committed_at -= by;
    }
}
