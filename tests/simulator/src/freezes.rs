//! Nodes that freeze and thaw, like a suspended process. Their connections stay open.

use super::{Event, Simulation};

/// Again and again, one of some nodes is frozen for a while.
#[derive(Clone, Copy, Debug)]
pub struct Freezes {
    /// The first node that may freeze, and how many may from there on.
    pub first_node: usize,
    pub nodes: usize,
    pub every_ms: u64,
    pub lasts_ms: u64,
}

impl Freezes {
    pub(super) fn includes(self, node: usize) -> bool {
        (self.first_node..self.first_node + self.nodes).contains(&node)
    }
}

impl Simulation {
    pub(super) fn freeze_again(&mut self) {
        let Some(freezes) = self.world.freezes else {
            return;
        };
        self.schedule(freezes.every_ms * 1_000, Event::Freeze);
        let node = freezes.first_node + self.random.index(freezes.nodes);
        if self.busy_us(node) == 0 {
            self.note(format_args!("node {node} freezes"));
            self.report.freezes += 1;
            self.occupy_for(node, freezes.lasts_ms * 1_000);
        }
    }
}
