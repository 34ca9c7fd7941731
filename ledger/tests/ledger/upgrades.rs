//! Tests of the switch from protocol 5 to 6: who may cause it, and what it changes.

use crate::samples::{CHAIN, address, genesis, key, next_block, voters};
use ledger::{
    block::{
        Block,
        rules::{HeaderContext, HeaderError},
    },
    genesis::{Genesis, Parameters},
    protocol::{NEWEST, UnsupportedProtocol},
    state::{Code, Execution, InvalidBlock, Outcome, State},
    test_chain::{self, committed_block},
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
    upgrade::{ApprovalPool, UpgradeError, approve},
};

const ALICE: u8 = 20;
const BOB: u8 = 2;

fn approval(validator: u8, version: u32, last_valid: u64) -> VerifiedTransaction {
    let signed = approve(CHAIN, version, Height(last_valid), &key(validator));
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

fn quorum() -> Vec<VerifiedTransaction> {
    (1..=3).map(|n| approval(n, 6, 100)).collect()
}

fn upgraded(state: &State) -> State {
    Execution::run_body(state, &quorum()).unwrap().state
}

fn block_with(state: &State, transactions: &[VerifiedTransaction]) -> Block {
    let executed = Execution::run_body(state, transactions).unwrap();
    let signed = transactions.iter().map(|t| t.signed().clone()).collect();
    let committed = committed_block(CHAIN, None, &executed, signed, &voters());
    committed.block.verify_transactions(&CHAIN).unwrap()
}

/// Height 2 of protocol 5. An entry costs 10, alice has 999,965 and bob 25, and both may write.
fn start() -> State {
    let parameters = Parameters {
        entry_deposit: Amount(10),
        ..Parameters::default()
    };
    let state = State::genesis(&Genesis {
        parameters,
        ..genesis()
    })
    .unwrap();
    let (to, amount) = (address(BOB), Amount(25));
    let (space, writers) = ("notes".into(), vec![to]);
    let (state, _) = next_block(&state, &[(ALICE, Operation::Transfer { to, amount })]);
    next_block(
        &state,
        &[(ALICE, Operation::CreateSpace { space, writers })],
    )
    .0
}

/// Writes a value of this size, or deletes the record.
fn write(state: &mut State, writer: u8, bytes: Option<usize>) -> Outcome {
    let (space, key, expected) = ("notes".into(), b"k".to_vec(), None);
    let operation = match bytes.map(|bytes| vec![7; bytes]) {
        Some(value) => Operation::Put {
            space,
            key,
            value,
            expected,
        },
        None => Operation::Delete {
            space,
            key,
            expected,
        },
    };
    let (after, outcomes) = next_block(state, &[(writer, operation)]);
    assert_eq!(after.supply(), 1_000_000);
    *state = after;
    outcomes[0]
}

/// What alice and bob have deposited since the start.
fn paid(state: &State) -> [u64; 2] {
    [(ALICE, 999_965), (BOB, 25)]
        .map(|(n, had)| had - state.account(&address(n)).unwrap().balance.0)
}

#[test]
fn a_deposit_is_due_for_each_started_kibibyte_and_an_overwrite_settles_it() {
    let (mut old, mut new) = (start(), upgraded(&start()));
    for (bytes, deposit) in [
        (0, 10),
        (1024, 10),
        (1025, 20),
        (65_536, 640),
        (2049, 30),
        (1, 10),
        (3000, 30),
    ] {
        write(&mut old, ALICE, Some(bytes));
        write(&mut new, ALICE, Some(bytes));
        assert_eq!((paid(&old), paid(&new)), ([10, 0], [deposit, 0]), "{bytes}");
    }
    // The rules of a version never change.
    assert_eq!(
        [old.root().to_string(), new.root().to_string()],
        [
            "3163c37ab31ebb4fccbd7aaeaffc299d95eec03fcfa1a8a6add4ec95886c76ec",
            "06a817c1b873872732bc7aea7b14976c0679da9841271ae07d798f47d71f72e7"
        ]
    );
}

#[test]
fn a_record_from_before_the_switch_refunds_what_was_paid() {
    let mut before = start();
    write(&mut before, ALICE, Some(65_536));
    for (writer, bytes, expected) in [
        (ALICE, None, [0, 0]),
        (BOB, Some(2000), [0, 20]),
        (ALICE, Some(65_536), [640, 0]),
    ] {
        let mut state = upgraded(&before);
        assert_eq!(write(&mut state, writer, bytes), Outcome::APPLIED);
        assert_eq!(paid(&state), expected);
    }
}

#[test]
fn a_writer_needs_only_the_difference_and_loses_nothing_without_it() {
    let mut state = upgraded(&start());
    write(&mut state, BOB, Some(1));
    assert_eq!(write(&mut state, BOB, Some(2048)), Outcome::APPLIED);
    let Outcome { code, found } = write(&mut state, BOB, Some(2049));
    assert_eq!((code, found), (Code::InsufficientForDeposit, 10));
    assert_eq!(paid(&state), [0, 20]);
    assert_eq!(state.record("notes", b"k").unwrap().value.len(), 2048);
}

#[test]
fn only_a_quorum_of_valid_approvals_switches_and_changes_no_entry() {
    let state = start();
    let with_third = |third| {
        let approvals = [approval(1, 6, 3), approval(2, 6, 3), third];
        Execution::with_approvals(&state, &approvals).map(|e| e.finish().state)
    };
    let after = with_third(approval(3, 6, 3)).unwrap();
    assert_eq!((after.protocol_version(), after.root()), (6, state.root()));
    let (last_valid, height) = (Height(2), Height(3));
    for (third, error) in [
        (approval(2, 6, 4), UpgradeError::NoQuorum),
        (
            approval(ALICE, 6, 3),
            UpgradeError::NotAValidator(address(ALICE)),
        ),
        (
            approval(3, 6, 2),
            UpgradeError::Expired { last_valid, height },
        ),
        (
            approval(3, 5, 3),
            UpgradeError::NotNewer {
                found: 5,
                in_force: 5,
            },
        ),
        (
            approval(3, NEWEST + 1, 3),
            UnsupportedProtocol(NEWEST + 1).into(),
        ),
    ] {
        assert_eq!(with_third(third).unwrap_err(), error);
    }
    assert_eq!(
        Execution::run_body(&state, &quorum()[..2]).unwrap_err(),
        UpgradeError::NoQuorum.into()
    );
    assert!(
        Execution::run_body(&after, &quorum()).is_err(),
        "approvals count once"
    );
    assert!(
        Execution::new(&state).apply(&quorum()[0]).is_err(),
        "only at the start of a block"
    );
}

#[test]
fn a_header_must_name_the_version_in_force() {
    let (old, new) = (start(), upgraded(&start()));
    for (state, transactions, claimed, found) in [
        (&old, vec![], 6, 5),
        (&old, quorum(), 5, 6),
        (&new, vec![], 5, 6),
    ] {
        let mut block = block_with(state, &transactions);
        assert_eq!(
            Execution::run(state, &block)
                .unwrap()
                .state
                .protocol_version(),
            found
        );
        block.header.protocol_version = claimed;
        assert_eq!(
            Execution::run(state, &block).unwrap_err(),
            InvalidBlock::Protocol { claimed, found }
        );
    }
}

#[test]
fn approvals_fit_into_the_smallest_block() {
    let mut genesis = test_chain::genesis("small", &test_chain::keys(1, 13), vec![]);
    genesis.protocol_version = 5;
    genesis.parameters.transaction_bytes_max = 1024;
    genesis.parameters.block_bytes_max = 1024;
    let approvals: Vec<_> = (1..=13).map(|n| approval(n, 6, 1)).collect();
    let executed = Execution::run_body(&State::genesis(&genesis).unwrap(), &approvals);
    assert_eq!(executed.unwrap().state.protocol_version(), 6);
}

#[test]
fn the_pool_keeps_the_longest_approval_of_each_validator_and_skips_those_that_lapsed() {
    let (state, mut pool) = (start(), ApprovalPool::default());
    let block = state.upgrade_context();
    for (validator, last_valid) in [(1, 9), (2, 9), (3, 2), (ALICE, 9)] {
        assert!(pool.insert(approval(validator, 6, last_valid)));
    }
    assert_eq!(pool.quorum(&block, 6), None);
    assert!(pool.insert(approval(3, 6, 9)) && !pool.insert(approval(3, 6, 8)));
    assert_eq!(pool.quorum(&block, 6).unwrap().len(), 3);
    assert_eq!(pool.quorum(&block, 5), None);
    pool.retain_valid(&upgraded(&state).upgrade_context());
    assert_eq!(pool.iter().count(), 0);
}

#[test]
fn from_protocol_6_on_the_first_block_is_later_than_the_genesis() {
    let state = State::genesis(&genesis()).unwrap();
    let check = |version, time| {
        let mut header = block_with(&state, &[]).header;
        (header.protocol_version, header.time) = (version, TimestampMs(time));
        let voters = state.next_validators();
        let context = HeaderContext {
            chain: &CHAIN,
            genesis_time: TimestampMs(50),
            parent: None,
            voters,
            parent_voters: voters,
        };
        context.check(&header, None)
    };
    assert_eq!((check(5, 50), check(6, 51)), (Ok(()), Ok(())));
    assert!(matches!(
        check(6, 50),
        Err(HeaderError::BeforeGenesis { .. })
    ));
}
