//! Says what became of a transaction in a block: its code, its message, and which operation failed.

use super::{
    Api,
    blocks::movements_of,
    codes::{self, ErrorCode},
    repeats::{self, SentReference},
    slots::Client,
    types::{
        Receipt, TransactionAnswer, TransactionContent, TransactionFacts, TransactionStatusKind,
    },
};
use crate::handle::{Backend, BlockName, Inclusion, NodeView, Position, Refusal};
use ledger::{
    block::CommittedBlock,
    hash::TxId,
    meaning::Reason,
    state::{Code, FailedOperation, Outcome},
    transaction::{Operation, SignedTransaction, TransactionError, outcome_message},
    units::Height,
};

pub(super) fn pending(id: TxId) -> TransactionAnswer {
    TransactionAnswer::new(id, TransactionStatusKind::Pending, "waiting for a block")
}

/// The answer about a pending transaction, with what it does.
pub(super) fn pending_with_content(id: TxId, signed: &SignedTransaction) -> TransactionAnswer {
    let answer = TransactionAnswer {
        content: Some(TransactionContent::from(signed)),
        facts: TransactionFacts::of(&signed.transaction, None, None),
        ..pending(id)
    };
    answer.until(signed.transaction.last_valid)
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
) -> TransactionAnswer {
    let why = codes::outcome(committed.outcome);
    let status = match why {
        None => TransactionStatusKind::Committed,
        Some(_) => TransactionStatusKind::Failed,
    };
    let (message, failed_operation) = explain(&committed.outcome, failed, operations);
    let mut found = TransactionAnswer {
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
    found.facts.failure = found.failure_code();
    found.facts.failed_operation = failed_operation;
    found
}

/// The operation at which a transaction failed, if it did and the node remembers it.
pub(super) fn remembered(node: &dyn Backend, committed: &Inclusion) -> Option<FailedOperation> {
    let Inclusion { height, index, .. } = *committed;
    let has_failed = committed.outcome.code != Code::Applied;
    has_failed.then(|| node.failed_operation(Position { height, index }))?
}

pub(super) fn at_operation(failed: Option<FailedOperation>, message: String) -> String {
    failed.unwrap_or(FailedOperation::ONLY).before(message)
}

/// The message and the help for a transaction whose program has failed.
pub(super) fn explain_receipt(
    receipt: &Receipt,
    failed: Option<FailedOperation>,
) -> Option<(String, String)> {
    let message = &receipt.error.as_ref()?.message;
    Some((
        at_operation(failed, message.clone()),
        "a program has failed, and all of the transaction was undone".into(),
    ))
}

/// Like [`in_block`], with what the block itself says.
pub(super) fn with_block(
    node: &dyn NodeView,
    id: TxId,
    committed: &Inclusion,
    failed: Option<FailedOperation>,
    block: &CommittedBlock,
) -> TransactionAnswer {
    let signed = block.block.transactions.get(committed.index as usize);
    let operations = signed.map(|signed| &signed.transaction.operations[..]);
    let mut found = in_block(id, committed, failed, operations.unwrap_or_default());
    if let Some(SignedTransaction { transaction, .. }) = signed {
        let receipt = transaction
            .uses_programs()
            .then(|| Receipt::all_in(&block.block.transactions, &[committed.index]).pop())
            .flatten();
        if let Some((message, help)) = receipt.as_ref().and_then(|r| explain_receipt(r, failed)) {
            (found.message, found.help) = (message, Some(help));
        }
        let failed_operation = found.facts.failed_operation;
        found.facts = TransactionFacts::of(transaction, Some(committed.outcome.code), receipt);
        found.facts.failed_operation = failed_operation;
        if found.facts.failure.as_deref() == Some(Reason::REFERENCE_ERROR_CODE) {
            found.help = Some(repeats::USED_HELP.into());
        }
        if committed.outcome.code == Reason::ReferenceUsed.code()
            && let Some(reference) = SentReference::of(transaction)
        {
            reference.add_first_use(node, &mut found);
        }
        let stored = node.movements(&block.block.header);
        let its = movements_of(block, stored.as_ref(), committed.index);
        found.facts.set_movements(its);
        if let Some(shortfall) = stored.and_then(|stored| stored.shortfall(committed.index)) {
            found.message = at_operation(failed, shortfall.to_string());
        }
    }
    found
}

/// Like [`in_block`], but reads the block if only that has the amount that the sender lacked, the
/// number of operations, or a program's message.
pub(super) async fn look_up(
    api: &Api,
    client: &Client,
    id: TxId,
    committed: &Inclusion,
) -> TransactionAnswer {
    let failed = remembered(&*api.node, committed);
    let needs_block = match committed.outcome.code {
        Code::Applied => false,
        Code::InsufficientBalance | Code::InsufficientForDeposit => true,
        code => {
            failed.is_none()
                || [Reason::Program, Reason::ReferenceUsed]
                    .map(Reason::code)
                    .contains(&code)
        }
    };
    if !needs_block {
        return in_block(id, committed, failed, &[]);
    }
    let _permits = api.limits.begin_request(client.address).await;
    let committed = *committed;
    let found = api.read(move |node| {
        let block = node.chain()?.block(&BlockName::Height(committed.height))?;
        Ok(with_block(node, id, &committed, failed, &block))
    });
    let found = found.await;
    found.unwrap_or_else(|_| in_block(id, &committed, failed, &[]))
}

/// The answer about a transaction that this node has refused or dropped. `id` is `None` if the bytes
/// could not be decoded. `open_until` is its last valid height, if a node may have it all the same.
pub(super) fn refused(
    node: &dyn Backend,
    id: Option<TxId>,
    why: &Refusal,
    open_until: Option<Height>,
) -> TransactionAnswer {
    let ErrorCode { code, help, .. } = codes::refusal(why);
    // An answer that it failed would invite the client to send a second one.
    let (status, help) = match (why, open_until) {
        (Refusal::NonceUsedElsewhere { .. } | Refusal::NotStored(_), _) => {
            (TransactionStatusKind::Unknown, help)
        }
        (_, Some(_)) => (TransactionStatusKind::Unknown, codes::UNDECIDED),
        (_, None) => (TransactionStatusKind::Failed, help),
    };
    let mut answer = TransactionAnswer {
        id,
        status,
        code: Some(code.into()),
        message: why.to_string(),
        help: Some(help_after_restore(node, why).unwrap_or_else(|| help.into())),
        replaced_by: why.nonce_taken_by(),
        ..pending(TxId::default())
    };
    answer.facts.failure = answer.failure_code();
    match open_until {
        Some(last_valid) => answer.until(last_valid),
        None => answer,
    }
}

/// What a client should do that still uses the chain id from before a restore. `None` for all other refusals.
fn help_after_restore(node: &dyn Backend, refusal: &Refusal) -> Option<String> {
    let Refusal::Invalid(TransactionError::WrongChain { found, .. }) = refusal else {
        return None;
    };
    let before = node.genesis().continues.as_ref();
    let before = before.filter(|before| before.chain_id == *found)?;
    Some(format!(
        "this chain continues that one after height {}, and may have applied the transaction already. Look at the account first: only if its \
         nonce is not above the transaction's, sign it again, with the `chain_id` from /v1/status",
        before.height
    ))
}
