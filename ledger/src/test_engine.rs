//! Runs the chain behind the SDK's `testing::Chain`, in a process of its own.
//!
//! `tintype` serves it, too, so that a project need not compile the ledger, which would be two
//! thirds of its first `cargo test`. Each line of the input is a request in JSON, and gets a
//! line with a `Result`. Both sides are always of the same version.

use crate::{
    hash::ChainId,
    program::{Action, address_of, receipt::Receipt, vm::Compiled},
    state::{Execution, Outcome, State},
    test_chain::{self, key},
    transaction::{Operation, Transaction},
    units::{Amount, Height, TimestampMs},
    untrusted::Untrusted,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    error::Error,
    io::{self, BufRead, Write},
};

/// As in the SDK. An account is the seed of its key.
const PROGRAM: &str = "program";
const ACCOUNTS: [u8; 4] = [1, 2, 3, 4];
const OWNER: u8 = ACCOUNTS[0];
const BALANCE: u64 = 1_000_000;

type Answer = Result<Value, Box<dyn Error>>;

#[derive(Deserialize)]
enum Request {
    Deploy(Vec<u8>),
    /// The caller, the amount, the method and its arguments.
    Call(u8, Amount, String, String),
    Query(String, String),
    Renounce,
    /// The space, the key and the value.
    Put(String, String, Vec<u8>),
    Record(String),
    /// `None` is the program.
    Account(Option<u8>),
    /// Blocks and milliseconds. The answer is the height and the time afterwards.
    Skip(u64, u64),
}

struct Engine {
    id: ChainId,
    state: State,
    time: u64,
}

pub fn serve(input: impl BufRead, mut output: impl Write) -> io::Result<()> {
    let accounts = ACCOUNTS.map(|seed| test_chain::alice(&key(seed), BALANCE));
    let mut genesis = test_chain::genesis("test", &test_chain::keys(100, 1), accounts.into());
    genesis.parameters.entry_deposit = Amount(0);
    let mut engine = Engine {
        id: genesis.chain_id(),
        state: State::genesis(&genesis).map_err(io::Error::other)?,
        time: 1_800_000_000_000,
    };
    for line in input.lines() {
        let answer = engine.answer(serde_json::from_str(&line?)?);
        let answer = json!(answer.map_err(|why| why.to_string()));
        writeln!(output, "{answer}")?;
    }
    Ok(())
}

impl Engine {
    fn answer(&mut self, request: Request) -> Answer {
        match request {
            Request::Deploy(code) => {
                // This says more than the receipt of a deployment.
                Compiled::new(&code)?;
                self.send(OWNER, Action::Deploy { code: &code }.operation(PROGRAM))
            }
            Request::Call(caller, amount, method, arguments) => {
                let call = Action::Call {
                    method: &method,
                    amount,
                    arguments: arguments.as_bytes(),
                };
                self.send(caller, call.operation(PROGRAM))
            }
            Request::Query(method, arguments) => {
                let (caller, time) = (key(OWNER).address(), TimestampMs(self.time));
                let (method, arguments) = ((PROGRAM, &*method), arguments.as_bytes());
                called(self.state.query(method, arguments, caller, time)?)
            }
            Request::Renounce => self.send(OWNER, Action::Renounce.operation(PROGRAM)),
            Request::Put(space, key, value) => {
                if self.state.space(&space).is_none() {
                    let (space, writers) = (space.clone(), Vec::new());
                    self.send(OWNER, Operation::CreateSpace { space, writers })?;
                }
                let put = Operation::Put {
                    space,
                    key: key.into(),
                    value,
                    expected: None,
                };
                self.send(OWNER, put)
            }
            Request::Record(key) => {
                let record = self.state.record(PROGRAM, key.as_bytes());
                let text = record.map(|r| String::from_utf8_lossy(&r.value).into_owned());
                Ok(json!(text))
            }
            Request::Account(seed) => {
                let address = seed.map_or(address_of(PROGRAM), |seed| key(seed).address());
                let account = self.state.account(&address).unwrap_or_default();
                Ok(json!([address, account.balance]))
            }
            Request::Skip(blocks, ms) => {
                for _ in 0..blocks {
                    self.state = Execution::new(&self.state).finish().state;
                }
                self.time += 1000 * blocks + ms;
                Ok(json!([self.state.height(), self.time]))
            }
        }
    }

    fn send(&mut self, sender: u8, operation: Operation) -> Answer {
        let key = key(sender);
        let transaction = Transaction {
            chain: self.id,
            sender: key.public_key(),
            nonce: self.state.account(&key.address()).unwrap_or_default().nonce,
            last_valid: Height(u64::MAX),
            operations: vec![operation],
        };
        let verified = Untrusted::new(transaction.sign(&key)).verify(&self.id)?;
        let mut execution = Execution::new(&self.state).at(TimestampMs(self.time));
        let outcome = execution.apply(&verified)?;
        let mut executed = execution.finish();
        (self.state, self.time) = (executed.state, self.time + 1000);
        let receipt = executed.receipts.pop().unwrap_or_default();
        match receipt.error.is_none() && outcome != Outcome::APPLIED {
            true => Err(outcome.message().into()),
            false => called(receipt),
        }
    }
}

/// The result, the events and the fuel. Programs' JSON stays text, so that no digit is lost.
fn called(mut receipt: Receipt) -> Answer {
    if let Some(error) = receipt.error {
        return Err(error.into());
    }
    let call = receipt.calls.pop().unwrap_or_default();
    let events: Vec<_> = call.events.iter().map(|e| [&e.name, &e.data]).collect();
    Ok(json!([call.result, events, receipt.fuel]))
}
