//! An upgrade of the protocol: validators approve it, nodes crash around the switch, and a node
//! with an old program stops there and gets a new one.

use super::{Event, Node, Simulation, Violation, network::Packet};
use ledger::{
    protocol::NEWEST, transaction::VerifiedTransaction, units::Height, untrusted::Untrusted,
    upgrade::approve,
};
use replica::Input;

/// How often validators send their approvals, in simulated microseconds.
const APPROVE_EVERY_US: u64 = 100_000;
/// The chance that a node is then set to crash, within about the disk operations of one height.
const CRASH_PERCENT: u64 = 25;
const CRASH_WITHIN: u64 = 20;
/// The extra crashes end after this many. Nodes that never outlive a timeout decide nothing.
const CRASHES_MAX: u64 = 10;

impl Simulation {
    pub(super) fn approve_upgrade(&mut self) -> Result<(), Violation> {
        if self.world.upgrade_at.is_none() {
            return Ok(());
        }
        self.schedule(APPROVE_EVERY_US, Event::ApproveUpgrade);
        for node in 0..self.nodes.len() {
            if !self.is_switching(node) || self.nodes[node].replica.is_none() {
                continue;
            }
            if self.nodes[node].protocol_max == NEWEST {
                self.send_approval(node)?;
            }
            let may_crash =
                self.world.crash_every.is_some() && self.report.crashes_in_upgrade < CRASHES_MAX;
            if may_crash && self.random.chance(CRASH_PERCENT) {
                self.nodes[node].disk.crash_in = Some(self.random.below(CRASH_WITHIN));
            }
        }
        Ok(())
    }

    /// Sends a validator's approval to the nodes that lack it.
    fn send_approval(&mut self, node: usize) -> Result<(), Violation> {
        let Node { key, approval, .. } = &self.nodes[node];
        let chain = self.origin.chain;
        let sign = || Untrusted::new(approve(chain, NEWEST, Height(u64::MAX), key)).verify(&chain);
        let approval = approval.clone().map_or_else(sign, Ok);
        let approval = approval.map_err(|error| self.unexpected(node, error.to_string()))?;
        self.nodes[node].approval = Some(approval.clone());
        for to in self.others(node) {
            if self.nodes[to].disk.approvals.lacks(&approval) {
                self.send(node, to, Packet::UpgradeApproval(approval.clone()));
            }
        }
        self.receive_approval(node, approval)
    }

    pub(super) fn receive_approval(
        &mut self,
        node: usize,
        approval: VerifiedTransaction,
    ) -> Result<(), Violation> {
        let approvals = &mut self.nodes[node].disk.approvals;
        if !approvals.insert(approval) {
            return Ok(());
        }
        let input = Input::UpgradeApprovals(approvals.clone());
        self.step(node, input)
    }

    /// Whether a node is between the first approval and the block after the switch.
    pub(super) fn is_switching(&self, node: usize) -> bool {
        let height = self.nodes[node].acknowledged;
        self.world.upgrade_at.is_some_and(|from| height.0 >= from)
            && self.report.upgraded_at.is_none_or(|at| height <= at)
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
        self.record_restart_by_operator();
        self.crash(node);
        Ok(())
    }
}
