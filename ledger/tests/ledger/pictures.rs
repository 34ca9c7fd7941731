//! When nodes take snapshots, and which reports of waiting transactions a block may contain.

use crate::samples::{CHAIN, genesis, key, next_block, voters};
use ledger::{
    genesis::{Genesis, Parameters},
    picture::{ReportError, WaitingReport},
    state::{Execution, Inadmissible, Outcome, State},
    test_chain,
    transaction::{Operation, VerifiedTransaction},
    units::{Height, Nonce},
    untrusted::Untrusted,
};

/// The state after this many more blocks without transactions.
fn after(mut state: State, blocks: u64) -> State {
    for _ in 0..blocks {
        state = next_block(&state, &[]).0;
    }
    state
}

/// The state after a block in which alice asks for a snapshot.
fn request(state: &State) -> State {
    let (state, outcomes) = next_block(state, &[(20, Operation::TakeSnapshot)]);
    assert_eq!(outcomes, [Outcome::APPLIED]);
    state
}

#[test]
fn a_snapshot_is_taken_at_each_interval_and_on_request() {
    let genesis = State::genesis(&genesis()).unwrap();
    assert_eq!(genesis.last_snapshot_height(), Height(0));
    let first = request(&genesis);
    assert!(first.is_at_snapshot_height(), "nothing speaks against it");
    // The next one must wait for a tenth of the interval, and all requests until then have one effect.
    let waiting = after(request(&request(&first)), 7);
    assert_eq!(waiting.last_snapshot_height(), Height(1));
    let second = after(waiting, 1);
    assert_eq!(second.last_snapshot_height(), Height(11));
    assert_eq!(after(second.clone(), 20).last_snapshot_height(), Height(11));
    let regular = after(second, 89);
    assert_eq!(regular.last_snapshot_height(), Height(100));
    // A node that starts from a snapshot finds the height in the tree.
    let restored = State::from_parts(
        regular.protocol_version(),
        regular.height(),
        regular.tree().clone(),
    )
    .unwrap();
    assert!(restored.is_at_snapshot_height());
}

#[test]
fn a_request_does_not_wait_long_where_regular_snapshots_are_rare() {
    let rare = Genesis {
        parameters: Parameters {
            snapshot_interval: 1_000_000,
            ..Parameters::default()
        },
        ..genesis()
    };
    let first = request(&State::genesis(&rare).unwrap());
    let waiting = after(request(&first), 98);
    assert_eq!(waiting.last_snapshot_height(), Height(1));
    assert_eq!(after(waiting, 1).last_snapshot_height(), Height(101));
}

fn report(from: u8, height: u64) -> VerifiedTransaction {
    let report = WaitingReport {
        height: Height(height),
        is_last: true,
        ..WaitingReport::default()
    };
    let operations = vec![Operation::ReportWaiting(report)];
    let signed = test_chain::signed(CHAIN, &key(from), 0, u64::MAX, operations);
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

#[test]
fn the_state_certifies_one_report_of_each_node() {
    let genesis = State::genesis(&genesis()).unwrap();
    let refused = |state: &State, report| match Execution::new(state).apply(&report) {
        Err(Inadmissible::Report(why)) => why,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(&genesis, report(1, 1)), ReportError::NoPicture);
    let state = request(&genesis);
    let no_account = ReportError::NoAccount(key(21).address());
    assert_eq!(refused(&state, report(21, 1)), no_account);
    let mut execution = Execution::new(&state);
    // Key 20 has an account, and is no validator.
    for node in [1, 2, 3, 4, 20] {
        execution.apply(&report(node, 1)).unwrap();
    }
    let state = execution.finish().state;
    assert!(state.pictures().unwrap().newest.has_all_reports());
    assert_eq!(refused(&state, report(1, 1)), ReportError::Complete);
    for validator in voters() {
        let account = state.account(&validator.address()).unwrap();
        assert_eq!(account.nonce, Nonce(0), "a report uses no nonce");
    }
}

#[test]
fn from_protocol_7_on_a_request_leaves_room_for_the_longest_reports() {
    // Four validators with 16 pages each take 16 blocks, after 3 in which the pages spread.
    for (protocol_version, late, early) in [(6, 82, 110), (7, 100, 119)] {
        let genesis = Genesis {
            protocol_version,
            ..genesis()
        };
        let state = after(State::genesis(&genesis).unwrap(), 80);
        assert!(request(&state).is_at_snapshot_height());
        let first_snapshot = |mut state: State| {
            while !state.is_at_snapshot_height() {
                state = after(state, 1);
            }
            state.height().0
        };
        assert_eq!(first_snapshot(request(&after(state.clone(), 1))), late);
        let waiting = request(&after(state, 20));
        assert_eq!(first_snapshot(waiting.clone()), early);
        let mut execution = Execution::new(&waiting);
        for node in 1..=4 {
            execution.apply(&report(node, 100)).unwrap();
        }
        assert_eq!(first_snapshot(execution.finish().state), 110);
    }
}

#[test]
fn only_a_marked_report_of_protocol_11_may_be_signed_by_its_hash() {
    let by_hash = |nonce, operation| {
        let mut signed = test_chain::signed(CHAIN, &key(1), nonce, 9, vec![operation]);
        let hash = signed.transaction.payload_hash();
        signed.signature = key(1).sign(ledger::hash::Domain::TransactionPayload, &hash.0);
        Untrusted::new(signed).verify(&CHAIN)
    };
    let report = || Operation::ReportWaiting(WaitingReport::default());
    by_hash(0, report()).unwrap_err();
    by_hash(1, Operation::TakeSnapshot).unwrap_err();
    let hashed = by_hash(1, report()).unwrap();
    let plain = test_chain::signed(CHAIN, &key(1), 1, 9, vec![report()]);
    let plain = Untrusted::new(plain).verify(&CHAIN).unwrap();
    for protocol_version in [10, 11] {
        let genesis = Genesis {
            protocol_version,
            ..genesis()
        };
        let state = State::genesis(&genesis).unwrap();
        assert_eq!(state.check_limits(&hashed).is_ok(), protocol_version == 11);
        state.check_limits(&plain).unwrap();
    }
}
