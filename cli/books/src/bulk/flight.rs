//! Follows the transactions of a list from the node's acceptance to their blocks.
//!
//! They have consecutive nonces, so only the oldest is awaited, and its verified block settles all
//! that it has. A transaction stays in flight for as long as the node in use says that it is pending,
//! and its rows are not sent again meanwhile. If nothing advances, the next node is asked, and gets
//! the same bytes if it lacks them.

use super::{Bulk, GROUP_ROWS, RETRY_PAUSE, RowSet, markers::get_account};
use client::{
    Client, Error, ErrorKind, Result,
    api::{TransactionAnswer, TransactionStatusKind},
    bulk::SendWindow,
    code_text, message_for, paths,
};
use ledger::{
    hash::TxId,
    state::Code,
    units::{Height, Nonce},
};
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
/// A run stops after so many blocks in which its transactions have only failed, since each costs a
/// fee. It takes 7 to find one bad row in a group.
const FAILED_BLOCKS_MAX: u32 = 16;

pub(super) struct SentBatch {
    pub group: usize,
    pub rows: RowSet,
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
    /// How many blocks in a row had only failed transactions of this run.
    failed_blocks: u32,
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
            failed_blocks: 0,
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

    const fn note_failure(&mut self) {
        self.has_failures = true;
        self.expects_failures = true;
    }

    /// Notes that a node says it has refused or dropped a transaction. That settles no row, since
    /// the node may have passed it on. Returns the error after which another node is asked.
    pub fn note_refusal(&mut self, node: &Client, answer: &TransactionAnswer) -> Error {
        let code = answer.code.as_deref().unwrap_or("timeout");
        if code == "insufficient_for_fee" {
            self.note_failure();
        }
        trouble(node, code, &answer.message)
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
                        return Self::resubmit(node, flight);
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
            let Some(height) = answer.height else {
                // The later ones may wait for its nonce for ever.
                flight.pending.clear();
                return Err(flight.note_refusal(node, &answer));
            };
            committed_bytes += self.settle_block(node, flight, id, height)?;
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

    /// Settles the transactions in the block that a node has named for `oldest`. Returns their bytes.
    fn settle_block(
        &mut self,
        node: &Client,
        flight: &mut Flight,
        oldest: TxId,
        height: Height,
    ) -> Result<u64> {
        let outcomes = self.outcomes_at(node, height).and_then(|outcomes| {
            if outcomes.contains_key(&oldest) {
                return Ok(outcomes);
            }
            let why = format!("block {height} lacks the transaction {oldest}");
            Err(self.payer.checker.asking(node).invalid_answer(&why))
        });
        // That counts as no answer. The markers and references will show what has applied.
        let outcomes = outcomes.map_err(|error| {
            flight.pending.clear();
            Error::new(ErrorKind::Unreachable, "unverified", error.message)
        })?;
        let (mut bytes, mut failure) = (0, None);
        flight.failed_blocks += 1;
        while let Some(&code) = flight
            .pending
            .front()
            .and_then(|batch| outcomes.get(&batch.id))
            && let Some(batch) = flight.pending.pop_front()
        {
            bytes += batch.bytes();
            let (group, count) = (&mut self.groups[batch.group], batch.rows.count_ones());
            if code == Code::Applied {
                group.note_applied(batch.rows, batch.id, height);
                group.rows_max = group.rows_max.map(|max| max.saturating_mul(2));
                flight.expects_failures = flight.has_failures;
                flight.failed_blocks = 0;
                continue;
            }
            group.sent.retain(|sent| sent.id != batch.id);
            flight.is_draining = true;
            // Another transaction has written the marker or applied the reference first.
            if matches!(code, Code::VersionMismatch | Code::AlreadyApproved) {
                self.own_nonce = None;
                flight.failed_blocks = 0;
                continue;
            }
            flight.note_failure();
            failure = Some(code);
            group.rows_max = Some(count.div_ceil(2));
            if count == 1 {
                let index = batch.group * GROUP_ROWS + batch.rows.trailing_zeros() as usize;
                self.fail_row(index, &code_text(code), &message_for(code));
            }
        }
        match failure {
            Some(code) if flight.failed_blocks >= FAILED_BLOCKS_MAX => {
                let message = format!("one row after the other fails: {}", message_for(code));
                Err(Error::new(ErrorKind::Refused, code_text(code), message))
            }
            _ => Ok(bytes),
        }
    }
}

/// An error after which another node is asked.
fn trouble(node: &Client, code: &str, message: &str) -> Error {
    let message = format!("{} says: {message}", node.name());
    Error::new(ErrorKind::Unreachable, code.to_owned(), message)
}
