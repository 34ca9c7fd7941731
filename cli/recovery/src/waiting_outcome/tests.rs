//! What becomes of waiting transactions, and in which order they are listed.

use super::*;
use ledger::{
    fees::Fees,
    genesis::GenesisAccount,
    hash::ChainId,
    keys::SecretKey,
    state::{Execution, State},
    test_chain::{alice, genesis, keys},
    transaction::{Operation, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce, TimestampMs},
    untrusted::Untrusted,
};

fn pay(chain: ChainId, from: &SecretKey, to: &SecretKey, amount: u64) -> VerifiedTransaction {
    sign(chain, (from, 0), transfer(to, amount))
}

fn transfer(to: &SecretKey, amount: u64) -> Operation {
    let (to, amount) = (to.address(), Amount(amount));
    Operation::Transfer { to, amount }
}

fn sign(
    chain: ChainId,
    (from, nonce): (&SecretKey, u64),
    operation: Operation,
) -> VerifiedTransaction {
    let transaction = Transaction {
        chain,
        sender: from.public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(100),
        operations: vec![operation],
    };
    let signed = Untrusted::new(transaction.sign(from));
    signed.verify(&chain).unwrap()
}

/// The first key is the only validator.
fn funded(keys: &[SecretKey], balances: &[u64]) -> (State, ChainId) {
    let account = |(index, (key, balance)): (usize, (&SecretKey, &u64))| GenesisAccount {
        name: format!("account{index}"),
        ..alice(key, *balance)
    };
    let accounts = keys.iter().zip(balances).enumerate().map(account);
    let genesis = genesis("made-up", &keys[..1], accounts.collect());
    (State::genesis(&genesis).unwrap(), genesis.chain_id())
}

/// The outcomes in the order of `waiting`. The orders have indices into it.
fn fates(state: &State, waiting: &[VerifiedTransaction], orders: &[&[usize]]) -> Vec<&'static str> {
    let ids = |order: &&[usize]| order.iter().map(|at| waiting[*at].id()).collect();
    let orders = orders.iter().map(ids).collect();
    let (_, outcomes) = apply_in_order((state, TimestampMs(0)), waiting, &orders);
    assert_eq!(outcomes.len(), waiting.len());
    let fate = |t: &VerifiedTransaction| outcomes.iter().find(|w| w.id == t.id()).unwrap().outcome;
    waiting.iter().map(fate).collect()
}

#[test]
fn a_fee_can_wait_for_a_payment_also_within_a_known_order() {
    let keys = keys(1, 2);
    let [a, b] = &keys[..] else { unreachable!() };
    let (state, chain) = funded(&keys, &[1000, 10_000]);
    let fees = Fees {
        per_kib: Amount(100),
        per_million_fuel: Amount(0),
        collector: b.address(),
    };
    let approval = sign(chain, (a, 0), fees.operation());
    let state = Execution::run_body(&state, &[approval]).unwrap().state;
    let waiting = [
        sign(chain, (a, 1), transfer(b, 970)),
        sign(chain, (a, 2), transfer(b, 300)),
        sign(chain, (a, 3), transfer(b, 1)),
        pay(chain, b, a, 5000),
    ];
    assert_eq!(fates(&state, &waiting, &[]), ["applied"; 4]);
    assert_eq!(fates(&state, &waiting, &[&[0, 1, 2, 3]]), ["applied"; 4]);
    let alone = fates(&state, &waiting[..3], &[&[0, 1, 2]]);
    assert_eq!(alone, ["applied", "inadmissible", "inadmissible"]);
}

#[test]
fn a_known_order_holds_even_if_another_one_had_fewer_failures() {
    let keys = keys(1, 2);
    let [a, b] = &keys[..] else { unreachable!() };
    let (state, chain) = funded(&keys, &[1, 1000]);
    let waiting = [pay(chain, a, b, 50), pay(chain, b, a, 100)];
    assert_eq!(fates(&state, &waiting, &[&[0, 1]]), ["failed", "applied"]);
    assert_eq!(fates(&state, &waiting, &[&[0], &[1]]), ["applied"; 2]);
}

#[test]
fn a_payment_behind_a_hopeless_transaction_is_waited_for() {
    let keys = keys(1, 2);
    let [a, b] = &keys[..] else { unreachable!() };
    let (state, chain) = funded(&keys, &[1, 1000]);
    let waiting = [
        sign(chain, (a, 0), transfer(b, 50)),
        sign(chain, (a, 1), transfer(b, 1)),
        sign(chain, (b, 0), transfer(a, 9999)),
        sign(chain, (b, 1), transfer(a, 200)),
    ];
    let expected = ["applied", "applied", "failed", "applied"];
    assert_eq!(fates(&state, &waiting, &[]), expected);
    assert_eq!(fates(&state, &waiting, &[&[0, 1], &[2, 3]]), expected);
}

#[test]
fn a_payment_is_passed_on_by_any_number_of_accounts() {
    let keys = keys(1, 20);
    let mut balances = [1; 20];
    balances[19] = 100;
    let (state, chain) = funded(&keys, &balances);
    let pass_on = |pair: &[SecretKey]| pay(chain, &pair[1], &pair[0], 100);
    let waiting: Vec<_> = keys.windows(2).map(pass_on).collect();
    assert_eq!(fates(&state, &waiting, &[]), ["applied"; 19]);
}

#[test]
fn nonces_go_before_orders_that_contradict_them_or_each_other() {
    let keys = keys(1, 2);
    let [a, b] = &keys[..] else { unreachable!() };
    let (state, chain) = funded(&keys, &[100, 100]);
    let waiting = [0, 1, 2, 4].map(|nonce| sign(chain, (a, nonce), transfer(b, 1)));
    let found = fates(&state, &waiting, &[&[3, 2, 1, 0], &[1, 2]]);
    assert_eq!(found, ["applied", "applied", "applied", "inadmissible"]);
}

/// `keys` are sorted by address, so in one direction the account that is paid comes first.
#[test]
fn an_account_can_spend_what_a_waiting_transaction_pays_it() {
    let keys = keys(1, 2);
    for (rich, poor) in [(&keys[0], &keys[1]), (&keys[1], &keys[0])] {
        let accounts = vec![alice(rich, 1000), alice(poor, 1)];
        let genesis = genesis("made-up", &keys, accounts);
        let (state, chain) = (State::genesis(&genesis).unwrap(), genesis.chain_id());
        let waiting = [pay(chain, rich, poor, 100), pay(chain, poor, rich, 50)];
        assert_eq!(fates(&state, &waiting, &[]), ["applied"; 2]);
        let (after, _) = apply_in_order((&state, TimestampMs(0)), &waiting, &KnownOrders::new());
        let balance = after.state.account(&poor.address()).unwrap().balance;
        assert_eq!(balance, Amount(51));
        // Nobody pays for this one.
        let waiting = [pay(chain, poor, rich, 50)];
        assert_eq!(fates(&state, &waiting, &[]), ["failed"]);
    }
}

#[test]
fn transactions_that_are_not_applied_are_listed_first() {
    let outcome =
        |outcome: &'static str| WaitingOutcome::left_out(TxId::default(), outcome, outcome.into());
    let mut outcomes = vec![outcome("applied"); LINES_MAX];
    outcomes.push(outcome("failed"));
    assert!(outcomes_text(&outcomes).starts_with("failed"));
}

/// The first account needs the payment of the second one, and the third one that of the first.
#[test]
fn payments_are_passed_on() {
    let keys = keys(1, 3);
    let [a, b, c] = &keys[..] else { unreachable!() };
    let (state, chain) = funded(&keys, &[1, 1000, 1]);
    let waiting = [
        pay(chain, a, c, 50),
        pay(chain, b, a, 100),
        pay(chain, c, b, 40),
    ];
    assert_eq!(fates(&state, &waiting, &[]), ["applied"; 3]);
}
