//! Fetches the blocks from before a snapshot with the real [`BackfillPlan`], and checks each one.

use super::micros;
use crate::{Event, Simulation, Violation};
use ledger::{
    block::CommittedBlock,
    store::{BlockRecord, SegmentLimits},
};
use node_network::{FetchVerdict, NetworkInput, Wanted};
use node_sync::backfill::{BackfillPlan, BackfillStep, POLL_INTERVAL, PeerBlocks, pause_after};
use std::time::Duration;

/// Small segments, so that crashes come between them.
const SEGMENT: SegmentLimits = SegmentLimits {
    bytes: u64::MAX,
    blocks: 3,
};

#[derive(Default)]
pub(super) struct Backfill {
    /// `None` until the node has a block to go down from.
    plan: Option<BackfillPlan>,
    requested_at: Duration,
    /// Also the ticket of the fetch that the tick begins.
    next_tick: u64,
}

impl Simulation {
    pub(crate) fn start_backfill(&mut self, node: usize) {
        if self.nodes[node].settings.backfills {
            self.schedule_backfill_tick(node, Duration::ZERO);
        }
    }

    /// Whether a node wants an older block that an honest peer keeps for good.
    pub(crate) fn can_backfill(&self, node: usize) -> bool {
        let this = &self.nodes[node];
        let wanted = this.disk.earliest_block().previous().unwrap_or_default();
        let keeps_it = |peer: usize| {
            let peer = &self.nodes[peer];
            peer.settings.blocks_kept.is_none() && !peer.disk.blocks_from(wanted).is_empty()
        };
        let is_source =
            |peer: &usize| self.cables[node][*peer] && !self.world.is_faulty_relay(*peer);
        this.settings.backfills && self.honest().filter(is_source).any(keeps_it)
    }

    fn schedule_backfill_tick(&mut self, node: usize, after: Duration) {
        let number = self.next_number();
        self.process(node)
            .backfill
            .get_or_insert_default()
            .next_tick = number;
        self.schedule(micros(after), Event::BackfillTick { node, number });
    }

    pub(crate) fn tick_backfill(&mut self, node: usize, number: u64) -> Result<(), Violation> {
        let now = self.elapsed();
        let this = &mut self.nodes[node];
        let Some(process) = &mut this.process else {
            return Ok(());
        };
        let Some(backfill) = process
            .backfill
            .as_mut()
            .filter(|backfill| backfill.next_tick == number)
        else {
            return Ok(());
        };
        let Some(lowest) = this.disk.blocks_from(this.disk.earliest_block()).first() else {
            self.schedule_backfill_tick(node, POLL_INTERVAL);
            return Ok(());
        };
        let plan = backfill
            .plan
            .get_or_insert_with(|| BackfillPlan::below(lowest, self.origin.state.height()));
        plan.limit_segments(SEGMENT);
        let wait = match plan.next(&PeerBlocks::of_all(&process.peers.statuses)) {
            BackfillStep::Request(request) => {
                backfill.requested_at = now;
                let wanted = Wanted::Blocks {
                    from: request.from,
                    max: request.count,
                };
                return self.fetch_for_sync(node, number, wanted, &request.holders);
            }
            BackfillStep::Write => {
                for record in plan.take_segment().iter().rev() {
                    self.prepend(node, record)?;
                }
                pause_after(Duration::ZERO)
            }
            BackfillStep::Wait => POLL_INTERVAL,
            BackfillStep::Done => return Ok(()),
        };
        self.schedule_backfill_tick(node, wait);
        Ok(())
    }

    pub(crate) fn give_up_backfill(&mut self, node: usize, ticket: u64) {
        if let Some(Backfill {
            plan: Some(plan),
            next_tick,
            ..
        }) = &mut self.process(node).backfill
            && *next_tick == ticket
        {
            plan.record_no_answer();
            self.schedule_backfill_tick(node, Duration::ZERO);
        }
    }

    pub(super) fn receive_old_blocks(
        &mut self,
        node: usize,
        peer: usize,
        count: u32,
        blocks: &[Vec<u8>],
    ) -> Result<(), Violation> {
        let now = self.elapsed();
        let Some(Backfill {
            plan: Some(plan),
            requested_at,
            ..
        }) = &mut self.process(node).backfill
        else {
            return Ok(());
        };
        let pause = pause_after(now - *requested_at);
        let verdict = plan.record_answer(count, blocks);
        if let Err(error) = &verdict {
            self.check_accusation(node, peer, &error.to_string())?;
        }
        self.schedule_backfill_tick(node, pause);
        let verdict = verdict.unwrap_or(FetchVerdict::Invalid);
        self.drive(
            node,
            NetworkInput::Verdict(self.nodes[peer].public_key, verdict),
        )
    }

    fn prepend(&mut self, node: usize, record: &BlockRecord) -> Result<(), Violation> {
        let disk = &mut self.nodes[node].disk;
        let height = disk.earliest_block().previous().unwrap_or_default();
        let expected = self.chain.get(&height).map(|committed| &committed.block);
        match CommittedBlock::from_log(&record.payload) {
            Ok(committed) if Some(&committed.block) == expected => disk.prepend(committed),
            _ => return Err(self.unexpected(node, format!("it backfilled a false block {height}"))),
        }
        self.report.blocks_backfilled += 1;
        Ok(())
    }
}
