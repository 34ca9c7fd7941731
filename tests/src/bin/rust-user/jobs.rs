//! The jobs of `tests/benchmarks/jobs.py`, which describes them and checks their answers.

use client::{Client, Follower, Options, PaymentEvent, ProofChecker, Result, Sender, api, paths};
use ledger::{
    genesis::Genesis,
    hash::Address,
    keys::SecretKey,
    program::Action,
    state::{entries::Key, key_order::KeyRange},
    transaction::Operation,
    units::{Amount, Height},
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{ops::ControlFlow, path::Path, time::Duration};

const PROGRAM: &str = "counter";
const SPACE: &str = "generated";
const COMMIT_TIMEOUT: Duration = Duration::from_mins(1);
/// A node keeps a limited number of pending transactions for an account.
const PENDING_MAX: usize = 2000;

#[derive(Deserialize)]
struct Job {
    name: String,
    url: String,
    count: usize,
    account: Address,
    height: Height,
}

pub fn run(job: &str) -> Value {
    let job: Job = serde_json::from_str(job).expect("a job");
    let genesis = std::fs::read("genesis.json").expect("a readable genesis");
    let genesis = Genesis::from_json(&genesis).expect("a valid genesis");
    let node = Client::new(&job.url, &job.url);
    let checker = ProofChecker::new(Some(genesis.clone()), &node);
    let sender = || Sender::new(&node).map(|sender| sender.trusting(genesis.clone()).again());
    let answer = match job.name.as_str() {
        "follow" => job.follow(&checker, &node),
        "payments" => job.payments(&checker, &node),
        "send" => sender().and_then(|sender| job.send(&sender)),
        "call" => sender().and_then(|sender| job.call(&sender, &checker, &node)),
        _ => job.read(&checker, &node),
    };
    json!({"answer": answer.expect("an answer")})
}

const fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}

fn key() -> SecretKey {
    node::config::read_key(Path::new("keys/alice")).expect("a key")
}

impl Job {
    /// Answers with the last result.
    fn repeat(&self, mut once: impl FnMut() -> Result<Value>) -> Result<Value> {
        let mut last = Value::Null;
        for _ in 0..self.count {
            last = once()?;
        }
        Ok(json!([self.count, last]))
    }

    fn read(&self, checker: &ProofChecker<'_>, node: &Client) -> Result<Value> {
        Ok(match self.name.as_str() {
            "balance" => self.repeat(|| {
                let path = paths::account(&self.account) + "?proof=true";
                let (found, _) = checker.get_verified::<api::Account>(&path, &self.account)?;
                Ok(json!(found.account.balance.0))
            })?,
            "query" => self.repeat(|| {
                Ok(client::query_program(checker, node, (PROGRAM, "count"), "", None)?.result)
            })?,
            "history" => {
                let of = Key::Account(self.account);
                let found = client::get_joined_history((checker, node), [], &of, None, self.count)?;
                let all = found.page.transactions;
                json!([all.len(), all.last().map(|oldest| oldest.id)])
            }
            "statement" => {
                let found = client::get_statement((checker, node), [], &self.account, None, None)?;
                let sum: u64 = found
                    .lines
                    .iter()
                    .map(|it| it.movement.movement.amount.0)
                    .sum();
                json!([found.lines.len(), sum])
            }
            "space" => {
                let all = client::get_records(checker, node, SPACE, None)?.records;
                let digits: usize = all.iter().map(|record| record.value_hex.len()).sum();
                json!([all.len(), digits / 2])
            }
            "range" => {
                let range = (SPACE, &KeyRange::default());
                let all = client::get_range(checker, node, range, self.count, None)?.records;
                json!([all.len(), all.last().map(|record| &record.key_hex)])
            }
            "picture" => {
                let (picture, is_verified) = client::get_picture(checker, node, self.height)?;
                json!([picture.waiting.len(), is_verified])
            }
            _ => Value::Null,
        })
    }

    fn follow(&self, checker: &ProofChecker<'_>, node: &Client) -> Result<Value> {
        let (mut count, mut height) = (0, 0);
        let on_event = |event| {
            if let api::Event::Block(block) = event {
                count += block.details.as_ref().map_or(0, Vec::len);
                height = block.height.0;
            }
            continue_if(count < self.count)
        };
        let follower = Follower::from_height(self.height).verifying(checker);
        follower
            .details(true)
            .run(|| vec![node.clone()], on_event)?;
        Ok(json!([count, height]))
    }

    fn payments(&self, checker: &ProofChecker<'_>, node: &Client) -> Result<Value> {
        let (mut count, mut sum) = (0, 0);
        let on_event = |event| {
            if let PaymentEvent::Payment(payment) = event {
                count += 1;
                sum += payment.amount.0;
            }
            continue_if(count < self.count)
        };
        let mut follower = Follower::from_height(self.height).verifying(checker);
        follower.payments(self.account, || vec![node.clone()], on_event)?;
        Ok(json!([count, sum]))
    }

    /// A `Sender` makes one call at a time, so most calls do not wait for their block.
    fn send(&self, sender: &Sender) -> Result<Value> {
        let (key, to, amount) = (key(), self.account, Amount(1));
        for left in (0..self.count).rev() {
            let wait = left.is_multiple_of(PENDING_MAX).then_some(COMMIT_TIMEOUT);
            sender.send(
                &key,
                &[Operation::Transfer { to, amount }],
                Options::waiting(wait),
            )?;
        }
        Ok(json!([self.count, null]))
    }

    fn call(&self, sender: &Sender, checker: &ProofChecker<'_>, node: &Client) -> Result<Value> {
        let add = Action::Call {
            method: "add",
            amount: Amount(0),
            arguments: b"",
        };
        let (key, operations) = (key(), [add.operation(PROGRAM)]);
        self.repeat(|| {
            let options = Options::waiting(Some(COMMIT_TIMEOUT));
            let called = sender.send(&key, &operations, options)?;
            let found = client::get_receipt(checker, node, &called.id.expect("an id"))?;
            Ok(found.expect("a receipt").0.result)
        })
    }
}
