//! Keeps count of what the programs of a transaction and of a block have used, and puts their
//! receipts into pages.

use super::Execution;
use crate::{
    hash::{ChainId, Hash},
    keys::SecretKey,
    meaning::Meaning,
    program::{
        Program,
        limits::{BLOCK_FUEL_MAX, BLOCK_RECEIPTS_BYTES_MAX},
        receipt::{CallReceipt, PAGE_BYTES, Receipt},
        vm::{Compiled, Usage},
    },
    transaction::{Transaction, VerifiedTransaction},
    units::{Height, Nonce},
};
use std::{
    cell::RefCell,
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

static SIGNER: LazyLock<SecretKey> =
    LazyLock::new(|| SecretKey::from_seed(*b"tintype: the receipts of a block"));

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
    /// The record of the last program, and what it decodes to. Most calls follow one of the same.
    last_decoded: RefCell<Option<(Vec<u8>, Program)>>,
}

impl BlockPrograms {
    pub(super) fn decode(&self, json: Vec<u8>) -> serde_json::Result<Program> {
        let mut last = self.last_decoded.borrow_mut();
        if let Some((_, program)) = last.as_ref().filter(|(known, _)| *known == json) {
            return Ok(program.clone());
        }
        let program: Program = serde_json::from_slice(&json)?;
        *last = Some((json, program.clone()));
        Ok(program)
    }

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

/// The pages of a block under execution.
#[derive(Debug, Default)]
pub(super) struct Pages {
    /// JSON arrays without their closing bracket.
    open: Vec<Vec<u8>>,
    pub bytes: usize,
}

impl Pages {
    pub(super) fn add(&mut self, receipt: &Receipt) {
        #[expect(clippy::expect_used, reason = "own types encode")]
        let json = serde_json::to_vec(receipt).expect("own types encode");
        self.bytes += json.len() + 1;
        match self.open.last_mut() {
            Some(page) if page.len() + json.len() + 2 <= PAGE_BYTES => {
                page.push(b',');
                page.extend(json);
            }
            _ => self.open.push([b"[", &json[..]].concat()),
        }
    }

    pub(super) fn sign(self, chain: ChainId, height: Height) -> Vec<VerifiedTransaction> {
        let sign = |mut value: Vec<u8>| {
            value.push(b']');
            page(chain, height, &Meaning::Receipts(&value))
        };
        self.open.into_iter().map(sign).collect()
    }
}

/// A transaction that execution adds to a block. The height makes the ids of equal pages in
/// different blocks differ.
pub(super) fn page(chain: ChainId, height: Height, content: &Meaning<'_>) -> VerifiedTransaction {
    let page = Transaction {
        chain,
        sender: SIGNER.public_key(),
        nonce: Nonce(0),
        last_valid: height,
        operations: vec![content.operation()],
    };
    VerifiedTransaction::signed_here(page, &SIGNER)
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

    pub fn last_receipt(&self) -> Option<&Receipt> {
        self.programs.receipts.last()
    }
}
