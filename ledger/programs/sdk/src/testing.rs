//! A chain for unit tests, in the test's own process and without a network.
//!
//! It compiles the package to WebAssembly once, and executes signed transactions with the code that
//! nodes run, with the same limits and fuel. Each transaction gets a block, one second after the last.
//! Unlike a new testnet, it takes no deposits, so balances change only by what is paid.
//! Its JSON values keep every digit, so compare a `u128` with `json!(number)`.
//!
//! ```no_run
//! use tintype_sdk::{json, testing::Chain};
//!
//! let mut chain = Chain::new();
//! assert_eq!(chain.call("bob", "add", json!({"by": 2})).unwrap().result, 2);
//! assert_eq!(chain.query("count", ()), Ok(json!(2)));
//! ```

use crate::{Address, Value};
use ledger::{
    hash::ChainId,
    keys::SecretKey,
    program::{Action, address_of, receipt::Receipt, vm::Compiled},
    state::{Execution, Outcome, State},
    test_chain,
    transaction::{Operation, Transaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
};
use serde::Serialize;
use std::{env, fs, process::Command, sync::OnceLock};

/// The name under which the program is deployed.
pub const PROGRAM: &str = "program";
/// The accounts. The first one owns the program.
pub const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];
/// What each account has at first.
pub const BALANCE: u64 = 1_000_000;

/// What a call did.
#[derive(Clone, Debug, PartialEq)]
pub struct Called {
    pub result: Value,
    /// The name and the data of each event.
    pub events: Vec<(String, Value)>,
    pub fuel: u64,
}

/// Methods return the message of a failed transaction as their error, and panic for an unknown account.
pub struct Chain {
    id: ChainId,
    state: State,
    time: u64,
}

impl Default for Chain {
    fn default() -> Self {
        Self::new()
    }
}

impl Chain {
    /// A chain on which alice has deployed the package under test, at height 1.
    pub fn new() -> Self {
        let account = |name| test_chain::alice(&key(name), BALANCE);
        let accounts = ACCOUNTS.map(account).into();
        let mut genesis = test_chain::genesis("test", &test_chain::keys(100, 1), accounts);
        genesis.parameters.entry_deposit = Amount(0);
        let mut chain = Self {
            id: genesis.chain_id(),
            state: State::genesis(&genesis).expect("the genesis is valid"),
            time: 1_800_000_000_000,
        };
        static CODE: OnceLock<Vec<u8>> = OnceLock::new();
        let code = CODE.get_or_init(build);
        let deployed = chain.send(ACCOUNTS[0], Action::Deploy { code }.operation(PROGRAM));
        deployed.expect("the program can be deployed");
        chain
    }

    /// Calls a method. Give `()` if it takes no arguments.
    pub fn call(
        &mut self,
        caller: &str,
        method: &str,
        arguments: impl Serialize,
    ) -> Result<Called, String> {
        self.call_with(caller, 0, method, arguments)
    }

    /// Calls a method, and pays an amount with the call.
    pub fn call_with(
        &mut self,
        caller: &str,
        amount: u64,
        method: &str,
        arguments: impl Serialize,
    ) -> Result<Called, String> {
        let call = Action::Call {
            method,
            amount: Amount(amount),
            arguments: &json(arguments),
        };
        called(
            self.send(caller, call.operation(PROGRAM))?
                .unwrap_or_default(),
        )
    }

    /// Runs a method that only reads, with alice as its caller.
    pub fn query(&self, method: &str, arguments: impl Serialize) -> Result<Value, String> {
        let (caller, time) = (key(ACCOUNTS[0]).address(), TimestampMs(self.time));
        let receipt = self
            .state
            .query((PROGRAM, method), &json(arguments), caller, time);
        Ok(called(receipt.map_err(|why| why.to_string())?)?.result)
    }

    /// Has alice give up the right to replace the program.
    pub fn renounce(&mut self) {
        let renounced = self.send(ACCOUNTS[0], Action::Renounce.operation(PROGRAM));
        renounced.expect("alice owns the program");
    }

    /// Has alice write a record in a space of her own, for the program to read.
    pub fn put(&mut self, space: &str, key: &str, value: impl AsRef<[u8]>) {
        if self.state.space(space).is_none() {
            let (space, writers) = (space.into(), Vec::new());
            let created = self.send(ACCOUNTS[0], Operation::CreateSpace { space, writers });
            created.expect("the space can be created");
        }
        let put = Operation::Put {
            space: space.into(),
            key: key.into(),
            value: value.as_ref().into(),
            expected: None,
        };
        self.send(ACCOUNTS[0], put).expect("alice may write");
    }

    /// A record of the program's space.
    pub fn record(&self, key: &str) -> Option<Value> {
        let record = self.state.record(PROGRAM, key.as_bytes())?;
        Some(value(&String::from_utf8_lossy(&record.value)))
    }

    /// The address of an account, or of [`PROGRAM`].
    pub fn address(&self, name: &str) -> Address {
        Address(match name {
            PROGRAM => address_of(PROGRAM).0,
            name => key(name).address().0,
        })
    }

    /// The balance of an account, or of [`PROGRAM`].
    pub fn balance(&self, name: &str) -> u64 {
        let address = ledger::hash::Address(self.address(name).0);
        self.state.account(&address).unwrap_or_default().balance.0
    }

    /// The height of the last block. The next call or query sees the one after it.
    pub fn height(&self) -> u64 {
        self.state.height().0
    }

    /// The time that the next call or query sees, in milliseconds.
    pub fn time(&self) -> u64 {
        self.time
    }

    /// Makes empty blocks.
    pub fn skip_blocks(&mut self, count: u64) {
        for _ in 0..count {
            self.state = Execution::new(&self.state).finish().state;
            self.time += 1000;
        }
    }

    /// Moves the clock on without a block.
    pub fn skip_time(&mut self, ms: u64) {
        self.time += ms;
    }

    fn send(&mut self, sender: &str, operation: Operation) -> Result<Option<Receipt>, String> {
        let key = key(sender);
        let transaction = Transaction {
            chain: self.id,
            sender: key.public_key(),
            nonce: self.state.account(&key.address()).unwrap_or_default().nonce,
            last_valid: Height(u64::MAX),
            operations: vec![operation],
        };
        let verified = Untrusted::new(transaction.sign(&key)).verify(&self.id);
        let verified = verified.map_err(|why| why.to_string())?;
        let mut execution = Execution::new(&self.state).at(TimestampMs(self.time));
        let outcome = execution.apply(&verified).map_err(|why| why.to_string())?;
        let mut executed = execution.finish();
        (self.state, self.time) = (executed.state, self.time + 1000);
        match (executed.receipts.pop(), outcome) {
            (receipt, Outcome::APPLIED) => Ok(receipt),
            (receipt, failed) => Err(receipt
                .and_then(|r| r.error)
                .map_or(failed.message(), |e| e.message)),
        }
    }
}

fn key(name: &str) -> SecretKey {
    let found = (1..).zip(ACCOUNTS).find(|(_, known)| *known == name);
    let (seed, _) =
        found.unwrap_or_else(|| panic!("the accounts are {ACCOUNTS:?}, and not {name:?}"));
    test_chain::key(seed)
}

fn json(arguments: impl Serialize) -> Vec<u8> {
    let json = serde_json::to_vec(&arguments).expect("the arguments can be written as JSON");
    if json == b"null" { Vec::new() } else { json }
}

fn value(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

fn called(mut receipt: Receipt) -> Result<Called, String> {
    if let Some(error) = receipt.error {
        return Err(error.message);
    }
    let call = receipt.calls.pop().unwrap_or_default();
    Ok(Called {
        result: call.result.as_deref().map(value).unwrap_or_default(),
        events: call
            .events
            .into_iter()
            .map(|e| (e.name, value(&e.data)))
            .collect(),
        fuel: receipt.fuel,
    })
}

/// Cargo runs tests in the folder of their package.
fn build() -> Vec<u8> {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.args(["build", "--release", "--target", "wasm32-unknown-unknown"]);
    let ended = cargo
        .arg("--message-format=json-render-diagnostics")
        .output();
    let ended = ended.expect("Cargo can be run");
    let module = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let mut files = message["filenames"]
            .as_array()?
            .iter()
            .filter_map(Value::as_str);
        fs::read(files.find(|file| file.ends_with(".wasm"))?).ok()
    };
    let code = String::from_utf8_lossy(&ended.stdout)
        .lines()
        .rev()
        .find_map(module);
    let Some(code) = code.filter(|_| ended.status.success()) else {
        let messages = String::from_utf8_lossy(&ended.stderr);
        panic!(
            "cannot build the program. Is the target installed? `rustup target add wasm32-unknown-unknown`\n{messages}"
        );
    };
    // This says more than the receipt of a deployment.
    if let Err(why) = Compiled::new(&code) {
        panic!("{why}");
    }
    code
}

#[cfg(test)]
mod tests {
    use super::value;
    use crate::json;

    #[test]
    fn no_integer_is_rounded() {
        assert_ne!(value("18446744073709551617"), value("18446744073709551616"));
        let extremes = value(&format!("[{}, {}]", u128::MAX, i128::MIN));
        assert_eq!(extremes, json!([u128::MAX, i128::MIN]));
        assert_eq!(value("7"), 7);
    }
}
