//! What the transactions of a picture do when they are applied to its state, in order.

mod schedule;

pub use schedule::{KnownOrders, apply_in_order};

use ledger::{
    hash::TxId,
    outcome::{Code, Outcome},
    transaction::{VerifiedTransaction, outcome_message},
    units::Height,
};
use serde::Serialize;

/// What becomes of a waiting transaction.
#[derive(Clone, Debug, Serialize)]
pub struct WaitingOutcome {
    pub id: TxId,
    /// `applied`, `failed`, `inadmissible` if no block can contain it, or `dropped` if the user left it out.
    pub outcome: &'static str,
    pub message: String,
    /// Whether a block of the old chain decided this. Otherwise the restore did.
    pub certified: bool,
    /// The block that has it, or that has the transaction which used its nonce.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<TxId>,
    #[serde(skip)]
    pub executed: Option<Outcome>,
}

/// How many transactions a text lists.
const LINES_MAX: usize = 100;

/// A line for each transaction that could not be applied.
pub fn failures_text(outcomes: &[WaitingOutcome]) -> String {
    let has_failed = |w: &&WaitingOutcome| matches!(w.outcome, "failed" | "inadmissible");
    let failed = outcomes.iter().filter(has_failed);
    failed.map(WaitingOutcome::line).collect()
}

/// A line for each transaction, as far as one wants to read them. Those that are not applied come first.
pub fn outcomes_text(outcomes: &[WaitingOutcome]) -> String {
    let (applied, others): (Vec<_>, Vec<_>) = outcomes.iter().partition(|w| w.outcome == "applied");
    let shown = others.into_iter().chain(applied).take(LINES_MAX);
    let mut text: String = shown.map(WaitingOutcome::line).collect();
    if outcomes.len() > LINES_MAX {
        let more = outcomes.len() - LINES_MAX;
        text.push_str(&format!("and {more} more: use --json to see all\n"));
    }
    text
}

impl WaitingOutcome {
    pub const fn left_out(id: TxId, outcome: &'static str, message: String) -> Self {
        Self {
            id,
            outcome,
            message,
            certified: false,
            height: None,
            replaced_by: None,
            executed: None,
        }
    }

    pub fn in_block(transaction: &VerifiedTransaction, height: Height, executed: Outcome) -> Self {
        let outcome = if executed.code == Code::Applied {
            "applied"
        } else {
            "failed"
        };
        let message = outcome_message(&executed, &transaction.operations);
        Self {
            height: Some(height),
            executed: Some(executed),
            ..Self::left_out(transaction.id(), outcome, message)
        }
    }

    /// The loser of a nonce.
    pub fn replaced(transaction: &VerifiedTransaction, height: Height, by: TxId) -> Self {
        let message = format!(
            "the nonce {} was used already, by transaction {by}",
            transaction.nonce
        );
        Self {
            height: Some(height),
            replaced_by: Some(by),
            ..Self::left_out(transaction.id(), "inadmissible", message)
        }
    }

    fn line(&self) -> String {
        let Self {
            id,
            outcome,
            message,
            ..
        } = self;
        match *outcome == message {
            true => format!("{outcome:<12}  {id}\n"),
            false => format!("{outcome:<12}  {id}  {message}\n"),
        }
    }
}

#[cfg(test)]
mod tests;
