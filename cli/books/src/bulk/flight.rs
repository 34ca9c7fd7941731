//! Follows the transactions of a list from the node's acceptance to their blocks.
//!
//! They have consecutive nonces, so only the oldest is awaited. A transaction stays in flight for as
//! long as the node in use says that it is pending, and its rows are not sent again meanwhile. If
//! nothing advances, the next node is asked, and gets the same bytes if it lacks them.

use super::{Bulk, RETRY_PAUSE, markers::get_account};
use client::{
    Client, Error, ErrorKind, Result,
    api::{TransactionAnswer, TransactionStatusKind},
    bulk::SendWindow,
    paths,
};
use ledger::{hash::TxId, units::Nonce};
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// How much work is in flight.
const WINDOW_SPAN: Duration = Duration::from_secs(2);
/// About three seconds on a link that carries 80 kB/s.
const WINDOW_FIRST_BYTES: u64 = 256_000;
const WINDOW_BYTES_MAX: u64 = 1536 << 10;
/// How long the node holds a request that waits for a block.
const WAIT_SECONDS_MAX: u64 = 3;
const WAIT_TIMEOUT: Duration = Duration::from_secs(8);
/// How long nothing may advance before the next node is asked.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The oldest transaction also gets the time that it needs at this rate between the nodes.
const SLOW_BYTES_PER_MS: u64 = 80;

pub(super) struct SentBatch {
    pub group: usize,
    pub id: TxId,
    pub nonce: Nonce,
    pub encoded: Vec<u8>,
}

impl SentBatch {
    pub const fn bytes(&self) -> u64 {
        self.encoded.len() as u64
    }
}

/// The transactions that a node has accepted, and what the earlier ones have shown.
pub(super) struct Flight {
    /// In the order of their nonces.
    pub pending: VecDeque<SentBatch>,
    window: SendWindow,
    /// After any trouble, nothing is added until the pending ones are decided.
    pub is_draining: bool,
    /// Whether a row has failed since nothing was pending.
    pub has_failures: bool,
    /// Whether the last rows have failed. The next are likely to fail, too, and each attempt costs a fee.
    pub expects_failures: bool,
    /// When a row was last settled, or a transaction was committed for which the rows wait.
    pub advanced_at: Instant,
    /// `None` until the first transaction is sent.
    pub sent_at: Option<Instant>,
    /// The URL of the node that got the last transactions.
    pub sent_to: String,
    /// The account's nonce when it was last read.
    pub account_nonce: Nonce,
}

impl Flight {
    pub fn new() -> Self {
        let now = Instant::now();
        Self {
            pending: VecDeque::new(),
            window: SendWindow::new(WINDOW_SPAN, WINDOW_FIRST_BYTES, now),
            is_draining: false,
            has_failures: false,
            expects_failures: false,
            advanced_at: now,
            sent_at: None,
            sent_to: String::new(),
            account_nonce: Nonce(0),
        }
    }

    pub fn bytes_max(&self) -> u64 {
        self.window.limit().min(WINDOW_BYTES_MAX)
    }

    /// How many more bytes may be sent.
    pub fn room(&self) -> u64 {
        let in_flight = self.pending.iter().map(SentBatch::bytes).sum();
        self.bytes_max().saturating_sub(in_flight)
    }

    pub fn has_group(&self, number: usize) -> bool {
        self.pending.iter().any(|batch| batch.group == number)
    }

    pub const fn note_failure(&mut self) {
        self.has_failures = true;
        self.expects_failures = true;
    }
}

impl Bulk<'_> {
    /// Waits some seconds for the oldest transaction, and settles all that are decided by then.
    ///
    /// # Errors
    /// If another node should be asked.
    pub(super) fn await_block(&mut self, node: &Client, flight: &mut Flight) -> Result {
        // A short patience must leave time for another node.
        let mut seconds = (self.payer.patience.as_secs() / 5).clamp(1, WAIT_SECONDS_MAX);
        let mut committed_bytes = 0;
        while let Some(id) = flight.pending.front().map(|oldest| oldest.id) {
            let path = format!("{}?wait={seconds}", paths::transaction(&id));
            let answer: TransactionAnswer = match node.get_within(&path, WAIT_TIMEOUT) {
                Ok(answer) => answer,
                // It may be on its way from the node that was in use before.
                Err(error) if error.code == "not_found" && seconds == 0 => break,
                Err(error) if error.code == "not_found" => {
                    if flight.sent_to != node.url() {
                        return self.resubmit(node, flight);
                    }
                    flight.pending.clear();
                    return Err(trouble(node, "not_found", &error.message));
                }
                Err(error) => return Err(error),
            };
            if answer.status == TransactionStatusKind::Pending {
                if seconds > 0 {
                    self.check_stall(node, flight, &answer)?;
                }
                break;
            }
            let Some(batch) = flight.pending.pop_front() else {
                break;
            };
            match answer.height {
                Some(_) => committed_bytes += batch.bytes(),
                // The later ones may wait for its nonce for ever.
                None => flight.pending.clear(),
            }
            self.note_outcome(node, flight, &batch, &answer)?;
            seconds = 0;
        }
        flight.window.record(committed_bytes, Instant::now());
        Ok(())
    }

    /// Finds out why the oldest transaction is still pending.
    fn check_stall(
        &self,
        node: &Client,
        flight: &mut Flight,
        answer: &TransactionAnswer,
    ) -> Result {
        let signer = get_account(&self.payer.checker.asking(node), &self.payer.key.address())?;
        if signer.account.nonce > flight.account_nonce {
            flight.account_nonce = signer.account.nonce;
            flight.advanced_at = Instant::now();
        }
        let is_after_gap = |oldest: &SentBatch| oldest.nonce >= signer.next_nonce;
        if flight.pending.front().is_some_and(is_after_gap) {
            // An earlier transaction of the account is lost. The next batch takes its nonce.
            flight.pending.clear();
            return Ok(());
        }
        let waiting_since = flight
            .advanced_at
            .max(flight.sent_at.unwrap_or(flight.advanced_at));
        let bytes = flight.pending.front().map_or(0, SentBatch::bytes);
        let on_link = Duration::from_millis(bytes / SLOW_BYTES_PER_MS);
        if waiting_since.elapsed() > STALL_TIMEOUT.min(self.payer.patience / 3) + on_link {
            return Err(trouble(node, "timeout", &answer.message));
        }
        // A node with too many waiting clients answers at once.
        std::thread::sleep(RETRY_PAUSE);
        Ok(())
    }

    /// Notes a node's answer about a transaction that is not pending.
    ///
    /// # Errors
    /// If the transaction was refused or dropped, and no row is to blame.
    pub(super) fn note_outcome(
        &mut self,
        node: &Client,
        flight: &mut Flight,
        batch: &SentBatch,
        answer: &TransactionAnswer,
    ) -> Result {
        self.settle(batch.group, &batch.id, answer);
        if answer.status == TransactionStatusKind::Committed {
            flight.expects_failures = flight.has_failures;
            return Ok(());
        }
        flight.is_draining = true;
        match (answer.status, answer.code.as_deref()) {
            (_, Some(code)) if is_lost_race(code) => {}
            (TransactionStatusKind::Failed, Some(code))
                if answer.height.is_some() || code == "insufficient_for_fee" =>
            {
                flight.note_failure();
            }
            _ if flight.has_failures => {}
            (_, code) => return Err(trouble(node, code.unwrap_or("timeout"), &answer.message)),
        }
        Ok(())
    }

    /// Finds out what became of the transactions of a group that are no longer followed.
    pub(super) fn look_up_earlier(&mut self, node: &Client, number: usize) {
        for (_, id, _) in self.groups[number]
            .sent
            .clone()
            .into_iter()
            .filter(|(.., height)| height.is_none())
        {
            if let Ok(answer) = node.get(&format!("{}?wait=0", paths::transaction(&id))) {
                self.settle(number, &id, &answer);
            }
        }
    }

    fn settle(&mut self, number: usize, id: &TxId, answer: &TransactionAnswer) {
        let group = &mut self.groups[number];
        group.sent.retain_mut(|(rows, other, height)| {
            let is_its = other == id && answer.id == Some(*id);
            if is_its && answer.status == TransactionStatusKind::Committed {
                (*height, group.done) = (answer.height, group.done | *rows);
            }
            !is_its || answer.status != TransactionStatusKind::Failed
        });
    }
}

/// Whether another transaction has written the marker or applied the reference first.
pub(super) fn is_lost_race(code: &str) -> bool {
    matches!(
        code,
        "version_mismatch" | "already_approved" | "reference_used"
    )
}

/// An error after which another node is asked.
fn trouble(node: &Client, code: &str, message: &str) -> Error {
    let message = format!("{} says: {message}", node.name());
    Error::new(ErrorKind::Unreachable, code.to_owned(), message)
}
