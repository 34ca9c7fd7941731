//! Checks when the history of an account is known to be complete.

use super::*;
use ledger::{
    outcome::Code,
    test_chain::key,
    transaction::{Operation, Transaction},
    units::Height,
};

fn sent(by: u8, nonce: u64) -> TransactionDetail {
    let transaction = Transaction {
        chain: Default::default(),
        sender: key(by).public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(9),
        operations: vec![Operation::TakeSnapshot],
    };
    let signed = transaction.sign(&key(by));
    TransactionDetail {
        id: signed.id(),
        height: Height(nonce),
        index: 0,
        time: Default::default(),
        outcome: Code::Applied,
        content: (&signed).into(),
        facts: Default::default(),
        inclusion: None,
    }
}

fn page(transactions: &[TransactionDetail], is_last: bool) -> History {
    History {
        headers: Vec::new(),
        transactions: transactions.to_vec(),
        next: (!is_last).then(|| "1-0".to_owned()),
        from_height: Height(1),
        to_height: Height(99),
    }
}

#[test]
fn a_missing_sent_transaction_is_noticed() {
    let own = key(1).address();
    let check = |transactions: &[TransactionDetail], is_last, nonce: Option<u64>| {
        has_all_sent(&page(transactions, is_last), &own, nonce.map(Nonce))
    };
    let first = [sent(1, 7), sent(2, 90), sent(1, 6)];
    assert_eq!(check(&first, false, Some(8)), Some(true));
    assert_eq!(
        check(&first, false, Some(7)),
        Some(true),
        "it has sent one since"
    );
    assert_eq!(
        check(&first, false, Some(9)),
        Some(false),
        "the newest is missing"
    );
    assert_eq!(check(&[sent(1, 7), sent(1, 5)], false, None), Some(false));
    assert_eq!(
        check(&[sent(1, 1)], true, None),
        Some(false),
        "the first is missing"
    );
    assert_eq!(
        check(&first, false, None),
        None,
        "a later page may lack its newest ones"
    );
    let received = [sent(2, 4)];
    assert_eq!(check(&received, true, Some(5)), Some(false));
    assert_eq!(
        check(&received, false, Some(5)),
        None,
        "they may be on the next page"
    );
    assert_eq!(check(&received, true, Some(0)), Some(true));
}
