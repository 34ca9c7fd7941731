//! Checks what an error contains.

use super::{outcome::Verdict, *};
use api_types::TransactionStatusKind;
use ledger::units::Height;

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
        failed_operation: Some(1),
        ..answer.into()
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
