//! Says what became of a transaction in a block: its code, its message, and which operation failed.

use super::{
    Api, codes,
    error::FIRST_HEIGHT_SEARCHED,
    programs::receipts,
    slots::Client,
    types::{Receipt, TransactionAnswer, TransactionStatusKind, WithFailedOperation},
};
use crate::handle::{BlockName, Inclusion, Position};
use ledger::{
    block::CommittedBlock,
    hash::TxId,
    program::receipt::PROGRAM_FAILED,
    state::{Code, FailedOperation, Outcome},
    transaction::{Operation, outcome_message},
    units::Height,
};
use utoipa::openapi::{
    ArrayBuilder, ObjectBuilder, OpenApi, Ref, RefOr, Schema,
    schema::{SchemaType, Type},
};

pub(super) type Answer = WithFailedOperation<TransactionAnswer>;

pub(super) fn pending(id: TxId) -> TransactionAnswer {
    TransactionAnswer {
        id: Some(id),
        status: TransactionStatusKind::Pending,
        code: None,
        message: "waiting for a block".into(),
        help: None,
        replaced_by: None,
        height: None,
        block_hash: None,
        state_root: None,
        index: None,
        elapsed_ms: None,
        content: None,
    }
}

/// Adds to the answer about a pending or unknown transaction how long it can be committed.
pub(super) fn until(mut answer: TransactionAnswer, last_valid: Height) -> Answer {
    let message = &answer.message;
    answer.message = format!("{message}; it may still be committed until height {last_valid}");
    let mut answer = Answer::from(answer);
    answer.last_valid = Some(last_valid);
    answer
}

/// The message about an outcome, and the position of the operation that failed. `operations` are
/// the transaction's, and may be empty if they are not at hand.
pub(super) fn explain(
    outcome: &Outcome,
    failed: Option<FailedOperation>,
    operations: &[Operation],
) -> (String, Option<usize>) {
    let is_obvious = outcome.code != Code::Applied && operations.len() == 1;
    match failed.or(is_obvious.then_some(FailedOperation::ONLY)) {
        Some(failed) => (failed.message(outcome, operations), Some(failed.position)),
        None => (outcome_message(outcome, operations), None),
    }
}

/// The answer about a transaction in a block. The last two arguments are those of [`explain`].
pub(super) fn in_block(
    id: TxId,
    committed: &Inclusion,
    failed: Option<FailedOperation>,
    operations: &[Operation],
) -> Answer {
    let why = codes::outcome(committed.outcome.code);
    let status = match why {
        None => TransactionStatusKind::Committed,
        Some(_) => TransactionStatusKind::Failed,
    };
    let (message, failed_operation) = explain(&committed.outcome, failed, operations);
    let answer = TransactionAnswer {
        status,
        code: why.map(|(code, _)| code.into()),
        message,
        help: why.map(|(_, help)| help.into()),
        height: Some(committed.height),
        block_hash: Some(committed.block),
        state_root: Some(committed.state_root),
        index: Some(committed.index),
        ..pending(id)
    };
    Answer::new(answer, failed_operation)
}

/// The operation at which a transaction failed, if it did and the node remembers it.
pub(super) fn remembered(api: &Api, committed: &Inclusion) -> Option<FailedOperation> {
    let Inclusion { height, index, .. } = *committed;
    let has_failed = committed.outcome.code != Code::Applied;
    has_failed.then(|| api.node.failed_operation(Position { height, index }))?
}

/// The message and the help for a transaction whose program has failed.
pub(super) fn explain_receipt(
    receipt: &Receipt,
    failed: Option<FailedOperation>,
) -> Option<(String, String)> {
    let message = &receipt.error.as_ref()?.message;
    let message = match failed.filter(|failed| failed.of > 1) {
        Some(FailedOperation { position, of }) => {
            format!("operation {} of {of}: {message}", position + 1)
        }
        None => message.clone(),
    };
    Some((
        message,
        "a program has failed, and all of the transaction was undone".into(),
    ))
}

/// Like [`in_block`], with what the block itself says.
pub(super) fn with_block(
    id: TxId,
    committed: &Inclusion,
    failed: Option<FailedOperation>,
    block: &CommittedBlock,
) -> Answer {
    let signed = block.block.transactions.get(committed.index as usize);
    let operations = signed.map(|signed| &signed.transaction.operations[..]);
    let mut found = in_block(id, committed, failed, operations.unwrap_or_default());
    if signed.is_some_and(|signed| signed.transaction.uses_programs()) {
        found.receipt = receipts(block, [committed.index]).pop();
    }
    if let Some((message, help)) = found
        .receipt
        .as_ref()
        .and_then(|r| explain_receipt(r, failed))
    {
        (found.answer.message, found.answer.help) = (message, Some(help));
    }
    found
}

/// Like [`in_block`], but reads the block if only that has the amount that the sender lacked, the
/// number of operations, or a program's message.
pub(super) async fn look_up(api: &Api, client: &Client, id: TxId, committed: &Inclusion) -> Answer {
    let failed = remembered(api, committed);
    let needs_block = match committed.outcome.code {
        Code::Applied => false,
        Code::InsufficientBalance | PROGRAM_FAILED => true,
        _ => failed.is_none(),
    };
    if !needs_block {
        return in_block(id, committed, failed, &[]);
    }
    let _permits = api.limits.begin_request(client.address).await;
    let committed = *committed;
    let found = api.read(move |node| {
        let block = node.block(&BlockName::Height(committed.height))?;
        Ok(with_block(id, &committed, failed, &block))
    });
    let found = found.await;
    found.unwrap_or_else(|_| in_block(id, &committed, failed, &[]))
}

/// Adds the fields about outcomes that released types have no room for to their schemas.
pub(super) fn describe_added_fields(document: &mut OpenApi) {
    let failed = "Position of the operation that failed, from 0. Missing if none did, or if the node \
                  does not know which: it remembers this only for blocks that it has executed since \
                  its start.";
    let searched = "With `not_found` for a transaction: no block from this height on has it. An \
                    earlier one may.";
    let last_valid = "The last height at which a pending or unknown transaction can be committed.";
    let text = |description: &str| -> RefOr<Schema> {
        let field = ObjectBuilder::new().schema_type(Type::String);
        field.description(Some(description)).into()
    };
    let number = |description: &str| -> RefOr<Schema> {
        let kind = SchemaType::from_iter([Type::Integer, Type::Null]);
        let field = ObjectBuilder::new().schema_type(kind).minimum(Some(0));
        field.description(Some(description)).into()
    };
    let receipt = || Ref::from_schema_name("Receipt");
    let receipts = ArrayBuilder::new().items(receipt());
    let receipts = receipts.description(Some("The receipts of the transactions in `details`."));
    let schemas = &mut document.components.get_or_insert_default().schemas;
    for (schema, name, field) in [
        ("TransactionAnswer", "failed_operation", number(failed)),
        ("DryRun", "failed_operation", number(failed)),
        ("ErrorBody", FIRST_HEIGHT_SEARCHED, number(searched)),
        ("TransactionAnswer", "last_valid", number(last_valid)),
        ("ErrorBody", "last_valid", number(last_valid)),
        (
            "ErrorBody",
            "id",
            text("The transaction that may be committed."),
        ),
        (
            "ErrorBody",
            "status",
            text("`unknown` if the transaction may be committed."),
        ),
        ("TransactionAnswer", "receipt", receipt().into()),
        ("DryRun", "receipt", receipt().into()),
        ("BlockEvent", "receipts", receipts.into()),
    ] {
        let parts = match schemas.get_mut(schema) {
            Some(RefOr::T(Schema::AllOf(all))) => all.items.iter_mut().collect(),
            whole => Vec::from_iter(whole),
        };
        for part in parts {
            if let RefOr::T(Schema::Object(object)) = part {
                let properties = &mut object.properties;
                properties.insert(name.into(), field.clone());
            }
        }
    }
}
