//! Says what became of a transaction in a block: its code, its message, and which operation failed.

use super::{
    Api, codes,
    error::FIRST_HEIGHT_SEARCHED,
    slots::Client,
    types::{TransactionAnswer, TransactionStatusKind, WithFailedOperation},
};
use crate::handle::{BlockName, Inclusion, Position};
use ledger::{
    hash::TxId,
    state::{Code, FailedOperation, Outcome},
    transaction::{Operation, outcome_message},
};
use utoipa::openapi::{
    ObjectBuilder, OpenApi, RefOr, Schema,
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

/// Like [`in_block`], but reads the block if only that has the amount that the sender lacked, or
/// the number of operations.
pub(super) async fn look_up(api: &Api, client: &Client, id: TxId, committed: &Inclusion) -> Answer {
    let failed = remembered(api, committed);
    let needs_block = match committed.outcome.code {
        Code::Applied => false,
        Code::InsufficientBalance => true,
        _ => failed.is_none(),
    };
    if !needs_block {
        return in_block(id, committed, failed, &[]);
    }
    let _permits = api.limits.begin_request(client.address).await;
    let name = BlockName::Height(committed.height);
    let block = api.read(move |node| Ok(node.block(&name)?)).await;
    let transactions = block.map(|block| block.block.transactions);
    let signed = transactions
        .ok()
        .and_then(|all| all.into_iter().nth(committed.index as usize));
    let operations = signed.map(|signed| signed.transaction.operations);
    in_block(id, committed, failed, &operations.unwrap_or_default())
}

/// Adds the fields about outcomes that released types have no room for to their schemas.
pub(super) fn describe_added_fields(document: &mut OpenApi) {
    let failed = "Position of the operation that failed, from 0. Missing if none did, or if the node \
                  does not know which: it remembers this only for blocks that it has executed since \
                  its start.";
    let searched = "With `not_found` for a transaction: no block from this height on has it. An \
                    earlier one may.";
    let schemas = &mut document.components.get_or_insert_default().schemas;
    for (schema, name, description) in [
        ("TransactionAnswer", "failed_operation", failed),
        ("DryRun", "failed_operation", failed),
        ("ErrorBody", FIRST_HEIGHT_SEARCHED, searched),
    ] {
        let field = ObjectBuilder::new()
            .schema_type(SchemaType::from_iter([Type::Integer, Type::Null]))
            .minimum(Some(0))
            .description(Some(description))
            .build();
        let parts = match schemas.get_mut(schema) {
            Some(RefOr::T(Schema::AllOf(all))) => all.items.iter_mut().collect(),
            whole => Vec::from_iter(whole),
        };
        for part in parts {
            if let RefOr::T(Schema::Object(object)) = part {
                let properties = &mut object.properties;
                properties.insert(name.into(), field.clone().into());
            }
        }
    }
}
