//! Runs the state machines of [`node_sync`], as the runtime of a real node does.

mod backfill;
mod download;
mod peers;

use crate::{Event, Node, Random, Simulation, Violation, World, fetching::SyncObject};
use backfill::Backfill;
use download::Download;
use ledger::{block::CertifiedHeader, light::Checkpoint, state::State};
use node_network::Wanted;
use node_sync::{
    SyncFacts, SyncMode, Time,
    planner::{Planner, Stage, SyncSettings, SyncStep},
    trust::{self, HeaderAnswer, TrustInput, TrustOutput, TrustSearch},
};
use peers::KnownPeers;
use replica::{Replica, Start};
use std::{collections::BTreeSet, time::Duration};

/// What an operator configures.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeSettings {
    pub blocks_kept: Option<u64>,
    mode: SyncMode,
    backfills: bool,
    /// Whether each start names a recent block as trusted.
    names_checkpoint: bool,
}

impl NodeSettings {
    pub fn choose(world: &World, random: &mut Random) -> Self {
        let blocks_kept = world
            .blocks_kept
            .filter(|_| !random.chance(world.archive_percent));
        if !world.varied_settings {
            return Self {
                blocks_kept,
                ..Self::default()
            };
        }
        Self {
            blocks_kept,
            mode: random.pick(&[SyncMode::Auto, SyncMode::Snapshot, SyncMode::Blocks]),
            backfills: blocks_kept.is_none(),
            // A node exits if peers have pruned the block, and its operator must name another one.
            names_checkpoint: world.blocks_kept.is_none() && random.chance(90),
        }
    }
}

/// What a node has in memory for its sync, from a start to the next stop.
pub(crate) struct SyncProcess {
    pub started_at: Duration,
    /// What the folder contains, until the replica starts from it.
    pub start: Option<Start>,
    pub banned: BTreeSet<usize>,
    settings: SyncSettings,
    peers: KnownPeers,
    planner: Planner,
    stage_began: Duration,
    task: SyncTask,
    /// When the task is cancelled.
    deadline: Option<Duration>,
    next_tick: u64,
    backfill: Option<Backfill>,
}

enum SyncTask {
    Planning,
    Trust(Box<TrustSearch<usize>>),
    Download(Box<Download>),
}

impl SyncProcess {
    pub fn new(settings: SyncSettings, start: Start, now: Duration) -> Self {
        Self {
            started_at: now,
            start: Some(start),
            banned: BTreeSet::new(),
            settings,
            peers: KnownPeers::default(),
            planner: Planner::new(settings, Stage::Joining),
            stage_began: now,
            task: SyncTask::Planning,
            deadline: None,
            next_tick: 0,
            backfill: None,
        }
    }
}

impl Node {
    /// The newest state and its block, also before the replica runs.
    pub(crate) fn tip(&self) -> Option<(&State, &CertifiedHeader)> {
        if let Some(replica) = &self.replica {
            return Some((replica.state(), replica.head()?));
        }
        let start = self.process.as_ref()?.start.as_ref()?;
        Some((&start.state, start.head.as_ref()?))
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX / 2)
}

#[allow(clippy::expect_used, reason = "a node that is down gets no events")]
fn process_of(node: &mut Node) -> &mut SyncProcess {
    node.process.as_mut().expect("a running node")
}

impl Simulation {
    pub(crate) fn process(&mut self, node: usize) -> &mut SyncProcess {
        process_of(&mut self.nodes[node])
    }

    pub(crate) fn sync_settings(&self, node: usize) -> SyncSettings {
        let settings = self.nodes[node].settings;
        let recent = self
            .chain
            .values()
            .nth_back(3)
            .filter(|_| settings.names_checkpoint);
        SyncSettings {
            mode: settings.mode,
            checkpoint: recent.map(|block| Checkpoint {
                height: block.certificate.height,
                hash: block.certificate.block,
            }),
            configured_peers: self.nodes.len() - 1,
        }
    }

    /// Calls one of a node's state machines with the time and the facts.
    fn with_facts<T>(
        &mut self,
        node: usize,
        call: impl FnOnce(&mut SyncProcess, Time, &SyncFacts<'_, usize>) -> T,
    ) -> T {
        let now = Time {
            elapsed: self.elapsed() - self.process(node).stage_began,
            unix: self.now(node).unix,
        };
        let peers = self.process(node).peers.statuses.clone();
        let highest_certified = self.process(node).peers.highest_certified;
        let this = &self.nodes[node];
        let replica = this.replica.as_ref();
        let facts = SyncFacts {
            chain: self.origin.chain,
            genesis: &self.origin.genesis,
            genesis_validators: self.origin.state.next_validators(),
            own_key: this.public_key,
            tip: this
                .tip()
                .map(|(state, head)| (state.clone(), head.clone())),
            highest_certified,
            why_not_voting: replica.and_then(Replica::why_not_voting),
            snapshot_chunks: this
                .disk
                .snapshots
                .newest()
                .map(|newest| newest.manifest.chunks().len() as u64),
            has_partial_snapshot: this.disk.snapshots.target.is_some(),
            connected: peers
                .keys()
                .map(|peer| (*peer, self.nodes[*peer].public_key))
                .collect(),
            peers,
            withholding: this.driver.core.peers_withholding_blocks(self.elapsed()),
        };
        call(process_of(&mut self.nodes[node]), now, &facts)
    }

    pub(crate) fn begin_stage(&mut self, node: usize, stage: Stage) -> Result<(), Violation> {
        let now = self.elapsed();
        let process = self.process(node);
        process.planner = Planner::new(process.settings, stage);
        process.stage_began = now;
        self.plan(node)
    }

    fn schedule_sync_tick(&mut self, node: usize, after: Duration) {
        let number = self.next_number();
        self.process(node).next_tick = number;
        self.schedule(micros(after), Event::SyncTick { node, number });
    }

    pub(crate) fn tick_sync(&mut self, node: usize, number: u64) -> Result<(), Violation> {
        let process = self.nodes[node].process.as_ref();
        let Some(process) = process.filter(|process| process.next_tick == number) else {
            return Ok(());
        };
        match process.task {
            SyncTask::Planning => self.plan(node),
            _ if process.deadline.is_some_and(|at| at <= self.elapsed()) => {
                self.fail_attempt(node, "its time is up")
            }
            SyncTask::Trust(_) => {
                self.schedule_sync_tick(node, trust::TICK_EVERY);
                self.search_trust(node, TrustInput::Tick)
            }
            SyncTask::Download(_) => self.tick_download(node),
        }
    }

    fn plan(&mut self, node: usize) -> Result<(), Violation> {
        match self.with_facts(node, |process, now, facts| process.planner.next(now, facts)) {
            SyncStep::Wait(time, _) => self.schedule_sync_tick(node, time),
            SyncStep::Fetch { trust, time_max } => {
                self.note(format_args!("node {node} looks for a snapshot"));
                self.record_attempt(node)?;
                self.process(node).deadline = time_max.map(|time| self.elapsed() + time);
                self.process(node).task = SyncTask::Trust(trust);
                self.schedule_sync_tick(node, Duration::ZERO);
            }
            SyncStep::ExecuteBlocks(_) => self.start_replica(node)?,
            SyncStep::RestartToVote => self.start_over(node)?,
        }
        Ok(())
    }

    fn fail_attempt(&mut self, node: usize, why: &str) -> Result<(), Violation> {
        self.note(format_args!("node {node} gets no snapshot: {why}"));
        self.process(node).task = SyncTask::Planning;
        self.with_facts(node, |process, now, _| process.planner.record_failure(now));
        self.plan(node)
    }

    fn search_trust(&mut self, node: usize, input: TrustInput<usize>) -> Result<(), Violation> {
        let outputs = self.with_facts(node, |process, now, facts| match &mut process.task {
            SyncTask::Trust(search) => search.handle(now, facts, input),
            SyncTask::Planning | SyncTask::Download(_) => Vec::new(),
        });
        for output in outputs {
            match output {
                TrustOutput::Ask { peer, height } => {
                    let ticket = self.next_number();
                    self.fetch_for_sync(node, ticket, Wanted::Header(height), &[peer])?;
                }
                TrustOutput::KeepHeaders(blocks) => {
                    for block in &blocks {
                        self.check_header(node, &block.header)?;
                    }
                    self.report.header_proofs += u64::from(!blocks.is_empty());
                    self.nodes[node].disk.keep_headers(blocks);
                }
                TrustOutput::CheckpointReceived { .. } => self.report.checkpoints_fetched += 1,
                TrustOutput::CheckpointMissing { .. } | TrustOutput::OtherBlock { .. } => {}
                TrustOutput::Done(Ok(trust)) => self.start_download(node, trust)?,
                TrustOutput::Done(Err(why)) => self.fail_attempt(node, &format!("{why:?}"))?,
            }
        }
        Ok(())
    }

    pub(crate) fn receive_objects(
        &mut self,
        node: usize,
        peer: usize,
        wanted: SyncObject,
        mut objects: Vec<Vec<u8>>,
    ) -> Result<(), Violation> {
        match wanted {
            SyncObject::Header(height) => {
                let answer = objects
                    .pop()
                    .map_or(HeaderAnswer::NotFound, HeaderAnswer::Bytes);
                self.search_trust(
                    node,
                    TrustInput::Header {
                        peer,
                        height,
                        answer,
                    },
                )
            }
            SyncObject::Manifest(id) => self.receive_manifest(node, peer, id, objects.pop()),
            SyncObject::Chunk(request) => self.receive_chunk(node, peer, &request, objects.pop()),
            SyncObject::OldBlocks(_, count) => self.receive_old_blocks(node, peer, count, &objects),
        }
    }
}
