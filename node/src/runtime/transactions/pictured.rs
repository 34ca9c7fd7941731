//! Keeps the transactions that pictures list, until a block has them or their snapshot is removed.
//!
//! The mempool is not enough for an export: it drops the loser of a nonce and what has expired, and
//! a restart forgets what other nodes had accepted. A transaction leaves this store only after its
//! block is readable, so whoever reads here first and then the blocks misses none.

use crate::{
    replica::Committed,
    runtime::{
        lock,
        monitoring::jobs::{Job, Jobs},
    },
};
use ledger::{
    hash::{ChainId, TxId},
    picture::TxIdPrefix,
    transaction::VerifiedTransaction,
    units::Height,
};
use node_folder::pictured_file::{PicturedBody, read_pictured, write_pictured};
use std::{
    collections::{BTreeMap, HashSet},
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// Three full mempools. Beyond this, the transactions of the oldest pictures go.
const BYTES_MAX: u64 = 192 << 20;
/// Peers can fill the store only this far, so their reports displace nothing of this node's.
const FETCHED_BYTES_MAX: u64 = 128 << 20;
/// The most pages of reports that wait for their transactions to be fetched.
const REPORTS_MAX: usize = 256;
/// The pause after a failed write. The file can be large, so a full disk is not tried all the time.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// A page of a report, and what waited here at its height.
pub type CommittedReport = (VerifiedTransaction, Arc<HashSet<TxIdPrefix>>);

pub struct PicturedBodies {
    /// Locked while the file is written.
    file: Mutex<PathBuf>,
    kept: Mutex<KeptBodies>,
    jobs: Jobs,
    /// Signals that there may be work: reports to fetch, or a file to write.
    changes: watch::Sender<()>,
}

#[derive(Default)]
struct KeptBodies {
    bodies: BTreeMap<TxId, PicturedBody>,
    bytes: u64,
    is_unsaved: bool,
    /// When the file could not be written, if that was the last attempt.
    failed_at: Option<Instant>,
    /// What waited here at the last snapshot height.
    own: Arc<HashSet<TxIdPrefix>>,
    reports: Vec<CommittedReport>,
}

impl KeptBodies {
    fn insert(&mut self, (heights, transaction): PicturedBody) {
        let (known, _) = self.bodies.entry(transaction.id()).or_insert_with(|| {
            self.bytes += transaction.encoded_bytes();
            (heights.clone(), transaction)
        });
        *known = *known.start().min(heights.start())..=*known.end().max(heights.end());
        self.is_unsaved = true;
    }

    fn remove(&mut self, id: &TxId) {
        if let Some((_, transaction)) = self.bodies.remove(id) {
            self.bytes -= transaction.encoded_bytes();
            self.is_unsaved |= self.bodies.is_empty();
        }
    }

    fn forget_before(&mut self, oldest: Height) {
        let old = self
            .bodies
            .iter()
            .filter(|(_, (heights, _))| *heights.end() < oldest);
        Vec::from_iter(old.map(|(id, _)| *id))
            .iter()
            .for_each(|id| self.remove(id));
    }
}

impl PicturedBodies {
    pub fn open(path: PathBuf, chain: &ChainId, jobs: &Jobs) -> Self {
        let mut kept = KeptBodies::default();
        let (bodies, read) = read_pictured(&path, chain);
        if let Err(error) = read {
            jobs.fails(Job::StorePictured, format!("reading it failed: {error}"));
            // The readable part then replaces the file.
            kept.failed_at = Some(Instant::now());
        }
        bodies.into_iter().for_each(|body| kept.insert(body));
        kept.is_unsaved = false;
        Self {
            file: Mutex::new(path),
            kept: Mutex::new(kept),
            jobs: jobs.clone(),
            changes: watch::Sender::default(),
        }
    }

    /// Returns when there are reports to take.
    pub async fn has_reports(&self) {
        self.until(|kept| !kept.reports.is_empty()).await;
    }

    /// Returns when the file lacks something.
    pub async fn is_unsaved(&self) {
        self.until(|kept| kept.is_unsaved || kept.failed_at.is_some())
            .await;
    }

    async fn until(&self, holds: fn(&KeptBodies) -> bool) {
        let mut changes = self.changes.subscribe();
        while !holds(&lock(&self.kept)) && changes.changed().await.is_ok() {}
    }

    fn signal(&self, kept: &KeptBodies) {
        if kept.is_unsaved || !kept.reports.is_empty() {
            self.changes.send_replace(());
        }
    }

    /// Call this after readers can see the block.
    pub fn record_block(&self, committed: &Committed) {
        let mut kept = lock(&self.kept);
        let height = committed.block.header.height;
        for transaction in &committed.block.transactions {
            kept.remove(&transaction.id());
            if transaction.report().is_some() && kept.reports.len() < REPORTS_MAX {
                let own = Arc::clone(&kept.own);
                kept.reports.push((transaction.clone(), own));
            }
        }
        self.signal(&kept);
        if !committed.executed.state.is_at_snapshot_height() {
            return;
        }
        kept.own = Arc::new(committed.waiting.iter().map(|t| (&t.id()).into()).collect());
        committed
            .waiting
            .iter()
            .for_each(|t| kept.insert((height..=height, t.clone())));
        while kept.bytes > BYTES_MAX
            && let Some(oldest) = kept
                .bodies
                .values()
                .map(|(heights, _)| *heights.end())
                .min()
        {
            tracing::warn!(%oldest, "no room for the dropped transactions of a picture: its export will be incomplete");
            kept.forget_before(oldest.next());
        }
        self.signal(&kept);
    }

    /// The reports that were committed since the last call.
    pub fn take_reports(&self) -> Vec<CommittedReport> {
        std::mem::take(&mut lock(&self.kept).reports)
    }

    /// Keeps a transaction that another node has reported. Returns false if there is no room.
    pub fn add_fetched(&self, height: Height, transaction: VerifiedTransaction) -> bool {
        let mut kept = lock(&self.kept);
        let has_room =
            kept.bytes < FETCHED_BYTES_MAX || kept.bodies.contains_key(&transaction.id());
        if has_room {
            kept.insert((height..=height, transaction));
            self.signal(&kept);
        }
        has_room
    }

    /// Finds transactions by the first halves of their ids.
    pub fn get(&self, ids: &[TxId]) -> Vec<VerifiedTransaction> {
        let kept = lock(&self.kept);
        let find = |prefix: TxIdPrefix| {
            let (id, (_, transaction)) = kept.bodies.range(prefix.padded()..).next()?;
            (TxIdPrefix::from(id) == prefix).then(|| transaction.clone())
        };
        ids.iter().map(TxIdPrefix::from).filter_map(find).collect()
    }

    pub fn of_picture(&self, height: Height, after: TxId) -> Vec<VerifiedTransaction> {
        let kept = lock(&self.kept);
        let listed = kept
            .bodies
            .range(after..)
            .filter(|(id, (heights, _))| **id > after && heights.contains(&height));
        listed
            .map(|(_, (_, transaction))| transaction.clone())
            .collect()
    }

    /// Writes the file if anything was added, without what only pictures before `oldest` list.
    pub fn save(&self, oldest: Height) {
        let path = lock(&self.file);
        let bodies: Vec<PicturedBody> = {
            let mut kept = lock(&self.kept);
            let is_retry_due = kept.failed_at.is_some_and(|at| at.elapsed() >= RETRY_AFTER);
            if !kept.is_unsaved && !is_retry_due {
                return;
            }
            kept.forget_before(oldest);
            kept.is_unsaved = false;
            kept.bodies.values().cloned().collect()
        };
        let written = write_pictured(&path, &bodies);
        lock(&self.kept).failed_at = written.is_err().then(Instant::now);
        self.jobs.report(Job::StorePictured, written);
    }
}
