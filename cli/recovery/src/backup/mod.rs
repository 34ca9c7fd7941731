//! Follows a chain: exports its newest snapshot again and again, and for a backup also every block.
//!
//! Only the start must succeed. Later failures are tried again, also with other nodes, unless the
//! nodes have turned to another chain or theirs went back. Blocks have a thread of their own, so
//! that a large snapshot does not delay them. If all nodes have pruned the next block, the backup
//! records a gap, and goes on from their newest snapshot. Older blocks are added between snapshots,
//! because retention must not run beside that.

mod block_follower;
pub mod monitor;
mod older_blocks;
pub mod plain_http;

use crate::{
    archive::{export::Exporter, report::ArchiveReport},
    error::{not_found, store_error},
    fetch::{
        blocks::{fetch_page, from_any_unless_pruned},
        node_snapshot::{NewestSnapshots, NodeSnapshot, SnapshotHeight},
    },
    layout::{gaps::BlockGap, objects::BucketSnapshot, segments},
    place::BackupPlace,
    trust::{Trust, forked},
};
use block_follower::{BlockFollower, NEW_PLACE, Resumed, stored_header};
use client::{Client, Error, ErrorKind, Result, SeenBlock, WENT_BACK_CODE, api, paths};
use ledger::{
    block::{CommittedBlock, Header},
    hash::ChainId,
    light::HeaderPath,
    store::{DirLock, StoreError},
    units::Height,
};
use older_blocks::OlderBlocks;
use std::{
    ops::RangeInclusive,
    panic::resume_unwind,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    thread::{self, sleep},
    time::{Duration, Instant},
};

const SNAPSHOT_POLL: Duration = Duration::from_millis(500);
const BLOCK_POLL: Duration = Duration::from_millis(200);
const STOP_POLL: Duration = Duration::from_millis(100);
/// The pause after a snapshot that failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often the best node is chosen again.
const CHOOSE_EVERY: Duration = Duration::from_secs(5);
/// How long a snapshot waits for the blocks before it. It is worth having without them, too.
const BLOCKS_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for nodes that do not answer, if the others have pruned the next block.
const SILENT_NODES_TIMEOUT: Duration = Duration::from_secs(300);

/// How long older blocks may delay the first new one, and later the next snapshot.
const OLDER_AT_START: Duration = Duration::from_secs(10);
const OLDER_AT_A_TIME: Duration = Duration::from_secs(2);

const REFUSED: &str = "Nothing is stored until the backup has a valid token, and blocks that are pruned \
    meanwhile are lost to it. Run `tintype token add backup --scope read` on the node's host, and \
    restart the backup with that token in TINTYPE_TOKEN";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupJob {
    Blocks,
    Snapshots,
    OlderBlocks,
}

/// What has become durable, and how the backup stands.
pub enum BackupProgress<'a> {
    Snapshot(&'a ArchiveReport),
    Blocks {
        from: Height,
        last: &'a Header,
    },
    /// The record of blocks that are lost to this backup.
    Gap(BlockGap),
    OlderBlocks(&'a RangeInclusive<Height>),
    /// With this one, the backup has all new blocks that the best node had a moment ago.
    CaughtUp(&'a Header),
    /// How many older blocks are still to be stored, or lost in gaps.
    Missing(u64),
    /// Whether the last attempt has failed.
    Failing(BackupJob, bool),
}

pub struct Backup<'a> {
    pub exporter: Exporter<'a>,
    pub trust: Trust,
    /// The least number of blocks from one exported snapshot to the next.
    pub every: u64,
    /// How many snapshots to keep. `None` keeps all.
    pub keep: Option<u64>,
    /// Returns the running nodes, at least one, and the best one first.
    pub nodes: &'a (dyn Fn() -> Result<Vec<Client>> + Sync),
    /// How many nodes are configured, with those that do not answer.
    pub known_nodes: usize,
    pub progress: &'a (dyn Fn(BackupProgress<'_>) + Sync),
}

/// How far the snapshots are.
#[derive(Default)]
struct ExportCursor {
    next: Height,
    /// The block of the last snapshot.
    last: Option<SeenBlock>,
    /// The headers that lead to the last snapshot, and its own.
    known: HeaderPath,
}

impl Backup<'_> {
    /// Exports only snapshots, beginning with `first`. Returns only if that one fails, or if the
    /// chain goes back.
    pub fn follow_snapshots(&self, first: SnapshotHeight) -> Result {
        self.exporter.to.prepare(chain_of(&(self.nodes)()?)?)?;
        let mut cursor = ExportCursor::default();
        self.export(&mut self.first_snapshot(first, &cursor)?, &mut cursor)?;
        let export = |source: &mut NodeSnapshot| self.exporter.export(source);
        self.export_until(&AtomicBool::new(false), &mut cursor, &export, None)
            .map_err(|failure| {
                failure.help("keep these exports, and start again with a new folder or prefix")
            })
    }

    /// Stores snapshots and blocks in `place`, where the exporter writes. Returns only with an error.
    /// `plain_urls` are those of the nodes that get a token or a password in clear.
    pub fn follow_chain(&self, place: &BackupPlace, plain_urls: &[String]) -> Result {
        let nodes = (self.nodes)()?;
        let chain = chain_of(&nodes)?;
        self.exporter.to.prepare(chain)?;
        let _lock = lock(place)?;
        let mut older = OlderBlocks::new(place, &self.trust, chain);
        let mut cursor = ExportCursor::default();
        // Without these headers, all that are needed come from the nodes.
        if let Ok(newest) = BucketSnapshot::open(place, None, &Trust::SelfSigned) {
            cursor.known = newest.headers;
            cursor
                .known
                .insert(newest.manifest.height(), newest.manifest.light_block());
        }
        let resume =
            |nodes: &[Client]| BlockFollower::resume(place, nodes, &self.trust, &cursor.known);
        let resumed = match resume(&nodes)? {
            Resumed::Behind(from) if self.wait_for_block(from) => resume(&(self.nodes)()?)?,
            resumed => resumed,
        };
        plain_http::record(place, plain_urls)?;
        let mut follower = match resumed {
            Resumed::Following(follower) => *follower,
            Resumed::NotBegun => self.begin(place, &mut cursor, &mut older)?,
            Resumed::Behind(from) => self.begin_after_gap(place, from, &mut cursor)?,
        };
        self.store_older(&mut older, OLDER_AT_START);
        self.report_older(&mut older);
        match self.store_blocks(&mut follower, &(self.nodes)()?) {
            Err(failure) if failure.code != "pruned" => return Err(failure),
            _ => {}
        }
        loop {
            let ended = self.follow_both(place, &mut follower, &mut cursor, &mut older);
            match ended {
                Err(failure) if failure.code == "pruned" => {}
                ended => return ended.map_err(|failure| failure.help(NEW_PLACE)),
            }
            older.plan_again();
            if self.wait_for_block(follower.last.height.next()) {
                continue;
            }
            // After a failure, the next turn finds out again how the nodes stand.
            match self.begin_after_gap(place, follower.last.height.next(), &mut cursor) {
                Ok(begun) => follower = begun,
                Err(failure) => {
                    self.report_once(BackupJob::Blocks, Some(failure), &mut None);
                    sleep(RETRY_INTERVAL);
                }
            }
        }
    }

    /// Stores blocks and snapshots side by side, until one of them cannot go on.
    fn follow_both(
        &self,
        place: &BackupPlace,
        follower: &mut BlockFollower,
        cursor: &mut ExportCursor,
        older: &mut OlderBlocks<'_>,
    ) -> Result {
        let (stop, stored) = (AtomicBool::new(false), AtomicU64::new(0));
        let await_block = |height: Height| {
            let deadline = Instant::now() + BLOCKS_TIMEOUT;
            while stored.load(Relaxed) < height.0
                && Instant::now() < deadline
                && !stop.load(Relaxed)
            {
                sleep(BLOCK_POLL);
            }
        };
        let export = |source: &mut NodeSnapshot| {
            let header = source.manifest.header();
            await_block(header.height);
            if stop.load(Relaxed)
                || stored_header(place, header.height)?.is_some_and(|own| own != *header)
            {
                return Err(forked(header.height, &place.name(), "the node"));
            }
            // A picture that is ahead of the blocks would make the backup count as incomplete.
            self.exporter.export_after(source, &await_block)
        };
        thread::scope(|scope| {
            let exports = scope.spawn(|| {
                let ended = self.export_until(&stop, cursor, &export, Some(older));
                stop.store(true, Relaxed);
                ended
            });
            let blocks = self.follow_blocks(follower, &stored, &stop);
            stop.store(true, Relaxed);
            let exports = exports.join().unwrap_or_else(|panic| resume_unwind(panic));
            blocks.and(exports)
        })
    }

    fn begin(
        &self,
        place: &BackupPlace,
        cursor: &mut ExportCursor,
        older: &mut OlderBlocks<'_>,
    ) -> Result<BlockFollower> {
        let mut source = self.first_snapshot(SnapshotHeight::Latest, cursor)?;
        older.announce(&source.nodes, source.manifest.height())?;
        let report = self.exporter.export(&mut source)?;
        segments::mark_start(place, source.manifest.height())?;
        // Scripts take the first line as the sign that there is something to restore.
        self.store_older(older, OLDER_AT_START);
        self.exported(report.as_ref(), &source, cursor)?;
        Ok(BlockFollower::after(place, source.manifest.header()))
    }

    fn store_older(&self, older: &mut OlderBlocks<'_>, limit: Duration) {
        if older.is_due() {
            let stored = older.store((self.nodes)(), limit);
            self.report_once(BackupJob::OlderBlocks, stored.err(), &mut older.failure);
            (self.progress)(BackupProgress::Missing(older.missing()));
        }
    }

    fn report_older(&self, older: &mut OlderBlocks<'_>) {
        for heights in std::mem::take(&mut older.unreported) {
            (self.progress)(BackupProgress::OlderBlocks(&heights));
        }
    }

    /// Whether a node has a block that others have pruned. This waits for nodes that do not
    /// answer: one of them may be the node that keeps all blocks.
    fn wait_for_block(&self, height: Height) -> bool {
        let (begun, mut reported) = (Instant::now(), false);
        while begun.elapsed() < SILENT_NODES_TIMEOUT {
            let nodes = (self.nodes)().unwrap_or_default();
            let fetch = |node: &Client| fetch_page::<CommittedBlock>(node, &paths::log(&height));
            let answering = nodes.iter().filter(|node| !node.is_learned()).count();
            match from_any_unless_pruned(&nodes, fetch) {
                Ok(Some(_)) => return true,
                Ok(None) if answering >= self.known_nodes => return false,
                _ if !std::mem::replace(&mut reported, true) => self.exporter.observer.note(&format!(
                    "warning: no node that answers has block {height}; waiting up to {} s for the others",
                    SILENT_NODES_TIMEOUT.as_secs()
                )),
                _ => sleep(RETRY_INTERVAL),
            }
        }
        false
    }

    /// Goes on from the newest snapshot, because no node has the block `from` any more.
    fn begin_after_gap(
        &self,
        place: &BackupPlace,
        from: Height,
        cursor: &mut ExportCursor,
    ) -> Result<BlockFollower> {
        let warning = format!(
            "warning: the backup fell behind: all nodes have pruned block {from}. It resumes \
             from their newest snapshot; configure one node to keep more blocks"
        );
        self.exporter.observer.note(&warning);
        let mut source = self.first_snapshot(SnapshotHeight::Latest, cursor)?;
        let to = source.manifest.height();
        if to < from {
            let message = format!("no node has block {from}, or a snapshot from there on");
            return Err(not_found(message).help("take one with `tintype snapshot take`"));
        }
        self.export(&mut source, cursor)?;
        let gap = BlockGap { from, to };
        gap.record(place)?;
        (self.progress)(BackupProgress::Gap(gap));
        Ok(BlockFollower::after(place, source.manifest.header()))
    }

    fn first_snapshot(&self, first: SnapshotHeight, cursor: &ExportCursor) -> Result<NodeSnapshot> {
        let mut nodes = (self.nodes)()?;
        if first == SnapshotHeight::Latest && NewestSnapshots::of(&nodes[0])?.any().is_none() {
            self.exporter
                .observer
                .note("waiting for the first snapshot; `tintype snapshot take` asks for one");
            while !NewestSnapshots::of(&nodes[0]).is_ok_and(|newest| newest.any().is_some()) {
                sleep(SNAPSHOT_POLL);
                nodes = (self.nodes)()?;
            }
        }
        let height = first.resolve(&nodes[0])?;
        NodeSnapshot::open(nodes, height, &self.trust, &cursor.known)
    }

    fn export(&self, source: &mut NodeSnapshot, cursor: &mut ExportCursor) -> Result {
        let report = self.exporter.export(source)?;
        self.exported(report.as_ref(), source, cursor)
    }

    fn exported(
        &self,
        report: Option<&ArchiveReport>,
        source: &NodeSnapshot,
        cursor: &mut ExportCursor,
    ) -> Result {
        if let Some(report) = report {
            (self.progress)(BackupProgress::Snapshot(report));
        }
        let manifest = &source.manifest;
        if let Some(keep) = self.keep.and_then(|keep| usize::try_from(keep).ok()) {
            self.exporter.to.retain(keep, manifest)?;
        }
        cursor.last = Some(manifest.header().into());
        cursor.next = manifest.height().after(self.every);
        cursor.known.clone_from(&source.headers);
        cursor
            .known
            .insert(manifest.height(), manifest.light_block());
        Ok(())
    }

    fn export_until(
        &self,
        stop: &AtomicBool,
        cursor: &mut ExportCursor,
        export: &dyn Fn(&mut NodeSnapshot) -> Result<Option<ArchiveReport>>,
        mut older: Option<&mut OlderBlocks<'_>>,
    ) -> Result {
        let export_newest = |cursor: &mut ExportCursor| {
            let nodes = (self.nodes)()?;
            if let Some(last) = &cursor.last {
                last.check(&nodes[0])?;
            }
            let Some(height) = NewestSnapshots::of(&nodes[0])?
                .usable
                .filter(|height| *height >= cursor.next)
            else {
                return Ok(());
            };
            let mut source = NodeSnapshot::open(nodes, height, &self.trust, &cursor.known)?;
            let report = export(&mut source)?;
            self.exported(report.as_ref(), &source, cursor)
        };
        let mut reported = None;
        while !stop.load(Relaxed) {
            let before = cursor.last;
            match export_newest(cursor) {
                Err(failure) if failure.code == WENT_BACK_CODE => return Err(failure),
                _ if stop.load(Relaxed) => break,
                done => self.report_once(BackupJob::Snapshots, done.err(), &mut reported),
            }
            if let Some(older) = older.as_deref_mut() {
                // Retention may have deleted blocks, also if it has failed.
                if self.keep.is_some() && (cursor.last != before || reported.is_some()) {
                    older.plan_again();
                }
                self.store_older(older, OLDER_AT_A_TIME);
                self.report_older(older);
            }
            let due = Instant::now() + reported.as_ref().map_or(SNAPSHOT_POLL, |_| RETRY_INTERVAL);
            while Instant::now() < due && !stop.load(Relaxed) {
                sleep(STOP_POLL);
            }
        }
        Ok(())
    }

    fn follow_blocks(
        &self,
        follower: &mut BlockFollower,
        stored: &AtomicU64,
        stop: &AtomicBool,
    ) -> Result {
        let (mut nodes, mut chosen_at, mut reported) = (Vec::new(), Instant::now(), None);
        loop {
            // One more step after the exports have ended tells whether the chain is another one.
            let (begun, is_last) = (Instant::now(), stop.load(Relaxed));
            let mut step = || -> Result {
                let is_due = is_last || reported.is_some() || chosen_at.elapsed() > CHOOSE_EVERY;
                if nodes.is_empty() || is_due {
                    (nodes, chosen_at) = ((self.nodes)()?, begun);
                }
                // A node has no blocks to send after its chain went back, and reports no error.
                let head = check_continues(&nodes, &follower.last)?;
                self.store_blocks(follower, &nodes)?;
                if head.is_some_and(|head| head <= follower.last.height) {
                    (self.progress)(BackupProgress::CaughtUp(&follower.last));
                }
                Ok(())
            };
            match step() {
                Err(failure) if ends_backup(&failure) => return Err(failure),
                _ if is_last => return Ok(()),
                Err(failure) if failure.code == "pruned" => return Err(failure),
                done => self.report_once(BackupJob::Blocks, done.err(), &mut reported),
            }
            stored.store(follower.last.height.0, Relaxed);
            sleep(BLOCK_POLL.saturating_sub(begun.elapsed()));
        }
    }

    fn store_blocks(&self, follower: &mut BlockFollower, nodes: &[Client]) -> Result {
        let from = follower.last.height.next();
        follower.store_more(nodes)?;
        if follower.last.height >= from {
            (self.progress)(BackupProgress::Blocks {
                from,
                last: &follower.last,
            });
        }
        Ok(())
    }

    fn report_once(&self, job: BackupJob, failure: Option<Error>, reported: &mut Option<Error>) {
        (self.progress)(BackupProgress::Failing(job, failure.is_some()));
        if let Some(why) = failure.as_ref().filter(|_| failure != *reported) {
            self.exporter.observer.note(&match &*why.code {
                "unauthorized" => format!("warning: {why}. {REFUSED}"),
                _ => format!("trying again: {why}"),
            });
        }
        *reported = failure;
    }
}

/// Narrower than [`client::Retry::Never`]: a backup outlasts a full disk or a refused token.
fn ends_backup(failure: &Error) -> bool {
    failure.kind == ErrorKind::NotVerified || failure.code == "other_chain"
}

fn chain_of(nodes: &[Client]) -> Result<ChainId> {
    Ok(nodes[0].get::<api::Status>(paths::STATUS)?.chain_id)
}

/// Returns the height of the best node, and fails if its chain cannot contain `last`. If that node
/// does not answer, the others may still have blocks.
fn check_continues(nodes: &[Client], last: &Header) -> Result<Option<Height>> {
    match SeenBlock::from(last).check(&nodes[0]) {
        Err(error) if error.code != WENT_BACK_CODE => Ok(None),
        Err(_) if chain_of(nodes)? != last.chain => Err(Error::failed(
            "other_chain",
            "the node now runs another chain",
        )),
        checked => Ok(Some(checked?.height)),
    }
}

/// One backup's retention would delete the chunks that another one is writing.
fn lock(place: &BackupPlace) -> Result<Option<DirLock>> {
    let BackupPlace::Folder(folder) = place else {
        return Ok(None);
    };
    DirLock::acquire(folder)
        .map(Some)
        .map_err(|error| match error {
            StoreError::Locked { .. } => Error::failed(
                "already_running",
                format!("another process is using {}", place.name()),
            )
            .help("give each backup a folder of its own"),
            error => store_error(error),
        })
}
