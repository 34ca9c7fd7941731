//! The stable error codes of the API: one for each reason why the ledger or the node rejects a transaction, with advice for the user.
//!
//! Every `match` here is exhaustive, so a new reason does not compile without a code.

use crate::handle::{DropCause, Refusal};
use axum::http::StatusCode;
use ledger::{
    state::{Code, Inadmissible, Outcome},
    transaction::TransactionError,
    upgrade::UpgradeError,
};

/// A stable error code with its HTTP status and advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ErrorCode {
    /// The HTTP status if the request was about this one transaction.
    pub status: StatusCode,
    pub code: &'static str,
    pub help: &'static str,
}

const fn code(status: StatusCode, code: &'static str, help: &'static str) -> ErrorCode {
    ErrorCode { status, code, help }
}

/// The advice for a transaction that a node had accepted, and that this one does not have.
pub(super) const UNDECIDED: &str = "send this same transaction again when the reason has passed, or cancel it by using its nonce for another one; with a new nonce, both may be executed";

const NONCE_USED: &str = "check whether the transaction that used this nonce already did the same; if not, sign this one again with the account's `next_nonce`";

/// The code for a transaction that the node did not accept.
pub(super) fn refusal(refusal: &Refusal) -> ErrorCode {
    match refusal {
        Refusal::Invalid(error) => transaction(error),
        Refusal::Inadmissible(reason) => inadmissible(reason),
        Refusal::Upgrade(error) => upgrade(error),
        Refusal::NonceTaken { .. } => code(
            StatusCode::CONFLICT,
            "nonce_taken",
            "wait for that transaction; sign this one again with the account's `next_nonce` only if you want both to be executed",
        ),
        Refusal::NonceUsed { .. } => code(StatusCode::CONFLICT, "stale_nonce", NONCE_USED),
        Refusal::NonceUsedElsewhere { .. } => code(
            StatusCode::NOT_FOUND,
            "not_found",
            "it may be committed, so do not sign it again; ask a node whose `earliest_block` in /v1/status is lower",
        ),
        Refusal::Evicted => code(
            StatusCode::TOO_MANY_REQUESTS,
            "evicted",
            "send the transactions with the earlier nonces, then this same one again; do not replace it with a new one, or both may be executed",
        ),
        Refusal::DroppedBefore(cause) => code(StatusCode::CONFLICT, dropped(*cause), UNDECIDED),
        Refusal::PoolFull { .. } => code(
            StatusCode::TOO_MANY_REQUESTS,
            "pool_full",
            "try again in a few seconds, or use another node",
        ),
        Refusal::SenderFull { .. } => code(
            StatusCode::TOO_MANY_REQUESTS,
            "sender_full",
            "wait until some of this account's transactions are in a block, then send it again",
        ),
        Refusal::NotReady(_) => code(
            StatusCode::SERVICE_UNAVAILABLE,
            "not_ready",
            "wait until /ready returns 200, or use another node",
        ),
        Refusal::NotStored(_) => code(
            StatusCode::SERVICE_UNAVAILABLE,
            "not_stored",
            "send this same transaction again, also to other nodes; do not replace it with a new one, or both may be executed",
        ),
        Refusal::FollowsSpaces => code(
            StatusCode::MISDIRECTED_REQUEST,
            "not_followed",
            "use a node that follows the whole chain",
        ),
    }
}

const fn dropped(cause: DropCause) -> &'static str {
    match cause {
        DropCause::Evicted => "evicted",
        DropCause::Unpaid => "insufficient_for_fee",
        DropCause::NonceTaken => "nonce_taken",
        DropCause::TooLarge => "too_large",
        DropCause::OperationCount => "operation_count",
        DropCause::OutOfBounds => "out_of_bounds",
        DropCause::WrongKey => "wrong_key",
    }
}

/// The code for the approval of an upgrade that does not count.
const fn upgrade(error: &UpgradeError) -> ErrorCode {
    let (name, help) = match error {
        UpgradeError::NotAnApproval | UpgradeError::NoQuorum => (
            "not_an_approval",
            "create one with `tintype tx upgrade --sign-only`",
        ),
        UpgradeError::Unsupported(_) => {
            ("unsupported_protocol", "update tintype on this node first")
        }
        UpgradeError::NotNewer { .. } => (
            "nothing_to_change",
            "a chain never returns to an older version",
        ),
        UpgradeError::NotAValidator(_) => ("not_a_validator", "only a validator can approve this"),
        UpgradeError::Expired { .. } => {
            ("expired", "sign it again with a later `last_valid` height")
        }
    };
    code(StatusCode::CONFLICT, name, help)
}

/// The code for a transaction that cannot be in the next block.
fn inadmissible(reason: &Inadmissible) -> ErrorCode {
    match reason {
        Inadmissible::Limits(error) => transaction(error),
        Inadmissible::UnknownSender(_) => code(
            StatusCode::CONFLICT,
            "unknown_account",
            "transfer something to the account first: this creates it",
        ),
        Inadmissible::StaleNonce { .. } => code(StatusCode::CONFLICT, "stale_nonce", NONCE_USED),
        Inadmissible::FutureNonce { .. } => code(
            StatusCode::CONFLICT,
            "future_nonce",
            "send the transactions with the earlier nonces first",
        ),
        Inadmissible::Fee { .. } => code(
            StatusCode::CONFLICT,
            "insufficient_for_fee",
            "fund the sender's account first; `tintype query fees` shows the prices",
        ),
        Inadmissible::Report(_) => code(
            StatusCode::CONFLICT,
            "report_refused",
            "validators report by themselves, once for each snapshot height",
        ),
        Inadmissible::Unreadable(_) => code(
            StatusCode::INTERNAL_SERVER_ERROR,
            "unreadable_state",
            "use another node, and check which version of tintype this node runs",
        ),
        Inadmissible::Expired { .. } => code(
            StatusCode::CONFLICT,
            "expired",
            "sign it again with a later `last_valid` height, or without --valid-for; a transaction that reads many records needs several blocks",
        ),
    }
}

/// The code for a transaction that is invalid in every state.
pub(super) fn transaction(error: &TransactionError) -> ErrorCode {
    match error {
        TransactionError::TooLarge { .. } => code(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too_large",
            "split it into smaller transactions",
        ),
        TransactionError::WrongChain { .. } => code(
            StatusCode::CONFLICT,
            "wrong_chain",
            "sign it for this chain, or send it to a node of the other chain",
        ),
        TransactionError::OperationCount { .. } => code(
            StatusCode::BAD_REQUEST,
            "operation_count",
            "use at least one operation, or split it into several transactions",
        ),
        TransactionError::OutOfBounds { .. } => code(
            StatusCode::BAD_REQUEST,
            "out_of_bounds",
            "keep names, keys, values and lists within the chain's limits",
        ),
        TransactionError::ReportNotAlone => code(
            StatusCode::BAD_REQUEST,
            "report_not_alone",
            "send the other operations in a transaction of their own",
        ),
        TransactionError::InvalidSignature => code(
            StatusCode::BAD_REQUEST,
            "invalid_signature",
            "sign exactly these bytes with the sender's key",
        ),
        TransactionError::WrongKey(_) => code(
            StatusCode::CONFLICT,
            "wrong_key",
            "sign with the account's present key; `tintype keys account KEY ACCOUNT` says which account a key signs for",
        ),
        TransactionError::NeedsProtocol(_) => code(
            StatusCode::BAD_REQUEST,
            "malformed",
            "the validators can approve it with `tintype tx upgrade`",
        ),
        TransactionError::Malformed(_) => code(
            StatusCode::BAD_REQUEST,
            "malformed",
            "send the canonical encoding of a signed transaction, in hex or base64",
        ),
    }
}

/// The code and advice for a transaction that is in a block but failed. `None` if it was applied.
pub(super) const fn outcome(outcome: Outcome) -> Option<(&'static str, &'static str)> {
    Some(match outcome.code {
        Code::Applied => return None,
        Code::InsufficientBalance => (
            "insufficient_balance",
            "send less, or fund the sender's account first",
        ),
        Code::BalanceOverflow => ("balance_overflow", "send less, or to another account"),
        Code::SpaceExists => (
            "space_exists",
            "choose another name, or use the existing space for records",
        ),
        Code::SpaceNotFound => (
            "space_not_found",
            "create the space first, with `tintype tx space create NAME`",
        ),
        Code::NotAWriter => (
            "not_a_writer",
            "ask the owner of the space to add this account as a writer",
        ),
        Code::NotTheOwner => ("not_the_owner", "only the owner of the space can do this"),
        Code::VersionMismatch => (
            "version_mismatch",
            "read the record again, and send its current version",
        ),
        Code::RecordNotFound => ("record_not_found", "check the space and the key"),
        Code::TooManyEntries => (
            "too_many_entries",
            "delete records that are no longer needed, or use a space of another owner",
        ),
        Code::NotAValidator => ("not_a_validator", "only a validator can approve this"),
        Code::AlreadyApproved => (
            "already_approved",
            "nothing left to do: other validators must approve it now",
        ),
        Code::UnsoundChange => (
            "unsound_change",
            "check that the public key of the new validator is valid, that at least one validator is left, and that the parameters are within their ranges",
        ),
        Code::InsufficientForDeposit => (
            "insufficient_for_deposit",
            "send less, or fund the sender's account first; /v1/parameters shows the `entry_deposit`",
        ),
        Code::TooManyChanges => (
            "too_many_changes",
            "wait until the other validators approve one of them, or let another validator propose this",
        ),
        Code::NotTheImpersonator => (
            "not_the_impersonator",
            "sign with the account's own key, or use a fork made with `tintype testnet --fork FILE --impersonate`",
        ),
    })
}
