//! Follows a submitted transaction to its answer, after its bytes have gone to the mempool.
//!
//! A request can have 10,000 transactions, so these answers read no block.

use super::{
    codes,
    outcomes::{self, in_block, pending, refused},
    repeats::{self, SentReference},
    types::{FirstTransaction, TransactionAnswer, TransactionStatusKind},
};
use crate::handle::{Backend, Inclusion, NodeView, Refusal, TransactionStatus};
use axum::http::StatusCode;
use ledger::{hash::TxId, meaning::Reason, transaction::IdentifiedTransaction, units::Height};

/// What an answer needs of a transaction that the node has taken over.
pub(super) struct SentTransaction {
    pub id: TxId,
    pub status: TransactionStatus,
    /// Whether the mempool has taken it in this request, so that no block had it before.
    is_accepted: bool,
    last_valid: Height,
    uses_programs: bool,
    reference: Option<SentReference>,
    /// Whether the outcome `already_approved` would mean `reference_used`.
    may_fail_by_reference: bool,
}

impl SentTransaction {
    pub fn new(identified: &IdentifiedTransaction) -> Self {
        let claim = &identified.claim().transaction;
        let (reference, used) = (SentReference::of(claim), Reason::ReferenceUsed);
        Self {
            id: identified.id(),
            status: TransactionStatus::Unknown,
            is_accepted: false,
            last_valid: claim.last_valid,
            uses_programs: claim.uses_programs(),
            may_fail_by_reference: reference.is_some()
                && Reason::of(used.code(), &claim.operations, None) == Some(used),
            reference,
        }
    }

    /// Takes the mempool's answer to the submission.
    pub fn set_submitted(&mut self, status: TransactionStatus) {
        self.status = status;
        self.is_accepted = self.is_pending();
    }

    /// Takes a later status. A node may forget a transaction that other nodes still have.
    pub fn update(&mut self, status: TransactionStatus) {
        if !matches!(status, TransactionStatus::Unknown) {
            self.status = status;
        }
    }

    pub const fn is_pending(&self) -> bool {
        matches!(self.status, TransactionStatus::Pending)
    }

    /// The answer, and the HTTP status that it would have alone.
    pub fn answer(&self, node: &dyn Backend) -> (StatusCode, TransactionAnswer) {
        let refuse = |why, open_until| refusal(node, Some(self.id), why, open_until);
        let undecided = |why| refuse(why, Some(self.last_valid));
        let stopping;
        match &self.status {
            TransactionStatus::Pending => (StatusCode::OK, pending(self.id).until(self.last_valid)),
            TransactionStatus::Committed(committed) => {
                let mut found = self.in_block(node, committed);
                self.word_if_resent(&mut found);
                if found.status == TransactionStatusKind::Committed {
                    let (id, height) = (self.id, committed.height);
                    found.repeated = Some(!self.is_accepted);
                    found.first = (!self.is_accepted).then_some(FirstTransaction { id, height });
                }
                (StatusCode::OK, found)
            }
            TransactionStatus::Undecided { why, .. }
            | TransactionStatus::Dropped(why @ Refusal::NotStored(_)) => undecided(why),
            TransactionStatus::Dropped(why) => refuse(why, None),
            // The mempool may have got it before.
            TransactionStatus::Unknown => {
                stopping = Refusal::NotReady("it is stopping".into());
                undecided(&stopping)
            }
        }
    }

    /// Keeps the sender from taking an earlier failure of these bytes for a new attempt.
    pub fn word_if_resent(&self, answer: &mut TransactionAnswer) {
        if !self.is_accepted {
            answer.word_as_past();
        }
    }

    fn in_block(&self, node: &dyn Backend, committed: &Inclusion) -> TransactionAnswer {
        let failed = outcomes::remembered(node, committed);
        let mut found = in_block(self.id, committed, failed, &[]);
        let (reason, message, help) = match committed.outcome.code {
            code if self.uses_programs && code == Reason::Program.code() => (
                Reason::Program,
                "a program has failed",
                "the transaction's receipt says why",
            ),
            code if self.may_fail_by_reference && code == Reason::ReferenceUsed.code() => (
                Reason::ReferenceUsed,
                "the reference was used",
                repeats::USED_HELP,
            ),
            _ => return found,
        };
        found.facts.failure = Some(reason.name());
        (found.message, found.help) = (message.into(), Some(help.into()));
        found
    }

    /// The reference, if an earlier use of it may be why the transaction was not applied. A retry
    /// that is refused, say for its nonce, counts too.
    pub fn possibly_used_reference(&self) -> Option<&SentReference> {
        let reference = self.reference.as_ref()?;
        match &self.status {
            TransactionStatus::Pending => None,
            TransactionStatus::Committed(committed) => {
                (committed.outcome.code == Reason::ReferenceUsed.code()).then_some(reference)
            }
            _ => Some(reference),
        }
    }

    pub fn add_first_use(&self, node: &dyn NodeView, answer: &mut TransactionAnswer) {
        if let Some(reference) = self.possibly_used_reference() {
            reference.add_first_use(node, answer);
        }
    }

    pub const fn inclusion(&self) -> Option<Inclusion> {
        match self.status {
            TransactionStatus::Committed(committed) => Some(committed),
            _ => None,
        }
    }
}

/// Like [`refused`], with the HTTP status that the answer would have alone.
pub(super) fn refusal(
    node: &dyn Backend,
    id: Option<TxId>,
    why: &Refusal,
    open_until: Option<Height>,
) -> (StatusCode, TransactionAnswer) {
    let answer = refused(node, id, why, open_until);
    (codes::refusal(why).status, answer)
}
