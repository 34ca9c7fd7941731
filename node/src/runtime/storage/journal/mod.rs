//! The replica's journal on disk: the write-ahead log and the block log.
//!
//! On the replica's thread, a large block is written by another thread while the step goes on: it
//! clears the mempool, and executes the next block. Every further call waits for that write, so the
//! disk sees the same order. The step's effects wait, too: see [`DiskJournal::finish_commit`].

use crate::{
    config::COPIED_KEY,
    replica::{Journal, JournalError},
    runtime::{lock, monitoring::instruments::Instruments},
};
use ledger::{
    block::{Block, CommittedBlock},
    certificate::Certificate,
    codec,
    hash::BlockHash,
    outcome::Outcome,
    store::{Log, Prepender, Pruner, SegmentLimits, StoreError, Wal, disk},
    units::Height,
};
use prometheus_client::metrics::histogram::Histogram;
use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

/// After a smaller block the replica has less to do than it costs to start a thread.
const OVERLAPPED_BYTES_MIN: usize = 32 << 10;
/// A local SSD syncs faster than this, and a network volume slower.
const SLOW_SYNC: Duration = Duration::from_millis(4);

/// The write-ahead log and the block log.
pub struct DiskJournal {
    /// `None` while a wiped node does not know from which height on it may vote. It signs nothing then, so there is nothing to log.
    wal: Option<Wal>,
    wal_dir: PathBuf,
    log: Arc<Mutex<Log>>,
    /// Blocks of this size or more are written by another thread.
    overlapped_bytes_min: usize,
    /// The block that is being written.
    writing: Option<(Height, JoinHandle<Result<(), JournalError>>)>,
    wal_syncs: Option<Histogram>,
    log_syncs: Option<Histogram>,
    /// Whether the write-ahead log has records to sync. Other syncs would flatter its histogram.
    has_appended: bool,
    /// How long the replica has waited for the last sync.
    waited: Duration,
}

impl DiskJournal {
    pub fn new(wal: Option<Wal>, wal_dir: PathBuf, log: Log) -> Self {
        Self {
            wal,
            wal_dir,
            log: Arc::new(Mutex::new(log)),
            overlapped_bytes_min: usize::MAX,
            writing: None,
            wal_syncs: None,
            log_syncs: None,
            has_appended: false,
            waited: Duration::ZERO,
        }
    }

    /// Records from now on how long syncs take.
    pub fn measure(&mut self, instruments: &Instruments) {
        self.wal_syncs = Some(instruments.fsync("wal"));
        self.log_syncs = Some(instruments.fsync("ledger"));
    }

    /// From now on [`Journal::commit`] may return before the block is durable.
    pub fn overlap_commits(&mut self) {
        self.overlapped_bytes_min = OVERLAPPED_BYTES_MIN;
    }

    /// Waits until the last block is durable. Call it before the effects of a step are applied.
    pub fn finish_commit(&mut self) -> Result<(), JournalError> {
        let Some((height, writer)) = self.writing.take() else {
            return Ok(());
        };
        let crashed = |_| JournalError("the thread that writes blocks has crashed".into());
        writer.join().map_err(crashed)??;
        self.forget_records_of(height)
    }

    /// How long the last sync took, if it was slow. Each sync is returned once.
    pub fn take_slow_sync(&mut self) -> Option<Duration> {
        Some(std::mem::take(&mut self.waited)).filter(|waited| *waited >= SLOW_SYNC)
    }

    /// `bytes` is an encoded [`CommittedBlock`].
    fn write_block(
        &mut self,
        height: Height,
        hash: BlockHash,
        bytes: Vec<u8>,
    ) -> Result<(), JournalError> {
        self.finish_commit()?;
        let is_overlapped = bytes.len() >= self.overlapped_bytes_min;
        let (log, syncs) = (Arc::clone(&self.log), self.log_syncs.clone());
        let write = Arc::new(move || {
            let mut log = lock(&log);
            log.append(height, &hash.into(), &bytes)
                .map_err(|e| failed(&e))?;
            timed(syncs.as_ref(), || log.sync())
        });
        self.waited = Duration::ZERO;
        if is_overlapped {
            let (writer, write) = (thread::Builder::new(), Arc::clone(&write));
            // At a limit on threads, the replica waits for the disk itself.
            if let Ok(writer) = writer.name("block-writer".into()).spawn(move || write()) {
                self.writing = Some((height, writer));
                return Ok(());
            }
        }
        let begun = Instant::now();
        write()?;
        self.waited = begun.elapsed();
        self.forget_records_of(height)
    }

    fn forget_records_of(&mut self, height: Height) -> Result<(), JournalError> {
        match &mut self.wal {
            Some(wal) => wal.advance(height.next()).map_err(|e| failed(&e)),
            None => Ok(()),
        }
    }

    /// The highest height at which this node may have signed anything.
    pub fn signed_up_to(&self) -> Option<Height> {
        self.wal.as_ref().and_then(Wal::signed_up_to)
    }

    /// Begins the block log anew after a state that was fetched.
    pub fn begin_after(&mut self, height: Height) -> Result<(), StoreError> {
        lock(&self.log).reset_to(height.next()).map(|_| ())
    }

    /// Returns a handle that adds earlier blocks before those of the log.
    pub fn prepender(&self) -> Prepender {
        lock(&self.log).prepender()
    }

    /// Returns a handle that removes the oldest blocks of the log.
    pub fn pruner(&mut self, limits: SegmentLimits) -> Pruner {
        lock(&self.log).pruner(limits)
    }
}

fn failed(error: &StoreError) -> JournalError {
    JournalError(error.to_string())
}

fn timed(
    histogram: Option<&Histogram>,
    sync: impl FnOnce() -> Result<(), StoreError>,
) -> Result<(), JournalError> {
    let begun = Instant::now();
    sync().map_err(|e| failed(&e))?;
    if let Some(histogram) = histogram {
        histogram.observe(begun.elapsed().as_secs_f64());
    }
    Ok(())
}

impl Journal for DiskJournal {
    fn append(&mut self, height: Height, record: &[u8]) -> Result<(), JournalError> {
        self.finish_commit()?;
        self.has_appended = true;
        match &mut self.wal {
            Some(wal) => wal.append(height, record).map_err(|e| failed(&e)),
            None => Ok(()),
        }
    }

    fn sync(&mut self) -> Result<(), JournalError> {
        self.finish_commit()?;
        let has_appended = std::mem::take(&mut self.has_appended);
        let histogram = self.wal_syncs.as_ref().filter(|_| has_appended);
        let begun = Instant::now();
        if let Some(wal) = &mut self.wal {
            timed(histogram, || wal.sync())?;
        }
        self.waited = begun.elapsed();
        Ok(())
    }

    fn was_commit_slow(&self) -> bool {
        self.waited >= SLOW_SYNC
    }

    fn allow_voting_from(&mut self, height: Height) -> Result<(), JournalError> {
        self.finish_commit()?;
        tracing::warn!(%height, "found a safe height: this node votes from there on");
        if self.wal.is_none() {
            let signed_up_to = height.previous().unwrap_or_default();
            Wal::create_signed_up_to(&self.wal_dir, signed_up_to).map_err(|e| failed(&e))?;
            self.wal = Wal::open(&self.wal_dir, signed_up_to)
                .map_err(|e| failed(&e))?
                .map(|w| w.wal);
            disk::remove_file(&self.wal_dir.join(COPIED_KEY)).map_err(|e| failed(&e))?;
        }
        Ok(())
    }

    fn commit(&mut self, block: &CommittedBlock) -> Result<(), JournalError> {
        self.write_block(
            block.block.header.height,
            block.certificate.block,
            codec::encode(block),
        )
    }

    fn commit_parts(
        &mut self,
        block: &Block,
        certificate: &Certificate,
        outcomes: &[Outcome],
    ) -> Result<(), JournalError> {
        let bytes = block.encode_between(&(), &(certificate, outcomes));
        self.write_block(block.header.height, certificate.block, bytes)
    }
}

impl Drop for DiskJournal {
    /// A step that fails may leave a write behind, and the next owner of the folder must not meet it.
    fn drop(&mut self) {
        if let Err(error) = self.finish_commit() {
            tracing::error!(%error, "cannot write the last block");
        }
    }
}

#[cfg(test)]
mod tests;
