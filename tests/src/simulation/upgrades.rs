//! An upgrade of the protocol: validators approve it, nodes crash around the switch, and a node
//! with an old program stops there and gets a new one.

use super::{Event, Simulation, Violation};
use ledger::{
    block::Block,
    protocol::NEWEST,
    units::Height,
    untrusted::Untrusted,
    upgrade::{ApprovalPool, approve},
};
use node::replica::Input;

/// How often nodes get the approvals, in simulated microseconds.
const APPROVE_EVERY_US: u64 = 100_000;
/// The chance that a node has a certain approval then. So nodes have different ones.
const KNOWN_PERCENT: u64 = 90;
/// The chance that a node is then set to crash, within about the disk operations of one height.
const CRASH_PERCENT: u64 = 25;
const CRASH_WITHIN: u64 = 20;
/// The extra crashes end after this many. Nodes that never outlive a timeout decide nothing.
const CRASHES_MAX: u64 = 10;

impl Simulation {
    pub(super) fn approve_upgrade(&mut self) -> Result<(), Violation> {
        self.schedule(APPROVE_EVERY_US, Event::ApproveUpgrade);
        let chain = self.origin.chain;
        for node in 0..self.nodes.len() {
            if !self.is_switching(node) {
                continue;
            }
            let mut pool = ApprovalPool::default();
            for signer in &self.nodes {
                if self.random.chance(KNOWN_PERCENT) {
                    let signed = approve(chain, NEWEST, Height(u64::MAX), &signer.key);
                    let verified = Untrusted::new(signed).verify(&chain);
                    pool.insert(
                        verified.map_err(|error| self.unexpected(node, error.to_string()))?,
                    );
                }
            }
            self.send(node, &Input::UpgradeApprovals(pool));
            if self.report.crashes_in_upgrade < CRASHES_MAX && self.random.chance(CRASH_PERCENT) {
                self.nodes[node].disk.crash_in = Some(self.random.below(CRASH_WITHIN));
            }
        }
        Ok(())
    }

    /// Whether a node is between the first approval and the block after the switch.
    pub(super) fn is_switching(&self, node: usize) -> bool {
        let height = self.nodes[node].acknowledged;
        self.world.upgrade_at.is_some_and(|from| height.0 >= from)
            && self.report.upgraded_at.is_none_or(|at| height <= at)
    }

    pub(super) fn record_protocol(&mut self, block: &Block) {
        let (version, height) = (block.header.protocol_version, block.header.height);
        if version > self.origin.state.protocol_version() {
            // A crash can hide a block's effect, so a later block may be seen first.
            self.report.upgraded_at =
                Some(self.report.upgraded_at.map_or(height, |at| at.min(height)));
        }
    }

    /// Restarts a node with the newest program, after it has said that it needs one at `height`.
    pub(super) fn replace_program(&mut self, node: usize, height: Height) -> Result<(), Violation> {
        let is_too_late = self.report.upgraded_at.is_some_and(|at| at < height);
        if self.nodes[node].protocol_max == NEWEST || is_too_late {
            return Err(self.unexpected(
                node,
                format!("it asks for a newer program at height {height}"),
            ));
        }
        self.nodes[node].protocol_max = NEWEST;
        self.report.programs_replaced += 1;
        self.crash(node);
        Ok(())
    }
}
