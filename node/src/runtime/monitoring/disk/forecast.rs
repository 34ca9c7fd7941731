//! Decides whether a volume is low on space, or soon will be. Pure.

use super::usage::{DiskUsage, VolumeUsage};
use crate::config::format_bytes;
use std::{collections::VecDeque, time::Duration};

/// The folders that grow with the chain's age, and that `keep_bytes` limits.
const GROWING: [&str; 4] = ["ledger", "index", "history", "movements"];
/// Growth is measured over this time.
const WINDOW: Duration = Duration::from_secs(3600);
/// A shorter burst says nothing about the next day.
const WINDOW_MIN: Duration = Duration::from_secs(600);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
/// A volume that fills up within this time is a problem.
const NOTICE: Duration = Duration::from_secs(24 * 3600);

pub struct Forecast {
    keep_bytes: Option<u64>,
    /// At most one for each [`SAMPLE_INTERVAL`] of the [`WINDOW`], oldest first.
    samples: VecDeque<(Duration, DiskUsage)>,
    /// The labels of the volumes that the last call warned of.
    warned: Vec<&'static str>,
}

impl Forecast {
    pub fn new(keep_bytes: Option<u64>) -> Self {
        Self {
            keep_bytes,
            samples: VecDeque::new(),
            warned: Vec::new(),
        }
    }

    /// Measures the growth from now on only.
    pub fn restart(&mut self) {
        self.samples.clear();
    }

    /// Describes each volume that needs attention. `now` counts from any fixed moment.
    pub fn warnings(&mut self, now: Duration, usage: &DiskUsage) -> Vec<String> {
        self.samples.retain(|(at, _)| *at + WINDOW >= now);
        let is_due = |(at, _): &(Duration, _)| *at + SAMPLE_INTERVAL <= now;
        if self.samples.back().is_none_or(is_due) {
            self.samples.push_back((now, usage.clone()));
        }
        let warn = |volume: &VolumeUsage| Some((volume.label(), self.warning(now, usage, volume)?));
        let (warned, warnings) = usage.volumes.iter().filter_map(warn).unzip();
        self.warned = warned;
        warnings
    }

    /// Each new text is logged, so the text does not follow every change of the free space.
    fn warning(&self, now: Duration, usage: &DiskUsage, volume: &VolumeUsage) -> Option<String> {
        // Free space goes up and down as files are replaced. The warning should not.
        let free = match self.warned.contains(&volume.label()) {
            true => volume.free_bytes - volume.free_bytes / 8,
            false => volume.free_bytes,
        };
        let (path, total) = (volume.path.display(), format_bytes(volume.total_bytes));
        if free < volume.reserve_bytes() {
            let bound = (volume.free_bytes + 1).next_power_of_two().max(1 << 20);
            let bound = format_bytes(bound);
            return Some(format!(
                "the volume of {path} has less than {bound} free of {total}"
            ));
        }
        (self.expected_growth(now, usage, volume)? > free).then(|| {
            format!("the volume of {path} ({total}) will be full within a day if the ledger grows as it does")
        })
    }

    /// The bytes by which the node's data on a volume will grow within [`NOTICE`].
    fn expected_growth(
        &self,
        now: Duration,
        usage: &DiskUsage,
        volume: &VolumeUsage,
    ) -> Option<u64> {
        let (then, before) = self.samples.front()?;
        let span = now.checked_sub(*then).filter(|span| *span >= WINDOW_MIN)?;
        let names = GROWING.into_iter().filter(|n| volume.folders.contains(n));
        let names: Vec<&str> = names.collect();
        let grown = usage
            .bytes_of(&names)
            .checked_sub(before.bytes_of(&names))?;
        let growth = grown.saturating_mul(NOTICE.as_secs()) / span.as_secs();
        let room = |limit: u64| limit.saturating_sub(usage.bytes_of(&GROWING));
        Some(growth.min(self.keep_bytes.map_or(u64::MAX, room)))
    }
}
