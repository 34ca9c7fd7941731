//! The rules for blocks with programs.

use super::chain::*;
use ledger::{
    block::Block,
    program::{receipt::BlockReceipts, vm::Compiled},
    protocol::LARGE_STATE_BYTES,
    state::{Execution, InvalidBlock, Outcome},
    test_chain,
    transaction::{Operation, SignedTransaction, VerifiedTransaction},
};

const ECHO: &str = "(local.set $i (call $arguments)) (call $take (i32.const 0)) (call $result (i32.const 0) (local.get $i))";

fn signed(all: &[VerifiedTransaction]) -> Vec<SignedTransaction> {
    all.iter().map(|one| one.signed().clone()).collect()
}

#[test]
fn earlier_protocols_have_no_programs() {
    let chain = Chain::new(8, 0);
    let deployment = chain.sign(&alice(), 0, vec![deploy("p", &method(""))]);
    let refused = Execution::new(&chain.state).apply(&deployment).unwrap_err();
    assert!(
        refused.to_string().contains("programs need protocol 9"),
        "{refused}"
    );
}

#[test]
fn the_pages_of_a_block_have_all_its_receipts() {
    let chain = Chain::with(&method(ECHO));
    let echo = |at| chain.sign(&bob(), at, vec![call("p", "run", 0, &[b'1'; 9_000])]);
    let mut all: Vec<_> = (0..20).map(echo).collect();
    let executed = chain.execute(&all);
    assert_eq!(executed.pages.len(), 3);
    all.extend(executed.pages.clone());
    let receipts = BlockReceipts::of(&signed(&all));
    let found: Vec<_> = (0..30).filter_map(|at| receipts.get(at).cloned()).collect();
    assert_eq!((found.len(), found), (20, executed.receipts));
    assert!(
        Execution::new(&chain.state)
            .apply(&executed.pages[0])
            .is_err()
    );
}

#[test]
fn a_block_takes_no_program_after_its_fuel_or_its_room_for_receipts() {
    for (body, arguments, fitting) in [("(loop $again (br $again))", 0, 2), (ECHO, 60_000, 9)] {
        let chain = Chain::with(&method(body));
        let run = |at| {
            chain.sign(
                &bob(),
                at,
                vec![call("p", "run", 0, &vec![b'1'; arguments])],
            )
        };
        let all: Vec<_> = (0..=fitting).map(run).collect();
        let (last, before) = all.split_last().unwrap();
        assert_eq!(chain.execute(before).receipts.len(), before.len());
        let refused = Execution::run_body(&chain.state, &all).err();
        assert_eq!(refused, Some(InvalidBlock::NoFuel(last.id())));
    }
}

#[test]
fn the_pieces_of_a_call_do_not_depend_on_the_cache_of_programs() {
    let mut chain = Chain::new(10, 0);
    let (space, writers) = ("large".to_owned(), vec![]);
    chain.send(&alice(), vec![Operation::CreateSpace { space, writers }]);
    for key in 0..LARGE_STATE_BYTES >> 16 {
        let put = Operation::Put {
            space: "large".into(),
            key: key.to_be_bytes().into(),
            value: vec![0; 1 << 16],
            expected: None,
        };
        chain.send(&alice(), vec![put]);
    }
    // Code of this size is a piece of its own.
    let data = "4711".repeat(10_000);
    let code = module(&format!(r#"(func (export "run")) (data "{data}")"#));
    chain.send(&alice(), vec![deploy("p", &code)]);
    let [cold, warm] = [true, false].map(|is_cold| {
        if is_cold {
            Compiled::forget_all();
        }
        let mut execution = Execution::new(&chain.state);
        let first = chain.sign(&bob(), 0, vec![call("p", "run", 0, b"")]);
        assert_eq!(execution.apply(&first), Ok(Outcome::APPLIED));
        execution.pieces_read()
    });
    assert_eq!(cold, warm);
    assert_ne!(cold, 0);
}

#[test]
fn a_block_with_other_receipts_is_invalid() {
    let chain = Chain::with(&method(ECHO));
    let [one, other] =
        [b"1", b"2"].map(|text| chain.sign(&bob(), 0, vec![call("p", "run", 0, text)]));
    let [executed, forged] = [&one, &other].map(|only| chain.execute(std::slice::from_ref(only)));
    let committed =
        test_chain::committed_block(chain.id, None, &executed, Vec::new(), &chain.validators);
    let run = |pages: &[VerifiedTransaction]| {
        let block = Block {
            header: committed.block.header.clone(),
            transactions: [std::slice::from_ref(&one), pages].concat(),
            parent_certificate: None,
        };
        Execution::run(&chain.state, &block).err()
    };
    assert_eq!(run(&executed.pages), None);
    for pages in [
        Vec::new(),
        forged.pages.clone(),
        [executed.pages, forged.pages].concat(),
    ] {
        assert_eq!(run(&pages), Some(InvalidBlock::Receipts));
    }
}
