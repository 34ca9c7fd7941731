//! Watches how much disk a node uses, and warns well before a volume is full.
//!
//! A thread measures, so that a slow disk delays no reader. Low space is one of the node's
//! problems, like a failing job.

mod forecast;
mod log_file;
#[cfg(test)]
mod tests;
mod usage;

pub use usage::{DiskUsage, FolderUsage, VolumeUsage};

use super::jobs::{Job, Jobs};
use crate::{
    config::{NodeDir, Retention},
    runtime::lock,
};
use forecast::Forecast;
use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// How often free space is read, which takes a few system calls.
const VOLUMES_INTERVAL: Duration = Duration::from_secs(1);
/// Measuring the folders reads the size of every file, so the thread rests at least this long
/// afterwards, and [`REST_FACTOR`] times as long as it took.
const FOLDERS_INTERVAL_MIN: Duration = Duration::from_secs(5);
const REST_FACTOR: u32 = 200;

/// The latest measurement. Clones share it, and measuring ends with the last of them.
#[derive(Clone, Debug, Default)]
pub struct DiskWatch(Arc<DiskRecord>);

#[derive(Debug, Default)]
struct DiskRecord {
    usage: Mutex<Arc<DiskUsage>>,
    /// Whether older blocks were written since the folders were last measured.
    has_backfilled: AtomicBool,
}

impl DiskWatch {
    pub(crate) fn start(&self, dir: &NodeDir, retention: Retention, jobs: &Jobs) {
        let (latest, dir, results) = (Arc::downgrade(&self.0), dir.clone(), jobs.clone());
        let forecast = Forecast::new(retention.keep_bytes);
        let started = jobs.spawn("disk", move || measure(&latest, &dir, forecast, &results));
        if let Err(error) = started {
            jobs.fails(Job::Thread("disk"), error);
        }
    }

    /// Its lists are empty until the first measurement is complete.
    pub fn usage(&self) -> Arc<DiskUsage> {
        Arc::clone(&lock(&self.0.usage))
    }

    /// Keeps older blocks out of the forecast. They arrive far faster than the chain grows.
    pub fn note_backfill(&self) {
        self.0.has_backfilled.store(true, Ordering::Relaxed);
    }
}

fn measure(latest: &Weak<DiskRecord>, dir: &NodeDir, mut forecast: Forecast, jobs: &Jobs) {
    let begun = Instant::now();
    let (mut usage, mut folders_due) = (DiskUsage::default(), begun);
    while let Some(record) = latest.upgrade() {
        let now = Instant::now();
        if now >= folders_due {
            if record.has_backfilled.swap(false, Ordering::Relaxed) {
                forecast.restart();
            }
            usage.folders = usage::measure_folders(dir);
            folders_due = now + FOLDERS_INTERVAL_MIN.max(now.elapsed() * REST_FACTOR);
        }
        usage.volumes = usage::measure_volumes(dir);
        *lock(&record.usage) = Arc::new(usage.clone());
        drop(record);
        let mut warnings = forecast.warnings(begun.elapsed(), &usage);
        if warnings.is_empty() {
            jobs.works(Job::KeepDiskFree);
        } else {
            warnings.extend(usage.set_aside_advice());
            jobs.fails(Job::KeepDiskFree, warnings.join("; "));
        }
        log_file::rotate_if_full(&dir.log_file());
        std::thread::sleep(VOLUMES_INTERVAL);
    }
}
