//! Tests of references, memos, salts and the unit.

use crate::{
    access::{assert_refused, pay, replace, signed, start},
    samples::{address, key, next_block},
};
use ledger::{
    codec,
    currency::Unit,
    meaning::{Meaning, Reason},
    movement::{transfers, with_memos},
    protocol::NEEDS_PROTOCOL_11,
    reference::{self, AppliedReference, SPACE, UNIT_KEY},
    state::{Code, Execution, State, entries::Record},
    transaction::Operation,
    units::Amount,
};

fn once(text: &str) -> Operation {
    Meaning::Reference(text).operation()
}

fn memo(text: &str) -> Operation {
    Meaning::Memo(text).operation()
}

fn salt() -> Operation {
    Meaning::Salt(&[1; 16]).operation()
}

fn record(state: &State, key: &str) -> Option<Record> {
    state.entry(&(SPACE.into(), key.into())).unwrap()
}

#[test]
fn a_reference_is_applied_once_for_its_account_whatever_its_key() {
    let (state, new) = (start(11), key(30).for_account(address(21)));
    let (mut execution, used) = (Execution::new(&state), Some(Reason::ReferenceUsed));
    let mut send = |key, nonce, operations: &[Operation]| {
        let transaction = signed(&key, nonce, operations);
        let code = execution.apply(&transaction).unwrap().code;
        (Reason::of(code, operations, None), transaction.id())
    };
    let (too_much, payment) = ([pay(20, 500), once("A")], [pay(20, 5), once("A"), salt()]);
    assert_eq!(
        send(key(21), 0, &too_much).0,
        Some(Reason::Rule(Code::InsufficientBalance))
    );
    let (failure, id) = send(key(21), 1, &payment);
    assert_eq!(failure, None);
    assert_eq!(send(key(21), 2, &too_much).0, used);
    assert_eq!(send(key(21), 3, &[replace(30)]).0, None);
    assert_eq!(send(new, 4, &payment).0, used);
    assert_eq!(send(key(20), 1, &payment).0, None);

    let after = execution.finish().state;
    let kept = record(&after, &reference::record_key(&address(21), "A")).unwrap();
    let applied: AppliedReference = codec::decode(&kept.value, 72).unwrap();
    assert_eq!(
        (applied.id, applied.paid, kept.written_at),
        (id, Amount(5), after.height())
    );
    assert_eq!(
        applied.operations_hash,
        reference::operations_hash(&payment[..1])
    );
    assert_eq!(kept.deposit, state.parameters().entry_deposit);
    assert_eq!(
        after.account(&address(21)).unwrap().balance.0,
        95 - kept.deposit.0
    );
    assert_eq!(after.supply(), state.supply());
}

#[test]
fn each_note_has_one_position_and_nobody_writes_the_records() {
    let (state, one) = (start(11), || pay(20, 1));
    let (space, expected) = (SPACE, None);
    for (operations, why) in [
        (vec![once("A")], "0 operations"),
        (vec![once("A"), one()], "one reference"),
        (vec![one(), once("A"), once("B")], "one reference"),
        (vec![one(), salt(), once("A")], "one reference"),
        (vec![memo("m"), one()], "must follow"),
        (vec![one(), memo("m"), memo("m")], "must follow"),
        (vec![one(), once("A ")], "no space"),
        (vec![one(), once(&"A".repeat(129))], "128 bytes"),
        (vec![one(), memo("\u{1b}[2J")], "control"),
        (
            vec![
                Meaning::CreateSpace {
                    space,
                    writers: &[],
                }
                .operation(),
            ],
            "name",
        ),
        (
            vec![
                Meaning::Delete {
                    space,
                    key: b"k",
                    expected,
                }
                .operation(),
            ],
            "name",
        ),
    ] {
        assert_refused(
            &mut Execution::new(&state),
            &signed(&key(21), 0, &operations),
            why,
        );
    }
    for note in [once("A"), memo("m"), salt()] {
        assert_refused(
            &mut Execution::new(&start(10)),
            &signed(&key(21), 0, &[one(), note]),
            NEEDS_PROTOCOL_11,
        );
    }
    let full = (0..64)
        .flat_map(|_| [one(), memo("m")])
        .chain([once("A"), salt()]);
    let outcome = Execution::new(&state).apply(&signed(&key(21), 0, &Vec::from_iter(full)));
    assert_eq!(outcome.unwrap().code, Code::Applied);
}

#[test]
fn a_memo_stays_with_its_payment() {
    let all = [
        pay(1, 0),
        memo("nothing"),
        pay(1, 1),
        pay(1, 2),
        memo("two"),
    ];
    let found = with_memos(transfers(address(2), &all, Code::Applied), &all);
    assert_eq!(
        Vec::from_iter(found.map(|(one, memo)| (one.amount.0, memo))),
        [(1, None), (2, Some("two"))]
    );
}

#[test]
fn a_quorum_sets_the_unit_once() {
    let unit = |decimals| Meaning::ApproveUnit(Unit::new("eur", decimals).unwrap()).operation();
    let (state, _) = next_block(
        &start(11),
        &[(1, unit(2)), (2, unit(2)), (3, unit(3)), (20, unit(2))],
    );
    assert_eq!(record(&state, UNIT_KEY), None);
    let (state, outcomes) = next_block(&state, &[(3, unit(2)), (4, unit(3))]);
    assert_eq!(outcomes[1].code, Code::UnsoundChange);
    assert_eq!(
        record(&state, UNIT_KEY).unwrap().value,
        br#"{"symbol":"EUR","decimals":2}"#
    );
}
