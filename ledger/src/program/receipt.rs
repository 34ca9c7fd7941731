//! Receipts: the fuel, results, events and errors of the transactions that use programs.
//!
//! A block ends with its receipts, as JSON in one or more *pages*. A page has the form of a
//! transaction, so the header covers it, and it is stored, synced, backed up and pruned with its
//! block. Execution makes the pages, and a block with any others is invalid. Their key is no secret,
//! and their signature proves nothing: only their place in a certified block does.

use super::limits::{BLOCK_RECEIPTS_BYTES_MAX, OUTPUT_BYTES_MAX};
use crate::{hash::Address, outcome::Code, transaction::SignedTransaction, units::Amount};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The outcome of a transaction whose receipt has an error. [`Reason`](crate::meaning::Reason)
/// tells it from an unsound change.
pub const PROGRAM_FAILED: Code = Code::UnsoundChange;
/// A page has this size at most, unless it has a single receipt.
pub(crate) const PAGE_BYTES: usize = 64 << 10;
/// The bytes of all pages of a block. JSON writes some characters with six bytes.
pub const PAGES_BYTES_MAX: usize = BLOCK_RECEIPTS_BYTES_MAX + 8 * OUTPUT_BYTES_MAX;
/// Two neighbours never fit into one page.
pub const PAGES_MAX: usize = 2 * PAGES_BYTES_MAX / PAGE_BYTES + 1;

/// What the programs in one transaction did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Receipt {
    /// The position of the transaction in its block, from 0.
    pub index: u32,
    pub fuel: u64,
    /// What the sender paid for bytes and fuel.
    pub fee: Amount,
    /// One for each call, in order. Empty if the transaction failed, since all of it was undone.
    pub calls: Vec<CallReceipt>,
    /// `None` also if the transaction failed by a rule of the ledger, which its outcome names.
    pub error: Option<ProgramError>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CallReceipt {
    pub program: String,
    /// The text that the method returned: JSON, unless the program breaks this convention.
    pub result: Option<String>,
    pub events: Vec<ProgramEvent>,
    /// The accounts that it paid.
    pub paid: Vec<Address>,
    /// The keys of the records that it wrote or deleted.
    pub written: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramEvent {
    pub name: String,
    /// JSON, like a result.
    pub data: String,
}

/// Why an operation on a program failed. The message is part of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct ProgramError {
    pub kind: ProgramErrorKind,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProgramErrorKind {
    /// The program has ended the call, with a message of its own.
    Refused,
    OutOfFuel,
    /// Another limit is exceeded.
    Limit,
    /// The program did something that is not allowed, such as a division by zero.
    Trap,
    /// There is no such program or method.
    NotFound,
    InvalidCode,
    /// The sender may not replace the program.
    NotTheOwner,
}

impl ProgramErrorKind {
    pub(crate) fn because(self, message: impl fmt::Display) -> ProgramError {
        ProgramError {
            kind: self,
            message: message.to_string(),
        }
    }
}

/// The receipts among the transactions of a block, each with the position of its page.
#[derive(Clone, Debug, Default)]
pub struct BlockReceipts(Vec<(Receipt, usize)>);

impl BlockReceipts {
    pub fn of(transactions: &[SignedTransaction]) -> Self {
        let is_page = |signed: &&SignedTransaction| signed.transaction.receipts_page().is_some();
        let first = transactions.len() - transactions.iter().rev().take_while(is_page).count();
        let of_page = |(at, page): (usize, &SignedTransaction)| {
            let receipts = page.transaction.receipts().into_iter().flatten();
            receipts.map(move |receipt| (receipt, at))
        };
        Self(
            (first..)
                .zip(&transactions[first..])
                .flat_map(of_page)
                .collect(),
        )
    }

    /// The receipt of the transaction at a position, and the position of its page.
    pub fn with_page(&self, index: u32) -> Option<(&Receipt, usize)> {
        let at = self.0.binary_search_by_key(&index, |(r, _)| r.index).ok()?;
        self.0.get(at).map(|(receipt, page)| (receipt, *page))
    }

    pub fn get(&self, index: u32) -> Option<&Receipt> {
        self.with_page(index).map(|(receipt, _)| receipt)
    }
}
