//! Pays or writes each row of a file exactly once, with no journal but the chain.
//!
//! The rows form *groups* of 63. Each group has a *marker*: a record that says which of its
//! rows are done. A transaction has some rows of one group, and first replaces the marker, on the
//! condition that it still has the version that was read. So of all transactions that were made from
//! one reading, at most one applies, whoever has sent them and whenever they arrive. That makes it
//! safe to send a row again without knowing what became of the last attempt.
//!
//! Groups do not depend on the chain's limits. With lower limits, a group takes more transactions.
//! A row that records a reference needs no marker (`references`).
//!
//! # Trust
//! A row is done, or has failed, only if a verified block or a proven state shows it (`evidence`,
//! `funds`). What a node says about a transaction only decides what is asked or sent next.
//!
//! # Cost
//! The parsed rows are in a temporary file. Memory has 8 bytes for each row while the list is checked.

mod batch;
mod earlier;
mod evidence;
mod fingerprint;
mod flight;
mod funds;
mod list;
mod markers;
mod payments;
mod plan;
mod recipients;
mod references;
mod same_rows;
mod send;
mod targets;

pub use list::{AmountScale, KnownAccounts, RowList};
pub use markers::Label;
pub use payments::PaymentRules;
pub use plan::Summary;
pub use same_rows::SAME_ROWS_CODE;

use client::{Client, NodePool, ProofChecker, Result};
use ledger::{
    hash::{Address, ChainId, TxId},
    keys::SecretKey,
    transaction::Operation,
    units::{Amount, Height, Nonce},
};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    io,
    time::{Duration, Instant},
};

/// With its marker, a group has as many operations as a transaction may have by default.
const GROUP_ROWS: usize = 63;
/// Further rows that fail get only their code.
const MESSAGES_MAX: usize = 1_000;
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Some rows of a group, one bit for each.
type RowSet = u64;

/// Who sends a list, and through which nodes.
pub struct Payer<'a> {
    pub key: &'a SecretKey,
    /// On a fork that allows it: the account whose rows the key sends.
    pub acts_as: Option<Address>,
    pub chain: ChainId,
    pub nodes: NodePool,
    /// It must have a root of trust.
    pub checker: &'a ProofChecker<'a>,
    /// How long to go on without progress.
    pub patience: Duration,
}

impl Payer<'_> {
    pub fn account(&self) -> Address {
        self.acts_as.unwrap_or_else(|| self.key.address())
    }

    /// Repeats a request with one node after the other, for as long as its patience lasts.
    pub fn ask<T>(&self, request: &dyn Fn(&Client) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + self.patience;
        loop {
            match request(&self.node()) {
                Err(error) => self.nodes.recover_from(error, deadline)?,
                done => return done,
            }
        }
    }

    fn node(&self) -> Client {
        self.nodes.node().clone()
    }
}

/// What the user has confirmed about a list of payments.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListConsent {
    /// To pay rows that another label has, too.
    pub again: bool,
    /// To pay addresses in hex that have no account.
    pub new_address: bool,
}

/// A list on its way into a chain.
pub struct Bulk<'a> {
    payer: Payer<'a>,
    list: RowList,
    label: Label,
    consent: ListConsent,
    groups: Vec<Group>,
    /// The signer's next nonce, for as long as only this run has used any since the list was checked.
    own_nonce: Option<Nonce>,
    /// The messages about failed rows, by their index.
    messages: BTreeMap<usize, String>,
    has_missing_transactions: bool,
}

/// A transaction that this run has signed.
#[derive(Clone, Copy, Debug)]
struct SentRows {
    rows: RowSet,
    id: TxId,
    nonce: Nonce,
    last_valid: Height,
    /// Set once it is proven to have applied.
    height: Option<Height>,
}

#[derive(Clone, Debug, Default)]
struct Group {
    /// As the chain proves, whoever has sent them.
    done: RowSet,
    /// Without the transactions that are proven never to apply.
    sent: Vec<SentRows>,
    /// The most rows in a transaction, after one has failed. Its block does not say which row is to blame.
    rows_max: Option<u32>,
    /// What other runs have sent, as far as it was found.
    earlier: Vec<(RowSet, TxId, Height)>,
    failed: Vec<(RowSet, String)>,
}

impl Group {
    fn failed(&self) -> RowSet {
        self.failed.iter().fold(0, |all, (rows, _)| all | rows) & !self.done
    }

    /// Which of its `count` rows are neither done nor have failed.
    fn open(&self, count: usize) -> RowSet {
        !(self.done | self.failed()) & ((1 << count) - 1)
    }

    /// Whether a transaction of this run has no proven result yet.
    fn is_undecided(&self) -> bool {
        self.sent.iter().any(|sent| sent.height.is_none())
    }

    /// Notes the proof that a transaction of any run has applied these rows.
    fn note_applied(&mut self, rows: RowSet, id: TxId, height: Height) {
        self.done |= rows;
        match self.sent.iter_mut().find(|sent| sent.id == id) {
            Some(own) => own.height = Some(height),
            None => self.earlier.push((rows, id, height)),
        }
    }

    fn status(&self, row: RowSet) -> (RowStatus, Option<(TxId, Option<Height>)>) {
        let sent = self.sent.iter().filter(|sent| sent.rows & row != 0);
        let sent = sent
            .map(|sent| (sent.id, sent.height))
            .max_by_key(|(_, height)| *height);
        match (self.done & row != 0, sent) {
            (_, Some((_, Some(_)))) => (RowStatus::Done, sent),
            (true, _) => {
                let earlier = self.earlier.iter().find(|(rows, ..)| rows & row != 0);
                (
                    RowStatus::AlreadyDone,
                    earlier.map(|(_, id, height)| (*id, Some(*height))),
                )
            }
            (false, Some(_)) => (RowStatus::Unknown, sent),
            (false, None) if self.failed() & row != 0 => (RowStatus::Failed, None),
            (false, None) => (RowStatus::NotSent, None),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RowStatus {
    Done,
    /// By an earlier run, or one at the same time.
    AlreadyDone,
    Failed,
    /// It was sent, and may still be committed.
    Unknown,
    NotSent,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowResult<'a> {
    /// Its number among the rows, from 1.
    pub row: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Address>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub amount: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memo: Option<&'a str>,
    /// Only if it is sent as a reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<&'a str>,
    pub status: RowStatus,
    /// The transaction, unless no node has its block any more.
    pub id: Option<TxId>,
    pub height: Option<Height>,
    /// Why it has failed.
    pub code: Option<&'a str>,
    pub message: Option<&'a str>,
}

/// How many rows have each status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowCounts {
    pub rows: u64,
    pub done: u64,
    pub already_done: u64,
    pub failed: u64,
    pub unknown: u64,
    pub not_sent: u64,
}

impl<'a> Bulk<'a> {
    pub fn new(payer: Payer<'a>, list: RowList, label: Label, consent: ListConsent) -> Self {
        Self {
            groups: vec![Group::default(); list.len().div_ceil(GROUP_ROWS)],
            payer,
            list,
            label,
            consent,
            own_nonce: None,
            messages: BTreeMap::new(),
            has_missing_transactions: false,
        }
    }

    pub fn counts(&self) -> RowCounts {
        let mut counts = RowCounts::default();
        for index in 0..self.list.len() {
            counts.rows += 1;
            *match self.groups[index / GROUP_ROWS]
                .status(1 << (index % GROUP_ROWS))
                .0
            {
                RowStatus::Done => &mut counts.done,
                RowStatus::AlreadyDone => &mut counts.already_done,
                RowStatus::Failed => &mut counts.failed,
                RowStatus::Unknown => &mut counts.unknown,
                RowStatus::NotSent => &mut counts.not_sent,
            } += 1;
        }
        counts
    }

    /// Passes the result of each row to `on_result`, in order.
    pub fn results(
        &self,
        on_result: &mut dyn FnMut(&RowResult<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        for (index, row) in self.list.rows().map_err(io::Error::other)?.enumerate() {
            let (group, bit) = (&self.groups[index / GROUP_ROWS], 1 << (index % GROUP_ROWS));
            let (status, sent) = group.status(bit);
            let code = group.failed.iter().find(|(rows, _)| rows & bit != 0);
            let code = code
                .map(|(_, code)| code.as_str())
                .filter(|_| status == RowStatus::Failed);
            let (_, row) = row.map_err(io::Error::other)?;
            let (to, amount, key) = match row.operation {
                Operation::Transfer { to, amount } => (Some(to), Some(amount), None),
                Operation::Put { key, .. } => (None, None, String::from_utf8(key).ok()),
                _ => (None, None, None),
            };
            on_result(&RowResult {
                row: index + 1,
                to,
                amount,
                key,
                memo: row.memo.as_ref().and_then(Operation::memo),
                reference: row
                    .reference
                    .as_deref()
                    .filter(|_| self.list.references == list::ReferenceUse::Sent),
                status,
                id: sent.map(|(id, _)| id),
                height: sent.and_then(|(_, height)| height),
                code,
                message: code.and(self.messages.get(&index)).map(String::as_str),
            })?;
        }
        Ok(())
    }

    /// Writes a JSON object on a line, with the further field `results`.
    pub fn write_json(&self, to: &mut dyn io::Write, object: &str) -> io::Result<()> {
        write!(
            to,
            "{},\"results\":[",
            object.strip_suffix('}').unwrap_or(object)
        )?;
        let mut json = Vec::new();
        self.results(&mut |result| {
            json.clear();
            json.extend((result.row > 1).then_some(b','));
            serde_json::to_writer(&mut json, result)?;
            to.write_all(&json)
        })?;
        writeln!(to, "]}}")
    }

    fn fail_row(&mut self, index: usize, code: &str, message: &str) {
        if self.messages.len() < MESSAGES_MAX {
            self.messages.insert(index, message.to_owned());
        }
        let row = 1 << (index % GROUP_ROWS);
        let failed = &mut self.groups[index / GROUP_ROWS].failed;
        match failed.iter_mut().find(|(_, other)| other == code) {
            Some((rows, _)) => *rows |= row,
            None => failed.push((row, code.to_owned())),
        }
    }

    fn retrying<T>(&mut self, attempt: fn(&mut Self) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + self.payer.patience;
        loop {
            match attempt(self) {
                Err(error) => self.payer.nodes.recover_from(error, deadline)?,
                done => return done,
            }
        }
    }
}
