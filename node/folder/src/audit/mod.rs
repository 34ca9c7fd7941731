//! Audits a node's block log: checks every block from the genesis on, without relying on any earlier check.
//!
//! # What is checked
//! For each block:
//! - its height and hash match the record;
//! - it follows the previous block (height, parent hash, time, announced validators);
//! - it has the right proposer;
//! - its certificate and that of its parent are valid for the validators of their heights;
//! - every transaction has a valid signature;
//! - the recorded outcomes match the transactions root;
//! - executing it yields the transactions root, both validator sets and the state root in its header.
//!
//! [`Cursor::audit`] checks them with the replica's own rules.
//!
//! If the log starts above height 1, execution starts from the kept snapshot before the first block. If there is none, it starts from the
//! first kept snapshot inside the log. The blocks before that have no state to check against, and their validators are known only if the
//! genesis or a kept snapshot has a set with the hash in the header. [`AuditReport::unchecked`] lists what could not be checked. These blocks
//! are still tied by their parent hashes to the snapshot's header, which a quorum signed.
//!
//! # Trust
//! Only the genesis is trusted, nothing else in the folder. A snapshot is used if its certificate can be verified with the genesis's
//! validators, or with those of a verified snapshot ([`ledger::light`]). This assumes that none of these keys was stolen since. An audit
//! cannot notice that blocks are missing at the very end.
//!
//! # Cost
//! About 11 µs of one core for each transaction (measured: 60,000 in 0.44 s on two cores), and memory for the state and two windows of
//! blocks. The node can keep running: the audit writes nothing. It reads the snapshots before it opens the log, and reads the log up to the
//! height it had then. So the log reaches up to every snapshot. If the node prunes blocks ahead of the
//! audit, it begins again with those that are left.

mod snapshots;
mod verifier;

#[cfg(test)]
mod tests;

use crate::{
    config::{ConfigError, NodeDir},
    versions,
};
use ledger::{
    cursor::{Cursor, PreparedBlock},
    genesis::Genesis,
    hash::ChainId,
    state::State,
    store::{BlockRecord, LogReader, StoreError, volume},
    units::Height,
};
use rayon::iter::{IntoParallelIterator, ParallelIterator};
use serde::Serialize;
use snapshots::VerifiedSnapshots;
use std::{fmt, io::ErrorKind, path::PathBuf};
use verifier::{ChainVerifier, prepare_record};

/// Bytes of blocks that are decoded at once: about 20,000 small transactions, enough to keep all cores busy.
const WINDOW_BYTES: usize = 4 << 20;

/// How often an audit begins, if the node prunes blocks that it has not read yet.
const ATTEMPTS_MAX: usize = 10;

/// Why an audit could not run.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The folder's configuration or genesis cannot be read.
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("invalid genesis: {0}")]
    Genesis(String),
    /// Reading from disk failed. Damaged data is not an error but a [`Fault`].
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Snapshots(#[from] snapshot::store::StoreError),
    #[error("the node prunes its blocks faster than they are checked: stop it, and try again")]
    Outrun,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AuditReport {
    /// Number of valid blocks, counted from the start of the log.
    pub blocks: u64,
    /// The first height in the log; 0 if it is empty.
    pub from: Height,
    /// The last height in the log when the audit started; 0 if it is empty.
    pub to: Height,
    /// The first height that was executed.
    pub executed_from: Option<Height>,
    /// What could not be checked, and why. Empty for a log that starts at height 1.
    pub unchecked: Vec<String>,
    /// Set if more is unchecked than pruning explains.
    #[serde(skip)]
    pub missing_evidence: Option<MissingEvidence>,
    /// The first fault. The audit stops there.
    #[serde(skip)]
    pub fault: Option<Fault>,
}

/// Why an audit without a fault does not show that the node has the certified chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingEvidence {
    NoBlocksYet,
    /// The node follows only some spaces.
    KeepsNoBlocks,
    /// The log starts above height 1, and a kept snapshot is damaged or cannot be verified, or there
    /// is none.
    UnusableSnapshot,
}

/// The first invalid or missing block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Height of the block; `None` if the log cannot be read at all.
    pub height: Option<Height>,
    /// The file, and the offset at which the record of the block starts. `None` if `reason` names them.
    pub location: Option<(PathBuf, u64)>,
    pub reason: String,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(height) = self.height {
            write!(f, "block {height}: ")?;
        }
        f.write_str(&self.reason)?;
        match &self.location {
            Some((path, offset)) => write!(f, " ({} at byte {offset})", path.display()),
            None => Ok(()),
        }
    }
}

/// Audits the ledger in a node's folder. Calls `progress` with the number of checked blocks and of all blocks.
///
/// # Errors
/// If the folder cannot be read, or needs a newer program. Faults in the ledger are in the report.
pub fn verify_ledger(
    dir: &NodeDir,
    progress: &dyn Fn(u64, u64),
) -> Result<AuditReport, AuditError> {
    let genesis = dir.genesis()?;
    versions::check_files(dir)?;
    dir.check_volumes()?;
    let state = State::genesis(&genesis).map_err(|e| AuditError::Genesis(e.to_string()))?;
    for _ in 0..ATTEMPTS_MAX {
        match verify_once(dir, &genesis, state.clone(), progress) {
            Err(AuditError::Store(StoreError::Io { source, path, .. }))
                if source.kind() == ErrorKind::NotFound && !path.is_symlink() => {}
            Err(AuditError::Outrun) => {}
            done => return done,
        }
    }
    Err(AuditError::Outrun)
}

/// Fails with "not found" if the node prunes a segment that is still to be read, and with
/// [`AuditError::Outrun`] if it deletes the snapshots.
fn verify_once(
    dir: &NodeDir,
    genesis: &Genesis,
    state: State,
    progress: &dyn Fn(u64, u64),
) -> Result<AuditReport, AuditError> {
    // This comes before opening the log, so that the log of a running node reaches up to every snapshot found here.
    let snapshots = VerifiedSnapshots::open(dir, genesis, state.next_validators())?;
    if !dir.ledger().exists() {
        return Ok(without_blocks(dir, &snapshots, None));
    }
    let (log, report, damage) = match LogReader::open_to_damage(&dir.ledger()) {
        Err(error) if error.is_damage() => {
            let fault = Fault {
                height: None,
                location: None,
                reason: error.to_string(),
            };
            return Ok(AuditReport {
                fault: Some(fault),
                ..AuditReport::default()
            });
        }
        other => other?,
    };
    let start = Cursor::at_genesis(genesis.chain_id(), genesis.time);
    let mut audit = Audit {
        chain: genesis.chain_id(),
        verifier: ChainVerifier::new(start, Some(state), Vec::new()),
        report: AuditReport::default(),
        log,
        snapshots,
    };
    let (Some(from), Some(to)) = (report.first, report.last) else {
        let Some(damage) = damage else {
            return Ok(without_blocks(
                dir,
                &audit.snapshots,
                audit.log.next_height(),
            ));
        };
        audit.report.fault = Some(audit.fault(None, damage.to_string(), false));
        return Ok(audit.report);
    };
    audit.report.from = from;
    audit.report.to = to;
    audit.load_first_state(from);
    audit.run(from, to, progress)?;
    audit.check_for_missing_end(to);
    if let (None, Some(damage)) = (&audit.report.fault, damage) {
        let fault = audit.fault(Some(to.next()), damage.to_string(), false);
        audit.report.fault = Some(fault);
    }
    audit.finish_report();
    if audit.report.missing_evidence.is_some() && audit.snapshots.has_lost_one {
        return Err(AuditError::Outrun);
    }
    if let Some(cut) = report.torn_tail {
        let path = cut.path.display();
        let offset = cut.offset;
        audit.report.unchecked.push(format!(
            "{path} ends with an incomplete record at byte {offset}: it is being written, or a crash interrupted it"
        ));
    }
    Ok(audit.report)
}

/// A snapshot is taken after its block was written to the log. So a snapshot above the last block shows that blocks are missing.
fn missing_end(to: Height, newest: Height) -> Fault {
    Fault {
        height: Some(to.next()),
        location: None,
        reason: format!(
            "the log ends at block {to}, but there is a snapshot of height {newest}: the blocks in between are missing"
        ),
    }
}

/// The report on a log without blocks. That is fine for a new node, and for one that follows only some spaces. If a snapshot shows that
/// there were blocks, they are missing. `next` is the first height that the log expects, if it has one.
fn without_blocks(
    dir: &NodeDir,
    snapshots: &VerifiedSnapshots,
    next: Option<Height>,
) -> AuditReport {
    let mut report = AuditReport {
        missing_evidence: Some(MissingEvidence::NoBlocksYet),
        ..AuditReport::default()
    };
    let config = dir.config();
    if config.is_ok_and(|config| !config.sync.spaces.is_empty()) {
        let why = "no blocks: this node follows only some spaces, and keeps no blocks";
        report.unchecked.push(why.into());
        report.missing_evidence = Some(MissingEvidence::KeepsNoBlocks);
        return report;
    }
    // A node creates its index at its first start. If it starts from a snapshot, it first creates the log, and only then forgets that it
    // was syncing.
    let has_run = volume::is_used(&dir.index()) && !snapshots.is_syncing;
    match (next, snapshots.newest()) {
        (Some(next), Some(newest)) if next <= newest => {
            report.fault = Some(missing_end(next.previous().unwrap_or_default(), newest));
        }
        (None, newest) if has_run => {
            let snapshot =
                newest.map(|newest| format!(", and there is a snapshot of height {newest}"));
            let snapshot = snapshot.unwrap_or_default();
            report.fault = Some(Fault {
                height: None,
                location: None,
                reason: format!("the block log is missing, although this node has run{snapshot}"),
            });
        }
        (_, Some(newest)) => report.unchecked.push(format!(
            "no blocks: this node starts at the snapshot of height {newest}, and has none after it"
        )),
        (_, None) => report
            .unchecked
            .push("no blocks: this node has none yet".into()),
    }
    report
}

struct Audit {
    chain: ChainId,
    log: LogReader,
    snapshots: VerifiedSnapshots,
    verifier: ChainVerifier,
    report: AuditReport,
}

impl Audit {
    /// Loads the state before the first block from a snapshot, if there is one.
    fn load_first_state(&mut self, first: Height) {
        let Some(before) = first.previous().filter(|before| *before > Height::GENESIS) else {
            return;
        };
        let start = Cursor::after_unknown(self.chain, before);
        self.verifier = ChainVerifier::new(start, None, self.snapshots.known_sets());
        if let Some((header, state)) = self.snapshots.load(before) {
            self.verifier.set_state(&header, state);
        }
    }

    /// Verifies one window of blocks while the next one is read and decoded.
    fn run(
        &mut self,
        from: Height,
        to: Height,
        progress: &dyn Fn(u64, u64),
    ) -> Result<(), AuditError> {
        let total = to.0.saturating_sub(from.0).saturating_add(1);
        progress(0, total);
        let log = self.log.clone();
        let chain = self.chain;
        let mut next = from;
        let mut window = prepare(read(&log, &mut next, to), &chain);
        while !window.is_empty() {
            let (ahead, verified) = rayon::join(
                || prepare(read(&log, &mut next, to), &chain),
                || self.verify(window),
            );
            if let Some(fault) = verified? {
                self.report.fault = Some(fault);
                return Ok(());
            }
            progress(self.report.blocks, total);
            window = ahead;
        }
        Ok(())
    }

    /// Verifies blocks up to the first fault, and returns it.
    fn verify(&mut self, window: Vec<ReadBlock>) -> Result<Option<Fault>, AuditError> {
        for read in window {
            let (height, prepared) = match read {
                ReadBlock::Prepared(height, prepared) => (height, *prepared),
                ReadBlock::Failed(height, error) if error.is_damage() => {
                    return Ok(Some(self.fault(Some(height), error.to_string(), false)));
                }
                ReadBlock::Failed(_, error) => return Err(error.into()),
                ReadBlock::Missing(height) => {
                    return Ok(Some(self.fault(
                        Some(height),
                        "missing from the log".into(),
                        false,
                    )));
                }
            };
            let hash = match prepared.and_then(|block| self.verifier.verify_next(block)) {
                Ok(hash) => hash,
                Err(reason) => return Ok(Some(self.fault(Some(height), reason, true))),
            };
            if let Some(certified) = self.snapshots.block_at(height)
                && certified != hash
            {
                let reason = format!(
                    "its hash is {hash}, but the certificate of the snapshot is for {certified}"
                );
                return Ok(Some(self.fault(Some(height), reason, true)));
            }
            if !self.verifier.has_state()
                && let Some((header, state)) = self.snapshots.load(height)
            {
                self.verifier.set_state(&header, state);
            }
            self.report.blocks += 1;
        }
        Ok(None)
    }

    /// Makes a fault. `with_location` adds the place of the block's record; errors of the log name it already.
    fn fault(&self, height: Option<Height>, reason: String, with_location: bool) -> Fault {
        let location = height
            .filter(|_| with_location)
            .and_then(|height| self.log.place(height));
        Fault {
            height,
            location,
            reason,
        }
    }

    /// Reports missing blocks at the end if a snapshot shows that there were more.
    fn check_for_missing_end(&mut self, to: Height) {
        if let (None, Some(newest)) = (&self.report.fault, self.snapshots.newest())
            && newest > to
        {
            self.report.fault = Some(missing_end(to, newest));
        }
    }

    /// Adds to the report what was not checked.
    fn finish_report(&mut self) {
        self.report.executed_from = self.verifier.executed_from();
        self.report.unchecked = self.verifier.unchecked();
        // A state ties all blocks before it to a verified certificate.
        let lacks_state = !self.verifier.has_state()
            || !self.report.unchecked.is_empty() && !self.snapshots.unused.is_empty();
        if self.report.fault.is_none() && lacks_state {
            self.report.missing_evidence = Some(MissingEvidence::UnusableSnapshot);
        }
        if !self.report.unchecked.is_empty() {
            self.report.unchecked.append(&mut self.snapshots.unused);
        }
    }
}

/// The result of reading one height of the log.
enum ReadBlock {
    /// The block, or why the record does not contain it.
    Prepared(Height, Box<Result<PreparedBlock, String>>),
    Failed(Height, StoreError),
    Missing(Height),
}

/// Reads the next window of blocks and moves `next` past it. Returns nothing at the end of the log. After a failure it reads no further.
fn read(log: &LogReader, next: &mut Height, to: Height) -> Vec<Result<BlockRecord, ReadBlock>> {
    let mut records = Vec::new();
    let mut bytes = 0;
    while *next <= to && bytes < WINDOW_BYTES {
        let height = *next;
        match log.read(height) {
            Ok(Some(record)) => {
                bytes += record.payload.len();
                *next = height.next();
                records.push(Ok(record));
                continue;
            }
            Ok(None) => records.push(Err(ReadBlock::Missing(height))),
            Err(error) => records.push(Err(ReadBlock::Failed(height, error))),
        }
        *next = to.next();
    }
    records
}

/// Decodes the blocks and checks each one by itself, on all cores.
fn prepare(records: Vec<Result<BlockRecord, ReadBlock>>, chain: &ChainId) -> Vec<ReadBlock> {
    records
        .into_par_iter()
        .map(|record| match record {
            Ok(record) => {
                ReadBlock::Prepared(record.height, Box::new(prepare_record(&record, chain)))
            }
            Err(failed) => failed,
        })
        .collect()
}
