//! Every step of a cursor refuses a broken link, and stays where it was.

use ledger::{
    block::{CommittedBlock, Header, rules::HeaderError},
    codec,
    cursor::{Cursor, CursorError, PreparedBlock},
    genesis::Genesis,
    hash::{BlockHash, ChainId, StateRoot},
    state::{Execution, State},
    test_chain::{certify, committed_block, genesis, keys, validator_set},
    units::{Height, Round, TimestampMs},
};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
enum Step {
    Follow,
    Execute,
    Audit,
    AuditWithoutState,
}

const STEPS: [Step; 4] = [
    Step::Follow,
    Step::Execute,
    Step::Audit,
    Step::AuditWithoutState,
];

fn empty_block(
    genesis: &Genesis,
    state: &State,
    before: Option<&CommittedBlock>,
) -> (CommittedBlock, State) {
    let executed = Execution::run_body(state, &[]).unwrap();
    let block = committed_block(genesis.chain_id(), before, &executed, vec![], &keys(1, 4));
    (block, executed.state)
}

fn take(
    step: Step,
    cursor: &mut Cursor,
    state: &State,
    committed: &CommittedBlock,
) -> Result<(), CursorError> {
    let (set, chain) = (validator_set(&keys(1, 4)), committed.block.header.chain);
    let known = BTreeMap::from([(set.hash(), set)]);
    let prepared = PreparedBlock::new(
        CommittedBlock::decode(&codec::encode(committed)).unwrap(),
        &chain,
    );
    let block = committed.block.clone().verify_transactions(&chain).unwrap();
    let before = cursor.height();
    let result = match step {
        Step::Follow => cursor.follow(committed, &known),
        Step::Execute => cursor
            .execute(state, &block, &committed.certificate)
            .map(drop),
        Step::Audit => cursor.audit(Some(state), prepared, &known).map(drop),
        Step::AuditWithoutState => cursor.audit(None, prepared, &known).map(drop),
    };
    assert_eq!(cursor.height(), before.after(result.is_ok().into()));
    result
}

/// Takes the step from block 1 to a changed block 2.
fn second_block(step: Step, change: impl Fn(&mut CommittedBlock)) -> Result<(), CursorError> {
    let genesis = genesis("cursor", &keys(1, 4), vec![]);
    let (first, state) = empty_block(&genesis, &State::genesis(&genesis).unwrap(), None);
    let (mut second, _) = empty_block(&genesis, &state, Some(&first));
    change(&mut second);
    take(
        step,
        &mut Cursor::after(&first.block.header),
        &state,
        &second,
    )
}

/// A change of the header that all validators sign.
fn signed(change: impl Fn(&mut Header)) -> impl Fn(&mut CommittedBlock) {
    move |committed| {
        change(&mut committed.block.header);
        committed.certificate = certify(&committed.block.header, &keys(1, 4));
    }
}

#[test]
fn every_step_checks_the_whole_link() {
    for step in STEPS {
        second_block(step, |_| ()).unwrap();
        let refusal = |change: fn(&mut Header)| match second_block(step, signed(change)) {
            Err(CursorError::Header(error)) => error,
            other => panic!("{step:?}: {other:?}"),
        };
        let found = [
            refusal(|header| header.chain = ChainId([1; 32])),
            refusal(|header| header.height = Height(3)),
            refusal(|header| header.parent = BlockHash([1; 32])),
            refusal(|header| header.time = TimestampMs(1)),
            refusal(|header| header.time = TimestampMs(u64::MAX)),
            refusal(|header| header.validators = validator_set(&keys(9, 1)).hash()),
        ];
        let is_expected = matches!(
            found,
            [
                HeaderError::Chain(_),
                HeaderError::Height { .. },
                HeaderError::Parent { .. },
                HeaderError::Time { .. },
                HeaderError::TimeTooFar(_),
                HeaderError::Validators { .. },
            ]
        );
        assert!(is_expected, "{step:?}: {found:?}");
        let no_quorum = second_block(step, |block| block.certificate.signatures.truncate(2));
        assert!(
            matches!(no_quorum, Err(CursorError::Certificate(_))),
            "{step:?}"
        );
    }
}

#[test]
fn only_a_certified_block_shows_that_the_binary_is_too_old() {
    for step in STEPS {
        let certified = second_block(step, signed(|header| header.protocol_version = 99));
        assert!(
            matches!(certified, Err(CursorError::Protocol(_))),
            "{step:?}"
        );
        let forged = second_block(step, |block| block.block.header.protocol_version = 99);
        assert!(
            matches!(forged, Err(CursorError::Certificate(_))),
            "{step:?}"
        );
    }
}

#[test]
fn each_step_adds_its_own_checks() {
    let refused_by = |change: &dyn Fn(&mut CommittedBlock)| {
        STEPS.map(|step| second_block(step, change).is_err())
    };
    let other_root = signed(|header| header.state_root = StateRoot([3; 32]));
    assert_eq!(refused_by(&other_root), [false, true, true, false]);
    let other_turn = signed(|header| header.round = Round(1));
    assert_eq!(refused_by(&other_turn), [false, false, true, true]);
    let other_certificate = |block: &mut CommittedBlock| {
        block.block.parent_certificate = Some(block.certificate.clone())
    };
    assert_eq!(refused_by(&other_certificate), [true, false, true, true]);
    let old_export = |block: &mut CommittedBlock| block.block.parent_certificate = None;
    assert_eq!(refused_by(&old_export), [false, false, true, true]);
}

#[test]
fn block_one_may_precede_its_genesis_only_under_protocol_5() {
    for (protocol_version, is_valid) in [(5, true), (6, false)] {
        let genesis = Genesis {
            protocol_version,
            time: TimestampMs(5_000),
            ..genesis("cursor", &keys(1, 4), vec![])
        };
        let state = State::genesis(&genesis).unwrap();
        let (first, _) = empty_block(&genesis, &state, None);
        for step in [Step::Execute, Step::Audit] {
            let mut cursor = Cursor::at_genesis(genesis.chain_id(), genesis.time);
            assert_eq!(take(step, &mut cursor, &state, &first).is_ok(), is_valid);
        }
    }
}
