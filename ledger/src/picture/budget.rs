//! How much a node can report, and how many blocks the reports of all validators take.
//!
//! A mempool accepts no more than [`ReportBudget::ids`], and from protocol 7 on a requested snapshot
//! leaves each picture [`ReportBudget::blocks`]. The second makes these numbers part of the protocol.

use super::{REPORT_BLOCKS_MIN, REPORT_PAGES_MAX, WaitingReport};
use crate::genesis::Parameters;

/// A block is filled with reports up to this part of its bytes. The rest is for other transactions.
pub const REPORTS_BLOCK_SHARE: u64 = 2;
/// The blocks that may pass until a report has reached the proposers.
const REPORT_DELAY_BLOCKS: u64 = 3;
/// A node accepts this many transactions even if the blocks have no room for all reports.
const REPORTABLE_MIN: u64 = 8;

/// The room for reports in the blocks after a snapshot height.
#[derive(Clone, Copy, Debug)]
pub struct ReportBudget {
    pub page_bytes: u64,
    bytes_per_block: u64,
    /// The blocks for which the picture of a regular snapshot is open.
    open_blocks: u64,
    validators: u64,
}

impl ReportBudget {
    pub fn new(parameters: &Parameters, validators: usize) -> Self {
        let validators = (validators as u64).max(1);
        let bytes_per_block = parameters.block_bytes_max / REPORTS_BLOCK_SHARE;
        let open_blocks = REPORT_BLOCKS_MIN.max(validators);
        Self {
            page_bytes: parameters.transaction_bytes_max.min(bytes_per_block),
            bytes_per_block,
            open_blocks: open_blocks.min(parameters.snapshot_interval),
            validators,
        }
    }

    /// How many ids each validator can report.
    pub fn ids(&self) -> u64 {
        let blocks = self.open_blocks.saturating_sub(REPORT_DELAY_BLOCKS).max(1);
        let ids = match blocks * self.pages_per_block() / self.validators {
            0 => {
                WaitingReport::ids_per_page(self.bytes_per_block / self.validators.div_ceil(blocks))
            }
            pages => {
                pages.min(REPORT_PAGES_MAX as u64) * WaitingReport::ids_per_page(self.page_bytes)
            }
        };
        ids.max(REPORTABLE_MIN)
    }

    /// How many blocks it takes until the longest reports of all validators are committed.
    pub fn blocks(&self) -> u64 {
        let pages = self.validators * REPORT_PAGES_MAX as u64;
        (REPORT_DELAY_BLOCKS + pages.div_ceil(self.pages_per_block())).min(self.open_blocks)
    }

    fn pages_per_block(&self) -> u64 {
        (self.bytes_per_block / self.page_bytes.max(1)).max(1)
    }
}
