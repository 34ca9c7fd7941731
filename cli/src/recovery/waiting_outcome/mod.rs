//! What the transactions of a picture do when they are applied to its state, in order.

use ledger::{
    hash::{Address, TxId},
    outcome::{Code, Outcome},
    program::receipt::PROGRAM_FAILED,
    state::{ExecutedBlock, Execution, State},
    transaction::{VerifiedTransaction, outcome_message},
    units::{Height, TimestampMs},
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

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
/// How many orders of the accounts are tried.
const ORDERS_MAX: usize = 8;

/// Applies the transactions to a state: those of each account in the order of their nonces. An account that has too little money comes after
/// those that may pay it, and so does one whose call fails. Programs see a block of this time. The result has no limit on its size or fuel.
pub fn apply_waiting(
    (state, time): (&State, TimestampMs),
    waiting: &[VerifiedTransaction],
) -> (ExecutedBlock, Vec<WaitingOutcome>) {
    let mut turns: BTreeMap<Address, usize> = BTreeMap::new();
    let mut best = apply_in_turns((state, time), waiting, &turns);
    let mut unpaid = best.unpaid.clone();
    for turn in 1..ORDERS_MAX {
        if unpaid.is_empty() {
            break;
        }
        turns.extend(unpaid.iter().map(|sender| (*sender, turn)));
        let next = apply_in_turns((state, time), waiting, &turns);
        // The same accounts would come in the same order again.
        let is_stuck = next.unpaid == unpaid;
        unpaid.clone_from(&next.unpaid);
        if next.failed_count() < best.failed_count() {
            best = next;
        }
        if is_stuck {
            break;
        }
    }
    (best.executed, best.outcomes)
}

/// The result of applying the transactions in one order.
struct Applied {
    executed: ExecutedBlock,
    outcomes: Vec<WaitingOutcome>,
    /// The accounts that had too little money, or whose calls failed.
    unpaid: BTreeSet<Address>,
}

impl Applied {
    fn failed_count(&self) -> usize {
        let failed = self.outcomes.iter().filter(|w| w.outcome != "applied");
        failed.count()
    }
}

/// Accounts with a higher turn come later. The others have turn 0.
fn apply_in_turns(
    (state, time): (&State, TimestampMs),
    waiting: &[VerifiedTransaction],
    turns: &BTreeMap<Address, usize>,
) -> Applied {
    let mut ordered: Vec<&VerifiedTransaction> = waiting.iter().collect();
    ordered.sort_by_key(|transaction| {
        let sender = transaction.sender();
        let turn = turns.get(&sender).copied().unwrap_or(0);
        (turn, sender, transaction.nonce, transaction.id())
    });
    let mut execution = Execution::new(state).at(time);
    let (mut outcomes, mut unpaid) = (Vec::new(), BTreeSet::new());
    let (height, mut winners) = (state.height().next(), BTreeMap::new());
    for transaction in ordered {
        let (id, slot) = (transaction.id(), (transaction.sender(), transaction.nonce));
        outcomes.push(match (execution.apply(transaction), winners.get(&slot)) {
            (Ok(outcome), _) => {
                let has_failed_call = outcome.code == PROGRAM_FAILED && transaction.uses_programs();
                if outcome.code == Code::InsufficientBalance || has_failed_call {
                    unpaid.insert(transaction.sender());
                }
                winners.insert(slot, id);
                let mut shown = WaitingOutcome::in_block(transaction, height, outcome);
                let error = execution.last_receipt().and_then(|r| r.error.as_ref());
                if let Some(error) = error.filter(|_| has_failed_call) {
                    shown.message = crate::table::visible(&error.message).to_string();
                }
                shown
            }
            (Err(_), Some(winner)) => WaitingOutcome::replaced(transaction, height, *winner),
            (Err(why), None) => WaitingOutcome::left_out(id, "inadmissible", why.to_string()),
        });
    }
    Applied {
        executed: execution.finish(),
        outcomes,
        unpaid,
    }
}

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
