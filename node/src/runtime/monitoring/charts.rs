//! Figures of the last hour, for charts. They survive a restart.

use super::jobs::{Job, Jobs};
use crate::{
    handle::{Backend, CHART_INTERVAL, ChartSample},
    platform,
    runtime::{lock, threads::clock::now},
    tasks,
};
use ledger::store::disk::write_atomic;
use std::{collections::VecDeque, convert::Infallible, path::PathBuf, sync::Mutex, time::Duration};

const SAMPLES_MAX: usize = 720;
/// The number of samples after which they are written to the file: one minute. A node that is killed loses those since then.
const SAVE_AFTER: usize = 12;

pub struct Charts {
    samples: Mutex<VecDeque<ChartSample>>,
    file: PathBuf,
}

impl Charts {
    /// Reads the samples of earlier runs. Without a valid file there are none.
    pub fn open(file: PathBuf) -> Self {
        let text = std::fs::read(&file).unwrap_or_default();
        let mut samples: VecDeque<ChartSample> = serde_json::from_slice(&text).unwrap_or_default();
        let interval_ms = u64::try_from(CHART_INTERVAL.as_millis()).unwrap_or(u64::MAX);
        let hour_ms = interval_ms.saturating_mul(SAMPLES_MAX as u64);
        let now = now().unix;
        samples.retain(|sample| sample.time.0.saturating_add(hour_ms) > now.0);
        samples.truncate(SAMPLES_MAX);
        Self {
            samples: Mutex::new(samples),
            file,
        }
    }

    /// Writes the samples to the file.
    pub fn save(&self, jobs: &Jobs) {
        let saved = serde_json::to_vec(&self.samples())
            .map_err(|error| error.to_string())
            .and_then(|text| write_atomic(&self.file, &text).map_err(|error| error.to_string()));
        jobs.report(Job::StoreCharts, saved);
    }

    /// Takes samples until the task is aborted. `committed` counts the transactions since the start.
    pub async fn watch(
        &self,
        node: &dyn Backend,
        committed: impl Fn() -> u64,
        take_latency: impl Fn() -> Option<Duration>,
        jobs: &Jobs,
    ) -> Infallible {
        let mut before = committed();
        let mut number = 0_usize;
        loop {
            tokio::time::sleep(CHART_INTERVAL).await;
            let memory = tasks::spawn_blocking(platform::resident_bytes).await;
            let status = node.read(|view| view.status());
            let total = committed();
            let latency = take_latency();
            let sample = ChartSample {
                time: now().unix,
                height: status.height,
                transactions: total.saturating_sub(before),
                latency_ms: latency.map(|latency| latency.as_secs_f64() * 1e3),
                mempool: status.mempool,
                memory_bytes: memory.ok().flatten().unwrap_or_default(),
                peers: status.peers,
            };
            before = total;
            self.add(sample);
            number += 1;
            if number.is_multiple_of(SAVE_AFTER) {
                self.save(jobs);
            }
        }
    }

    fn add(&self, sample: ChartSample) {
        let mut samples = lock(&self.samples);
        if samples.len() >= SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    /// The samples of the last hour, oldest first.
    pub fn samples(&self) -> Vec<ChartSample> {
        lock(&self.samples).iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::units::{Height, TimestampMs};

    #[test]
    fn the_samples_of_the_last_hour_survive_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("charts.json");
        let now = now().unix.0;
        let sample = |time| ChartSample {
            time: TimestampMs(time),
            height: Height(7),
            transactions: 3,
            latency_ms: None,
            mempool: 0,
            memory_bytes: 1,
            peers: 2,
        };
        let charts = Charts::open(file.clone());
        assert_eq!(charts.samples(), []);
        charts.add(sample(now - 2 * 3_600_000));
        charts.add(sample(now));
        charts.save(&Jobs::default());
        assert_eq!(Charts::open(file.clone()).samples(), [sample(now)]);
        std::fs::write(&file, "damaged").unwrap();
        assert_eq!(Charts::open(file.clone()).samples(), []);
        let jobs = Jobs::default();
        Charts::open(file.join("below a file")).save(&jobs);
        assert_eq!(jobs.problems().len(), 1);
    }
}
