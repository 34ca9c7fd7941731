//! Crashes and restarts of nodes. A crashed node can lose its data.

use super::{EPOCH_MS, Event, Node, Simulation, Violation, driver::Driver, sync::SyncProcess};
use ledger::units::{Height, TimestampMs};
use node_network::NetworkInput;
use node_sync::planner::Stage;
use replica::{Config, Input, Replica, Timeouts, VotingStart, filter::MessageFilter};
use std::{ops::Range, time::Duration};

/// How long a crashed node is down: up to one of these times.
const DOWN_US_MAX: [u64; 4] = [400_000, 400_000, 400_000, 3_000_000];
/// How often a node in an outage looks whether that is over.
const OUTAGE_POLL_US: u64 = 200_000;

impl Simulation {
    pub(super) fn restart(&mut self, node: usize) -> Result<(), Violation> {
        if self.has_quit(node) {
            return Ok(());
        }
        if self.nodes_in_outage().contains(&node) {
            self.schedule(OUTAGE_POLL_US, Event::Restart(node));
            return Ok(());
        }
        self.start_process(node);
        let stage = if self.nodes[node].disk.height() == Height::GENESIS {
            Stage::Joining
        } else {
            Stage::Starting { has_fetched: false }
        };
        self.begin_stage(node, stage)
    }

    /// Opens the folder again without a crash, as after a download.
    pub(super) fn start_over(&mut self, node: usize) -> Result<(), Violation> {
        let banned = std::mem::take(&mut self.process(node).banned);
        self.stop(node);
        self.nodes[node].disk.crash(&mut self.random);
        self.start_process(node);
        self.process(node).banned = banned;
        self.begin_stage(node, Stage::Starting { has_fetched: true })
    }

    /// Reads the node's folder, and begins to ask its peers what they have.
    pub(super) fn start_process(&mut self, node: usize) {
        self.note(format_args!("node {node} starts"));
        let started = self.next_number();
        let start = self.nodes[node].disk.start();
        self.archive.record_validators(&start.state);
        let process = SyncProcess::new(self.sync_settings(node), start, self.elapsed());
        let this = &mut self.nodes[node];
        this.started = started;
        this.process = Some(process);
        this.driver = Driver::new(&this.key, self.origin.chain);
        this.filter = MessageFilter::default();
        this.disk.crash_in = self.world.crash_every.map(|n| self.random.below(n));
        self.schedule(0, Event::ReportStatus { node, started });
        self.connect(self.others(node).map(|peer| (node, peer)));
    }

    pub(super) fn start_replica(&mut self, node: usize) -> Result<(), Violation> {
        let Some(mut start) = self.process(node).start.take() else {
            return Err(self.unexpected(node, "its replica starts twice".into()));
        };
        start.restored = self.restore_statuses(node, &start.state);
        let config = Config {
            key: self.nodes[node].key.clone(),
            chain: self.origin.chain,
            genesis_time: TimestampMs(EPOCH_MS),
            signer: None,
            asks_peers_first: true,
            protocol_max: self.nodes[node].protocol_max,
            timeouts: Timeouts::default(),
            idle: Duration::from_millis(1000),
            mempool: self.world.mempool,
            signatures: self.signatures.clone(),
        };
        let begin = NetworkInput::Begin {
            height: start.state.height(),
            sets: start.state.validators().clone(),
            incarnation: self.nodes[node].started,
        };
        let heads = self.step_core(node, begin)?;
        let now = self.now(node);
        let this = &mut self.nodes[node];
        let stopwatch = this.machine.stopwatch();
        this.machine.begin_step();
        let result = Replica::start_timed(config, start, now, &mut this.disk, stopwatch);
        let result = result.map(|(replica, effects)| {
            this.replica = Some(replica);
            effects
        });
        self.end_step(node, result)?;
        for head in heads {
            self.step(node, head)?;
        }
        self.update_pace(node)?;
        if self.nodes[node].process.is_some() {
            self.begin_stage(node, Stage::Running)?;
            self.start_backfill(node);
        }
        let approvals = self.nodes[node].disk.approvals.clone();
        self.step(node, Input::UpgradeApprovals(approvals))
    }

    /// Ends a node's process. Its peers notice that the connection is closed.
    pub(super) fn stop(&mut self, node: usize) {
        self.nodes[node].replica = None;
        self.nodes[node].process = None;
        for other in self.others(node) {
            self.forget_status(other, node);
        }
    }

    pub(super) fn schedule_outage(&mut self) {
        if self
            .world
            .outage
            .is_some_and(|outage| outage.from_height == self.height().0)
        {
            self.schedule(0, Event::BeginOutage);
        }
    }

    pub(super) fn begin_outage(&mut self) {
        for node in self.nodes_in_outage() {
            if self.nodes[node].process.is_some() {
                self.crash(node);
            }
        }
    }

    fn nodes_in_outage(&self) -> Range<usize> {
        let Some(outage) = self.world.outage else {
            return 0..0;
        };
        let heights = outage.from_height..outage.from_height + outage.blocks;
        if !heights.contains(&self.height().0) {
            return 0..0;
        }
        let first_observer = self.world.genesis_validators();
        let observers = if outage.has_observers {
            self.world.observers
        } else {
            0
        };
        first_observer - outage.validators..first_observer + observers
    }

    pub(super) fn crash(&mut self, node: usize) {
        self.report.crashes += 1;
        self.report.crashes_in_upgrade += u64::from(self.is_switching(node));
        self.add_to_trace(b"crash");
        self.note(format_args!("node {node} crashes"));
        let wipe = self.random.chance(self.world.wipe_percent)
            && self.can_spare_a_vote()
            && self.can_learn_heights(node);
        self.stop(node);
        let Node {
            disk,
            acknowledged,
            machine,
            ..
        } = &mut self.nodes[node];
        disk.crash(&mut self.random);
        if wipe {
            self.submissions.record_wipe(node);
            self.accepted.record_wipe(node);
            disk.wipe(&self.origin, machine);
            *acknowledged = Height::GENESIS;
            self.report.wipes += 1;
            self.note(format_args!("node {node} loses its data"));
        }
        let down_us_max = self.random.pick(&DOWN_US_MAX);
        let after = 1_000 + self.random.below(down_us_max);
        self.schedule(after, Event::Restart(node));
    }

    /// Whether a quorum is left if one more validator cannot vote. A node is only wiped then: it
    /// votes again after some blocks, which the others must decide.
    fn can_spare_a_vote(&self) -> bool {
        let cannot_vote = |node: &usize| match self.nodes[*node].disk.voting() {
            Some(VotingStart::Always) => false,
            Some(VotingStart::From(height)) => height > self.height(),
            Some(VotingStart::Learning(_)) | None => true,
        };
        let faulty = self.world.dishonest() + usize::from(self.world.outdated_node);
        faulty + self.honest().filter(cannot_vote).count() < self.world.tolerated()
    }
}
