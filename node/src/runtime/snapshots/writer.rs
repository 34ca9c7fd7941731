//! The thread that writes, checks, repairs and removes snapshots.

use super::{NICENESS, SnapshotService, queue::Order};
use crate::runtime::{lock, monitoring::jobs::Job, threads::background};
use std::{
    sync::{
        Weak,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

/// How often a chunk is read and verified, so that damage on disk is found before anybody needs the
/// chunk. A state of 1 GiB takes about an hour.
const VERIFY_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest pause after a failed repair.
const REPAIR_PAUSE: Duration = Duration::from_secs(1);
/// The shortest pause after any other failure. A failed snapshot may have filled the disk.
const WRITE_PAUSE: Duration = Duration::from_secs(10);
/// A pause is at least so many times as long as the attempt before it.
const PAUSE_FACTOR: u32 = 10;

/// When to repeat an attempt that began at `begun`, and has just failed.
fn retry_time(begun: Instant, pause_min: Duration) -> Instant {
    Instant::now() + pause_min.max(begun.elapsed() * PAUSE_FACTOR)
}

pub(super) fn run(snapshots: &Weak<SnapshotService>, orders: &Receiver<()>) {
    // What only the last snapshot needed is freed on this thread when the next one is complete.
    background::leave_thread_pool();
    background::lower_priority(NICENESS);
    let (mut verified_at, mut round) = (Instant::now(), Vec::new());
    let (mut repair_at, mut retry_at) = (Instant::now(), Instant::now());
    let mut unwritten: Option<Order> = None;
    loop {
        // When a lease expires, remove its snapshot even if no new one is taken.
        let lease = snapshots
            .upgrade()
            .and_then(|snapshots| snapshots.leases().time_to_next_expiry(Instant::now()));
        let woken = orders.recv_timeout(lease.unwrap_or(VERIFY_INTERVAL).min(VERIFY_INTERVAL));
        let Some(snapshots) = snapshots.upgrade() else {
            return;
        };
        if verified_at.elapsed() >= VERIFY_INTERVAL {
            snapshots.verify_a_chunk(&mut round);
            verified_at = Instant::now();
        }
        let begun = Instant::now();
        if snapshots.needs_repair() && begun >= repair_at && snapshots.repair().is_err() {
            repair_at = retry_time(begun, REPAIR_PAUSE);
        }
        match woken {
            Ok(()) => {}
            Err(RecvTimeoutError::Timeout) => snapshots.retain(false),
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let (mut order, begun) = (snapshots.orders.take(), Instant::now());
        if order.is_none() && begun < retry_at {
            continue;
        }
        // On an idle chain, the next snapshot may be hours away.
        if order.is_none() {
            snapshots.save_files_again();
            order = unwritten.take().filter(|old| snapshots.still_needs(old));
        }
        if let Some(order) = order {
            unwritten = snapshots.write_and_report(order);
        }
        retry_at = retry_time(begun, WRITE_PAUSE);
    }
}

impl SnapshotService {
    /// Whether a snapshot that has failed would still be the newest. If not, its problem ends.
    fn still_needs(&self, order: &Order) -> bool {
        let newest = self.newest().map(|newest| newest.height);
        if newest <= Some(order.state.height()) {
            return true;
        }
        *lock(&self.failed) = None;
        self.jobs.works(Job::WriteSnapshots);
        false
    }

    /// Repeats the failed writes of the files that accompany the newest snapshot.
    fn save_files_again(&self) {
        if self.jobs.is_failing(Job::StoreSnapshotSizes) {
            self.save_sizes();
        }
        if self.jobs.is_failing(Job::SaveKeyOrder) {
            let state = self.loaded().map(|loaded| loaded.tree);
            self.keys.save(&state.unwrap_or_default());
        }
    }
}
