//! Checks which transactions a mempool accepts, and in which order it returns them.

use super::*;
use ledger::{
    genesis::{Genesis, GenesisAccount, Parameters},
    hash::ChainId,
    picture::TxIdPrefix,
    state::Execution,
    test_chain::{self, key},
    transaction::{Operation, TransactionError},
    units::{Amount, Height},
    untrusted::Untrusted,
};

const CHAIN: ChainId = ChainId([3; 32]);
const PEER: Source = Source::Peer {
    epoch: Height(0),
    from_validator: true,
};

/// A state in which accounts 1 to 4 have enough coins.
fn state() -> State {
    state_with(Parameters::default())
}

fn state_with(parameters: Parameters) -> State {
    let account = |n| GenesisAccount {
        name: format!("account{n}"),
        address: key(n).address(),
        balance: Amount(1_000),
    };
    let accounts = (1..=4).map(account).collect();
    State::genesis(&Genesis {
        parameters,
        ..test_chain::genesis("pool", &[key(9)], accounts)
    })
    .unwrap()
}

fn mempool(limits: Limits) -> Mempool {
    Mempool::new(limits, Height::GENESIS)
}

fn transfer(from: u8, nonce: u64, last_valid: u64) -> VerifiedTransaction {
    let operations = vec![Operation::Transfer {
        to: key(4).address(),
        amount: Amount(1),
    }];
    let signed = test_chain::signed(CHAIN, &key(from), nonce, last_valid, operations);
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

/// A transaction with a value of 60 KiB for each of `records`.
fn large(from: u8, nonce: u64, records: u8) -> VerifiedTransaction {
    let put = |n| Operation::Put {
        space: "s".into(),
        key: vec![n],
        value: vec![n; 60 << 10],
        expected: None,
    };
    let operations = (0..records).map(put).collect();
    let signed = test_chain::signed(CHAIN, &key(from), nonce, 100, operations);
    Untrusted::new(signed).verify(&CHAIN).unwrap()
}

fn add(pool: &mut Mempool, from: u8, nonce: u64, source: Source) -> Result<bool, Refusal> {
    pool.add(transfer(from, nonce, 100), source, &state())
}

fn filled(pool: &Mempool, state: &State) -> Vec<(Address, u64)> {
    let taken = pool.fill(&mut Execution::new(state), 100);
    taken.iter().map(|t| (t.sender(), t.nonce.0)).collect()
}

#[test]
fn a_block_has_each_accounts_transactions_in_order_even_if_they_arrived_out_of_order() {
    let mut pool = mempool(Limits::default());
    for (from, nonce) in [(1, 2), (2, 0), (1, 0), (1, 1)] {
        assert_eq!(add(&mut pool, from, nonce, PEER), Ok(true));
    }
    let [a, b] = [key(1).address(), key(2).address()];
    assert_eq!(filled(&pool, &state()), [(a, 0), (a, 1), (a, 2), (b, 0)]);
    assert_eq!(pool.next_nonce(&a, Nonce(0)), Nonce(3));
}

#[test]
fn a_gap_holds_back_only_the_transactions_after_it() {
    let mut pool = mempool(Limits::default());
    add(&mut pool, 1, 1, PEER).unwrap();
    add(&mut pool, 2, 0, PEER).unwrap();
    assert_eq!(filled(&pool, &state()), [(key(2).address(), 0)]);
}

#[test]
fn refusals_say_what_would_be_accepted() {
    let mut pool = mempool(Limits {
        per_sender_max: 2,
        ..Limits::default()
    });
    let refused = |refusal: Result<bool, Refusal>| refusal.unwrap_err().to_string();
    let future = refused(add(&mut pool, 1, 5, Source::Client));
    assert!(future.contains('5') && future.contains('0'), "{future}");
    add(&mut pool, 1, 0, Source::Client).unwrap();
    assert_eq!(
        add(&mut pool, 1, 0, Source::Client),
        Ok(false),
        "known already"
    );
    let other = pool.add(transfer(1, 0, 99), Source::Client, &state());
    assert!(
        matches!(other, Err(Refusal::NonceTaken { next: Nonce(1), .. })),
        "{other:?}"
    );
    add(&mut pool, 1, 1, Source::Client).unwrap();
    let full = add(&mut pool, 1, 2, Source::Client);
    assert_eq!(full, Err(Refusal::SenderFull { pending: 2 }));
    let expired = pool.add(transfer(2, 0, 0), Source::Client, &state());
    assert!(
        matches!(
            expired,
            Err(Refusal::Inadmissible(Inadmissible::Expired { .. }))
        ),
        "{expired:?}"
    );
}

/// The transaction may be in a block. "Expired" would invite its client to sign it again.
#[test]
fn a_used_nonce_is_reported_before_any_other_reason() {
    let mut pool = mempool(Limits::default());
    let transaction = transfer(1, 0, 1);
    let mut head = state();
    for block in [vec![transaction.clone()], vec![]] {
        let mut execution = Execution::new(&head);
        for transaction in &block {
            execution.apply(transaction).unwrap();
        }
        head = execution.finish().state;
    }
    let again = pool.add(transaction, Source::Client, &head);
    let stale = |refusal: &Refusal| {
        matches!(
            refusal,
            Refusal::Inadmissible(Inadmissible::StaleNonce { .. })
        )
    };
    assert!(again.as_ref().is_err_and(stale), "{again:?}");
}

#[test]
fn the_total_size_is_limited() {
    let mut pool = mempool(Limits {
        transactions_max: 2,
        ..Limits::default()
    });
    add(&mut pool, 1, 0, PEER).unwrap();
    add(&mut pool, 2, 0, PEER).unwrap();
    let full = add(&mut pool, 3, 0, PEER);
    assert_eq!(full, Err(Refusal::PoolFull { pending: 2 }));
}

#[test]
fn committed_and_expired_transactions_are_removed() {
    let mut pool = mempool(Limits::default());
    let head = state();
    pool.add(transfer(1, 0, 100), Source::Client, &head)
        .unwrap();
    pool.add(transfer(2, 0, 1), Source::Client, &head).unwrap();
    let block = [transfer(1, 0, 100)];
    let mut execution = Execution::new(&head);
    execution.apply(&block[0]).unwrap();
    let after = execution.finish().state;
    pool.remove_committed(&block, &after);
    let dropped = dropped(&mut pool);
    assert_eq!(dropped.len(), 1, "{dropped:?}");
    assert_eq!(dropped[0].0, transfer(2, 0, 1).id());
    assert_eq!(pool.count(), 0);
}

/// Otherwise a validator could replace its own transactions forever without paying for any.
#[test]
fn a_transaction_that_evicts_another_one_does_not_count_as_gained() {
    let mut pool = mempool(Limits {
        transactions_max: 8,
        ..Limits::default()
    });
    for nonce in 1..100 {
        add(&mut pool, 1, nonce, PEER).unwrap();
    }
    assert_eq!(
        pool.accepted_total(),
        2,
        "a quarter of eight may wait ahead"
    );
}

#[test]
fn transactions_after_a_gap_are_not_ready_and_do_not_fill_the_pool() {
    let limits = Limits {
        transactions_max: 8,
        ..Limits::default()
    };
    let mut pool = mempool(limits);
    for nonce in 1..100 {
        add(&mut pool, 1, nonce, PEER).unwrap();
    }
    assert!(pool.has_nothing_ready());
    assert_eq!(pool.count(), 2, "a quarter of the pool, the newest");
    for nonce in 0..8 {
        add(&mut pool, 2, nonce, PEER).unwrap();
    }
    assert!(!pool.has_nothing_ready());
    let full = add(&mut pool, 3, 0, PEER);
    assert_eq!(full, Err(Refusal::PoolFull { pending: 8 }));
}

#[test]
fn transactions_after_a_gap_are_evicted_when_bytes_are_short() {
    let bytes = transfer(1, 0, 100).encoded_bytes();
    let mut pool = mempool(Limits {
        bytes_max: 2 * bytes,
        ..Limits::default()
    });
    add(&mut pool, 1, 1, PEER).unwrap();
    add(&mut pool, 1, 2, PEER).unwrap();
    add(&mut pool, 2, 0, PEER).unwrap();
    add(&mut pool, 3, 0, PEER).unwrap();
    let full = add(&mut pool, 4, 0, PEER);
    assert_eq!(full, Err(Refusal::PoolFull { pending: 2 }));
}

#[test]
fn closing_or_opening_a_gap_affects_all_transactions_after_it() {
    let mut pool = mempool(Limits::default());
    let sender = key(1).address();
    for nonce in [3, 1, 2] {
        add(&mut pool, 1, nonce, PEER).unwrap();
    }
    assert!(pool.has_nothing_ready());
    // The first transaction expires before the others, which opens a gap.
    pool.add(transfer(1, 0, 1), PEER, &state()).unwrap();
    assert_eq!(pool.next_nonce(&sender, Nonce(0)), Nonce(4));
    let mut state = state();
    for committed in [vec![], vec![transfer(1, 0, 100)]] {
        let mut execution = Execution::new(&state);
        for transaction in &committed {
            execution.apply(transaction).unwrap();
        }
        state = execution.finish().state;
        pool.remove_committed(&committed, &state);
        // Another transaction with the same nonce was committed, so the transactions after it are ready.
        assert_eq!(pool.has_nothing_ready(), committed.is_empty());
    }
    let all = [1, 2, 3].map(|nonce| (sender, nonce));
    assert_eq!(filled(&pool, &state), all);
    let few = pool.fill(&mut Execution::new(&state), 2);
    assert_eq!(few.len(), 2, "limited");
}

/// The validators have approved smaller transactions and blocks while a larger one was pending.
#[test]
fn a_transaction_that_became_too_large_is_dropped_with_the_reason() {
    let mut pool = mempool(Limits::default());
    pool.remove_committed([], &state());
    pool.add(large(1, 0, 4), Source::Client, &state()).unwrap();
    add(&mut pool, 2, 0, Source::Client).unwrap();
    let smaller = state_with(Parameters {
        transaction_bytes_max: 64 << 10,
        block_bytes_max: 64 << 10,
        ..Parameters::default()
    });
    pool.remove_committed([], &smaller);
    let dropped = dropped(&mut pool);
    let [(id, Refusal::Invalid(TransactionError::TooLarge { max, .. }))] = &dropped[..] else {
        panic!("{dropped:?}");
    };
    assert_eq!((*id, *max), (large(1, 0, 4).id(), 64 << 10));
    assert_eq!(filled(&pool, &smaller), [(key(2).address(), 0)]);
}

#[test]
fn a_transaction_too_large_for_the_rest_of_a_block_holds_back_only_its_account() {
    let mut pool = mempool(Limits::default());
    let small_blocks = state_with(Parameters {
        block_bytes_max: 256 << 10,
        ..Parameters::default()
    });
    add(&mut pool, 1, 0, Source::Client).unwrap();
    for (from, nonce, records) in [(2, 0, 3), (3, 0, 3), (3, 1, 1)] {
        let transaction = large(from, nonce, records);
        pool.add(transaction, Source::Client, &small_blocks)
            .unwrap();
    }
    add(&mut pool, 4, 0, Source::Client).unwrap();
    let [a, b, c, d] = [1, 2, 3, 4].map(|n| key(n).address());
    assert_eq!(filled(&pool, &small_blocks), [(a, 0), (b, 0), (d, 0)]);
    // Account 3's transaction is the oldest in the next block, which has room for it.
    let mut execution = Execution::new(&small_blocks);
    let first = pool.fill(&mut execution, 100);
    let next = execution.finish().state;
    pool.remove_committed(&first, &next);
    assert_eq!(filled(&pool, &next), [(c, 0), (c, 1)]);
}

/// The transactions that were dropped since the last call, and why.
fn dropped(pool: &mut Mempool) -> Vec<(TxId, Refusal)> {
    let changes = pool.take_changes().into_iter();
    let dropped = changes.filter_map(|change| match change {
        MempoolChange::Dropped { id, why, .. } => Some((id, why)),
        MempoolChange::Added(_) => None,
    });
    dropped.collect()
}

/// The state after a block with these transactions on top of `head`.
fn after(head: &State, block: &[VerifiedTransaction]) -> State {
    let mut execution = Execution::new(head);
    for transaction in block {
        execution.apply(transaction).unwrap();
    }
    execution.finish().state
}

/// A bug: of 30 transactions sent in parallel through different nodes, 12 vanished without a trace, since each node keeps the first one
/// with a nonce.
#[test]
fn every_node_reports_which_transaction_used_the_nonce_of_another() {
    let head = state();
    let winner = transfer(1, 0, 100);
    let loser = transfer(1, 0, 99);
    let lost = [(
        loser.id(),
        Refusal::NonceUsed {
            nonce: Nonce(0),
            by: winner.id(),
            next: Nonce(1),
        },
    )];
    let block = [winner.clone()];
    let committed = after(&head, &block);

    let mut has_the_loser = mempool(Limits::default());
    has_the_loser
        .add(loser.clone(), Source::Client, &head)
        .unwrap();
    has_the_loser.remove_committed(&block, &committed);
    assert_eq!(dropped(&mut has_the_loser), lost);

    let mut has_the_winner = mempool(Limits::default());
    has_the_winner
        .add(winner.clone(), Source::Client, &head)
        .unwrap();
    let refused = has_the_winner.add(loser.clone(), PEER, &head);
    let refused = refused.unwrap_err();
    assert!(!refused.is_final(), "either may still win");
    assert_eq!(dropped(&mut has_the_winner), [(loser.id(), refused)]);

    let mut informed_late = mempool(Limits::default());
    informed_late.remove_committed(&block, &committed);
    for late in [winner, loser] {
        informed_late.add(late, PEER, &committed).unwrap_err();
    }
    assert_eq!(
        dropped(&mut informed_late),
        lost,
        "the winner is not dropped"
    );
}

#[test]
fn evicted_transactions_are_reported() {
    let bytes = transfer(1, 0, 100).encoded_bytes();
    let mut pool = mempool(Limits {
        transactions_max: 4,
        bytes_max: 3 * bytes,
        ..Limits::default()
    });
    let ahead = [transfer(1, 1, 100), transfer(1, 2, 100)];
    for transaction in &ahead {
        pool.add(transaction.clone(), PEER, &state()).unwrap();
    }
    assert_eq!(
        dropped(&mut pool),
        [(ahead[0].id(), Refusal::Evicted)],
        "too many"
    );
    for from in 2..=4 {
        add(&mut pool, from, 0, PEER).unwrap();
    }
    assert_eq!(
        dropped(&mut pool),
        [(ahead[1].id(), Refusal::Evicted)],
        "too large"
    );
}

/// Another node has accepted the previous transaction, and sends it later.
#[test]
fn a_restored_transaction_waits_for_the_previous_one() {
    let mut pool = mempool(Limits::default());
    assert!(add(&mut pool, 1, 1, Source::Client).is_err());
    assert_eq!(
        add(&mut pool, 1, 1, Source::Restored { epoch: Height(0) }),
        Ok(true)
    );
    assert_eq!(add(&mut pool, 1, 0, PEER), Ok(true));
    assert_eq!(filled(&pool, &state()).len(), 2);
}

#[test]
fn a_report_lists_what_was_accepted_before_its_height() {
    let mut pool = mempool(Limits::default());
    let peer = |epoch, from_validator| Source::Peer {
        epoch: Height(epoch),
        from_validator,
    };
    let id = |from| transfer(from, 0, 100).id();
    add(&mut pool, 1, 0, Source::Client).unwrap();
    add(&mut pool, 2, 0, peer(0, true)).unwrap();
    add(&mut pool, 3, 0, peer(0, false)).unwrap();
    // The other node has committed height 10 and this one has not.
    add(&mut pool, 4, 0, peer(10, true)).unwrap();
    let report = pool.report(Height(10));
    assert_eq!(report.from_clients, [id(1)]);
    assert_eq!(report.from_validators, [TxIdPrefix::from(&id(2))]);
    assert_eq!(report.from_other_nodes, [id(3)]);
    // A client gives this node one that it had received. It counts from when the first node accepted it.
    assert_eq!(add(&mut pool, 4, 0, Source::Client), Ok(false));
    assert_eq!(pool.report(Height(10)).from_clients.len(), 2);
}

#[test]
fn a_node_accepts_no_more_than_it_can_report() {
    let head = state_with(Parameters {
        transaction_bytes_max: 1024,
        ..Parameters::default()
    });
    // Key 9 is the validator, and key 2 has an account.
    for (node, pages) in [(9, 16), (2, 1)] {
        let mut pool = mempool(Limits::default()).reported_by(key(node).address());
        let refusal =
            (0..).find_map(|n| pool.add(transfer(1, n, 100), Source::Client, &head).err());
        assert!(matches!(refusal, Some(Refusal::PoolFull { .. })));
        let report = pool.report(Height(1)).into_pages(1024);
        assert_eq!((report.len(), report[pages - 1].is_last), (pages, true));
        let restored = Source::Restored { epoch: Height(0) };
        assert_eq!(pool.add(transfer(3, 0, 100), restored, &head), Ok(true));
    }
}
