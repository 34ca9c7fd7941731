//! Networks that continue the state of another one.

use crate::samples::{CHAIN, genesis, key, next_block, voters};
use ledger::{
    state::{Code, Execution, Outcome, State},
    test_chain::{self, validator_set},
    transaction::Operation,
    units::Amount,
    untrusted::Untrusted,
};
use std::collections::BTreeMap;

/// The next block, in which the account of key 21 transfers `amount` from the account of key 20 to that of key 22, whose keys it does not have.
fn transfer_as_another(state: &State, amount: u64) -> (State, Outcome) {
    let sender = key(21);
    let operations = vec![
        Operation::ActAs {
            account: key(20).address(),
        },
        Operation::Transfer {
            to: key(22).address(),
            amount: Amount(amount),
        },
    ];
    let mut execution = Execution::new(state);
    let nonce = state.account(&sender.address()).unwrap().nonce.0;
    let signed = test_chain::signed(CHAIN, &sender, nonce, u64::MAX, operations);
    let signed = Untrusted::new(signed);
    let outcome = execution.apply(&signed.verify(&CHAIN).unwrap()).unwrap();
    (execution.finish().state, outcome)
}

#[test]
fn only_the_impersonator_of_a_fork_may_act_as_another_account() {
    let to_21 = Operation::Transfer {
        to: key(21).address(),
        amount: Amount(10),
    };
    let (real, _) = next_block(&State::genesis(&genesis()).unwrap(), &[(20, to_21)]);
    let balance = |state: &State, n| state.account(&key(n).address()).map(|a| a.balance.0);
    let fork = |state: &State, impersonator: u8| {
        let impersonator = Some(key(impersonator).address());
        state.for_new_network(validator_set(&voters()), &BTreeMap::new(), impersonator)
    };
    let refused = Outcome::from(Code::NotTheImpersonator);
    let fork_of_21 = fork(&real, 21);
    let plain_fork = fork_of_21.for_new_network(validator_set(&voters()), &BTreeMap::new(), None);
    for state in [&real, &fork(&real, 20), &plain_fork] {
        let (after, outcome) = transfer_as_another(state, 5);
        assert_eq!(outcome, refused);
        assert_eq!(balance(&after, 20), balance(&real, 20));
    }
    let (after, outcome) = transfer_as_another(&fork_of_21, 5);
    assert_eq!(outcome, Outcome::APPLIED);
    assert_eq!(balance(&after, 22), Some(5));
    assert_eq!(
        balance(&after, 21),
        Some(10),
        "the impersonator pays nothing"
    );
    // The deposit for the new account is 1.
    assert_eq!(balance(&after, 20), balance(&real, 20).map(|b| b - 6));
}
