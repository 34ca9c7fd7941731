//! Checks which refused transactions are signed again, and what an error contains.

use super::{outcome::may_be_committed_elsewhere, *};

fn answer(
    status: TransactionStatusKind,
    code: Option<&str>,
    height: Option<u64>,
) -> TransactionAnswer {
    TransactionAnswer {
        id: None,
        status,
        code: code.map(Into::into),
        message: "x".into(),
        help: None,
        replaced_by: None,
        height: height.map(Height),
        block_hash: None,
        state_root: None,
        index: None,
        elapsed_ms: None,
        content: None,
    }
}

#[test]
fn only_rejected_transactions_are_signed_again() {
    use TransactionStatusKind::{Committed, Failed, Pending, Unknown};
    assert!(lost_nonce_race(&answer(Failed, Some("stale_nonce"), None)));
    assert!(lost_nonce_race(&answer(Failed, Some("nonce_taken"), None)));
    assert!(
        !lost_nonce_race(&answer(Failed, Some("stale_nonce"), Some(3))),
        "it is in a block"
    );
    assert!(!lost_nonce_race(&answer(Pending, None, None)));
    assert!(!lost_nonce_race(&answer(Committed, None, Some(3))));
    assert!(!lost_nonce_race(&answer(Failed, Some("expired"), None)));
    assert!(!lost_nonce_race(&answer(Unknown, Some("not_found"), None)));
}

#[test]
fn a_refusal_is_final_only_if_no_other_node_can_have_the_transaction() {
    use TransactionStatusKind::{Committed, Failed, Pending};
    let is_open =
        |status, code, height| may_be_committed_elsewhere(&answer(status, Some(code), height));
    for code in ["nonce_taken", "evicted", "unknown_account", "a new code"] {
        assert!(is_open(Failed, code, None), "{code}");
    }
    assert!(!is_open(Failed, "expired", None));
    let mut stale = answer(Failed, Some("stale_nonce"), None);
    assert!(
        may_be_committed_elsewhere(&stale),
        "it may have used the nonce itself"
    );
    stale.replaced_by = Some(TxId([1; 32]));
    assert!(!may_be_committed_elsewhere(&stale));
    assert!(!is_open(Failed, "insufficient_balance", Some(3)));
    assert!(!is_open(Pending, "", None) && !is_open(Committed, "", Some(3)));
}

#[test]
fn a_failure_has_the_reason_and_the_transaction() {
    let answer = TransactionAnswer {
        help: Some("send less".into()),
        ..answer(
            TransactionStatusKind::Failed,
            Some("insufficient_balance"),
            Some(7),
        )
    };
    let verdict = Verdict {
        repeated: None,
        answer,
        failed_operation: Some(1),
        receipt: None,
        movements: None,
        last_valid: None,
    };
    let error = check_outcome(verdict, None).unwrap_err();
    assert_eq!(error.details["failed_operation"], 1);
    assert_eq!(error.kind, ErrorKind::Refused);
    assert_eq!(
        (&*error.code, &*error.help),
        ("insufficient_balance", "send less")
    );
    assert_eq!(error.details["status"], "failed");
    assert_eq!(error.details["height"], 7);
    assert!(!error.details.contains_key("help"));
}
