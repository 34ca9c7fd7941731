//! Sends a transaction that has a reference.
//!
//! The chain alone keeps it from being applied twice. The lookup before sending only saves the fee.
//! The lookup after a failure finds the transaction that has won a race. Both are verified.

use super::nodes::SenderNodes;
use crate::{Error, ErrorKind, Result, get_reference, light_block};
use api_types::{Reference, TransactionAnswer, TransactionStatusKind};
use ledger::{
    block::{CertifiedHeader, Header},
    hash::Address,
    meaning::Reason,
    reference,
    transaction::Operation,
    units::Height,
};
use serde_json::json;

const SEND_AGAIN: &str = "send it again with the same reference: the chain applies it only once";

/// Calls `send`, unless the operations have a reference that was applied.
pub(super) fn send(
    nodes: &SenderNodes<'_>,
    sender: Address,
    operations: &[Operation],
    send: impl FnOnce() -> Result<TransactionAnswer>,
) -> Result<TransactionAnswer> {
    if reference::text_in(operations).is_none() {
        return send();
    }
    if let Some(first) = first_result(nodes, sender, operations)? {
        return Ok(first);
    }
    let error = match send() {
        Ok(verdict) => {
            return Ok(TransactionAnswer {
                repeated: Some(false),
                ..verdict
            });
        }
        Err(error) => error,
    };
    match first_result(nodes, sender, operations) {
        Ok(Some(first)) => {
            let repeated = Some(error.details.get("id") != Some(&json!(first.id)));
            Ok(TransactionAnswer { repeated, ..first })
        }
        Err(used) if used.code == Reason::REFERENCE_ERROR_CODE => Err(used),
        Ok(None) if error.kind == ErrorKind::Refused && !lost_race(&error, operations) => {
            Err(error)
        }
        // To call it failed could make the caller pay in another way.
        _ if error.kind == ErrorKind::Refused => {
            let message = format!(
                "{error}; no node says whether another transaction has applied its reference"
            );
            Err(Error::new(ErrorKind::Unreachable, "unreachable", message)
                .help(SEND_AGAIN)
                .with_details(&json!({"status": "unknown"})))
        }
        _ => Err(error.help(SEND_AGAIN)),
    }
}

fn lost_race(error: &Error, operations: &[Operation]) -> bool {
    let code = Reason::ReferenceUsed.code();
    error.code == crate::code_text(code)
        && Reason::of(code, operations, None) == Some(Reason::ReferenceUsed)
}

/// The result of the transaction that has applied the reference of these operations.
///
/// # Errors
/// `reference_used` if that one had other operations.
pub(super) fn first_result(
    nodes: &SenderNodes<'_>,
    sender: Address,
    operations: &[Operation],
) -> Result<Option<TransactionAnswer>> {
    let Some(text) = reference::text_in(operations) else {
        return Ok(None);
    };
    let Some(Reference {
        id,
        height,
        operations_hash,
        ..
    }) = look_up(nodes, &reference::account_in(sender, operations), text)?
    else {
        return Ok(None);
    };
    if operations_hash != reference::operations_hash(operations) {
        let message = format!(
            "the reference {text:?} belongs to transaction {id} at height {height}, which has other operations"
        );
        return Err(Error::new(ErrorKind::Refused, Reason::REFERENCE_ERROR_CODE, message)
            .help(format!("see it with `tintype query tx {id}`; choose another reference only if you mean a further transaction"))
            .with_details(&json!({"status": "failed", "first": {"id": id, "height": height}})));
    }
    // The block may be pruned.
    let header = verified_header(nodes, height).ok();
    let answer = TransactionAnswer {
        height: Some(height),
        block_hash: header.as_ref().map(|header| header.hash()),
        state_root: header.as_ref().map(|header| header.state_root),
        repeated: Some(true),
        verified: Some(nodes.trust.is_given()),
        ..TransactionAnswer::new(id, TransactionStatusKind::Committed, "applied")
    };
    if let Some(header) = header.filter(|header| header.chain == nodes.chain) {
        nodes.remember(&header);
    }
    Ok(Some(answer))
}

fn verified_header(nodes: &SenderNodes<'_>, height: Height) -> Result<Header> {
    let node = nodes.node();
    let (checker, block) = (
        nodes.checker(&node)?,
        light_block(&node, &height.to_string())?,
    );
    if block.header.height != height {
        return Err(checker.invalid_answer("it is another block than requested"));
    }
    checker.verify_certified(CertifiedHeader {
        header: block.header.clone(),
        certificate: block.certificate,
    })?;
    Ok(block.header)
}

fn look_up(nodes: &SenderNodes<'_>, account: &Address, text: &str) -> Result<Option<Reference>> {
    let ask = || {
        let node = nodes.node();
        let checker = nodes.checker(&node);
        match checker.and_then(|checker| get_reference(&checker, account, text, None)) {
            Ok((found, _)) => Ok(Some(found)),
            Err(error) if error.is_absence() => Ok(None),
            Err(error) => Err(nodes.unless_replaced(error)),
        }
    };
    // The answer decides whether to pay, so even a false one is worth asking another node.
    nodes.repeat_while(Result::is_err, ask)
}
