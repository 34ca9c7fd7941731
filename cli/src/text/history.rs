//! Transactions in the lists of `query history` and `events`.

use super::operation::describe;
use crate::names::Names;
use client::api::TransactionDetail;

/// What a transaction does, in one line.
pub fn summary(detail: &TransactionDetail, names: &Names) -> String {
    let signed = detail.content.signed();
    let operations = signed.iter().flat_map(|one| &one.transaction.operations);
    let operations: Vec<String> = operations.map(|o| describe(o, names)).collect();
    match &detail.facts.failure {
        None => operations.join("; "),
        Some(code) => format!("failed ({code}): {}", operations.join("; ")),
    }
}
