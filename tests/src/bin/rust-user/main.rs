//! An app on the Rust client. It answers the requests of `tests/search/users.py`, one on each line.
//! With `--job`, it runs one of the benchmark's [`jobs`] instead.
#![allow(
    clippy::print_stdout,
    clippy::expect_used,
    reason = "only tests and benchmarks run it, and they read its output"
)]

mod jobs;

use client::{
    Client, Error, Follower, Options, PaymentEvent, ProofChecker, Result, Sender, api, paths,
};
use ledger::{
    codec,
    genesis::Genesis,
    state::{
        entries::{Account, Key},
        key_order::KeyRange,
    },
    transaction::SignedTransaction,
    units::Height,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{ops::ControlFlow, path::PathBuf, time::Duration};

/// Each kind of request uses some of these fields.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Request {
    r#do: String,
    name: Value,
    height: Option<Height>,
    account: Option<String>,
    space: String,
    key_hex: String,
    limit: usize,
    reverse: bool,
    program: String,
    key: PathBuf,
    orders: Vec<Order>,
    seconds: u64,
    valid_for: Option<u64>,
    waits: bool,
    start: Height,
    until: Height,
    after: Option<Value>,
    position: String,
    /// The first and the last height or time of a statement.
    period: (Option<String>, Option<String>),
}

#[derive(Deserialize)]
struct Order {
    draft: String,
    reference: Option<String>,
    #[serde(default)]
    again: bool,
    #[serde(default)]
    new_address: bool,
}

fn main() {
    let mut arguments = std::env::args().skip(1).peekable();
    if arguments.next_if_eq("--job").is_some() {
        println!("{}", jobs::run(&arguments.next().expect("a job")));
        return;
    }
    // An empty argument stands for no root of trust.
    let genesis = arguments
        .next()
        .filter(|file| !file.is_empty())
        .map(|file| {
            let text = std::fs::read(file).expect("a readable genesis");
            Genesis::from_json(&text).expect("a valid genesis")
        });
    let token = std::env::var("TINTYPE_TOKEN").ok();
    let connect = |url: String| Client::new(&url, &url).with_token(token.clone());
    let nodes: Vec<Client> = arguments.map(connect).collect();
    let mut sender = None;
    for line in std::io::stdin().lines() {
        let request: Request = serde_json::from_str(&line.expect("text")).expect("a request");
        let answer = match request.r#do.as_str() {
            "send" => request
                .orders
                .iter()
                .map(|order| request.send(&mut sender, genesis.as_ref(), &nodes, order))
                .collect(),
            "payments" => request.receive(genesis.clone(), &nodes),
            "events" => request.follow(genesis.as_ref(), &nodes),
            _ => client::from_any_node(nodes.clone(), |node| {
                request.read(&ProofChecker::new(genesis.clone(), node), node, &nodes)
            })
            .unwrap_or_else(failure),
        };
        println!("{answer}");
    }
}

fn failure(error: Error) -> Value {
    let mut document = Value::Object(error.details);
    document["error"] = json!({"code": error.code, "message": error.message});
    document
}

fn with_verified(answer: impl serde::Serialize, verified: bool) -> Value {
    let mut document = json!(answer);
    document["verified"] = verified.into();
    document
}

/// A JSON value of this crate cannot hold every integer, so the search takes marked texts for them.
fn number(read: serde_json::Result<i128>) -> String {
    read.map_or_else(|error| error.to_string(), |number| format!("n:{number}"))
}

impl Request {
    /// Like the other apps, it keeps its sender from one payment to the next.
    fn send(
        &self,
        kept: &mut Option<Sender>,
        genesis: Option<&Genesis>,
        nodes: &[Client],
        order: &Order,
    ) -> Value {
        let draft = hex::decode(&order.draft).expect("hex");
        let draft: SignedTransaction = codec::decode(&draft, draft.len()).expect("a transaction");
        let key = node::config::read_key(&self.key).expect("a key");
        let options = Options {
            nonce: None,
            valid_for: self.valid_for,
            wait: self.waits.then_some(Duration::from_secs(self.seconds)),
        };
        let connect = || {
            let sender = client::from_any_node(nodes.to_vec(), Sender::new)?;
            let sender = sender.or_through(nodes.to_vec());
            Ok(match genesis {
                Some(genesis) => sender.trusting(genesis.clone()),
                None => sender,
            })
        };
        let sent = kept.take().map_or_else(connect, Ok).and_then(|sender| {
            let sender = &*kept.insert(sender);
            let again = order.again.then(|| sender.again());
            let sender = again.as_ref().unwrap_or(sender);
            let confirming = order.new_address.then(|| sender.new_address());
            let sender = confirming.as_ref().unwrap_or(sender);
            let operations = &draft.transaction.operations;
            match &order.reference {
                Some(reference) => sender.send_once(&key, operations, reference, options),
                None => sender.send(&key, operations, options),
            }
        });
        sent.map_or_else(failure, |answer| json!(answer))
    }

    fn follow(&self, genesis: Option<&Genesis>, nodes: &[Client]) -> Value {
        let follower = self
            .after
            .as_ref()
            .map_or(Follower::from_height(self.start), |at| {
                let hash = at["hash"].as_str().unwrap_or_default();
                let position = format!("{}:{hash}:{}", at["height"], at["time"]);
                Follower::after(position.parse().expect("a position"))
            });
        let account = self
            .account
            .as_ref()
            .map(|text| text.parse().expect("an address"));
        let mut follower = account.into_iter().fold(follower, Follower::account);
        if let (Some(genesis), Some(node)) = (genesis, nodes.first()) {
            follower = follower.verifying(&ProofChecker::new(Some(genesis.clone()), node));
        }
        let mut blocks = Vec::new();
        let on_event = |event| {
            let api::Event::Block(block) = event else {
                return ControlFlow::Continue(());
            };
            if account.is_some() && block.transaction_ids.is_empty() {
                return ControlFlow::Continue(());
            }
            let mut document = json!(block);
            document["receipts"] = block.receipts.iter().map(receipt_json).collect();
            blocks.push(document);
            match block.height < self.until {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        };
        let followed = follower.details(true).run(|| nodes.to_vec(), on_event);
        let mut document = followed.map_or_else(failure, |()| json!({}));
        document["blocks"] = blocks.into();
        document
    }

    fn receive(&self, genesis: Option<Genesis>, nodes: &[Client]) -> Value {
        let checker = ProofChecker::new(genesis, nodes.first().expect("a node"));
        let account = self.account.as_ref().and_then(|text| text.parse().ok());
        let position = self.position.parse().expect("a position");
        let mut payments = Vec::new();
        let on_event = |event| {
            if let PaymentEvent::Payment(payment) = event {
                payments.push(json!(payment));
            }
            if payments.len() < self.limit {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        let received = Follower::new(&checker, Some(position)).and_then(|mut follower| {
            follower.payments(account.expect("an address"), || nodes.to_vec(), on_event)
        });
        let mut document = received.map_or_else(failure, |()| json!({}));
        document["payments"] = payments.into();
        document
    }

    fn name(&self) -> String {
        self.name.as_str().map_or(self.name.to_string(), Into::into)
    }

    fn record_key(&self) -> Vec<u8> {
        hex::decode(&self.key_hex).expect("hex")
    }

    fn read(&self, checker: &ProofChecker<'_>, node: &Client, nodes: &[Client]) -> Result<Value> {
        let (name, space) = (self.name(), self.space.as_str());
        Ok(match self.r#do.as_str() {
            "history" => self.history(checker, node, nodes)?,
            "statement" => {
                let address = name.parse().expect("an address");
                let (since, until) = (self.period.0.as_deref(), self.period.1.as_deref());
                let (checker, others) = (&checker.clone().allow_incomplete(true), nodes.to_vec());
                let found = client::get_statement((checker, node), others, &address, since, until)?;
                json!(found)
            }
            "reference" => {
                let account = self.account.as_ref().and_then(|text| text.parse().ok());
                let account = account.expect("an address");
                let (found, verified) = client::get_reference(checker, &account, &name, None)?;
                with_verified(found, verified)
            }
            "tx" => {
                let found = client::get_transaction(checker, node, &name)?;
                with_verified(found.answer, found.verified)
            }
            "block" => {
                let block: api::Block = node.get(&paths::block(&name))?;
                with_verified(&block, checker.verify_block(&block, &name)?)
            }
            "total" => {
                let found =
                    client::query_program(checker, node, (&self.program, "total"), "", None)?;
                let mut document = json!(found);
                document["result"] = number(found.result_as()).into();
                document
            }
            "receipt" => {
                let found = client::get_receipt(checker, node, &name.parse().expect("an id"))?;
                json!({"receipt": found.map(|(receipt, _)| receipt_json(&receipt))})
            }
            "records" => {
                let all = client::get_records(checker, node, space, self.height)?;
                let page = json!({"records": all.records, "height": all.state_proof.height});
                with_verified(page, all.verified)
            }
            "range" => {
                let range = KeyRange {
                    reverse: self.reverse,
                    ..KeyRange::default()
                };
                let all =
                    client::get_range(checker, node, (space, &range), self.limit, self.height)?;
                let page = json!({"records": all.records, "height": all.state_proof.height});
                with_verified(page, all.verified)
            }
            _ => self.entries(checker, node)?,
        })
    }

    fn entries(&self, checker: &ProofChecker<'_>, node: &Client) -> Result<Value> {
        let query = client::query(self.height.map(|height| height.0), &["proof=true"]);
        Ok(match self.r#do.as_str() {
            "account" => {
                let address = self.name().parse().expect("an address");
                let path = paths::account(&address) + &query;
                let (account, verified) = checker.get_verified::<api::Account>(&path, &address)?;
                with_verified(account, verified)
            }
            "record" => {
                let name = (self.space.clone(), self.record_key());
                let path = paths::record(&name.0, &String::from_utf8_lossy(&name.1)) + &query;
                let (record, verified) = checker.get_verified::<api::Record>(&path, &name)?;
                with_verified(record, verified)
            }
            _ => {
                let path = format!("{}{query}", paths::PARAMETERS);
                let (found, verified) = checker.get_verified::<api::ChainParameters>(&path, &())?;
                let (state, subtree) = (found.state_proof, Key::accounts_subtree());
                let entries = client::get_entries::<Account>(checker, node, &state, subtree)?;
                let accounts = entries.into_iter().filter_map(|(key, account)| match key {
                    Key::Account(address) => Some(api::ListedAccount::new(None, address, &account)),
                    _ => None,
                });
                let accounts: Vec<_> = accounts.collect();
                with_verified(
                    json!({"accounts": accounts, "height": state.height}),
                    verified,
                )
            }
        })
    }

    fn history(
        &self,
        checker: &ProofChecker<'_>,
        node: &Client,
        nodes: &[Client],
    ) -> Result<Value> {
        let (space, key) = (self.space.clone(), self.record_key());
        let subject = match &self.account {
            Some(address) => Key::Account(address.parse().expect("an address")),
            None if key.is_empty() => Key::Space(space),
            None => Key::Record { space, key },
        };
        let checker = &checker.clone().allow_incomplete(true);
        let read = |before: Option<&str>| {
            client::get_joined_history((checker, node), nodes.to_vec(), &subject, before, 7)
        };
        let mut all = read(None)?;
        while let Some(next) = all.page.next.take() {
            let mut rest = read(Some(&next))?;
            all.page.transactions.append(&mut rest.page.transactions);
            all.missing.append(&mut rest.missing);
            all.page.next = rest.page.next;
        }
        let mut document = json!(all.page);
        document["complete"] = all.missing.is_empty().into();
        Ok(document)
    }
}

fn receipt_json(receipt: &api::Receipt) -> Value {
    let result = |text: String| json!({"result": number(serde_json::from_str(&text))});
    let event = |index| json!({"data": number(receipt.event_as(index))});
    json!({
        "id": receipt.id,
        "calls": receipt.results_json().map(result).collect::<Value>(),
        "events": (0..receipt.events.len()).map(event).collect::<Value>(),
    })
}
