//! Fees for bytes and fuel.

use super::chain::*;
use ledger::{
    fees::Fees,
    hash::Address,
    outcome::Code,
    program::limits::TRANSACTION_FUEL_MAX,
    state::{
        Execution, Inadmissible, Outcome,
        entries::{Account, Key, Record, Space},
    },
    test_chain,
    transaction::Operation,
    units::Amount,
};

pub fn balance(chain: &Chain, of: Address) -> u64 {
    chain.state.account(&of).unwrap_or_default().balance.0
}

/// All balances and deposits.
pub fn supply(chain: &Chain) -> u64 {
    fn decode<T: serde::de::DeserializeOwned + serde::Serialize>(bytes: &[u8]) -> T {
        ledger::codec::decode(bytes, 1 << 20).unwrap()
    }
    let held = chain
        .state
        .tree()
        .iter()
        .map(|entry| match decode(entry.key) {
            Key::Account(_) => {
                let account: Account = decode(entry.value);
                account.balance.0 + account.deposit.0
            }
            Key::Space(_) => decode::<Space>(entry.value).deposit.0,
            Key::Record { .. } => decode::<Record>(entry.value).deposit.0,
            _ => 0,
        });
    held.sum()
}

pub fn approve(chain: &mut Chain, fees: Fees) {
    for key in test_chain::keys(100, 4).iter().take(3) {
        assert_ne!(*chain.state.fees(), fees);
        assert_eq!(chain.send(key, vec![fees.operation()]).0, Outcome::APPLIED);
    }
    assert_eq!(*chain.state.fees(), fees);
}

pub fn fees(per_kib: u64, per_million_fuel: u64) -> Fees {
    Fees {
        per_kib: Amount(per_kib),
        per_million_fuel: Amount(per_million_fuel),
        collector: Address([7; 32]),
    }
}

#[test]
fn senders_pay_for_bytes_and_used_fuel_and_the_supply_stays() {
    let code = module(r#"(func (export "run")) (func (export "burn") (loop $again (br $again)))"#);
    let mut chain = Chain::with(&code);
    assert_eq!(
        chain.send(&bob(), vec![call("p", "burn", 0, b"")]).1.fee,
        Amount(0)
    );
    let (total, fees) = (supply(&chain), fees(1024, 1_000_000));
    assert_eq!(
        chain.send(&bob(), vec![fees.operation()]).0.code,
        Code::NotAValidator
    );
    approve(&mut chain, fees);
    let (to, amount) = (bob().address(), Amount(0));
    let mut paid = 0;
    for operation in [
        Operation::Transfer { to, amount },
        call("p", "run", 0, b""),
        call("p", "burn", 9, b""),
    ] {
        let bytes = chain
            .sign(&bob(), 0, vec![operation.clone()])
            .encoded_bytes();
        let (_, receipt) = chain.send(&bob(), vec![operation]);
        paid += bytes + receipt.fuel;
        assert!(receipt.fuel == 0 || receipt.fee.0 == bytes + receipt.fuel);
        assert_eq!(
            [to, fees.collector].map(|of| balance(&chain, of)),
            [BALANCE - paid, paid]
        );
        assert_eq!(supply(&chain), total);
    }
    assert!(paid > TRANSACTION_FUEL_MAX);
}

#[test]
fn fees_that_nobody_can_pay_run_nothing_and_can_be_lowered() {
    let mut chain = Chain::with(&method(""));
    let total = supply(&chain);
    approve(&mut chain, fees(1 << 40, 1 << 40));
    let unpaid = chain.sign(&bob(), 0, vec![call("p", "run", 0, b"")]);
    let refused = Execution::new(&chain.state).apply(&unpaid);
    assert!(matches!(refused, Err(Inadmissible::Fee { .. })));
    approve(&mut chain, fees(0, 0));
    assert_eq!(
        chain.send(&bob(), vec![call("p", "run", 0, b"")]).0,
        Outcome::APPLIED
    );
    assert_eq!(supply(&chain), total);
}
