//! The outcome of a transaction, as text for people.

use crate::{
    failure::Failure,
    names::Names,
    output::table::{fields, grouped},
};
use client::api::{
    Movement, ProgramEvent, Receipt, TransactionAnswer, TransactionFacts, TransactionStatusKind,
};
use ledger::transaction::Operation;
use serde_json::{Value, json};

pub fn text(answer: &TransactionAnswer) -> String {
    fields(&pairs(answer))
}

/// The outcome of a transaction, as names and values.
pub fn pairs(answer: &TransactionAnswer) -> Vec<(&'static str, String)> {
    let status = match answer.status {
        TransactionStatusKind::Committed => "committed".to_owned(),
        TransactionStatusKind::Pending => "pending".to_owned(),
        TransactionStatusKind::Unknown => format!("unknown: {}", answer.message),
        TransactionStatusKind::Failed => format!("failed: {}", answer.message),
    };
    let mut pairs = vec![("status", status)];
    let is_pending = answer.status == TransactionStatusKind::Pending;
    pairs.extend(is_pending.then(|| ("message", answer.message.clone())));
    pairs.extend(answer.code.clone().map(|code| ("code", code)));
    pairs.extend(answer.id.map(|id| ("id", id.to_string())));
    pairs.extend(answer.height.map(|h| ("height", grouped(h.0))));
    pairs.extend(answer.block_hash.map(|hash| ("block", hash.to_string())));
    pairs.extend(answer.state_root.map(|at| ("state root", at.to_string())));
    pairs.extend(answer.elapsed_ms.map(|ms| ("time", format!("{ms} ms"))));
    pairs
}

/// What the programs of a transaction did, as names and values.
pub fn receipt_pairs(receipt: &Receipt, names: &Names) -> Vec<(&'static str, String)> {
    let results = receipt.results_json();
    let mut pairs: Vec<_> = results.map(|result| ("result", result)).collect();
    pairs.extend(event_pairs(&receipt.events, |at| receipt.event_json(at)));
    pairs.push(("fuel", grouped(receipt.fuel)));
    pairs.extend((receipt.fee.0 > 0).then(|| ("fee", names.show_amount(receipt.fee))));
    pairs
}

/// The movements of a transaction, as names and values.
pub fn movement_pairs(
    movements: Option<&[Movement]>,
    names: &Names,
) -> Vec<(&'static str, String)> {
    let text = |movement: &Movement| {
        let side = |word, account: Option<_>| {
            account.map(|account| format!(" {word} {}", names.show(&account)))
        };
        let sides: String = [side("from", movement.from), side("to", movement.to)]
            .into_iter()
            .flatten()
            .collect();
        (
            "movement",
            format!(
                "{} of {}{sides}",
                movement.kind,
                names.show_amount(movement.amount)
            ),
        )
    };
    movements.into_iter().flatten().map(text).collect()
}

/// `data` gives the JSON text of the event at an index.
pub fn event_pairs(
    events: &[ProgramEvent],
    data: impl Fn(usize) -> String,
) -> impl Iterator<Item = (&'static str, String)> {
    events.iter().enumerate().map(move |(at, event)| {
        let text = format!("{} {} {}", event.program, event.name, data(at));
        ("event", text)
    })
}

/// Gives a transaction that has failed the typed fields of one that is applied.
pub fn with_failed_facts(mut failure: Failure, operations: &[Operation]) -> Failure {
    if failure
        .details
        .get("status")
        .is_some_and(|status| status == "failed")
    {
        let mut facts = TransactionFacts::default();
        facts.describe(operations, None);
        facts.failure = Some(failure.code.to_string());
        if let Value::Object(fields) = json!(facts) {
            failure.details.extend(fields);
        }
    }
    failure
}
