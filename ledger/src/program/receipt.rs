//! Receipts: the fuel, results, events and errors of the transactions that use programs.
//!
//! A block ends with its receipts, as JSON in one or more *pages*. A page has the form of a
//! transaction, so the header covers it, and it is stored, synced, backed up and pruned with its
//! block. Execution makes the pages, and a block with any others is invalid. Their key is no secret,
//! and their signature proves nothing: only their place in a certified block does.

use super::limits::{BLOCK_RECEIPTS_BYTES_MAX, OUTPUT_BYTES_MAX};
use crate::{
    hash::{Address, ChainId},
    keys::SecretKey,
    outcome::Code,
    transaction::{Operation, SignedTransaction, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce},
};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::LazyLock};

/// The outcome of a transaction whose receipt has an error. Programs that match on [`Code`] would
/// not compile with a new variant.
pub const PROGRAM_FAILED: Code = Code::UnsoundChange;
/// A page has this size at most, unless it has a single receipt.
const PAGE_BYTES: usize = 64 << 10;
/// The bytes of all pages of a block. JSON writes some characters with six bytes.
pub const PAGES_BYTES_MAX: usize = BLOCK_RECEIPTS_BYTES_MAX + 8 * OUTPUT_BYTES_MAX;
/// Two neighbours never fit into one page.
pub const PAGES_MAX: usize = 2 * PAGES_BYTES_MAX / PAGE_BYTES + 1;

const KEY: &[u8] = b"receipts";
static SIGNER: LazyLock<SecretKey> =
    LazyLock::new(|| SecretKey::from_seed(*b"tintype: the receipts of a block"));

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

/// The pages of a block under execution.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    /// JSON arrays without their closing bracket.
    open: Vec<Vec<u8>>,
    pub bytes: usize,
}

impl Pages {
    pub(crate) fn add(&mut self, receipt: &Receipt) {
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

    /// The height makes the ids of equal pages in different blocks differ.
    pub(crate) fn sign(self, chain: ChainId, height: Height) -> Vec<VerifiedTransaction> {
        let sign = |mut value: Vec<u8>| {
            value.push(b']');
            let page = Transaction {
                chain,
                sender: SIGNER.public_key(),
                nonce: Nonce(0),
                last_valid: height,
                operations: vec![Operation::Put {
                    space: String::new(),
                    key: KEY.to_vec(),
                    value,
                    expected: None,
                }],
            };
            VerifiedTransaction::signed_here(page, &SIGNER)
        };
        self.open.into_iter().map(sign).collect()
    }
}

impl Operation {
    /// The JSON with the receipts, if this is the operation of a page.
    pub fn receipts_json(&self) -> Option<&[u8]> {
        match self {
            Self::Put {
                space, key, value, ..
            } if space.is_empty() && key == KEY => Some(value),
            _ => None,
        }
    }
}

impl Transaction {
    /// Whether this has the form of a page. No mempool takes such a transaction.
    pub fn is_receipts_page(&self) -> bool {
        matches!(self.operations.as_slice(), [only] if only.receipts_json().is_some())
    }

    /// Whether a node has made this, and no client: a page of receipts, or a report for a picture.
    pub fn is_made_by_node(&self) -> bool {
        self.report().is_some() || self.is_receipts_page()
    }

    /// The receipts of a page, in order. They count only if a certified block has the page.
    pub fn receipts(&self) -> Option<Vec<Receipt>> {
        let [only] = self.operations.as_slice() else {
            return None;
        };
        serde_json::from_slice(only.receipts_json()?).ok()
    }
}

/// The receipts among the transactions of a block, each with the position of its page.
#[derive(Clone, Debug, Default)]
pub struct BlockReceipts(Vec<(Receipt, usize)>);

impl BlockReceipts {
    pub fn of(transactions: &[SignedTransaction]) -> Self {
        let is_page = |signed: &&SignedTransaction| signed.transaction.is_receipts_page();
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
