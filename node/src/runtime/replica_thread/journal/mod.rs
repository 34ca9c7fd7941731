//! The replica's journal on disk: the write-ahead log and the block log.

use crate::{
    replica::{Journal, JournalError},
    runtime::monitoring::instruments::Instruments,
};
use ledger::{
    block::CommittedBlock,
    codec,
    store::{Log, Prepender, Pruner, SegmentLimits, StoreError, Wal},
    units::Height,
};
use prometheus_client::metrics::histogram::Histogram;
use std::{path::PathBuf, time::Instant};

/// The write-ahead log and the block log.
pub struct DiskJournal {
    /// `None` while a wiped node does not know from which height on it may vote. It signs nothing then, so there is nothing to log.
    wal: Option<Wal>,
    wal_dir: PathBuf,
    log: Log,
    wal_syncs: Option<Histogram>,
    log_syncs: Option<Histogram>,
    /// Whether the write-ahead log has records to sync. Other syncs would flatter its histogram.
    has_appended: bool,
}

impl DiskJournal {
    pub fn new(wal: Option<Wal>, wal_dir: PathBuf, log: Log) -> Self {
        Self {
            wal,
            wal_dir,
            log,
            wal_syncs: None,
            log_syncs: None,
            has_appended: false,
        }
    }

    /// Records from now on how long syncs take.
    pub fn measure(&mut self, instruments: &Instruments) {
        self.wal_syncs = Some(instruments.fsync("wal"));
        self.log_syncs = Some(instruments.fsync("ledger"));
    }

    /// The highest height at which this node may have signed anything.
    pub fn signed_up_to(&self) -> Option<Height> {
        self.wal.as_ref().and_then(Wal::signed_up_to)
    }

    /// Begins the block log anew after a state that was fetched.
    pub fn begin_after(&mut self, height: Height) -> Result<(), StoreError> {
        self.log.reset_to(height.next()).map(|_| ())
    }

    /// Returns a handle that adds earlier blocks before those of the log.
    pub fn prepender(&self) -> Prepender {
        self.log.prepender()
    }

    /// Returns a handle that removes the oldest blocks of the log.
    pub fn pruner(&mut self, limits: SegmentLimits) -> Pruner {
        self.log.pruner(limits)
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
        self.has_appended = true;
        match &mut self.wal {
            Some(wal) => wal.append(height, record).map_err(|e| failed(&e)),
            None => Ok(()),
        }
    }

    fn sync(&mut self) -> Result<(), JournalError> {
        let has_appended = std::mem::take(&mut self.has_appended);
        let histogram = self.wal_syncs.as_ref().filter(|_| has_appended);
        match &mut self.wal {
            Some(wal) => timed(histogram, || wal.sync()),
            None => Ok(()),
        }
    }

    fn allow_voting_from(&mut self, height: Height) -> Result<(), JournalError> {
        tracing::warn!(%height, "found a safe height: this node votes again from there on");
        if self.wal.is_none() {
            let signed_up_to = height.previous().unwrap_or_default();
            Wal::create_signed_up_to(&self.wal_dir, signed_up_to).map_err(|e| failed(&e))?;
            self.wal = Wal::open(&self.wal_dir, signed_up_to)
                .map_err(|e| failed(&e))?
                .map(|w| w.wal);
        }
        Ok(())
    }

    fn commit(&mut self, block: &CommittedBlock) -> Result<(), JournalError> {
        let height = block.block.header.height;
        let hash = block.certificate.block.into();
        self.log
            .append(height, &hash, &codec::encode(block))
            .map_err(|e| failed(&e))?;
        timed(self.log_syncs.as_ref(), || self.log.sync())?;
        match &mut self.wal {
            Some(wal) => wal.advance(height.next()).map_err(|e| failed(&e)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
