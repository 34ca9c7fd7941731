//! Takes snapshots while blocks go on, keeps the newest ones, and serves them.
//!
//! Copying a state copies only a pointer, so the replica's thread just hands it over. One background thread writes the snapshots. While
//! it is busy, the newest may wait, and the others are skipped and counted: the replica never waits for the disk here.
//!
//! Which snapshots are kept depends only on the current configuration and on what is on disk. So each start removes those that only an
//! earlier configuration kept, and a chain may change its snapshot interval at any time.
//!
//! Snapshots that peers are fetching are leased ([`leases`]), so that newer ones do not replace them.

mod fetched;
mod key_saver;
mod leases;
mod old_states;
mod queue;
mod repair;
pub mod scratch;
mod serving;
mod sweep_pace;
mod writer;

use super::{
    lock,
    monitoring::{
        jobs::{Job, Jobs},
        metrics::SnapshotFigures,
    },
    movement_log::MovementLog,
};
use crate::{
    config::{NodeDir, Snapshots as Limits},
    handle::{Event, FailedSnapshot, ReadError, Snapshot},
    key_order::KeyOrders,
};
use ::snapshot::{
    manifest::{LoadedSnapshot, Manifest},
    store::{RemovalReport, Store, StoreError, write_snapshot},
};
use key_saver::KeySaver;
use leases::Leases;
use ledger::{
    block::CertifiedHeader,
    hash::Hash,
    scratch_folder::ScratchFolder,
    state::{
        State,
        tree::{StateMemory, Tree},
    },
    store::disk::write_atomic,
    units::Height,
};
use old_states::OldStates;
use p2p::Peer;
use queue::{Order, OrderQueue};
use repair::RepairState;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};
use sweep_pace::SweepPace;
use tokio::sync::{broadcast, oneshot};

/// A state with at least this many entries gets a snapshot early. Otherwise every start before the first regular snapshot would create it
/// from the genesis again, which takes seconds.
const EARLY_ENTRIES_MIN: u64 = 100_000;

/// The niceness of the thread that writes snapshots. It gets a ninth of a normal thread's CPU time. With normal priority, it took the
/// core of the replica's thread for some milliseconds when it was woken. With more niceness, it could not keep up on a busy machine.
const NICENESS: i32 = 10;

pub struct SnapshotService {
    store: Store,
    limits: Limits,
    /// The last snapshot that was written, loaded or fetched, in memory. The next one reuses its unchanged chunks,
    /// and a repair restores it.
    loaded: Mutex<Option<LoadedSnapshot>>,
    orders: OrderQueue,
    jobs: Jobs,
    /// The last snapshot, if it could not be written.
    failed: Mutex<Option<FailedSnapshot>>,
    /// The bytes that each snapshot added to the disk, for information only. This cannot be calculated from the chunks once older
    /// snapshots are gone.
    written: Mutex<BTreeMap<Hash, u64>>,
    /// Locked while it is written, which a sync and the writer may do at the same time.
    written_file: Mutex<PathBuf>,
    leases: Mutex<Leases<Holder>>,
    sweeps: Mutex<SweepPace>,
    old_states: OldStates,
    keys: KeySaver,
    scratch: Option<&'static ScratchFolder>,
    events: broadcast::Sender<Arc<Event>>,
    /// Whether an early snapshot was requested since the start.
    has_taken_early: AtomicBool,
    skipped_total: AtomicU64,
    taken_total: AtomicU64,
    /// The longest time that a snapshot has delayed the replica's thread, in microseconds.
    pause_us_max: AtomicU64,
    repairs: RepairState,
    /// Held while a snapshot is written, which a node that exits does on another thread.
    writing: Mutex<()>,
    movements: OnceLock<MovementLog>,
}

/// The API's description of a snapshot. `new_bytes` is the number of bytes that were written for it.
pub fn snapshot_info(manifest: &Manifest, new_bytes: u64) -> Snapshot {
    let totals = manifest.totals();
    Snapshot {
        height: manifest.height(),
        root: manifest.root(),
        manifest: manifest.id().0,
        entries: totals.entries,
        chunks: manifest.chunks().len() as u64,
        bytes: totals.bytes,
        new_bytes,
    }
}

/// Who is fetching a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Holder {
    Peer(Peer),
    /// All clients of the HTTP interface.
    Client,
}

impl SnapshotService {
    /// Opens the service for a store, and starts the thread that writes snapshots. The thread ends after the last reference to the
    /// service is dropped and the snapshot being written is complete. The store must not be opened again before that.
    pub fn start(
        store: Store,
        dir: &NodeDir,
        limits: Limits,
        loaded: Option<LoadedSnapshot>,
        events: broadcast::Sender<Arc<Event>>,
        jobs: &Jobs,
    ) -> std::io::Result<(Arc<Self>, JoinHandle<()>)> {
        let written_file = dir.snapshots().join("written.json");
        // If the file is missing or unreadable, only the sizes are unknown.
        let written = std::fs::read(&written_file)
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
            .unwrap_or_default();
        let (orders, queue) = OrderQueue::new();
        let state = loaded.as_ref().map(|l| l.tree.clone()).unwrap_or_default();
        let keys = dir.snapshots().join("key-order");
        let keys = KeyOrders::open(keys, &state, StateMemory::of_process());
        let (keys, key_saver) = KeySaver::start(keys, jobs)?;
        keys.save(&state);
        let snapshots = Arc::new(Self {
            store,
            limits,
            loaded: Mutex::new(loaded),
            orders,
            jobs: jobs.clone(),
            failed: Mutex::default(),
            written: Mutex::new(written),
            written_file: Mutex::new(written_file),
            leases: Mutex::default(),
            sweeps: Mutex::default(),
            old_states: OldStates::default(),
            keys,
            scratch: scratch::folder_of(dir),
            events,
            has_taken_early: AtomicBool::new(false),
            skipped_total: AtomicU64::new(0),
            taken_total: AtomicU64::new(0),
            pause_us_max: AtomicU64::new(0),
            repairs: RepairState::default(),
            writing: Mutex::default(),
            movements: OnceLock::new(),
        });
        // Before anything is offered or fetched: `keep` may be smaller now, and an interrupted sync or write may have left chunks.
        snapshots.retain(true);
        let weak = Arc::downgrade(&snapshots);
        let writer = jobs.spawn("snapshots", move || {
            writer::run(&weak, &queue);
            // A panic was reported as a job that fails.
            let _ = key_saver.join();
        })?;
        Ok((snapshots, writer))
    }

    /// Makes these movements durable before each snapshot, since no start executes its blocks again.
    pub fn sync_first(&self, movements: MovementLog) {
        self.movements.get_or_init(|| movements);
    }

    /// The state at the height of a snapshot. `None` if there is none, or if it is damaged.
    pub fn state(&self, height: Height) -> Option<State> {
        let state = self.old_states.open(&self.store, height);
        self.report_damage();
        state
    }

    /// The last snapshot that was written, loaded or fetched, with its state.
    pub fn loaded(&self) -> Option<LoadedSnapshot> {
        lock(&self.loaded).clone()
    }

    pub fn key_orders(&self) -> &Arc<KeyOrders> {
        &self.keys.orders
    }

    fn set_loaded(&self, snapshot: LoadedSnapshot) {
        self.keys.save(&snapshot.tree);
        let mut loaded = lock(&self.loaded);
        // Drop the old state after the lock is released.
        let previous = loaded.replace(snapshot);
        drop(loaded);
        drop(previous);
    }

    /// Saves the state of a snapshot in the scratch file, for the next start.
    fn save_pieces(&self, tree: &Tree) -> Result<(), StoreError> {
        Ok(self.scratch.map_or(Ok(()), |folder| folder.save(tree))?)
    }

    /// Returns true once if a first snapshot should be taken early: there is none, and the next start would be slow without one.
    pub fn claim_early_snapshot(&self, state: &State) -> bool {
        let is_large = state.tree().totals().entries >= EARLY_ENTRIES_MIN;
        // Only once: if it fails, the next regular snapshot comes soon enough.
        is_large
            && !self.has_taken_early.swap(true, Ordering::Relaxed)
            && self.store.manifests().is_empty()
    }

    /// Takes a snapshot in the background. `certified` is the header of the state's height. Returns
    /// the state of a snapshot that is skipped instead, which may take long to drop. A node that
    /// `catches_up` is expected to skip some.
    pub fn enqueue(
        &self,
        state: State,
        certified: CertifiedHeader,
        catches_up: bool,
    ) -> Option<State> {
        let (height, answer) = (state.height(), None);
        let skipped = self.orders.push(Order {
            state,
            certified,
            answer,
        })?;
        self.skipped_total.fetch_add(1, Ordering::Relaxed);
        if !catches_up {
            let cause = format!("at height {height} it was still writing earlier ones");
            self.jobs.fails(Job::KeepUpWithSnapshots, cause);
        }
        Some(skipped.state)
    }

    /// Takes a snapshot, and returns when it is complete on disk.
    pub async fn take_now(
        &self,
        state: State,
        certified: CertifiedHeader,
    ) -> Result<Snapshot, ReadError> {
        let (answer, taken) = oneshot::channel();
        let order = Order {
            state,
            certified,
            answer: Some(answer),
        };
        let stopping = || ReadError::NotReady("it is stopping".into());
        if self.orders.push(order).is_some() {
            return Err(ReadError::Busy("it is writing other snapshots".into()));
        }
        taken
            .await
            .map_err(|_| stopping())?
            .map_err(ReadError::Failed)
    }

    /// Records how long a snapshot has delayed the replica's thread.
    pub fn record_pause(&self, pause: Duration) {
        let pause_us = u64::try_from(pause.as_micros()).unwrap_or(u64::MAX);
        self.pause_us_max.fetch_max(pause_us, Ordering::Relaxed);
    }

    pub fn figures(&self) -> SnapshotFigures {
        SnapshotFigures {
            taken_total: self.taken_total.load(Ordering::Relaxed),
            skipped_total: self.skipped_total.load(Ordering::Relaxed),
            pause_us_max: self.pause_us_max.load(Ordering::Relaxed),
        }
    }

    /// All snapshots, newest first.
    pub fn list(&self) -> Vec<Snapshot> {
        let manifests = self.store.manifests();
        manifests.iter().map(|m| self.info(m)).collect()
    }

    /// The last snapshot, if it could not be written.
    pub fn failed(&self) -> Option<FailedSnapshot> {
        lock(&self.failed).clone()
    }

    pub fn newest(&self) -> Option<Snapshot> {
        self.store.manifests().first().map(|m| self.info(m))
    }

    /// Makes the next start build its state from the snapshot, and use no piece of this process.
    pub fn discard_scratch(&self) {
        (self.repairs.is_scratch_discarded).store(true, Ordering::Relaxed);
        self.scratch.inspect(|folder| folder.discard());
    }

    fn info(&self, manifest: &Manifest) -> Snapshot {
        let written = self.written().get(&manifest.id().0).copied();
        let new_bytes = written.unwrap_or_else(|| self.store.new_bytes(manifest));
        snapshot_info(manifest, new_bytes)
    }

    /// Takes a snapshot on the caller's thread.
    pub fn write(&self, state: &State, certified: CertifiedHeader) -> Result<Snapshot, StoreError> {
        let _writing = lock(&self.writing);
        let height = state.height();
        let manifests = self.store.manifests();
        if let Some(known) = manifests.iter().find(|m| m.height() == height) {
            return Ok(self.info(known));
        }
        let begun = Instant::now();
        self.movements.get().inspect(|movements| movements.sync());
        // First, so that no crash leaves the snapshot without them.
        self.save_pieces(state.tree())?;
        let report = write_snapshot(
            &self.store,
            state.tree(),
            certified,
            state.validators().current.clone(),
            state.parameters().chunk_bytes_max,
            self.loaded().as_ref(),
        )?;
        let manifest = self.store.read_manifest(&report.manifest)?;
        self.set_loaded(LoadedSnapshot {
            manifest: Arc::clone(&manifest),
            tree: state.tree().clone(),
        });
        self.record_size(&manifest, report.new_bytes);
        self.clear_target_up_to(height)?;
        self.retain(false);
        let info = self.info(&manifest);
        self.taken_total.fetch_add(1, Ordering::Relaxed);
        tracing::info!(
            %height, root = %info.root, entries = info.entries, chunks = info.chunks,
            new_bytes = info.new_bytes, elapsed_ms = begun.elapsed().as_millis(),
            "took a snapshot"
        );
        Ok(info)
    }

    fn record_size(&self, manifest: &Manifest, new_bytes: u64) {
        self.written().insert(manifest.id().0, new_bytes);
        self.save_sizes();
    }

    fn save_sizes(&self) {
        let file = lock(&self.written_file);
        let kept: Vec<Hash> = self.store.manifests().iter().map(|m| m.id().0).collect();
        let bytes = {
            let mut written = self.written();
            written.retain(|id, _| kept.contains(id));
            serde_json::to_vec(&*written).unwrap_or_default()
        };
        self.jobs
            .report(Job::StoreSnapshotSizes, write_atomic(&file, &bytes));
    }

    /// How many of the newest snapshots are within the limits. Equal chunks of two snapshots count once.
    fn kept_count(&self) -> usize {
        let keep = usize::try_from(self.limits.keep).unwrap_or(usize::MAX);
        let Some(bytes_max) = self.limits.bytes_max else {
            return keep;
        };
        let mut added_later = 0;
        let fits = |manifest: &Arc<Manifest>| {
            let Snapshot {
                bytes, new_bytes, ..
            } = self.info(manifest);
            let total = added_later + bytes;
            added_later += new_bytes;
            total <= bytes_max
        };
        let manifests = self.store.manifests().into_iter().take(keep);
        manifests.take_while(fits).count().max(1)
    }

    /// Removes old snapshots. Their chunks may stay for a few seconds, unless it `is_urgent`.
    fn retain(&self, is_urgent: bool) {
        if self.needs_repair() {
            // An older snapshot or the scratch file may be all that a start could use.
            return self.jobs.report(Job::RemoveSnapshots, self.store.sweep());
        }
        // Another thread may find damage at any time, so this goes by memory, too.
        let loaded = self.loaded().map(|loaded| loaded.manifest);
        let newest = self
            .store
            .manifests()
            .into_iter()
            .take(1)
            .chain(loaded.clone());
        let newest = newest.max_by_key(|manifest| manifest.height());
        let freed = self
            .scratch
            .map_or(Ok(()), |folder| folder.keep_only(newest.map(|m| m.root())));
        let mut leased = self.leases().leased(Instant::now());
        leased.extend(loaded.map(|manifest| manifest.id()));
        let removed = match lock(&self.sweeps).begin(self.store.chunk_count(), is_urgent) {
            true => self.store.retain(self.kept_count(), &leased),
            false => self.store.retain_manifests(self.kept_count(), &leased),
        };
        let removed = freed.map_err(StoreError::from).and(removed);
        if let Ok(removed) = self.jobs.record(Job::RemoveSnapshots, removed)
            && removed != RemovalReport::default()
        {
            let RemovalReport { manifests, chunks } = removed;
            tracing::debug!(manifests, chunks, "removed old snapshots");
        }
    }

    /// Writes a snapshot, and tells everybody who waits for it how that ended. Returns the order if
    /// the disk has failed.
    fn write_and_report(&self, mut order: Order) -> Option<Order> {
        let height = order.state.height();
        let written = self.write(&order.state, order.certified.clone());
        let can_retry = matches!(
            written,
            Err(StoreError::Io { .. } | StoreError::Disk(_) | StoreError::Incomplete { .. })
        );
        let written = written.map_err(|error| error.to_string());
        self.report_damage();
        self.jobs.works(Job::KeepUpWithSnapshots);
        self.jobs.report(Job::WriteSnapshots, written.as_ref());
        let cause = written.as_ref().err().cloned();
        *lock(&self.failed) = cause.map(|cause| FailedSnapshot { height, cause });
        match &written {
            Ok(info) => drop(self.events.send(Arc::new(Event::Snapshot(info.clone())))),
            // This may free the room that the next one needs.
            Err(_) => self.retain(true),
        }
        if let Some(answer) = order.answer.take() {
            let _ = answer.send(written);
        }
        can_retry.then_some(order)
    }

    fn written(&self) -> MutexGuard<'_, BTreeMap<Hash, u64>> {
        lock(&self.written)
    }

    fn leases(&self) -> MutexGuard<'_, Leases<Holder>> {
        lock(&self.leases)
    }
}
