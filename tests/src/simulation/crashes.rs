//! Crashes and restarts of nodes. A crashed node can lose its data.

use super::{EPOCH_MS, Event, Node, Simulation, Violation};
use ledger::units::{Height, TimestampMs};
use node::replica::{Config, Input, Replica, Timeouts, VotingStart, filter::MessageFilter};
use std::time::Duration;

/// How long a crashed node is down: up to one of these times.
const DOWN_US_MAX: [u64; 4] = [400_000, 400_000, 400_000, 3_000_000];

impl Simulation {
    pub(super) fn restart(&mut self, node: usize) -> Result<(), Violation> {
        if self.has_quit(node) {
            return Ok(());
        }
        self.note(format_args!("node {node} starts"));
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
        let crash_in = self.world.crash_every.map(|n| self.random.below(n));
        let (now, started) = (self.now(node), self.next_number());
        let this = &mut self.nodes[node];
        this.started = started;
        this.awaits_blocks.clear();
        this.filter = MessageFilter::default();
        this.replica = None;
        this.disk.crash_in = crash_in;
        let (start, stopwatch) = (this.disk.start(), this.machine.stopwatch());
        this.machine.begin_step();
        let result = Replica::start_timed(config, start, now, &mut this.disk, stopwatch);
        let result = result.map(|(replica, effects)| {
            this.replica = Some(replica);
            effects
        });
        self.start_sender(node);
        self.start_router(node);
        self.end_step(node, result)?;
        self.update_pace(node)?;
        self.schedule(0, Event::AskHeads { node, started });
        let approvals = self.nodes[node].disk.approvals.clone();
        self.step(node, Input::UpgradeApprovals(approvals))
    }

    pub(super) fn crash(&mut self, node: usize) {
        self.report.crashes += 1;
        self.report.crashes_in_upgrade += u64::from(self.is_switching(node));
        self.add_to_trace(b"crash");
        self.note(format_args!("node {node} crashes"));
        let wipe = self.random.chance(self.world.wipe_percent) && self.can_spare_a_vote();
        let Node {
            disk,
            replica,
            acknowledged,
            machine,
            ..
        } = &mut self.nodes[node];
        *replica = None;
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
