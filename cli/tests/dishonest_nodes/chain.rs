//! A chain of two blocks, and a fake node that answers for it like a real one. Tests can tamper with the answers.

use client::api;
use harness::fake_node::{serve_json, status};
use ledger::{
    block::{CommittedBlock, TransactionTree},
    codec,
    genesis::Genesis,
    hash::{Address, TxId},
    keys::SecretKey,
    state::{
        Execution, State, StateView,
        entries::{self, Entry, Key},
        tree::{Change, Op, PageLimits, Place, PlaceRange, Prefix},
    },
    test_chain::{self, committed_block, key},
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Amount, Height, Nonce, TimestampMs},
    untrusted::Untrusted,
};
use serde_json::{Value, json};
use std::{slice, sync::Arc};

/// A response: the HTTP status and the document.
type Response = (u16, Value);

pub fn error(status: u16, code: &str, message: &str) -> Response {
    let error = json!({"code": code, "message": message, "help": ""});
    (status, json!({"error": error}))
}

pub struct Chain {
    pub genesis: Genesis,
    pub alice: SecretKey,
    validator: SecretKey,
    states: Vec<State>,
    blocks: Vec<CommittedBlock>,
    ids: Vec<TxId>,
}

impl Chain {
    /// In block 1, Alice creates a space and a record. In block 2, she tries to send more than she has.
    pub fn new() -> Self {
        let (validator, alice) = (key(1), key(2));
        let accounts = vec![test_chain::alice(&alice, 1_000)];
        let genesis = Genesis {
            // From 8 on, the names of validators need a list of entries, which this node lacks.
            protocol_version: 7,
            time: TimestampMs(1_000),
            ..test_chain::genesis("made-up", slice::from_ref(&validator), accounts)
        };
        let states = vec![State::genesis(&genesis).unwrap()];
        let mut chain = Self {
            genesis,
            alice,
            validator,
            states,
            blocks: vec![],
            ids: vec![],
        };
        let notes = || "notes".to_owned();
        chain.commit(vec![
            Operation::CreateSpace {
                space: notes(),
                writers: vec![],
            },
            Operation::Put {
                space: notes(),
                key: b"hello".to_vec(),
                value: b"world".to_vec(),
                expected: None,
            },
        ]);
        chain.commit(vec![Operation::Transfer {
            to: Address([9; 32]),
            amount: Amount(1_000_000),
        }]);
        chain
    }

    /// Changes the last state without any transaction: adds a record, and changes another.
    pub fn corrupt_last_state(&mut self) {
        let state = self.states.pop().unwrap();
        let mut tree = state.tree().clone();
        let name = |key: &str| ("notes".to_owned(), key.as_bytes().to_vec());
        let hello: entries::Record = StateView::from(state.clone())
            .entry(&name("hello"))
            .unwrap()
            .unwrap();
        for (key, value) in [("hello", "WORLD"), ("ghost", "boo")] {
            let record = entries::Record {
                value: value.into(),
                ..hello.clone()
            };
            let key = entries::Record::key(&name(key));
            let (bytes, value) = (key.encode(), codec::encode(&record));
            let op = Op::Put {
                key: &bytes,
                value: &value,
            };
            let place = key.place();
            tree.apply(&[Change { place, op }]).unwrap();
        }
        self.states
            .push(State::from_parts(state.protocol_version(), state.height(), tree).unwrap());
    }

    /// Lets the validator certify another block for the last height.
    pub fn replace_last_block(&mut self) {
        self.blocks.pop();
        self.states.pop();
        self.ids.pop();
        self.commit(vec![Operation::Transfer {
            to: Address([9; 32]),
            amount: Amount(500),
        }]);
    }

    /// The ids of the committed and the failed transaction.
    pub fn ids(&self) -> [String; 2] {
        [self.ids[0].to_string(), self.ids[1].to_string()]
    }

    fn commit(&mut self, operations: Vec<Operation>) {
        let chain = self.genesis.chain_id();
        let parent = self.states.last().unwrap().clone();
        let signed: SignedTransaction = Transaction {
            chain,
            sender: self.alice.public_key(),
            nonce: Nonce(self.blocks.len() as u64),
            last_valid: Height(100),
            operations,
        }
        .sign(&self.alice);
        self.ids.push(signed.id());
        let mut execution = Execution::new(&parent);
        let verified = Untrusted::new(signed.clone()).verify(&chain).unwrap();
        execution.apply(&verified).unwrap();
        let executed = execution.finish();
        let before = self.blocks.last();
        let signers = slice::from_ref(&self.validator);
        let committed = committed_block(chain, before, &executed, vec![signed], signers);
        self.blocks.push(committed);
        self.states.push(executed.state);
    }

    /// Starts a node whose responses `tamper` may change. Returns its URL.
    pub fn serve(
        self: &Arc<Self>,
        tamper: impl Fn(&str, &mut Response) + Send + 'static,
    ) -> String {
        let chain = Arc::clone(self);
        serve_json(move |target| {
            let mut response = chain.answer(target);
            tamper(target, &mut response);
            response
        })
    }

    /// The response of an honest node.
    pub fn answer(&self, target: &str) -> Response {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let height = query.split('&').find_map(|p| p.strip_prefix("height="));
        let latest = self.blocks.len();
        let at = height.map_or(latest, |h| h.parse().unwrap());
        let parts: Vec<&str> = path.trim_start_matches("/v1/").split('/').collect();
        match parts.as_slice() {
            ["accounts", address] => self.account(address.parse().unwrap(), at),
            ["spaces", space, "records", key] => self.record(space, key, at),
            ["spaces", space] => self.space(space, at),
            ["validators"] => self.validators(at),
            ["blocks", "latest"] => (200, json!(self.block(latest))),
            ["blocks", name] => (200, json!(self.block(name.parse().unwrap()))),
            ["transactions", id] => self.transaction(id),
            ["light", name] => (200, json!(self.light(name.parse().unwrap()))),
            ["roots", at] => self.root(at.parse().unwrap()),
            ["states", at, what] => self.part_of_state(at.parse().unwrap(), what, query),
            ["status"] => {
                let mut status = status("node", latest as u64, true, &[]);
                status["chain_id"] = json!(self.genesis.chain_id());
                status["state_root"] = json!(self.states[latest].root());
                (200, status)
            }
            // This chain has not reached a snapshot height yet.
            ["pictures" | "attestations" | "nodes"] => error(404, "not_found", ""),
            other => panic!("{other:?}"),
        }
    }

    fn state_proof(&self, key: &Key, at: usize) -> api::StateProof {
        let state = &self.states[at];
        let proof = state.tree().prove(&key.place());
        let block = at.checked_sub(1).map(|n| &self.blocks[n]);
        api::StateProof {
            height: state.height(),
            state_root: state.root(),
            verified: true,
            certified: None,
            proof: Some(hex::encode(codec::encode(&proof))),
            header: block.map(|b| b.block.header.clone()),
            certificate: block.map(|b| b.certificate.clone()),
        }
    }

    fn entry<E: Entry>(&self, name: &E::Name, at: usize) -> Option<E> {
        let view = StateView::from(self.states[at].clone());
        view.entry::<E>(name).unwrap()
    }

    pub fn absent(state_proof: &Value) -> Response {
        let mut response = error(404, "not_found", "there is none");
        response.1["absence"] = state_proof.clone();
        response
    }

    fn account(&self, address: Address, at: usize) -> Response {
        let state_proof = self.state_proof(&Key::Account(address), at);
        let Some(account) = self.entry::<entries::Account>(&address, at) else {
            return Self::absent(&json!(state_proof));
        };
        let answer = api::Account {
            account: api::ListedAccount::new(Some("alice".into()), address, &account),
            next_nonce: account.nonce,
            state_proof,
        };
        (200, json!(answer))
    }

    fn record(&self, space: &str, key: &str, at: usize) -> Response {
        let name = (space.to_owned(), key.as_bytes().to_vec());
        let state_proof = self.state_proof(&entries::Record::key(&name), at);
        let Some(record) = self.entry::<entries::Record>(&name, at) else {
            return Self::absent(&json!(state_proof));
        };
        let answer = api::Record {
            space: space.into(),
            record: api::SpaceRecord::new(key.as_bytes(), record),
            state_proof,
        };
        (200, json!(answer))
    }

    fn space(&self, name: &str, at: usize) -> Response {
        let space = self.entry::<entries::Space>(name, at).unwrap();
        let answer = api::Space {
            space: name.into(),
            summary: api::SpaceSummary::new(&space, 1),
            deposit: space.deposit,
            bytes: 1,
            records_root: None,
            state_proof: self.state_proof(&Key::Space(name.into()), at),
        };
        (200, json!(answer))
    }

    fn validators(&self, at: usize) -> Response {
        let set = &self.states[at].validators().current;
        let one = |v: &ledger::validators::Validator| api::Validator {
            name: Some("node0".into()),
            address: v.address,
            public_key: v.public_key,
            power: v.power,
        };
        let answer = api::Validators {
            validators: set.iter().map(one).collect(),
            total_power: set.total(),
            state_proof: self.state_proof(&Key::Validators, at),
        };
        (200, json!(answer))
    }

    pub fn block(&self, height: usize) -> api::Block {
        let committed = &self.blocks[height - 1];
        let header = committed.block.header.clone();
        let transactions = committed.block.transactions.iter();
        api::Block {
            transactions_detail: None,
            sent_transactions: None,
            next: None,
            height: header.height,
            hash: header.hash(),
            parent: header.parent,
            time: header.time,
            round: header.round,
            proposer: header.proposer,
            state_root: header.state_root,
            transactions: transactions.map(SignedTransaction::id).collect(),
            outcomes: Some(committed.outcomes.iter().map(|o| o.code).collect()),
            header,
            certificate: committed.certificate.clone(),
        }
    }

    /// The item of `transactions_detail` for the only transaction of this block.
    pub fn detail(&self, height: usize) -> api::TransactionDetail {
        let CommittedBlock {
            block, outcomes, ..
        } = &self.blocks[height - 1];
        api::TransactionDetail {
            id: block.transactions[0].id(),
            height: block.header.height,
            index: 0,
            time: block.header.time,
            outcome: outcomes[0].code,
            content: (&block.transactions[0]).into(),
            facts: api::TransactionFacts::default(),
            inclusion: None,
        }
    }

    fn light(&self, height: usize) -> api::LightBlock {
        let block = self.block(height);
        api::LightBlock {
            height: block.height,
            hash: block.hash,
            header: block.header,
            certificate: block.certificate,
            validators: self.states[height].validators().current.clone(),
        }
    }

    fn root(&self, at: usize) -> Response {
        let Some(state) = self.states.get(at) else {
            return error(404, "future_height", "not reached");
        };
        let root = state.root();
        (200, json!({"name": "node", "height": at, "root": root}))
    }

    /// Like the real API, but without its limits.
    fn part_of_state(&self, at: usize, what: &str, query: &str) -> Response {
        let named = |name: &str| {
            let mut parts = query.split('&').filter_map(|part| part.split_once('='));
            parts.find(|(n, _)| *n == name).unwrap().1.to_owned()
        };
        let place = |name: &str| -> Place { named(name).parse().unwrap() };
        let state = &self.states[at];
        let (tree, height, state_root) = (state.tree(), state.height(), state.root());
        let mut answer = json!({"height": height, "state_root": state_root});
        if what == "parts" {
            let below = Prefix::new(place("prefix"), named("bits").parse().unwrap()).unwrap();
            let parts = tree.subtree(&below).map(|subtree| subtree.parts(4));
            answer["parts_hex"] = hex::encode(codec::encode(&parts.unwrap_or_default())).into();
            return (200, answer);
        }
        let (from, to) = (place("from"), place("to"));
        let limits = PageLimits {
            entries: 1,
            bytes: 100,
        };
        let proof = tree.prove_range(PlaceRange { from, to }, limits);
        answer["proof"] = hex::encode(codec::encode(&proof)).into();
        (200, answer)
    }

    fn transaction(&self, id: &str) -> Response {
        let at = self.ids.iter().position(|i| i.to_string() == id).unwrap();
        let block = self.block(at + 1);
        let failed = at == 1;
        let outcome = self.blocks[at].outcomes[0];
        let tree = TransactionTree::new([(self.ids[at], &outcome)]);
        let answer = json!({
            "inclusion": api::InclusionProof::new(&tree.path(0).unwrap(), outcome.code),
            "header": block.header,
            "certificate": block.certificate,
            "id": id,
            "status": if failed { "failed" } else { "committed" },
            "code": failed.then_some("insufficient_balance"),
            "message": outcome.message(),
            "height": block.height,
            "block_hash": block.hash,
            "state_root": block.state_root,
            "index": 0,
            "elapsed_ms": null,
        });
        (200, answer)
    }
}
