//! `tintype query tx`: a transaction, verified by its path to a certified header.

use super::{Query, block::LACKS_CONTENT};
use crate::{
    failure::{Exit, Failure, Result},
    nodes::{proofs::verification_text, sender::notes_dir},
    output::table::fields,
    text::{
        operation::describe,
        transaction::{movement_pairs, pairs, receipt_pairs},
    },
};
use client::{
    FoundTransaction, PROGRAM_FAILED_CODE, ProofChecker,
    api::{TransactionAnswer, TransactionStatusKind},
    get_transaction, message_for, pictures_with,
    saved_proof::{ProvenTransaction, merged, with_receipt_fields},
};
use ledger::transaction::SignedTransaction;
use serde_json::{Value, json};

pub(super) fn show_transaction(query: &Query<'_>, id: &str) -> Result {
    let context = query.context;
    let found = get_transaction(query.checker, query.client, id)?;
    let proven_id = found.answer.id.filter(|_| found.verified);
    if query.args.proof {
        let document = query.with_trust_path(saved_proof(&found)?)?;
        context.out.document(&document);
    } else {
        show_found(query, found)?;
    }
    // Until the user has the result, a repeat of the payment must still find its note.
    context.out.check_written()?;
    if let (Some(id), Some(dir)) = (proven_id, notes_dir(context)) {
        client::forget_note(&dir, &id);
    }
    Ok(())
}

fn show_found(query: &Query<'_>, found: FoundTransaction) -> Result {
    let (context, checker, client) = (query.context, query.checker, query.client);
    let mut found = CheckedTransaction::new(found);
    found.name_used_reference();
    found.answer.facts.failure = found.answer.failure_code();
    for message in found
        .node_message
        .iter_mut()
        .chain([&mut found.answer.message])
    {
        *message = query
            .names
            .show_failure(found.answer.code.as_deref(), message);
    }
    let answer = &found.answer;
    let pictures = match &answer.id {
        Some(id) => pictures_with(checker, client, id, answer.height)?,
        None => Vec::new(),
    };
    let mut document = found.document();
    document["pictures"] = json!(pictures);
    context.out.result(&document, || {
        let mut pairs = pairs(answer);
        if let Some(content) = &answer.content {
            let names = query.names();
            pairs.push(("sender", names.show(&content.sender)));
            pairs.push(("nonce", content.nonce.to_string()));
            let operations = found
                .signed()
                .into_iter()
                .flat_map(|one| one.transaction.operations);
            pairs.extend(operations.map(|o| ("operation", describe(&o, &names))));
        }
        pairs.extend(
            answer
                .facts
                .receipt
                .iter()
                .flat_map(|one| receipt_pairs(one, &query.names)),
        );
        pairs.extend(movement_pairs(
            answer.facts.movements.as_deref(),
            &query.names(),
        ));
        if !pictures.is_empty() {
            let heights: Vec<String> = pictures.iter().map(ToString::to_string).collect();
            pairs.push(("waited at", heights.join(", ")));
        }
        pairs.push(("verified", found.verdict(checker)));
        pairs.extend((!found.is_complete()).then(|| ("complete", LACKS_CONTENT.into())));
        fields(&pairs)
    });
    Ok(())
}

/// The document of `--proof`, without its trust path.
fn saved_proof(found: &FoundTransaction) -> Result<Value> {
    let no_proof = |why: &str, help: &'static str| {
        let message = format!("cannot prove the transaction: {why}");
        Err(Failure::new(Exit::Disagreement, "unverified", message).help(help))
    };
    let answer = &found.answer;
    if answer.height.is_none() {
        return no_proof("it is in no block", "remove --proof to see its status");
    }
    let (Some(id), Some(proof), Some(content)) = (answer.id, &found.proof, &answer.content) else {
        let why = "the node has not sent its content or its path";
        return no_proof(why, "try another --node");
    };
    let signed = content.signed();
    let is_whole =
        |one: &SignedTransaction| one.transaction.uses_programs() == answer.facts.receipt.is_some();
    let Some(signed) = signed.filter(is_whole) else {
        return no_proof("the node has not sent its receipt", "try another --node");
    };
    let proven = ProvenTransaction {
        id,
        signed: &signed,
        header: &proof.header,
        index: proof.inclusion.index,
        outcome: proof.inclusion.outcome,
        receipt: answer.facts.receipt.as_ref(),
    };
    let fields = proven.fields(proven.knows_all_operations());
    let mut document = merged(fields, json!(proof));
    document["transaction"] = json!(content.transaction);
    document["verified"] = found.verified.into();
    document["complete"] = true.into();
    Ok(document)
}

struct CheckedTransaction {
    answer: TransactionAnswer,
    verified: bool,
    /// The node's own message, with figures that no proof covers.
    node_message: Option<String>,
}

impl CheckedTransaction {
    /// Keeps only what fits the status, and replaces the node's message if the outcome is proven.
    fn new(found: FoundTransaction) -> Self {
        let (mut answer, verified) = (found.answer, found.verified);
        let is_in_block = answer.height.is_some();
        let has_failed = answer.status == TransactionStatusKind::Failed;
        (answer.help, answer.elapsed_ms) = (None, None);
        answer.replaced_by = answer.replaced_by.filter(|_| !is_in_block);
        let facts = &mut answer.facts;
        facts.failed_operation = facts.failed_operation.filter(|_| has_failed);
        facts.last_valid = facts.last_valid.filter(|_| !is_in_block);
        let movements = facts.movements.take().filter(|_| is_in_block);
        facts.set_movements(movements);
        let mut node_message = None;
        if let Some(error) = facts.receipt.as_ref().and_then(|one| one.error.as_ref()) {
            answer.code = Some(PROGRAM_FAILED_CODE.into());
            answer.message = error.message.clone();
        } else if let Some(proof) = found.proof.filter(|_| verified) {
            let said = std::mem::replace(&mut answer.message, message_for(proof.inclusion.outcome));
            node_message = Some(said).filter(|said| *said != answer.message);
        }
        Self {
            answer,
            verified,
            node_message,
        }
    }

    fn signed(&self) -> Option<SignedTransaction> {
        self.answer.content.as_ref()?.signed()
    }

    fn name_used_reference(&mut self) {
        let (used, Some(signed)) = (ledger::meaning::Reason::ReferenceUsed, self.signed()) else {
            return;
        };
        let (code, operations) = (used.code(), &signed.transaction.operations);
        if self.answer.code == Some(client::code_text(code))
            && ledger::meaning::Reason::of(code, operations, None) == Some(used)
        {
            (self.answer.code, self.node_message) = (Some(used.name()), None);
            self.answer.message = ledger::transaction::outcome_message(&code.into(), operations);
        }
    }

    /// Whether it has what its block says of it.
    fn is_complete(&self) -> bool {
        self.answer.height.is_none() || self.answer.content.is_some()
    }

    fn document(&self) -> Value {
        let mut document = with_receipt_fields(json!(self.answer));
        document["verified"] = self.verified.into();
        document["complete"] = self.is_complete().into();
        if let Some(node_message) = &self.node_message {
            document["node_says"] = json!({"message": node_message});
        }
        document
    }

    fn verdict(&self, checker: &ProofChecker<'_>) -> String {
        match (self.answer.height, &self.node_message) {
            (None, _) => "no: the transaction is in no block, so there is nothing to prove".into(),
            (Some(height), Some(node_message)) => {
                format!(
                    "{}; the node's message at height {height} was: {node_message}",
                    verification_text(checker, self.verified)
                )
            }
            _ => verification_text(checker, self.verified),
        }
    }
}
