//! Checks the node's words about a transaction against its proof.
//!
//! Files of earlier releases and answers of the HTTP API have fields that no proof covers, such as
//! `movements`. They are never reported as proven, but a file must not pass if they contradict what
//! is proven. docs/internals/formats.md lists the rules.

use super::proven::ProvenTransaction;
use crate::api::Movement;
use ledger::{
    movement::{MovementKind, transfers},
    program::address_of,
    state::Code,
    units::Amount,
};
use serde::Deserialize;
use serde_json::Value;

/// Every release that saves proofs of transactions knows all operations up to this protocol.
pub const PROTOCOL_OF_FIRST_PROOFS: u32 = 11;

/// Whether both this release and the one that wrote `saved` know all operations of the transaction.
pub fn knows_all_operations(saved: &Value, proven: &ProvenTransaction<'_>) -> bool {
    let may_be_from_older_release = proven.header.protocol_version > PROTOCOL_OF_FIRST_PROOFS;
    let mut actions = saved["actions"].as_array().into_iter().flatten();
    proven.knows_all_operations()
        && !(may_be_from_older_release && actions.any(|action| action["kind"] == "unrecognized"))
}

/// The first field of `saved` that cannot be true. Without `knows_all_operations`, any operation may
/// be a payment.
pub fn contradiction(
    saved: &Value,
    proven: &ProvenTransaction<'_>,
    knows_all_operations: bool,
) -> Option<&'static str> {
    let is_applied = proven.outcome == Code::Applied;
    let program_error = proven.receipt.and_then(|one| one.error.as_ref());
    let message = &saved["message"];
    let is_programs = program_error.is_some_and(|error| *message == error.message);
    if !message.is_null() && !is_programs && (*message == "applied") != is_applied {
        return Some("message");
    }

    let position = &saved["failed_operation"];
    let count = proven.signed.transaction.operations.len() as u64;
    if !position.is_null() && (is_applied || position.as_u64().is_none_or(|at| at >= count)) {
        return Some("failed_operation");
    }

    let Ok(movements) = Option::<Vec<Movement>>::deserialize(&saved["movements"]) else {
        return Some("movements");
    };
    let mut fee = proven.receipt.map(|receipt| receipt.fee);
    if let Some(movements) = movements {
        let mut fees = movements.iter().filter(|one| one.is(MovementKind::Fee));
        let moved = fees.next().map_or(Amount(0), |one| one.amount);
        if fees.next().is_some()
            || fee.is_some_and(|fee| fee != moved)
            || !movements.iter().all(|one| is_possible(one, proven))
            || (knows_all_operations && !has_own_transfers(&movements, proven))
        {
            return Some("movements");
        }
        fee = Some(moved);
    }
    if !saved["fee"].is_null() && fee.is_some_and(|fee| saved["fee"] != fee.0) {
        return Some("fee");
    }
    None
}

fn has_own_transfers(movements: &[Movement], proven: &ProvenTransaction<'_>) -> bool {
    let transaction = &proven.signed.transaction;
    let own = transfers(
        transaction.account(),
        &transaction.operations,
        proven.outcome,
    );
    let listed = movements
        .iter()
        .filter(|one| one.is(MovementKind::Transfer));
    listed.cloned().eq(own.map(Movement::from))
}

/// Whether the movement can be between these accounts. Only the state determines its amount.
fn is_possible(movement: &Movement, proven: &ProvenTransaction<'_>) -> bool {
    let is_applied = proven.outcome == Code::Applied;
    let (from, to) = (movement.from, movement.to);
    if movement.is(MovementKind::Fee) {
        from == Some(proven.signed.transaction.account())
    } else if movement.is(MovementKind::Deposit) {
        is_applied && to.is_none()
    } else if movement.is(MovementKind::Refund) {
        is_applied && from.is_none()
    } else if movement.is(MovementKind::Payout) {
        let mut calls = proven.receipt.into_iter().flat_map(|one| &one.calls);
        calls.any(|call| {
            from == Some(address_of(&call.program)) && to.is_some_and(|to| call.paid.contains(&to))
        })
    } else {
        movement.is(MovementKind::Transfer)
            || proven.header.protocol_version > PROTOCOL_OF_FIRST_PROOFS
    }
}
