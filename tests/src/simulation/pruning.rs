//! Snapshots and pruning. A node whose peers have pruned the blocks that it lacks fetches a
//! snapshot, and starts over from it. The transfer of chunks has its own simulation, in `snapshot`.

use super::{Simulation, Violation};
use ledger::{block::CertifiedHeader, state::State};
use node::replica::Committed;

/// A state from which a node can start.
#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    pub(super) state: State,
    /// `None` at the genesis.
    pub(super) head: Option<CertifiedHeader>,
}

impl Simulation {
    /// Stores the state of a snapshot height, and prunes the blocks that it makes needless.
    pub(super) fn take_snapshot(&mut self, node: usize, committed: &Committed) {
        let state = &committed.executed.state;
        if !state.is_at_snapshot_height() {
            return;
        }
        self.report.snapshot_heights += u64::from(node == 0);
        let head = Some(CertifiedHeader {
            header: committed.block.header.clone(),
            certificate: committed.certificate.clone(),
        });
        let state = state.clone();
        let snapshot = Snapshot { state, head };
        let disk = &mut self.nodes[node].disk;
        disk.store_snapshot(snapshot, self.world.blocks_kept);
    }

    /// Restarts a node from a peer's snapshot, unless its own blocks have reached that far.
    pub(super) fn start_over_from(
        &mut self,
        node: usize,
        mut snapshot: Snapshot,
    ) -> Result<(), Violation> {
        let height = snapshot.state.height();
        if height <= self.nodes[node].disk.height() {
            return Ok(());
        }
        if snapshot.state.protocol_version() > self.nodes[node].protocol_max {
            return self.replace_program(node, self.report.upgraded_at.unwrap_or(height));
        }
        self.note(format_args!("node {node} fetched the snapshot {height}"));
        self.report.snapshots_fetched += 1;
        snapshot.state = self.nodes[node].machine.load(&snapshot.state);
        let disk = &mut self.nodes[node].disk;
        disk.crash(&mut self.random);
        disk.store_snapshot(snapshot, Some(0));
        self.restart(node)
    }
}
