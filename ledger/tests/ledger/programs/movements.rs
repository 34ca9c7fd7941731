//! The movements of transactions, and the message about a balance that is too low.

use super::{
    chain::*,
    fees::{approve, fees},
};
use ledger::{
    codec,
    hash::Address,
    keys::SecretKey,
    movement::MovementKind::{self, *},
    program::address_of,
    transaction::Operation,
    units::Amount,
};

const COLLECTOR: Address = Address([7; 32]);
const NEW: Address = Address([9; 32]);

type Moved = (MovementKind, Option<Address>, Option<Address>, u64);

fn send(chain: &mut Chain, key: &SecretKey, operations: Vec<Operation>) -> Vec<Moved> {
    let transaction = chain.sign(key, 0, operations);
    let previewed = chain.state.preview(&transaction, TIME).unwrap().movements;
    let executed = chain.execute(std::slice::from_ref(&transaction));
    let all = executed
        .movements
        .of(0, transaction.signed(), executed.outcomes[0].1.code);
    assert_eq!(all, previewed);
    chain.state = executed.state;
    all.iter()
        .map(|one| (one.kind, one.from, one.to, one.amount.0))
        .collect()
}

fn transfer(to: Address, amount: u64) -> Operation {
    let amount = Amount(amount);
    Operation::Transfer { to, amount }
}

fn put(bytes: usize) -> Operation {
    Operation::Put {
        space: "s".into(),
        key: b"k".into(),
        value: vec![1; bytes],
        expected: None,
    }
}

#[test]
fn each_kind_has_its_accounts_and_its_amount() {
    let mut chain = Chain::new(9, 10);
    let [a, b, p] = [alice().address(), bob().address(), address_of("p")].map(Some);
    let space = Operation::CreateSpace {
        space: "s".into(),
        writers: vec![bob().address()],
    };
    let created = send(
        &mut chain,
        &alice(),
        vec![transfer(NEW, 5), space, put(2000)],
    );
    let deposit = |payer, amount| (Deposit, payer, None, amount);
    assert_eq!(
        created,
        [
            (Transfer, a, Some(NEW), 5),
            deposit(a, 10),
            deposit(a, 10),
            deposit(a, 20)
        ]
    );
    assert_eq!(
        send(&mut chain, &bob(), vec![put(1)]),
        [deposit(b, 10), (Refund, None, a, 20)]
    );

    let pays_caller =
        method("(call $caller (i32.const 64)) (call $pay (i32.const 64) (i64.const 3))");
    send(&mut chain, &alice(), vec![deploy("p", &pays_caller)]);
    let called = send(&mut chain, &bob(), vec![call("p", "run", 8, b"")]);
    assert_eq!(called, [(Transfer, b, p, 8), (Payout, p, b, 3)]);

    approve(&mut chain, fees(1024, 0));
    let failed = send(
        &mut chain,
        &bob(),
        vec![transfer(NEW, 1), transfer(NEW, u64::MAX)],
    );
    assert_eq!(failed, [(Fee, b, Some(COLLECTOR), 240)]);
}

#[test]
fn plain_transfers_take_no_room_even_with_fees() {
    let mut chain = Chain::new(9, 10);
    approve(&mut chain, fees(1024, 0));
    let plain =
        (0..20).map(|later| chain.sign(&alice(), later, vec![transfer(bob().address(), later)]));
    let size = |transactions: &[_]| codec::encode(&chain.execute(transactions).movements).len();
    assert_eq!(size(&Vec::from_iter(plain)), size(&[]));
}

#[test]
fn a_shortfall_names_each_part() {
    let mut chain = Chain::new(9, 10);
    let message = |chain: &Chain, operations| {
        let preview = chain
            .state
            .preview(&chain.sign(&alice(), 0, operations), TIME);
        preview.unwrap().shortfall.unwrap().to_string()
    };
    let too_much = vec![transfer(bob().address(), BALANCE + 1)];
    assert_eq!(
        message(&chain, too_much),
        "balance is 1000000000, needs 1000000001"
    );
    approve(&mut chain, fees(1024, 0));
    assert_eq!(
        message(
            &chain,
            vec![transfer(bob().address(), 7), transfer(NEW, BALANCE - 250)]
        ),
        "balance is 1000000000, needs 1000000007: 999999750 to transfer, 10 as the deposit for a new entry, \
         240 for the fee, 7 for the operations before"
    );
}
