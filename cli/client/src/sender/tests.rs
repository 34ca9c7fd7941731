//! Checks what an error contains.

use super::*;
use api_types::TransactionStatusKind;
use ledger::units::Height;

#[test]
fn a_failure_has_the_reason_and_the_transaction() {
    let mut verdict = TransactionAnswer {
        code: Some("insufficient_balance".into()),
        help: Some("send less".into()),
        height: Some(Height(7)),
        ..TransactionAnswer::new(TxId::default(), TransactionStatusKind::Failed, "x")
    };
    verdict.facts.failed_operation = Some(1);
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
