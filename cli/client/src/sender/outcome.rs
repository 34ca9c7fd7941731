//! What a node's answer about a transaction means for its sender.

use crate::{Error, ErrorKind, Result, program_failure};
use api_types::{TransactionAnswer, TransactionStatusKind};
use ledger::{hash::TxId, transaction::SignedTransaction};
use serde_json::json;
use std::time::Duration;

/// Whether an answer can be a node's verdict on the transaction `id`.
pub(super) fn is_verdict_on(answer: &TransactionAnswer, id: &TxId) -> bool {
    let lacks_block = answer.status == TransactionStatusKind::Committed && answer.height.is_none();
    // A node names no id for bytes that it cannot decode.
    let is_undecoded =
        answer.id.is_none() && answer.is_rejected() && !is_about_nonce(code_of(answer));
    (answer.id == Some(*id) && !lacks_block) || is_undecoded
}

/// Whether a refusal with this code says that the transaction is dead. Its sender would then sign a
/// new one, so the claim needs proof.
pub(super) fn claims_death(code: &str) -> bool {
    matches!(code, "stale_nonce" | "expired")
}

/// Whether a refusal with this code says that the nonce is not the account's next one.
pub(super) fn is_about_nonce(code: &str) -> bool {
    matches!(code, "stale_nonce" | "nonce_taken" | "future_nonce")
}

pub(super) fn code_of(answer: &TransactionAnswer) -> &str {
    answer.code.as_deref().unwrap_or_default()
}

/// Whether the same bytes may be accepted in a moment, or by another node.
pub(super) fn is_temporary_refusal(answer: &TransactionAnswer) -> bool {
    matches!(
        code_of(answer),
        "evicted" | "nonce_taken" | "future_nonce" | "pool_full" | "sender_full" | "not_ready"
    )
}

/// Whether the node may have rejected the transaction only because it lacks the newest blocks.
pub(super) fn may_be_outdated(answer: &TransactionAnswer) -> bool {
    answer.is_rejected()
        && matches!(
            code_of(answer),
            "unknown_account" | "insufficient_for_fee" | "wrong_key" | "future_nonce"
        )
}

/// The error for a transaction whose fate stays unknown because of `cause`.
pub(super) fn possibly_committed(cause: Error, signed: &SignedTransaction) -> Error {
    let code = match cause.kind {
        ErrorKind::Unreachable => cause.code,
        _ => "unreachable".into(),
    };
    let (id, last_valid) = (signed.id(), signed.transaction.last_valid);
    let message = format!(
        "{}; transaction {id} may still be committed until height {last_valid}",
        cause.message
    );
    let status = TransactionStatusKind::Unknown;
    Error::new(ErrorKind::Unreachable, code, message)
        .help(look_up_first(&id))
        .with_details(&json!({"id": id, "status": status, "last_valid": last_valid}))
}

fn look_up_first(id: &TxId) -> String {
    format!(
        "do not send a new transaction, or both may be executed; look this one up with `tintype query tx {id}`"
    )
}

/// Converts a transaction that did not succeed to an error.
pub(super) fn check_outcome(
    mut answer: TransactionAnswer,
    wait: Option<Duration>,
) -> Result<TransactionAnswer> {
    // A proof that is still there has not been verified.
    answer.proof = None;
    let id = answer.id.unwrap_or_default();
    let fate = match answer.facts.last_valid {
        Some(height) => format!("may still be committed until height {height}"),
        None => "may be committed".to_owned(),
    };
    match answer.status {
        TransactionStatusKind::Committed => Ok(answer),
        TransactionStatusKind::Pending if wait.is_none() => Ok(answer),
        TransactionStatusKind::Pending => {
            let message = format!("timed out; transaction {id} is still pending, and {fate}");
            Err(Error::failed("timeout", message)
                .help(look_up_first(&id) + ", and check that the validators are running")
                .with_details(&answer))
        }
        TransactionStatusKind::Unknown => {
            let message = format!("transaction {id} {fate}: {}", answer.reason());
            let code = answer.code.clone().unwrap_or_else(|| "unreachable".into());
            let help = answer.help.take();
            Err(Error::new(ErrorKind::Unreachable, code, message)
                .help(help.unwrap_or_else(|| look_up_first(&id)))
                .with_details(&answer))
        }
        TransactionStatusKind::Failed => Err(transaction_failure(answer)),
    }
}

/// The error for a transaction that was rejected, or that failed in its block.
fn transaction_failure(mut answer: TransactionAnswer) -> Error {
    if let Some(receipt) = &answer.facts.receipt
        && let Some(why) = &receipt.error
    {
        let mut error = program_failure(why, receipt.fuel);
        error.message = format!(
            "transaction failed: {} (fuel used: {})",
            answer.message, receipt.fuel
        );
        let own = std::mem::take(&mut error.details);
        (answer.code, answer.help) = (Some(error.code.to_string()), None);
        let mut error = error.with_details(&answer);
        error.details.extend(own);
        return error;
    }
    let code = answer.code.clone().unwrap_or_else(|| "failed".into());
    let help = answer.help.take().unwrap_or_default();
    let outcome = match answer.is_rejected() {
        true => "rejected",
        false => "failed",
    };
    let message = format!("transaction {outcome}: {}", answer.message);
    Error::new(ErrorKind::Refused, code, message)
        .help(help)
        .with_details(&answer)
}
