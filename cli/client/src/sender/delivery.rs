//! Sends one signed transaction until its fate is proven, or the time is over.
//!
//! A node's word decides only two things: that the transaction is pending, and that it is refused
//! at first sight. Any other claim needs [evidence](super::evidence). Without that, and after any
//! unclear answer, the transaction "may be committed": the same bytes are sent again, if possible
//! through another node, and no refusal is final any more.

use super::{
    Options,
    evidence::{Evidence, Fate, WAIT_SLACK},
    nodes::SenderNodes,
    outcome::{
        claims_death, code_of, is_about_nonce, is_temporary_refusal, is_verdict_on,
        may_be_outdated, possibly_committed,
    },
    signing::{account, sign_with_nonce},
    spread::Spread,
    turn::{LastSent, Turn},
};
use crate::{Error, ErrorKind, Result, http::PostFailure, paths};
use api_types::{TransactionAnswer, TransactionStatusKind};
use ledger::{
    codec,
    hash::TxId,
    keys::SecretKey,
    transaction::{Operation, SignedTransaction},
    units::{Amount, Nonce},
};
use serde_json::json;
use std::time::{Duration, Instant};

pub(super) const SUBMIT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a caller that does not wait for the block goes on after the first failure.
const RESEND_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// So many nodes get a transaction that the first has dropped for a reason that will last.
const DROPS_MAX: usize = 3;
/// How long another node may take to say whether it has a transaction.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the node holds one waiting request, in seconds. In two such steps, gossip brings an
/// earlier transaction that another node still has.
const WAIT_STEP_S: u64 = 3;

pub(super) struct Delivery<'a> {
    nodes: &'a SenderNodes<'a>,
    signed: &'a SignedTransaction,
    id: TxId,
    /// Whether to wait for the block.
    waits: bool,
    turn: Option<Turn>,
    /// The key, if the sender has chosen the nonce. Then nobody else has sent these bytes.
    key: Option<&'a SecretKey>,
    /// Why a node may have the transaction without having said so.
    doubt: Option<Error>,
}

/// How a delivery has ended.
pub(super) enum Delivered {
    Proven(Fate),
    /// A node says that the transaction is pending, refused at first sight, or dropped.
    Claimed(TransactionAnswer),
}

impl Delivered {
    pub fn verdict(self) -> TransactionAnswer {
        match self {
            Self::Proven(Fate::InBlock(verdict) | Fate::Dead(verdict)) | Self::Claimed(verdict) => {
                verdict
            }
        }
    }
}

/// What a node says about the transaction.
enum Claim {
    /// The answer to a `POST`, or to a lookup that did not wait.
    AtOnce(Box<TransactionAnswer>),
    /// The answer after the node had accepted the transaction, and the sender has waited.
    Awaited(Box<TransactionAnswer>),
}

impl<'a> Delivery<'a> {
    pub fn new(
        nodes: &'a SenderNodes<'a>,
        signed: &'a SignedTransaction,
        wait: Option<Duration>,
        turn: Option<Turn>,
        key: Option<&'a SecretKey>,
    ) -> Self {
        Self {
            nodes,
            signed,
            id: signed.id(),
            waits: wait.is_some(),
            turn,
            key,
            doubt: None,
        }
    }

    /// Sets whether an earlier call may have given the transaction to a node.
    pub fn sent_before(self, is_sent: bool) -> Self {
        let doubt = is_sent.then(|| doubt_of("unreachable", "an earlier call has sent it"));
        Self { doubt, ..self }
    }

    pub fn run(mut self) -> Result<Delivered> {
        let (mut failed_at, mut attempt, mut gap) = (None, 0, None);
        loop {
            attempt += 1;
            let cause = match self.attempt() {
                Ok(claim) => match self.judge(claim, attempt, &mut gap) {
                    Ok(delivered) => return Ok(delivered),
                    Err(doubt) => self.doubt.insert(doubt).clone(),
                },
                Err(PostFailure::Refused(error)) if self.needs_proof(&error.code) => self
                    .doubt
                    .insert(doubt_of(&error.code, &error.message))
                    .clone(),
                Err(PostFailure::Refused(error)) if self.doubt.is_none() => return Err(error),
                Err(PostFailure::Unclear(error)) => self.doubt.insert(error).clone(),
                Err(PostFailure::NotSent(error) | PostFailure::Refused(error)) => error,
            };
            let failed_at = *failed_at.get_or_insert_with(Instant::now);
            let may_go_on = self.waits || failed_at.elapsed() < RESEND_TIMEOUT;
            if may_go_on && (self.nodes.replace() || self.doubt.is_some()) {
                self.nodes.pause(retry_delay(attempt));
                if self.nodes.has_time() {
                    continue;
                }
            }
            let last_valid = self.signed.transaction.last_valid;
            return Err(match (self.doubt, self.key) {
                (Some(_), _) => possibly_committed(cause, self.signed),
                (None, Some(_)) => cause.with_details(&json!({"id": self.id, "status": "failed"})),
                // An earlier call may have sent the same bytes.
                (None, None) => cause.with_details(
                    &json!({"id": self.id, "status": "unknown", "last_valid": last_valid}),
                ),
            });
        }
    }

    /// The end of the delivery, or the reason to go on.
    fn judge(&self, claim: Claim, attempt: u32, gap: &mut Option<Nonce>) -> Result<Delivered> {
        let (is_repeat, mut verdict) = match claim {
            Claim::AtOnce(answer) => (true, *answer),
            Claim::Awaited(claim) => (false, *claim),
        };
        let node = self.nodes.node();
        let evidence = Evidence::new(self.nodes, self.signed);
        if verdict.height.is_some() {
            verdict = evidence.in_block(&node, verdict)?;
            if is_repeat {
                verdict.word_as_past();
            }
            return Ok(Delivered::Proven(Fate::InBlock(verdict)));
        }
        let code = code_of(&verdict).to_owned();
        // No later block can have a transaction whose nonce is used, which `not_found` means.
        let is_open = !verdict.is_rejected() && code != "not_found";
        verdict.facts.last_valid = is_open.then_some(self.signed.transaction.last_valid);
        let is_refusal = verdict.is_rejected() && self.doubt.is_none() && !self.needs_proof(&code);
        if verdict.status == TransactionStatusKind::Pending || is_refusal {
            return Ok(Delivered::Claimed(verdict));
        }
        if let Some(mut fate) = evidence.fate(&node) {
            // The node's words also name the account's next nonce.
            if let Fate::Dead(proven) = &mut fate
                && proven.code == verdict.code
            {
                proven.message = verdict.message;
            }
            return Ok(Delivered::Proven(fate));
        }
        if let (Some(key), "future_nonce") = (self.key, &*code) {
            *gap = self.fill_gap(key, *gap);
        }
        let is_lasting_drop =
            verdict.status == TransactionStatusKind::Unknown && !is_temporary_refusal(&verdict);
        if is_lasting_drop && attempt as usize >= self.nodes.pool.all().len().min(DROPS_MAX) {
            return Ok(Delivered::Claimed(verdict));
        }
        if claims_death(&code) {
            let why = format!(
                "no node proves what {} says: {}",
                node.name(),
                verdict.reason()
            );
            return Err(Error::new(ErrorKind::Unreachable, "unproven", why));
        }
        Err(doubt_of(&code, verdict.reason()))
    }

    /// Whether a refusal with this code would make somebody sign with another nonce. A caller that
    /// has chosen the nonce itself learns at once that it does not fit yet.
    fn needs_proof(&self, code: &str) -> bool {
        claims_death(code) || self.key.is_some() && is_about_nonce(code)
    }

    fn attempt(&mut self) -> std::result::Result<Claim, PostFailure> {
        // A node that starts, stops or is overloaded has not taken it, but another one may.
        let is_not_ready = |posted: &std::result::Result<TransactionAnswer, PostFailure>| matches!(posted, Ok(one) if one.is_rejected() && code_of(one) == "not_ready");
        let mut verdict = self.nodes.repeat_while(is_not_ready, || self.post())?;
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
        if self.waits && is_on_node {
            return self.wait_for_block(verdict).map_err(PostFailure::Unclear);
        }
        Ok(Claim::AtOnce(self.unless_known_elsewhere(verdict).into()))
    }

    /// A node refuses bytes at first sight although an earlier call has given them to another one.
    fn unless_known_elsewhere(&self, verdict: TransactionAnswer) -> TransactionAnswer {
        if self.key.is_some() || !is_local_rejection(&verdict) {
            return verdict;
        }
        let path = paths::transaction(&self.id);
        let others = self.nodes.pool.in_order().skip(1);
        let known = others.filter_map(|other| {
            let other = other.clone().with_deadline(self.nodes.deadline);
            self.checked(other.within(LOOKUP_TIMEOUT).get(&path).ok())
                .ok()
        });
        match known
            .filter(|found| !found.is_rejected())
            .max_by_key(|found| found.height)
        {
            // The next attempt gets its proof from another node, if this one has none.
            Some(found) if found.height.is_some() => found,
            Some(_) => undecided(verdict),
            None => verdict,
        }
    }

    fn post(&self) -> std::result::Result<TransactionAnswer, PostFailure> {
        let (node, body) = (self.nodes.node(), [hex::encode(codec::encode(self.signed))]);
        // The node's share of the time limits its silence, but not an upload that advances.
        let patience = node.timeout(SUBMIT_TIMEOUT);
        let verdicts: Vec<TransactionAnswer> = node
            .with_deadline(self.nodes.deadline)
            .try_post(paths::TRANSACTIONS, &body, patience)
            .map_err(|failure| match failure {
                PostFailure::Refused(error) => match self.nodes.unless_replaced(error) {
                    error if error.kind == ErrorKind::Unreachable => PostFailure::NotSent(error),
                    error => PostFailure::Refused(error),
                },
                failure => failure,
            })?;
        let verdict = <[TransactionAnswer; 1]>::try_from(verdicts).ok();
        let verdict = self.checked(verdict.map(|[verdict]| verdict));
        let verdict = verdict.map_err(PostFailure::Unclear)?;
        if verdict.code.as_deref() == Some("wrong_chain")
            && self.signed.transaction.chain == self.nodes.chain
        {
            return Err(PostFailure::NotSent(self.nodes.replaced_node()));
        }
        Ok(verdict)
    }

    fn checked(&self, verdict: Option<TransactionAnswer>) -> Result<TransactionAnswer> {
        let verdict = verdict.filter(|verdict| is_verdict_on(verdict, &self.id));
        verdict.ok_or_else(|| {
            let node = self.nodes.node();
            let message = format!("{} returned no result for the transaction", node.name());
            Error::failed("bad_answer", message)
        })
    }

    fn look_up(&self, seconds: u64) -> Result<TransactionAnswer> {
        // The node is silent while it waits, so its share of the time does not apply.
        let node = self.nodes.node().with_deadline(self.nodes.deadline);
        let evidence = Evidence::new(self.nodes, self.signed);
        self.checked(Some(evidence.look_up(&node, seconds, self.slack())?))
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
    fn wait_for_block(&self, mut claim: TransactionAnswer) -> Result<Claim> {
        let (mut early_answers, mut gap) = (0, None);
        let mut spread = Spread::new(self.signed, &self.nodes.node());
        let mut step_started = Instant::now();
        while self.nodes.has_time() {
            let seconds = self.share().as_secs().clamp(1, WAIT_STEP_S);
            claim = match self.look_up(seconds) {
                // The deadline has cut the request short.
                Err(_) if !self.nodes.has_time() => break,
                found => found?,
            };
            // Other nodes have the transaction by now.
            if is_local_rejection(&claim) {
                claim = undecided(claim);
            }
            if claim.status != TransactionStatusKind::Pending {
                break;
            }
            // A node with too many waiting clients answers some of them early.
            if step_started.elapsed() < Duration::from_secs(seconds) {
                early_answers += 1;
                self.nodes.pause(retry_delay(early_answers));
                continue;
            }
            if self.nodes.spreads_pending
                && let Some((node, answer)) = spread.better_node(self.nodes)
            {
                self.nodes.pool.switch_to(&node);
                if answer.status != TransactionStatusKind::Pending {
                    return Ok(Claim::AtOnce(answer.into()));
                }
                gap = None;
            } else if let Some(key) = self.key {
                gap = self.fill_gap(key, gap);
            }
            step_started = Instant::now();
        }
        Ok(Claim::Awaited(claim.into()))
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
            let _ = Delivery::new(self.nodes, &signed, None, None, None).post();
            return read_gap();
        }
        Some(missing)
    }
}

/// Whether a node has rejected a transaction that another node could still get into a block.
fn is_local_rejection(verdict: &TransactionAnswer) -> bool {
    verdict.is_rejected() && !claims_death(code_of(verdict))
}

/// The reason why a transaction may be committed.
fn doubt_of(code: &str, why: &str) -> Error {
    Error::new(ErrorKind::Unreachable, code.to_owned(), why)
}

/// A rejection of a transaction that some node has accepted.
fn undecided(mut verdict: TransactionAnswer) -> TransactionAnswer {
    (verdict.status, verdict.help) = (TransactionStatusKind::Unknown, None);
    verdict
}

/// A delay that grows with each attempt. Its random part keeps two clients from colliding again and again.
pub(super) fn retry_delay(attempt: u32) -> Duration {
    let jitter = ledger::random::number() % 40;
    Duration::from_millis(20 * u64::from(attempt)).min(RETRY_DELAY_MAX)
        + Duration::from_millis(jitter)
}
