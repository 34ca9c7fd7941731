//! Sends one signed transaction until a node gives a verdict that can be relied on.
//!
//! Once a request may have left, anything but a node's well-formed answer means "may be committed".
//! The same bytes are then sent again, if possible through another node. From then on a refusal is
//! final only if it shows that no block can contain the transaction. The same holds once a node has
//! accepted it.

use super::{
    Options, account,
    nodes::SenderNodes,
    outcome::{
        Verdict, is_verdict_on, may_be_committed_elsewhere, may_be_outdated, may_pass,
        possibly_committed, reason_of,
    },
    sign_with_nonce,
    spread::Spread,
    turn::{LastSent, Turn},
};
use crate::{Error, ErrorKind, Result, http::PostFailure, paths};
use api_types::TransactionStatusKind;
use ledger::{
    codec,
    hash::TxId,
    keys::SecretKey,
    meaning::Reason,
    transaction::{Operation, SignedTransaction},
    units::{Amount, Nonce},
};
use serde_json::json;
use std::time::{Duration, Instant};

pub(super) const SUBMIT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a caller that does not wait for the block goes on after the first failure.
const RESEND_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// How long another node may take to say whether it has a transaction.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the node holds one waiting request, in seconds. In two such steps, gossip brings an
/// earlier transaction that another node still has.
const WAIT_STEP_S: u64 = 3;
/// How much longer than that its answer may take.
const WAIT_SLACK: Duration = Duration::from_secs(5);

pub(super) struct Delivery<'a> {
    nodes: &'a SenderNodes<'a>,
    signed: &'a SignedTransaction,
    id: TxId,
    /// Whether to wait for the block.
    waits: bool,
    turn: Option<Turn>,
    /// The key, if this call has chosen the nonce. Then no earlier call has sent these bytes.
    key: Option<&'a SecretKey>,
}

type Attempt = std::result::Result<Verdict, PostFailure>;

impl<'a> Delivery<'a> {
    pub fn new(
        nodes: &'a SenderNodes<'a>,
        signed: &'a SignedTransaction,
        waits: bool,
        turn: Option<Turn>,
        key: Option<&'a SecretKey>,
    ) -> Self {
        Self {
            nodes,
            signed,
            id: signed.id(),
            waits,
            turn,
            key,
        }
    }

    pub fn run(mut self) -> Result<Verdict> {
        // Why a node may have the transaction without having said so.
        let mut doubt: Option<Error> = None;
        let (mut failed_at, mut attempt) = (None, 0);
        loop {
            attempt += 1;
            let cause = match (self.attempt(), &doubt) {
                (Ok(verdict), _)
                    if verdict.status == TransactionStatusKind::Unknown && may_pass(&verdict) =>
                {
                    let code = verdict.code.clone().unwrap_or_default();
                    let error = Error::new(ErrorKind::Unreachable, code, reason_of(&verdict));
                    doubt.insert(error).clone()
                }
                (Ok(verdict), Some(doubt)) if may_be_committed_elsewhere(&verdict) => {
                    let message = format!("{doubt}; then a node said: {}", reason_of(&verdict));
                    let doubt = doubt.clone();
                    Error { message, ..doubt }
                }
                (Ok(verdict), _) => return Ok(self.with_last_valid(verdict)),
                (Err(PostFailure::Refused(error)), None) => return Err(error),
                (Err(PostFailure::Unclear(error)), _) => doubt.insert(error).clone(),
                (Err(PostFailure::NotSent(error) | PostFailure::Refused(error)), _) => error,
            };
            let failed_at = *failed_at.get_or_insert_with(Instant::now);
            let may_go_on = self.waits || failed_at.elapsed() < RESEND_TIMEOUT;
            if may_go_on && (self.nodes.replace() || doubt.is_some()) {
                self.nodes.pause(retry_delay(attempt));
                if self.nodes.has_time() {
                    continue;
                }
            }
            let last_valid = self.signed.transaction.last_valid;
            return Err(match (doubt, self.key) {
                (Some(_), _) => possibly_committed(cause, self.signed),
                (None, Some(_)) => cause.with_details(&json!({"id": self.id, "status": "failed"})),
                // An earlier call may have sent the same bytes.
                (None, None) => cause.with_details(
                    &json!({"id": self.id, "status": "unknown", "last_valid": last_valid}),
                ),
            });
        }
    }

    /// Nodes of earlier releases do not name this height. No later block can have a transaction
    /// whose nonce is used, which `not_found` means.
    fn with_last_valid(&self, mut verdict: Verdict) -> Verdict {
        let is_decided = verdict.height.is_some()
            || verdict.is_rejected()
            || verdict.code.as_deref() == Some("not_found");
        verdict.last_valid = (!is_decided).then_some(self.signed.transaction.last_valid);
        verdict
    }

    fn attempt(&mut self) -> Attempt {
        let mut verdict = self.post()?;
        // A node that starts, stops or is overloaded has not taken it, but another one may.
        for _ in 1..self.nodes.all.len() {
            if verdict.code.as_deref() != Some("not_ready")
                || !verdict.is_rejected()
                || !self.nodes.replace()
            {
                break;
            }
            verdict = self.post()?;
        }
        if self.nodes.has_others() && may_be_outdated(&verdict) {
            self.nodes.move_to_newest();
            verdict = self.post()?;
        }
        // A node that could not write the transaction to its disk has it nevertheless.
        let is_on_node = verdict.status == TransactionStatusKind::Pending
            || verdict.code.as_deref() == Some("not_stored");
        if let Some(turn) = self.turn.take()
            && is_on_node
        {
            turn.end(&LastSent {
                nonce: self.signed.transaction.nonce,
                id: self.id,
                node: self.nodes.node().url().to_owned(),
            });
        }
        match self.waits && is_on_node {
            true => self.wait_for_block(verdict).map_err(PostFailure::Unclear),
            false => Ok(self.explained(self.unless_known_elsewhere(verdict))),
        }
    }

    /// A node refuses bytes at first sight although an earlier call has given them to another one.
    fn unless_known_elsewhere(&self, verdict: Verdict) -> Verdict {
        if self.key.is_some() || !holds_only_here(&verdict) {
            return verdict;
        }
        let (path, asked) = (paths::transaction(&self.id), self.nodes.node());
        let others = self
            .nodes
            .all
            .iter()
            .filter(|other| other.url() != asked.url());
        let known = others.filter_map(|other| {
            let other = other.clone().with_deadline(self.nodes.deadline);
            self.checked(other.within(LOOKUP_TIMEOUT).get(&path).ok())
                .ok()
        });
        match known
            .filter(|found| !found.is_rejected())
            .max_by_key(|found| found.height)
        {
            Some(found) if found.height.is_some() => found,
            Some(_) => undecided(verdict),
            None => verdict,
        }
    }

    fn post(&self) -> Attempt {
        let (node, body) = (self.nodes.node(), [hex::encode(codec::encode(self.signed))]);
        // The node's share of the time limits its silence, but not an upload that advances.
        let patience = node.timeout(SUBMIT_TIMEOUT);
        let verdicts: Vec<Verdict> = node
            .with_deadline(self.nodes.deadline)
            .try_post(paths::TRANSACTIONS, &body, patience)
            .map_err(|failure| match failure {
                PostFailure::Refused(error) => match self.nodes.unless_replaced(error) {
                    error if error.kind == ErrorKind::Unreachable => PostFailure::NotSent(error),
                    error => PostFailure::Refused(error),
                },
                failure => failure,
            })?;
        let verdict = <[Verdict; 1]>::try_from(verdicts).ok();
        let verdict = self.checked(verdict.map(|[verdict]| verdict));
        let verdict = verdict.map_err(PostFailure::Unclear)?;
        if verdict.code.as_deref() == Some("wrong_chain")
            && self.signed.transaction.chain == self.nodes.chain
        {
            return Err(PostFailure::NotSent(self.nodes.replaced_node()));
        }
        Ok(verdict)
    }

    fn checked(&self, verdict: Option<Verdict>) -> Result<Verdict> {
        let verdict = verdict.filter(|verdict| is_verdict_on(verdict, &self.id));
        verdict.ok_or_else(|| {
            let node = self.nodes.node();
            let message = format!("{} returned no result for the transaction", node.name());
            Error::failed("bad_answer", message)
        })
    }

    /// The answer to a repeated `POST` says less about a failure in a block than a lookup does.
    /// A node of an earlier release also words it as if it had just happened.
    fn explained(&self, mut verdict: Verdict) -> Verdict {
        let has_failed = verdict.status == TransactionStatusKind::Failed && !verdict.is_rejected();
        let may_have_receipt = verdict.code == Some(crate::code_text(Reason::Program.code()));
        if has_failed && (verdict.failed_operation.is_none() || may_have_receipt) {
            let found = self.look_up(0).ok();
            let is_same =
                |found: &Verdict| (found.status, found.height) == (verdict.status, verdict.height);
            verdict = found.filter(is_same).unwrap_or(verdict);
        }
        verdict.answer.word_as_past();
        verdict
    }

    fn look_up(&self, seconds: u64) -> Result<Verdict> {
        let path = paths::transaction(&self.id) + &format!("?wait={seconds}");
        // The node is silent while it waits, so its share of the time does not apply.
        let node = self.nodes.node().with_deadline(self.nodes.deadline);
        let limit = Duration::from_secs(seconds) + self.slack();
        self.checked(Some(node.get_within(&path, limit)?))
    }

    /// The part of the remaining time for which a node may be silent, see [`SenderNodes::node`].
    fn share(&self) -> Duration {
        let left = self.nodes.time_left().unwrap_or(Duration::MAX);
        if self.nodes.has_others() {
            left / 4
        } else {
            left
        }
    }

    fn slack(&self) -> Duration {
        self.share().clamp(Duration::from_secs(1), WAIT_SLACK)
    }

    /// Waits until the transaction is committed or dropped, or the time is over.
    fn wait_for_block(&self, mut verdict: Verdict) -> Result<Verdict> {
        let (mut early_answers, mut gap) = (0, None);
        let mut spread = Spread::new(self.signed, &self.nodes.node());
        while self.nodes.has_time() {
            let seconds = self.share().as_secs().clamp(1, WAIT_STEP_S);
            let requested_at = Instant::now();
            verdict = match self.look_up(seconds) {
                // The deadline has cut the request short.
                Err(_) if !self.nodes.has_time() => break,
                found => found?,
            };
            // Other nodes have the transaction by now. Earlier releases call every drop a failure.
            if holds_only_here(&verdict) {
                return Ok(undecided(verdict));
            }
            if verdict.status != TransactionStatusKind::Pending {
                break;
            }
            // A node with too many waiting clients answers some of them early.
            if requested_at.elapsed() < Duration::from_secs(seconds) {
                early_answers += 1;
                self.nodes.pause(retry_delay(early_answers));
            } else if self.nodes.spreads_pending
                && let Some((index, answer)) = spread.better_node(self.nodes)
            {
                self.nodes.current.set(index);
                if answer.status != TransactionStatusKind::Pending {
                    return Ok(self.explained(answer));
                }
                gap = None;
            } else if let Some(key) = self.key {
                gap = self.fill_gap(key, gap);
            }
        }
        Ok(verdict)
    }

    /// If an earlier transaction of the account was dropped, this one waits for its nonce. Returns
    /// that nonce. If it was missing `before`, too, uses it for a transfer of nothing.
    fn fill_gap(&self, key: &SecretKey, before: Option<Nonce>) -> Option<Nonce> {
        let to = key.address();
        let read_gap = || {
            let missing = account(self.nodes, &to).ok()?.next_nonce;
            (missing < self.signed.transaction.nonce).then_some(missing)
        };
        let missing = read_gap()?;
        if before == Some(missing) {
            let amount = Amount(0);
            let nothing = [Operation::Transfer { to, amount }];
            let options = Options {
                nonce: Some(missing),
                valid_for: None,
                wait: None,
            };
            let signed = sign_with_nonce(self.nodes, key, &nothing, missing, options).ok()?;
            // If this is refused or lost, the gap is found again.
            let _ = Delivery::new(self.nodes, &signed, false, None, None).post();
            return read_gap();
        }
        Some(missing)
    }
}

/// Whether a node has rejected a transaction that another node could still get into a block.
fn holds_only_here(verdict: &Verdict) -> bool {
    verdict.is_rejected() && !matches!(verdict.code.as_deref(), Some("stale_nonce" | "expired"))
}

/// A rejection of a transaction that some node has accepted.
fn undecided(mut verdict: Verdict) -> Verdict {
    (verdict.answer.status, verdict.answer.help) = (TransactionStatusKind::Unknown, None);
    verdict
}

/// A delay that grows with each attempt. Its random part keeps two clients from colliding again and again.
pub(super) fn retry_delay(attempt: u32) -> Duration {
    let jitter = ledger::random::number() % 40;
    Duration::from_millis(20 * u64::from(attempt)).min(RETRY_DELAY_MAX)
        + Duration::from_millis(jitter)
}
