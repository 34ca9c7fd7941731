//! Keeps count of what the programs of a transaction and of a block have used.

use super::Execution;
use crate::{
    hash::{ChainId, Hash},
    program::{
        limits::{BLOCK_FUEL_MAX, BLOCK_RECEIPTS_BYTES_MAX},
        receipt::{CallReceipt, Pages, Receipt},
        vm::{Compiled, Usage},
    },
};
use std::{collections::BTreeMap, sync::Arc};

/// What the programs of one transaction have done so far.
#[derive(Default)]
pub(super) struct ProgramRun {
    pub usage: Usage,
    pub calls: Vec<CallReceipt>,
    /// The code that it has called.
    pub called: BTreeMap<Hash, Arc<Compiled>>,
    pub is_query: bool,
}

/// What the programs of a block have done so far.
#[derive(Default)]
pub(super) struct BlockPrograms {
    pub receipts: Vec<Receipt>,
    pub pages: Pages,
    /// That of the transactions, which is the one for their receipts.
    pub chain: ChainId,
    fuel: u64,
    /// The block pays once for compiling each, so it must not depend on the cache to keep them.
    pub called: BTreeMap<Hash, Arc<Compiled>>,
}

impl BlockPrograms {
    pub(super) fn record(&mut self, receipt: Receipt, run: &ProgramRun) {
        self.fuel += receipt.fuel;
        for (hash, compiled) in &run.called {
            if self.called.insert(*hash, Arc::clone(compiled)).is_none() {
                self.fuel += compiled.compile_fuel();
            }
        }
        self.pages.add(&receipt);
        self.receipts.push(receipt);
    }
}

impl Execution<'_> {
    /// Whether the block may take another transaction that uses programs.
    pub const fn has_room_for_programs(&self) -> bool {
        self.programs.fuel < BLOCK_FUEL_MAX && self.programs.pages.bytes < BLOCK_RECEIPTS_BYTES_MAX
    }

    /// The fuel of the block so far, with that for compiling the programs that it calls.
    pub const fn fuel(&self) -> u64 {
        self.programs.fuel
    }

    /// The receipt of the last transaction that used programs.
    pub fn last_receipt(&self) -> Option<&Receipt> {
        self.programs.receipts.last()
    }
}
