//! Recovers a node from its folder: the state from the newest complete snapshot and the blocks after it, and what the node has signed
//! from the write-ahead log.
//!
//! Damaged data is set aside and logged. Its contents come from elsewhere: an older snapshot, the genesis, or peers. An empty folder
//! gives no state; the genesis state is created only when it is needed. Only the blocks after the newest complete snapshot are executed
//! at a start ([`RecoveredNode::replayed`]). `docs/reference/snapshots.md` calculates how many that can be.
//!
//! Data of a newer program is refused before anything changes ([`versions`]).
//!
//! A large state is loaded in the background, or is still in the scratch file (`state_loader`).
//!
//! Nothing in the folder is trusted unchecked: chunks and the lists of pieces must hash to the state root that a certificate signs, and each block
//! must execute to the roots in its header.

pub mod damage;
mod rebuild;
pub mod resync;
mod state_loader;
pub mod wal;

pub use rebuild::{FIRST_SNAPSHOT_MISSING, genesis_state};

use super::journal::DiskJournal;
use crate::{
    config::{Config, NodeDir},
    earlier_logs,
    replica::{VotingStart, message::WalRecord},
    runtime::{
        NodeError,
        chain_view::{
            failed_operations::FailedOperations, history::History, index::TransactionIndex,
            kept_headers::KeptHeaders, validator_sets::ValidatorSetStore,
        },
        monitoring::jobs::Jobs,
        movement_log::MovementLog,
        snapshots::scratch,
        upgrades,
    },
    versions,
};
use wal::{RecoveredWal, read_wal};

use ::snapshot::{manifest::LoadedSnapshot, store::Store};
use ledger::{
    block::CertifiedHeader,
    genesis::Genesis,
    keys::SecretKey,
    state::{State, tree::Tree},
    store::{DirLock, IndexFolder, Log, LogReader, StoreError, disk, volume},
    units::Height,
};
use rebuild::{Rebuilt, rebuild};
use state_loader::StateSources;
use std::thread::JoinHandle;

/// What the replica can continue from.
pub struct FolderState {
    /// The state after the last block. `None` if the folder holds neither a block nor a snapshot. Creating the genesis state may take
    /// seconds and much memory, so that waits until it is certain that no state is fetched.
    pub state: Option<State>,
    /// From which height on this node may vote.
    pub voting: VotingStart,
    /// The certified header of the last block.
    pub head: Option<CertifiedHeader>,
    /// What this node has signed and received at the next height.
    pub wal: Vec<WalRecord>,
    /// Whether this node has just fetched the snapshot in its folder.
    pub fetched: bool,
    /// See [`RecoveredWal::lost_up_to`].
    pub lost_up_to: Option<Height>,
}

/// A node's folder, opened and replayed.
pub struct RecoveredNode {
    pub dir: NodeDir,
    pub config: Config,
    pub genesis: Genesis,
    pub key: SecretKey,
    pub folder: FolderState,
    /// How many blocks were executed to get the state.
    pub replayed: u64,
    /// Where the transactions of these blocks failed.
    pub failed_operations: FailedOperations,
    pub movements: MovementLog,
    pub snapshots: Store,
    /// The snapshot that the state was loaded from.
    pub last_snapshot: Option<LoadedSnapshot>,
    /// The thread that loads the rest of the state, if it is large. It ends early when nothing uses the state.
    pub state_loader: Option<JoinHandle<()>>,
    pub index: TransactionIndex,
    /// `None` if it is switched off.
    pub history: Option<History>,
    pub approvals: ledger::upgrade::ApprovalPool,
    pub journal: DiskJournal,
    pub blocks: LogReader,
    pub lock: DirLock,
    pub jobs: Jobs,
}

/// Opens a node's folder and replays its block log.
pub fn recover(dir: NodeDir) -> Result<RecoveredNode, NodeError> {
    recover_with(dir, None)
}

/// Like [`recover`], for a node that has just fetched the snapshot in its folder.
pub fn recover_fetched(dir: NodeDir, tree: Option<&Tree>) -> Result<RecoveredNode, NodeError> {
    let mut recovered = recover_with(dir, tree)?;
    recovered.folder.fetched = true;
    Ok(recovered)
}

fn recover_with(dir: NodeDir, fetched: Option<&Tree>) -> Result<RecoveredNode, NodeError> {
    let config = dir.config()?;
    let genesis = dir.genesis()?;
    let key = dir.key()?;
    let snapshots = versions::check_files(&dir)?;
    let lock = DirLock::acquire(dir.path())?;
    dir.claim_volumes()?;
    config
        .state
        .apply_to_process(dir.path(), state_loader::end_without_scratch);
    let index = IndexFolder::check(&dir.index())?;
    let history = config.history.then(|| IndexFolder::check(&dir.history()));
    let history = history.transpose()?;
    let approvals = upgrades::file::read(&dir.approvals(), &genesis.chain_id())?;
    let snapshots = Store::open_supported(&snapshots)?;
    scratch::open(&dir, &snapshots)?;
    let jobs = Jobs::default();
    let sources = StateSources {
        store: &snapshots,
        scratch: scratch::folder_of(&dir),
        fetched,
    };
    let (log, movements, rebuilt, index) = replay_log(&dir, index, sources, &genesis, &jobs)?;
    let height = rebuilt.height();
    clear_reached_target(&snapshots, height)?;
    for what in snapshots.take_damage_reports() {
        tracing::error!(what, "a snapshot on disk is damaged");
    }
    let Rebuilt {
        state,
        head,
        last_snapshot,
        state_loader,
        replayed,
        failed_operations,
    } = rebuilt;
    let signed: RecoveredWal = read_wal(&dir.wal(), (&genesis, key.public_key()), height)?;
    let blocks = log.reader();
    let open_history = |folder| History::open(folder, blocks.clone(), movements.clone(), &jobs);
    let history = history.map(open_history).transpose()?;
    let journal = DiskJournal::new(signed.wal, dir.wal(), log);
    Ok(RecoveredNode {
        dir,
        config,
        genesis,
        key,
        folder: FolderState {
            state,
            voting: signed.voting,
            head,
            wal: signed.records,
            lost_up_to: signed.lost_up_to,
            fetched: false,
        },
        replayed,
        failed_operations,
        movements,
        snapshots,
        last_snapshot,
        state_loader,
        index,
        history,
        approvals,
        journal,
        blocks,
        lock,
        jobs,
    })
}

/// A sync may have ended just before it could remove its target, or blocks may have overtaken it.
fn clear_reached_target(snapshots: &Store, height: Height) -> Result<(), NodeError> {
    let target = snapshots.read_sync_target()?;
    if target.is_some_and(|target| target.height_claimed() <= height) {
        snapshots.clear_sync_target()?;
    }
    Ok(())
}

/// Opens the block log, and brings the state and the index up to its last undamaged block.
fn replay_log(
    dir: &NodeDir,
    index: IndexFolder,
    sources: StateSources<'_>,
    genesis: &Genesis,
    jobs: &Jobs,
) -> Result<(Log, MovementLog, Rebuilt, TransactionIndex), NodeError> {
    let attempt = |index: IndexFolder| {
        let mut log = open_log(dir)?;
        let continue_after = |log: &mut Log, height: Height| {
            if log.last().is_some_and(|last| last < height) {
                keep_headers_of(&log.reader(), dir, genesis, jobs)?;
            }
            Ok(continue_log_after(dir, log, height)?)
        };
        let movements = MovementLog::open(&dir.movements(), log.reader(), jobs)?;
        let rebuilt = rebuild((&mut log, &movements), sources, genesis, &continue_after)?;
        // Indexes all blocks that the index lacks, also those below the snapshot.
        let index = TransactionIndex::open(index, log.reader(), jobs)?;
        Ok((log, movements, rebuilt, index))
    };
    match attempt(index) {
        Err(NodeError::Store(error @ StoreError::Damaged { .. })) => {
            set_damage_aside(dir, &error)?;
            attempt(IndexFolder::from(&dir.index()))
        }
        done => done,
    }
}

fn open_log(dir: &NodeDir) -> Result<Log, StoreError> {
    let (log, report) = match Log::open(&dir.ledger()) {
        Err(error @ StoreError::Damaged { .. }) => {
            set_damage_aside(dir, &error)?;
            Log::open(&dir.ledger())?
        }
        opened => opened?,
    };
    if let Some(cut) = &report.torn_tail {
        tracing::warn!(
            ?cut,
            "removed an incomplete record at the end of the block log, as a crash leaves one"
        );
        damage::note_lost_end(dir, &log)?;
    }
    Ok(log)
}

fn set_damage_aside(dir: &NodeDir, error: &StoreError) -> Result<(), StoreError> {
    tracing::error!(%error, "the block log is damaged");
    damage::set_aside(dir)
}

/// Earlier releases kept these headers only when they pruned. A repair must work on any log.
fn keep_old_headers(dir: &NodeDir) {
    if let (Ok((blocks, ..)), Ok(genesis)) =
        (LogReader::open_to_damage(&dir.ledger()), dir.genesis())
        && let Err(error) = keep_headers_of(&blocks, dir, &genesis, &Jobs::default())
    {
        tracing::warn!(%error, "cannot keep the headers around the changes of the validators");
    }
}

/// Keeps what light clients need of a log that a snapshot has overtaken.
fn keep_headers_of(
    log: &LogReader,
    dir: &NodeDir,
    genesis: &Genesis,
    jobs: &Jobs,
) -> Result<(), NodeError> {
    let first_set = genesis
        .validator_set()
        .map_err(|error| NodeError::Genesis(error.to_string()))?;
    let sets = ValidatorSetStore::new(&dir.validators(), first_set, jobs);
    let heights = log.first().unwrap_or_default()..=log.last().unwrap_or_default();
    Ok(KeptHeaders::new(&dir.validators()).keep_changes(log, heights, &|hash| sets.get(hash))?)
}

/// Begins the log anew unless it continues from the state at `height`. The old log stays one of the
/// [`earlier_logs`].
fn continue_log_after(dir: &NodeDir, log: &mut Log, height: Height) -> Result<(), StoreError> {
    let next = height.next();
    let first = log.first().or(log.next());
    let ends_before = log.next().is_some_and(|n| n < next);
    let begins_after = first.is_some_and(|first| first > next);
    let never_begun = log.next().is_none() && height > Height::GENESIS;
    if !(ends_before || begins_after || never_begun) {
        return Ok(());
    }
    let is_cut = damage::Hole::read(dir).is_some_and(|hole| Some(hole.damaged) > log.last());
    if !is_cut && log.first().is_some() {
        earlier_logs::mark(&dir.ledger())?;
    }
    match log.reset_to(next)? {
        Some(aside) if is_cut => {
            disk::rename(&aside, &volume::aside_path(&dir.ledger(), "damaged")?)?;
        }
        Some(aside) => tracing::warn!(
            folder = %aside.display(), %height,
            "the block log does not continue from the state: it was set aside until the gap is filled"
        ),
        None => {}
    }
    Ok(())
}
