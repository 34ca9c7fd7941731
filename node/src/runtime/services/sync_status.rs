//! The progress, speed and remaining time of a sync, and what the node started from.

use crate::{
    handle::{Event, Origin, SyncProgress},
    runtime::lock,
};
use ledger::{light::LightBlock, units::Height};
use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::sync::broadcast;

/// How long a finished sync is shown. A small state arrives faster than anybody can see.
const SHOWN: Duration = Duration::from_secs(60);

pub struct SyncStatus {
    syncing: Mutex<Option<Syncing>>,
    /// The last snapshot that was fetched, and when.
    fetched: Mutex<Option<(Instant, SyncProgress)>>,
    /// What the node started from, once that is decided.
    origin: Mutex<Option<Origin>>,
    /// The first block of a restored chain, with the signatures that this node passes on.
    relayed_first_block: Mutex<Option<LightBlock>>,
    events: broadcast::Sender<Arc<Event>>,
}

impl SyncStatus {
    pub fn new(events: broadcast::Sender<Arc<Event>>) -> Self {
        Self {
            syncing: Mutex::default(),
            fetched: Mutex::default(),
            origin: Mutex::default(),
            relayed_first_block: Mutex::default(),
            events,
        }
    }

    pub fn snapshot_progress(&self) -> Option<SyncProgress> {
        let syncing = lock(&self.syncing);
        syncing.as_ref().map(|s| s.progress_at(Instant::now()))
    }

    /// The snapshot that was fetched in the last minute.
    pub fn fetched(&self) -> Option<SyncProgress> {
        let fetched = lock(&self.fetched);
        let recent = fetched.as_ref().filter(|(at, _)| at.elapsed() < SHOWN);
        recent.map(|(_, progress)| progress.clone())
    }

    /// Publishes the progress of a sync. `None` means that it has ended.
    pub fn set_progress(&self, progress: Option<SyncProgress>) {
        let now = Instant::now();
        let mut syncing = lock(&self.syncing);
        if let (None, Some(ended)) = (&progress, &*syncing) {
            let last = ended.progress_at(now);
            let is_complete = last.chunks_done == last.chunks_total;
            *lock(&self.fetched) = is_complete.then_some((now, last));
        }
        *syncing = progress.map(|progress| Syncing::new(syncing.take(), progress, now));
        if let Some(syncing) = &*syncing {
            let _ = self
                .events
                .send(Arc::new(Event::Sync(syncing.progress_at(now))));
        }
    }

    pub fn relayed_first_block(&self, height: Height) -> Option<LightBlock> {
        let block = lock(&self.relayed_first_block).clone();
        block.filter(|block| block.header.height == height)
    }

    pub fn set_relayed_first_block(&self, block: Option<LightBlock>) {
        *lock(&self.relayed_first_block) = block;
    }

    pub fn origin(&self) -> Option<Origin> {
        lock(&self.origin).clone()
    }

    pub fn set_origin(&self, origin: Origin) {
        *lock(&self.origin) = Some(origin);
    }
}

struct Syncing {
    began: Instant,
    /// Bytes that an earlier, interrupted sync had already fetched.
    bytes_before: u64,
    progress: SyncProgress,
}

impl Syncing {
    /// Updates the previous sync if it was for the same snapshot. Otherwise begins a new one.
    fn new(before: Option<Self>, progress: SyncProgress, now: Instant) -> Self {
        match before {
            Some(same) if same.progress.height == progress.height => Self { progress, ..same },
            _ => Self {
                began: now,
                bytes_before: progress.bytes_done,
                progress,
            },
        }
    }

    /// The progress at the given time. The speed decreases while no data arrives.
    fn progress_at(&self, now: Instant) -> SyncProgress {
        let progress = self.progress.clone();
        let bytes = progress.bytes_done.saturating_sub(self.bytes_before);
        let left = progress.bytes_total.saturating_sub(progress.bytes_done);
        let (bytes_per_second, seconds_left) = pace(bytes, left, now - self.began);
        SyncProgress {
            bytes_per_second,
            seconds_left,
            ..progress
        }
    }
}

/// The speed in bytes per second, and the seconds until `left` more bytes have arrived. `None` if nothing arrives.
fn pace(bytes: u64, left: u64, elapsed: Duration) -> (u64, Option<u64>) {
    let millis = elapsed.as_millis().max(1);
    let rate = u128::from(bytes) * 1_000 / millis;
    let seconds = u128::from(left).checked_div(rate);
    let whole = |n: u128| u64::try_from(n).unwrap_or(u64::MAX);
    (whole(rate), seconds.map(whole))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(height: u64, bytes_done: u64) -> SyncProgress {
        SyncProgress {
            mode: "snapshot".into(),
            height: Height(height),
            bytes_done,
            bytes_total: 10_000,
            peers: 1,
            ..SyncProgress::default()
        }
    }

    #[test]
    fn the_speed_counts_only_bytes_since_the_sync_began() {
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        let shown = |syncing: &Syncing, seconds| {
            let progress = syncing.progress_at(after(seconds));
            (progress.bytes_per_second, progress.seconds_left)
        };
        let syncing = Syncing::new(None, progress(7, 4_000), start);
        assert_eq!(shown(&syncing, 1), (0, None));
        let syncing = Syncing::new(Some(syncing), progress(7, 6_000), after(2));
        assert_eq!(shown(&syncing, 2), (1_000, Some(4)));
        assert_eq!(
            shown(&syncing, 20),
            (100, Some(40)),
            "nothing arrived since"
        );
        let other = Syncing::new(Some(syncing), progress(8, 6_000), after(20));
        assert_eq!(shown(&other, 21), (0, None));
    }
}
