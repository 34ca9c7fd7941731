//! Crashes and restarts of nodes. A crashed node can lose its data.

use super::{EPOCH_MS, Event, Node, Simulation, Violation};
use ledger::units::{Height, TimestampMs};
use node::replica::{
    Config, ConsensusError, Replica, Timeouts, VotingStart, filter::MessageFilter, mempool::Limits,
};
use std::time::Duration;

impl Simulation {
    pub(super) fn restart(&mut self, node: usize) -> Result<(), Violation> {
        let config = Config {
            key: self.nodes[node].key.clone(),
            chain: self.origin.chain,
            genesis_time: TimestampMs(EPOCH_MS),
            asks_peers_first: true,
            protocol_max: self.nodes[node].protocol_max,
            timeouts: Timeouts::default(),
            idle: Duration::from_millis(1000),
            mempool: Limits::default(),
            signatures: node::replica::signature_cache::SignatureCache::new(self.origin.chain),
        };
        let crash_in = self.world.crash_every.map(|n| self.random.below(n));
        let now = self.now();
        let Node {
            disk,
            replica,
            filter,
            starts,
            ..
        } = &mut self.nodes[node];
        *starts += 1;
        *filter = MessageFilter::default();
        *replica = None;
        disk.crash_in = crash_in;
        let start = disk.start(&self.origin);
        match Replica::start(config, start, now, disk) {
            Ok((started, effects)) => {
                *replica = Some(started);
                self.apply_effects(node, effects)
            }
            Err(error) => self.handle_error(node, &error),
        }
    }

    pub(super) fn handle_error(
        &mut self,
        node: usize,
        error: &ConsensusError,
    ) -> Result<(), Violation> {
        let seed = self.world.seed;
        match error {
            ConsensusError::Journal(_) => {
                self.crash(node);
                Ok(())
            }
            ConsensusError::Library(what) => Err(Violation::Unexpected {
                seed,
                node,
                what: what.clone(),
            }),
        }
    }

    pub(super) fn crash(&mut self, node: usize) {
        self.report.crashes += 1;
        self.report.crashes_in_upgrade += u64::from(self.is_switching(node));
        self.add_to_trace(b"crash");
        let wipe = self.random.chance(self.world.wipe_percent) && self.all_can_vote();
        let Node {
            disk,
            replica,
            acknowledged,
            ..
        } = &mut self.nodes[node];
        *replica = None;
        disk.crash(&mut self.random);
        if wipe {
            self.submissions.record_wipe(node);
            disk.wipe();
            *acknowledged = Height::GENESIS;
            self.report.wipes += 1;
        }
        let after = 1_000 + self.random.below(400_000);
        self.schedule(after, Event::Restart(node));
    }

    /// Whether every node can vote. A node is only wiped then: if two of four could not vote, the chain would stop for ever.
    fn all_can_vote(&self) -> bool {
        let committed = self
            .committed
            .last_key_value()
            .map(|(h, _)| *h)
            .unwrap_or_default();
        self.nodes.iter().all(|n| match n.disk.voting() {
            Some(VotingStart::Always) => true,
            Some(VotingStart::From(height)) => height <= committed,
            Some(VotingStart::Learning(_)) | None => false,
        })
    }
}
