//! Rebuilds the state from the newest usable snapshot, or the genesis, and the blocks after it.

use super::state_loader::{self, StateSources};
use crate::runtime::{
    NodeError, chain_view::failed_operations::FailedOperations, movement_log::MovementLog,
};
use ::snapshot::manifest::{LoadedSnapshot, Manifest};
use ledger::{
    block::{Block, CertifiedHeader, CommittedBlock, UnverifiedBlock},
    certificate::Certificate,
    genesis::Genesis,
    hash::{BlockHash, ChainId},
    state::{ExecutedBlock, Execution, State},
    store::Log,
    units::Height,
};
use std::{cmp::Reverse, thread::JoinHandle, time::Instant};

#[derive(Default)]
pub(super) struct Rebuilt {
    pub last_snapshot: Option<LoadedSnapshot>,
    pub state_loader: Option<JoinHandle<()>>,
    /// `None` if there is neither a snapshot nor a block.
    pub state: Option<State>,
    pub head: Option<CertifiedHeader>,
    /// How many blocks were executed.
    pub replayed: u64,
    pub failed_operations: FailedOperations,
}

impl Rebuilt {
    pub fn height(&self) -> Height {
        self.state.as_ref().map(State::height).unwrap_or_default()
    }
}

/// Shown when a node has no state of a chain that continues another one.
pub const FIRST_SNAPSHOT_MISSING: &str = "the chain continues another network, and neither this node nor its peers have a snapshot of it; \
    import one with `tintype snapshot import`";

/// The state before the first block.
pub fn genesis_state(genesis: &Genesis) -> Result<State, NodeError> {
    if genesis.continues.is_some() {
        return Err(NodeError::Genesis(FIRST_SNAPSHOT_MISSING.into()));
    }
    let begun = Instant::now();
    let state = State::genesis(genesis).map_err(|e| NodeError::Genesis(e.to_string()))?;
    tracing::info!(
        entries = state.tree().totals().entries,
        state_ms = begun.elapsed().as_millis(),
        "created the genesis state"
    );
    Ok(state)
}

/// Returns an error if the log belongs to another chain. Such a log is in the wrong folder but not damaged, so nothing is set aside.
fn check_chain(log: &Log, expected: ChainId) -> Result<(), NodeError> {
    let first = log.first().and_then(|first| log.iter_from(first).next());
    let Some(record) = first.transpose()? else {
        return Ok(());
    };
    match CommittedBlock::logged_header(&record.payload) {
        Ok(header) if header.chain != expected => Err(NodeError::OtherChain {
            found: header.chain,
            expected,
        }),
        // An unreadable block is detected when it is executed.
        _ => Ok(()),
    }
}

/// Builds the state after the last block of the log.
pub(super) fn rebuild(
    (log, movements): (&mut Log, &MovementLog),
    sources: StateSources<'_>,
    genesis: &Genesis,
    continue_after: &dyn Fn(&mut Log, Height) -> Result<(), NodeError>,
) -> Result<Rebuilt, NodeError> {
    check_chain(log, genesis.chain_id())?;
    let begun = Instant::now();
    let mut rebuilt = load_newest_snapshot(log, sources, genesis)?;
    let from = rebuilt.height();
    let next = from.next();
    continue_after(log, from)?;
    let has_blocks = log.next().is_some_and(|end| end > next);
    let mut state = match rebuilt.state {
        Some(state) => state,
        None if has_blocks => genesis_state(genesis)?,
        None => {
            tracing::info!("the folder has no blocks and no snapshot yet");
            return Ok(rebuilt);
        }
    };
    let loaded = begun.elapsed();
    for record in log.iter_from(next) {
        rebuilt.replayed += 1;
        let record = record?;
        let (block, certificate, executed) =
            replay(&state, &record.payload).map_err(|mut why| {
                if let Some(scratch) = sources.scratch.filter(|_| state.tree().memory().is_some()) {
                    scratch.discard();
                    why.push_str(
                        "; the next start fills a new scratch file, which may repair this",
                    );
                }
                let height = record.height;
                NodeError::Log { height, why }
            })?;
        rebuilt.failed_operations.record(&executed);
        movements.record(&block.header, &executed.movements);
        state = executed.state;
        rebuilt.head = Some(CertifiedHeader {
            header: block.header,
            certificate,
        });
    }
    resume_steps(&mut state, log);
    tracing::info!(
        height = %state.height(), %from, replayed = rebuilt.replayed,
        entries = state.tree().totals().entries, state_ms = loaded.as_millis(),
        blocks_ms = begun.elapsed().saturating_sub(loaded).as_millis(),
        "recovered the state from the newest snapshot (or the genesis) and the block log"
    );
    rebuilt.state = Some(state);
    Ok(rebuilt)
}

/// Takes the long transaction that was under way at the snapshot from one of its steps in the log,
/// so that this node can propose the next one.
fn resume_steps(state: &mut State, log: &Log) {
    let (Some(long), None) = (state.long_transaction(), state.carried_transaction()) else {
        return;
    };
    let block_at = |height| {
        let record = log.read(Height(height)).ok()??;
        let committed = CommittedBlock::from_log(&record.payload).ok()?;
        Some(committed.block.from_own_log())
    };
    let mut blocks = (long.height.0..=state.height().0).filter_map(block_at);
    if blocks.any(|block: Block| state.resume_steps(&block.transactions)) {
        tracing::info!("recovered the long transaction that is under way");
    }
}

/// Loads the newest snapshot that is complete, belongs to this chain, and does not contradict the log. No block after it is executed yet.
fn load_newest_snapshot(
    log: &Log,
    sources: StateSources<'_>,
    genesis: &Genesis,
) -> Result<Rebuilt, NodeError> {
    let chain = genesis.chain_id();
    let snapshots = sources.store;
    let mut damaged = None;
    // The scratch file is a second copy of the state, from which the node repairs its snapshot.
    let mut usable = snapshots.incomplete();
    usable.retain(|manifest| (sources.scratch).is_some_and(|s| s.tree(manifest.root()).is_some()));
    usable.extend(snapshots.manifests());
    usable.sort_by_key(|manifest| Reverse(manifest.height()));
    for manifest in usable {
        let height = manifest.height();
        if manifest.header().chain != chain || !fits_log(log, &manifest)? {
            tracing::warn!(%height, "a snapshot does not belong to the block log and is not used");
            continue;
        }
        let state = state_loader::load(sources, &manifest)
            .map_err(|e| e.to_string())
            .and_then(|(tree, loader)| {
                let state = State::after(manifest.header(), tree).map_err(|e| e.to_string())?;
                Ok((state, loader))
            });
        match state {
            Ok((state, state_loader)) => {
                let tree = state.tree().clone();
                return Ok(Rebuilt {
                    head: Some(manifest.certified()),
                    last_snapshot: Some(LoadedSnapshot { manifest, tree }),
                    state_loader,
                    state: Some(state),
                    ..Rebuilt::default()
                });
            }
            Err(error) => {
                tracing::error!(%height, error, "cannot load a snapshot");
                damaged.get_or_insert(manifest);
            }
        }
    }
    if let Some(manifest) = damaged
        && snapshots.read_sync_target()?.is_none()
    {
        // The intact chunks stay, so that a sync fetches only the others.
        snapshots.set_sync_target(&manifest)?;
    }
    Ok(Rebuilt::default())
}

/// Whether a snapshot fits the log: the log continues from it or ends before it, and has the same block at the snapshot's height, if any.
fn fits_log(log: &Log, manifest: &Manifest) -> Result<bool, NodeError> {
    let height = manifest.height();
    let Some(first) = log.first().or(log.next()) else {
        return Ok(true);
    };
    if first > height.next() {
        return Ok(false);
    }
    match log.read(height)? {
        Some(record) => Ok(BlockHash::from(record.block_hash) == manifest.block()),
        None => Ok(true),
    }
}

fn replay(state: &State, payload: &[u8]) -> Result<(Block, Certificate, ExecutedBlock), String> {
    let CommittedBlock {
        block, certificate, ..
    } = CommittedBlock::from_log(payload).map_err(|e| e.to_string())?;
    let block: Block = UnverifiedBlock::from_own_log(block);
    let executed = Execution::run(state, &block).map_err(|e| e.to_string())?;
    Ok((block, certificate, executed))
}
