//! A chain with four validators and two accounts. `benches/programs.rs` uses it, too.

use ledger::{
    genesis::Genesis,
    hash::ChainId,
    keys::SecretKey,
    program::{Action, receipt::Receipt},
    state::{ExecutedBlock, Execution, Outcome, State},
    test_chain,
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, TimestampMs},
    untrusted::Untrusted,
};

pub const BALANCE: u64 = 1_000_000_000;
pub const TIME: TimestampMs = TimestampMs(1_800_000_000_000);

const IMPORTS: &str = r#"
    (import "tintype" "arguments" (func $arguments (result i32)))
    (import "tintype" "take" (func $take (param i32)))
    (import "tintype" "caller" (func $caller (param i32)))
    (import "tintype" "address" (func $address (param i32)))
    (import "tintype" "amount" (func $amount (result i64)))
    (import "tintype" "height" (func $height (result i64)))
    (import "tintype" "time" (func $time (result i64)))
    (import "tintype" "balance" (func $balance (param i32) (result i64)))
    (import "tintype" "get" (func $get (param i32 i32 i32 i32) (result i32)))
    (import "tintype" "put" (func $put (param i32 i32 i32 i32)))
    (import "tintype" "delete" (func $delete (param i32 i32)))
    (import "tintype" "pay" (func $pay (param i32 i64)))
    (import "tintype" "emit" (func $emit (param i32 i32 i32 i32)))
    (import "tintype" "result" (func $result (param i32 i32)))
    (import "tintype" "fail" (func $fail (param i32 i32)))"#;

/// A module with the host's functions, whose memory begins with `keynotesno`.
pub fn module(items: &str) -> Vec<u8> {
    let memory = r#"(memory (export "memory") 1) (data (i32.const 0) "keynotesno")"#;
    wat::parse_str(format!("(module {IMPORTS} {memory} {items})")).unwrap()
}

/// A module whose method `run` has this body, and a counter `$i`.
pub fn method(body: &str) -> Vec<u8> {
    module(&format!(r#"(func (export "run") (local $i i32) {body})"#))
}

pub fn deploy(program: &str, code: &[u8]) -> Operation {
    Action::Deploy { code }.operation(program)
}

pub fn call(program: &str, method: &str, amount: u64, arguments: &[u8]) -> Operation {
    let amount = Amount(amount);
    Action::Call {
        method,
        amount,
        arguments,
    }
    .operation(program)
}

pub struct Chain {
    pub id: ChainId,
    pub state: State,
    pub validators: Vec<SecretKey>,
}

pub fn alice() -> SecretKey {
    test_chain::key(1)
}

pub fn bob() -> SecretKey {
    test_chain::key(2)
}

impl Chain {
    pub fn new(protocol: u32, entry_deposit: u64) -> Self {
        Self::with_genesis(|genesis| {
            genesis.protocol_version = protocol;
            genesis.parameters.entry_deposit = Amount(entry_deposit);
        })
    }

    pub fn with_genesis(change: impl FnOnce(&mut Genesis)) -> Self {
        let validators = test_chain::keys(100, 4);
        let mut accounts = vec![
            test_chain::alice(&alice(), BALANCE),
            test_chain::alice(&bob(), BALANCE),
        ];
        accounts[1].name = "bob".into();
        let mut genesis = test_chain::genesis("programs", &validators, accounts);
        change(&mut genesis);
        Self {
            id: genesis.chain_id(),
            state: State::genesis(&genesis).unwrap(),
            validators,
        }
    }

    /// Alice has deployed the code as `p`. There are no deposits.
    pub fn with(code: &[u8]) -> Self {
        let mut chain = Self::new(9, 0);
        assert_eq!(chain.send(&alice(), vec![deploy("p", code)]).1.error, None);
        chain
    }

    /// Signs with the nonce that comes `later` ones after the sender's next.
    pub fn sign(
        &self,
        key: &SecretKey,
        later: u64,
        operations: Vec<Operation>,
    ) -> VerifiedTransaction {
        let account = self.state.account(&key.address()).unwrap_or_default();

        let signed =
            test_chain::signed(self.id, key, account.nonce.0 + later, u64::MAX, operations);
        Untrusted::new(signed).verify(&self.id).unwrap()
    }

    pub fn execute(&self, transactions: &[VerifiedTransaction]) -> ExecutedBlock {
        Execution::run_body_at(&self.state, transactions, TIME).unwrap()
    }

    /// Makes a block with one transaction. Without programs, its receipt is empty.
    pub fn send(&mut self, key: &SecretKey, operations: Vec<Operation>) -> (Outcome, Receipt) {
        let mut executed = self.execute(&[self.sign(key, 0, operations)]);
        self.state = executed.state;
        (
            executed.outcomes[0].1,
            executed.receipts.pop().unwrap_or_default(),
        )
    }
}
