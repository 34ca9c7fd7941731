//! Fetches the blocks from before a node's history in the background. A node needs this if it
//! started from a snapshot, has jumped to one, or has lost its ledger. Blocks that its
//! [earlier logs](crate::earlier_logs) contain come from there, and so do those of a log that a
//! resync has set aside. Such a log is only read, because it may also have another branch's blocks.
//!
//! [`BackfillPlan`] chooses the blocks to fetch, and verifies each block by the hash in the one above it. This module sends the requests, and writes
//! and indexes the blocks. A whole segment is added before the log's first block at once ([`ledger::store::prepend`]), and then to the
//! index. A crash loses only the blocks that were not yet written.
//!
//! With a limit under `[ledger]`, the backfill ends when the log has reached it. So no block is
//! fetched and pruned in turns.
//!
//! # Costs for others
//! The thread has the lowest priority. It requests nothing while this node is behind the chain. Only one request is open at a time. After
//! each request the thread pauses for as long as fetching, verifying and writing took. It also pauses
//! before the disk is low, which leaves the remaining space to new blocks.

use super::trust::light_block;
use crate::{
    config::{NodeDir, Retention},
    earlier_logs,
    runtime::{
        lock,
        monitoring::{disk::VolumeUsage, jobs::Job},
        services::{
            Peers, Services,
            backfill_status::{BackfillPhase, BackfillStatus},
        },
        storage::{
            pruning::{Pruning, segment_limits},
            recovery::damage::Hole,
        },
        threads::background,
    },
};
use ledger::{
    block::CommittedBlock,
    store::{BlockRecord, LogReader, Prepender, StoreError, volume},
    units::Height,
};
use node_network::{FetchVerdict, Wanted};
use node_sync::backfill::{
    BackfillPlan, BackfillStep, BlockRequest, POLL_INTERVAL, PeerBlocks, pause_after,
};
use p2p::{Fault, Peer, Response};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    thread::JoinHandle,
    time::{Duration, Instant},
};
use tokio::{runtime::Handle as Tokio, sync::watch};

/// The lowest priority: threads that vote, execute or answer clients go first.
const NICENESS: i32 = 19;

/// Where the fetched blocks go.
pub struct BackfillStore {
    pub dir: NodeDir,
    pub prepender: Prepender,
    pub limits: Retention,
    pub pruning: Arc<Mutex<Pruning>>,
}

/// Starts the thread. It ends at the first block or the limit, or soon after `stopping` is true.
pub fn start(
    services: Arc<Services>,
    store: BackfillStore,
    stopping: watch::Receiver<bool>,
) -> std::io::Result<JoinHandle<()>> {
    let jobs = services.monitor.jobs.clone();
    let tokio = Tokio::current();
    jobs.spawn("backfill", move || {
        background::lower_priority(NICENESS);
        let Some(status) = &services.peers.backfill else {
            return;
        };
        let backfill = Backfill {
            status,
            services: &services,
            store,
            stopping,
            tokio,
        };
        let result = backfill.run();
        services.monitor.jobs.report(Job::Backfill, result);
    })
}

struct Backfill<'a> {
    status: &'a BackfillStatus,
    services: &'a Services,
    store: BackfillStore,
    stopping: watch::Receiver<bool>,
    tokio: Tokio,
}

impl Backfill<'_> {
    fn run(mut self) -> Result<(), StoreError> {
        let Some(mut plan) = self.create_plan()? else {
            return Ok(());
        };
        plan.limit_segments(segment_limits(self.store.limits));
        let pruning = Arc::clone(&self.store.pruning);
        let mut set_aside = self.open_set_aside();
        loop {
            // A node that is behind has more urgent things to fetch.
            if self.services.progress().is_some() {
                if self.stops_within(POLL_INTERVAL) {
                    return Ok(());
                }
                continue;
            }
            let begun = Instant::now();
            // An open file would keep the space of a log that the operator has deleted.
            set_aside.retain(|(folder, _)| folder.exists());
            self.take_own_blocks(&mut plan, &set_aside);
            // Without a limit nothing is pruned, and a long merge need not delay this thread.
            let paused = (!self.store.limits.keeps_all()).then(|| lock(&pruning));
            if let Some(pruning) = &paused
                && !pruning.has_room()?
            {
                tracing::info!("this node has as many older blocks as its limit allows");
                return self.finish();
            }
            let peers = PeerBlocks::of_all(&self.services.peers.heads.statuses());
            let mut step = plan.next(&peers);
            let phase = self.phase_of(&step, &plan);
            if phase == BackfillPhase::DiskLow {
                step = BackfillStep::Wait;
            }
            if step == BackfillStep::Write {
                self.write(&mut plan)?;
            }
            drop(paused);
            self.status.set_phase(phase);
            match step {
                BackfillStep::Request(request) => self.ask(&mut plan, &request),
                BackfillStep::Write => {}
                BackfillStep::Wait => {
                    if self.stops_within(POLL_INTERVAL) {
                        return Ok(());
                    }
                }
                BackfillStep::Done => {
                    tracing::info!("this node has all blocks from {} on", self.status.target);
                    return self.finish();
                }
            }
            if self.stops_within(pause_after(begun.elapsed())) {
                return Ok(());
            }
        }
    }

    fn phase_of(&self, step: &BackfillStep<Peer>, plan: &BackfillPlan) -> BackfillPhase {
        let has_source = |height| self.services.peers.heads.has_block(height);
        match step {
            BackfillStep::Done => BackfillPhase::Complete,
            // The plan also waits after a request that got no answer.
            BackfillStep::Wait if !plan.wanted().is_some_and(has_source) => BackfillPhase::NoSource,
            _ if self.is_disk_low() => BackfillPhase::DiskLow,
            _ => BackfillPhase::Fetching,
        }
    }

    fn is_disk_low(&self) -> bool {
        let dir = &self.store.dir;
        let folders = [dir.ledger(), dir.index(), dir.history()];
        let mut volumes = folders.iter().flat_map(|folder| VolumeUsage::of(folder));
        volumes.any(|volume| volume.is_nearly_low())
    }

    fn finish(&self) -> Result<(), StoreError> {
        self.status.set_phase(BackfillPhase::Complete);
        // Pruning may move the first block before the next check of the hole.
        Hole::accept(&self.store.dir, self.services.chain.latest())
    }

    /// The readable logs that were set aside, other than the earlier logs.
    fn open_set_aside(&self) -> Vec<(PathBuf, LogReader)> {
        let open = |folder: PathBuf| {
            let (reader, ..) = LogReader::open_to_damage(&folder).ok()?;
            Some((folder, reader))
        };
        let mut folders = volume::aside_paths(&self.store.dir.ledger(), "set-aside");
        folders.retain(|folder| !earlier_logs::is_marked(folder));
        folders.into_iter().filter_map(open).collect()
    }

    /// Stops at a block that the node's other logs lack, or that is wrong there. Peers are asked for it.
    fn take_own_blocks(&self, plan: &mut BackfillPlan, set_aside: &[(PathBuf, LogReader)]) {
        while let Some(height) = plan.wanted() {
            let earlier = self.services.chain.earlier_logs.read(height);
            let aside = set_aside
                .iter()
                .filter_map(|(_, log)| Some(log.read(height).ok()??.payload));
            let mut copies = earlier.into_iter().chain(aside);
            if !copies.any(|block| plan.record_answer(1, &[block]).is_ok()) {
                return;
            }
        }
    }

    /// Creates a plan that begins below the log's lowest block, once that block exists and is indexed. `None` if the node stops before.
    fn create_plan(&mut self) -> Result<Option<BackfillPlan>, StoreError> {
        loop {
            let chain = &self.services.chain;
            if chain.is_indexed_from_first_block() {
                let first = chain.first_block();
                let lowest = self.lowest(first.unwrap_or_default())?;
                if chain.first_block() != first {
                    // The block was pruned meanwhile.
                    continue;
                }
                let base = self.status.target.previous().unwrap_or_default();
                return Ok(lowest.map(|lowest| BackfillPlan::below(&lowest, base)));
            }
            if self.stops_within(POLL_INTERVAL) {
                return Ok(None);
            }
        }
    }

    fn lowest(&self, height: Height) -> Result<Option<CommittedBlock>, StoreError> {
        let payload = self.services.chain.block_payload(height)?;
        Ok(payload.and_then(|payload| CommittedBlock::from_log(&payload).ok()))
    }

    fn ask(&mut self, plan: &mut BackfillPlan, request: &BlockRequest<Peer>) {
        let Peers {
            driver, network, ..
        } = &self.services.peers;
        let wanted = Wanted::Blocks {
            from: request.from,
            max: request.count,
        };
        let stopping = &mut self.stopping;
        let answer = self.tokio.block_on(async {
            tokio::select! {
                answer = driver.fetch(wanted, &request.holders) => answer,
                _ = stopping.wait_for(|stopping| *stopping) => None,
            }
        });
        let Some((peer, response)) = answer else {
            return plan.record_no_answer();
        };
        let blocks = match &response {
            Response::Blocks(blocks) => blocks.iter().map(|block| &block.0).collect(),
            _ => Vec::new(),
        };
        plan.set_batch_bytes(network.batch_bytes());
        let verdict = plan.record_answer(request.count, &blocks).unwrap_or_else(|error| {
            tracing::warn!(%peer, %error, "a peer sent a wrong block and is not asked for blocks again");
            network.penalize(peer, Fault::WrongContent);
            FetchVerdict::Invalid
        });
        driver.judge(peer, verdict);
    }

    fn write(&mut self, plan: &mut BackfillPlan) -> Result<(), StoreError> {
        let monitor = &self.services.monitor;
        let segment = plan.take_segment();
        self.fetch_validator_sets(&segment)?;
        if *self.stopping.borrow() {
            // A set may be missing, and the next start would not ask for it again.
            return Ok(());
        }
        if let Some(first) = segment.first() {
            let earliest = first.height;
            let blocks = segment.len();
            tracing::info!(%earliest, blocks, "fetched and verified blocks from before this node's history");
        }
        self.store.prepender.prepend(&segment)?;
        // The index can be rebuilt from the log, so an error here only affects queries.
        if let Err(error) = self.services.chain.index_earlier(&segment) {
            monitor.jobs.fails(Job::IndexOlderBlocks, error);
        }
        monitor.disk.note_backfill();
        Ok(())
    }

    /// A block names its validators only by a hash, and clients need the set to verify the block.
    /// If no peer has a set, its blocks are stored all the same.
    fn fetch_validator_sets(&mut self, segment: &[BlockRecord]) -> Result<(), StoreError> {
        let (chain, peers) = (&self.services.chain, &self.services.peers);
        let headers = segment
            .iter()
            .filter_map(|record| CommittedBlock::logged_header(&record.payload).ok());
        let heights = BTreeMap::from_iter(headers.map(|one| (one.validators, one.height)));
        for (hash, height) in heights {
            if chain.validator_set(&hash).is_some() {
                continue;
            }
            let fetch = async {
                for one in PeerBlocks::of_all(&peers.heads.statuses()) {
                    if (one.earliest..=one.latest).contains(&height)
                        && let Some(block) = light_block(&peers.network, one.peer, height).await
                        && block.validators.hash() == hash
                    {
                        return Some(block.validators);
                    }
                }
                None
            };
            let stopping = &mut self.stopping;
            let found = self.tokio.block_on(async {
                tokio::select! {
                    found = fetch => found,
                    _ = stopping.wait_for(|stopping| *stopping) => None,
                }
            });
            if let Some(set) = found {
                chain.add_earlier_validators(&set)?;
            }
        }
        Ok(())
    }

    /// Waits for the given time, or until the node stops. Returns whether it stops.
    fn stops_within(&mut self, time: Duration) -> bool {
        let stopping = &mut self.stopping;
        self.tokio
            .block_on(async {
                tokio::time::timeout(time, stopping.wait_for(|stopping| *stopping)).await
            })
            .is_ok()
    }
}
