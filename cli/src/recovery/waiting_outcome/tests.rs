//! What becomes of waiting transactions, and in which order they are listed.

use super::*;
use ledger::{
    hash::ChainId,
    keys::SecretKey,
    test_chain::{alice, genesis, keys},
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
    untrusted::Untrusted,
};

fn pay(chain: ChainId, from: &SecretKey, to: &SecretKey, amount: u64) -> VerifiedTransaction {
    let to = to.address();
    let amount = Amount(amount);
    let transaction = Transaction {
        chain,
        sender: from.public_key(),
        nonce: Nonce(0),
        last_valid: Height(100),
        operations: vec![Operation::Transfer { to, amount }],
    };
    let signed = Untrusted::new(transaction.sign(from));
    signed.verify(&chain).unwrap()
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
        let (after, outcomes) = apply_waiting((&state, TimestampMs(0)), &waiting);
        assert!(
            outcomes.iter().all(|w| w.outcome == "applied"),
            "{outcomes:?}"
        );
        let balance = after.state.account(&poor.address()).unwrap().balance;
        assert_eq!(balance, Amount(51));
        // Nobody pays for this one.
        let waiting = [pay(chain, poor, rich, 50)];
        let (_, outcomes) = apply_waiting((&state, TimestampMs(0)), &waiting);
        assert_eq!(outcomes[0].outcome, "failed");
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
    let accounts = vec![alice(a, 1), alice(b, 1000), alice(c, 1)];
    let genesis = genesis("made-up", &keys, accounts);
    let (state, chain) = (State::genesis(&genesis).unwrap(), genesis.chain_id());
    let waiting = [
        pay(chain, a, c, 50),
        pay(chain, b, a, 100),
        pay(chain, c, b, 40),
    ];
    let (_, outcomes) = apply_waiting((&state, TimestampMs(0)), &waiting);
    assert!(
        outcomes.iter().all(|w| w.outcome == "applied"),
        "{outcomes:?}"
    );
}
