//! In which order held transactions are released and proposed, and when they are announced.

use crate::mempool::{Limits, Mempool, Source};
use ledger::{
    genesis::GenesisAccount,
    hash::ChainId,
    outcome::Outcome,
    state::{Execution, State},
    test_chain::{self, key},
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, Height, TimestampMs, Version},
    untrusted::Untrusted,
};

const CHAIN: ChainId = ChainId([3; 32]);
const BULK: u8 = 1;
const OTHER: u8 = 2;
/// It has one coin, until the bulk sender pays it.
const POOR: u8 = 3;
const PEER: Source = Source::Peer {
    epoch: Height(0),
    from_validator: true,
};

fn state() -> State {
    let account = |(number, balance): (u8, u64)| GenesisAccount {
        name: format!("account{number}"),
        address: key(number).address(),
        balance: Amount(balance),
    };
    let accounts = [(BULK, 100_000), (OTHER, 100_000), (POOR, 1)].map(account);
    State::genesis(&test_chain::genesis("pool", &[key(9)], accounts.into())).unwrap()
}

fn transfer(from: u8, nonce: u64, to: u8, amount: u64) -> VerifiedTransaction {
    let (to, amount) = (key(to).address(), Amount(amount));
    signed(from, nonce, Operation::Transfer { to, amount })
}

fn signed(from: u8, nonce: u64, operation: Operation) -> VerifiedTransaction {
    let signed = test_chain::signed(CHAIN, &key(from), nonce, 100, vec![operation]);
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

fn put(space: &str, key: u8, expected: Option<u64>) -> Operation {
    Operation::Put {
        space: space.into(),
        key: vec![key],
        value: vec![0],
        expected: expected.map(Version),
    }
}

/// A space in which the bulk sender and the other account may write.
fn create_space(space: &str) -> Operation {
    Operation::CreateSpace {
        space: space.into(),
        writers: vec![key(BULK).address(), key(OTHER).address()],
    }
}

/// A backlog of 600 payments, of which the 500th funds the poor account. Then `later` arrive.
fn pool_with_backlog(source: Source, later: &[VerifiedTransaction]) -> Mempool {
    let mut pool = pool();
    let state = state();
    let to = |nonce| if nonce == 499 { POOR } else { 8 };
    let backlog = (0..600).map(|nonce| transfer(BULK, nonce, to(nonce), 50));
    for transaction in backlog.chain(later.iter().cloned()) {
        pool.add(transaction, source, &state).unwrap();
    }
    pool
}

fn pool() -> Mempool {
    Mempool::new(Limits::default(), Height::GENESIS).holding_until_released()
}

fn release(pool: &mut Mempool, bytes: u64) -> Vec<VerifiedTransaction> {
    let state = state();
    let released = pool.release(bytes, &state, TimestampMs(0));
    pool.take_changes();
    pool.check_invariants(&state).unwrap();
    released.into_iter().map(|(_, one)| one).collect()
}

fn release_slowly(pool: &mut Mempool) -> Vec<VerifiedTransaction> {
    let steps = std::iter::repeat_with(|| release(pool, 4_000));
    steps
        .take_while(|step| !step.is_empty())
        .flatten()
        .collect()
}

fn all_succeed(transactions: &[VerifiedTransaction]) -> bool {
    let executed = Execution::run_body(&state(), transactions).unwrap();
    executed
        .outcomes
        .iter()
        .all(|(_, o)| *o == Outcome::APPLIED)
}

#[test]
fn a_payment_is_sent_before_the_backlog_of_another_account() {
    let later = [transfer(POOR, 0, 8, 40), transfer(OTHER, 0, 8, 1)];
    let released = release_slowly(&mut pool_with_backlog(Source::Client, &later));
    let position = |one| released.iter().position(|other| other == one).unwrap();
    assert_eq!(released.len(), 602);
    assert!(position(&later[1]) < 4, "{}", position(&later[1]));
    assert!(all_succeed(&released), "at {}", position(&later[0]));
}

#[test]
fn a_failure_that_no_older_transaction_can_prevent_does_not_delay_the_next_payment() {
    let failures = [
        transfer(OTHER, 0, BULK, 200_000),
        signed(OTHER, 0, put("missing", 1, None)),
    ];
    for failure in failures {
        let later = [failure, transfer(OTHER, 1, BULK, 1)];
        let released = release(&mut pool_with_backlog(Source::Client, &later), 8_000);
        assert!(later.iter().all(|one| released.contains(one)), "{later:?}");
    }
}

#[test]
fn a_payment_after_an_overdraft_waits_only_for_the_one_that_funds_it() {
    let mut pool = pool();
    let state = state();
    let overdraft = transfer(POOR, 0, BULK, 500);
    let (funding, payment) = (transfer(BULK, 300, POOR, 50), transfer(POOR, 1, BULK, 40));
    let bulk = |nonces: std::ops::Range<u64>| nonces.map(|nonce| transfer(BULK, nonce, 8, 1));
    let all = (bulk(0..300).chain([overdraft.clone(), funding.clone()]))
        .chain(bulk(301..1200))
        .chain([payment.clone()]);
    for transaction in all {
        pool.add(transaction, Source::Client, &state).unwrap();
    }
    let released = release_slowly(&mut pool);
    let [overdraft, funding, payment] = [overdraft, funding, payment]
        .map(|one| released.iter().position(|other| *other == one).unwrap());
    assert!(overdraft < 4, "{overdraft}");
    assert!((funding..funding + 50).contains(&payment), "{payment}");
}

#[test]
fn a_transaction_waits_for_the_space_record_refund_or_account_that_it_needs() {
    let before = [
        signed(OTHER, 0, create_space("s")),
        signed(OTHER, 1, put("s", 1, None)),
    ];
    let state = Execution::run_body(&state(), &before).unwrap().state;
    let pay = |to: u8, amount| Operation::Transfer {
        to: key(to).address(),
        amount,
    };
    let balance = state.account(&key(OTHER).address()).unwrap().balance;
    for (needed, needing) in [
        (create_space("new"), put("new", 1, None)),
        (put("s", 2, None), put("s", 2, Some(2))),
        (put("s", 1, None), pay(BULK, Amount(balance.0 + 1))),
        (pay(7, Amount(1)), pay(7, balance)),
    ] {
        let mut pool = pool();
        let backlog = (0..600).map(|nonce| transfer(BULK, nonce, 8, 1));
        for transaction in backlog.chain([signed(BULK, 600, needed), signed(OTHER, 2, needing)]) {
            pool.add(transaction, Source::Client, &state).unwrap();
        }
        let steps = (0..100).flat_map(|_| pool.release(4_000, &state, TimestampMs(0)));
        let released = Vec::from_iter(steps.map(|(_, one)| one));
        assert_eq!(released[601].sender(), key(OTHER).address());
        let outcomes = Execution::run_body(&state, &released).unwrap().outcomes;
        assert_eq!(outcomes[601].1, Outcome::APPLIED, "{:?}", released[601]);
    }
}

#[test]
fn two_bulk_senders_share_the_link() {
    let later: Vec<_> = (0..600).map(|n| transfer(OTHER, n, 8, 1)).collect();
    let released = release(&mut pool_with_backlog(Source::Client, &later), 60_000);
    let of_later = released.iter().filter(|one| later.contains(one)).count();
    assert!(of_later.abs_diff(released.len() / 2) <= 1, "{of_later}");
}

#[test]
fn without_a_backlog_the_order_of_acceptance_is_kept() {
    let later = [transfer(OTHER, 0, 8, 1)];
    let released = release(&mut pool_with_backlog(Source::Client, &later), u64::MAX);
    assert_eq!(released.last(), later.last());
    let pool = pool_with_backlog(PEER, &later);
    let block = pool.fill(&mut Execution::new(&state()), 1000);
    assert_eq!(block.last(), later.last());
}

#[test]
fn transactions_from_before_a_restart_keep_their_order() {
    let later = [transfer(OTHER, 0, 8, 1)];
    let restored = Source::Restored { epoch: Height(0) };
    let released = release_slowly(&mut pool_with_backlog(restored, &later));
    assert_eq!(released.last(), later.last());
}

#[test]
fn a_payment_is_proposed_before_the_backlog_of_another_account() {
    let later = [transfer(POOR, 0, 8, 40), transfer(OTHER, 0, 8, 1)];
    let mut pool = pool_with_backlog(PEER, &later);
    let state = state();
    for _ in 0..2 {
        pool.remove_committed([], &state);
    }
    let small = pool.fill(&mut Execution::new(&state), 100);
    assert_eq!(small.len(), 100);
    assert!(small.contains(&later[1]) && all_succeed(&small));
    let large = pool.fill(&mut Execution::new(&state), 1000);
    assert_eq!(large.len(), 602);
    assert!(all_succeed(&large));
}

#[test]
fn a_payment_does_not_fail_because_the_one_that_funds_it_did_not_fit() {
    let mut pool = pool();
    let state = state();
    let put = Operation::Put {
        space: "s".into(),
        key: vec![1],
        value: vec![0; 60_000],
        expected: None,
    };
    for nonce in 0..40 {
        let signed = test_chain::signed(CHAIN, &key(BULK), nonce, 100, vec![put.clone()]);
        let large = Untrusted::new(signed).verify(&CHAIN).unwrap();
        pool.add(large, PEER, &state).unwrap();
    }
    let later = [
        transfer(BULK, 40, POOR, 50),
        transfer(POOR, 0, 8, 40),
        transfer(OTHER, 0, 8, 1),
    ];
    for transaction in &later {
        pool.add(transaction.clone(), PEER, &state).unwrap();
    }
    let block = pool.fill(&mut Execution::new(&state), 100);
    assert_eq!(later.map(|one| block.contains(&one)), [false, false, true]);
}

#[test]
fn a_held_transaction_is_in_no_block_unless_another_node_has_sent_it() {
    let mut pool = pool();
    let state = state();
    let all = [transfer(BULK, 0, 8, 1), transfer(BULK, 1, 8, 1)];
    for transaction in &all {
        pool.add(transaction.clone(), Source::Client, &state)
            .unwrap();
    }
    let block = |pool: &Mempool| pool.fill(&mut Execution::new(&state), 100);
    assert!(pool.has_nothing_ready() && block(&pool).is_empty());
    pool.add(all[0].clone(), PEER, &state).unwrap();
    assert_eq!(block(&pool), all[..1]);
    assert_eq!(release(&mut pool, 1), all[1..]);
    pool.withhold(&all[1]);
    assert_eq!(block(&pool), all[..1]);
    pool.stop_withholding();
    assert_eq!(block(&pool), all);
}

#[test]
fn released_transactions_of_own_clients_are_announced_ever_more_rarely() {
    let mut pool = pool();
    let state = state();
    pool.add(transfer(BULK, 0, 8, 1), Source::Client, &state)
        .unwrap();
    pool.add(transfer(OTHER, 0, 8, 1), PEER, &state).unwrap();
    release(&mut pool, u64::MAX);
    pool.add(transfer(POOR, 0, 8, 1), Source::Client, &state)
        .unwrap();
    let mut ticks = Vec::new();
    for tick in 1..=32 {
        let has_new_peer = tick == 29;
        for (_, announced) in pool.take_due_announcements(10, has_new_peer) {
            assert_eq!(announced.sender(), key(BULK).address());
            ticks.push(tick);
        }
    }
    assert_eq!(ticks, [2, 3, 5, 9, 17, 25, 29, 30, 32]);
}
