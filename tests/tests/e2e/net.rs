//! What scenarios do with a testnet: transfers, crashes, and checks of what its nodes agree on.

use client::{Client, paths};
use harness::{
    program::{Program, array, number, text},
    testnet,
    wait::{TIMEOUT, eventually, wait_for},
};
use ledger::{codec, keys::SecretKey, test_chain, transaction::Operation, units::Amount};
use node::config::{NodeDir, read_key};
use serde_json::Value;
use std::{fs, ops::Deref, path::Path, slice};

pub fn program(dir: &Path) -> Program {
    Program::new(env!("CARGO_BIN_EXE_tintype-under-test"), dir)
}

pub struct Testnet(testnet::Testnet);

impl Deref for Testnet {
    type Target = testnet::Testnet;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

/// A committed transaction and its block, as `tintype` reports them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedTransaction {
    pub id: String,
    pub height: u64,
    pub block_hash: String,
}

impl CommittedTransaction {
    /// Reads the output of `tx` or `query tx`. Panics if the transaction is not committed.
    pub fn from_json(document: &Value) -> Self {
        assert_eq!(document["status"], "committed", "{document}");
        Self {
            id: text(document, "id").into(),
            height: number(document, "height"),
            block_hash: text(document, "block_hash").into(),
        }
    }
}

impl Testnet {
    /// Prepares a testnet without starting nodes.
    pub fn empty() -> Self {
        Self(testnet::Testnet::new(program))
    }

    pub fn up() -> Self {
        Self::up_with("")
    }

    /// Starts a testnet in the background, with these options of `tintype testnet`.
    pub fn up_with(options: &str) -> Self {
        let net = Self::empty();
        net.create(options);
        net
    }

    /// Starts two validators, for [`Self::submit_backlog`].
    pub fn with_small_blocks() -> Self {
        let limits = "--parameter block_bytes_max=8192 --parameter transaction_bytes_max=4096";
        Self::up_with(&format!("--validators 2 {limits}"))
    }

    /// Gives `node0` a request for a snapshot, and then more transactions than fit into the block
    /// of the request. So they wait at the snapshot if `node1` is paused now. Returns all ids.
    pub fn submit_backlog(&self) -> Vec<String> {
        let mut transactions = vec![vec![self.empty_transfer(); 60]; 9];
        transactions.insert(0, vec![Operation::TakeSnapshot]);
        self.submit(&transactions)
    }

    /// Sends a transfer, and waits until it is committed.
    pub fn transfer(&self, from: &str, to: &str, amount: u64) -> CommittedTransaction {
        let line = format!("tx transfer {from} {to} {amount}");
        CommittedTransaction::from_json(&self.ok(&line))
    }

    pub fn node_dir(&self, node: &str) -> NodeDir {
        NodeDir::new(self.dir().join(node))
    }

    fn alice(&self) -> SecretKey {
        read_key(&self.dir().join("keys/alice")).unwrap()
    }

    /// An operation of Alice that changes no balance.
    pub fn empty_transfer(&self) -> Operation {
        let (to, amount) = (self.alice().address(), Amount(0));
        Operation::Transfer { to, amount }
    }

    /// Signs Alice's next transactions. Returns their ids once `node0` has accepted them.
    pub fn submit(&self, transactions: &[Vec<Operation>]) -> Vec<String> {
        let key = self.alice();
        let chain = self.node_dir("node0").genesis().unwrap().chain_id();
        let account = self.get("node0", &paths::account(&key.address()));
        let sign = |(nonce, operations): (u64, &Vec<Operation>)| {
            let signed = test_chain::signed(chain, &key, nonce, 100_000, operations.clone());
            hex::encode(codec::encode(&signed))
        };
        let nonces = number(&account, "next_nonce")..;
        let signed: Vec<String> = nonces.zip(transactions).map(sign).collect();
        eventually("node0 accepts the transactions", || {
            let answers = self
                .client("node0")
                .post(paths::TRANSACTIONS, &signed, TIMEOUT);
            let answers: Vec<Value> = answers.map_err(|e| e.to_string())?;
            match answers.iter().find(|answer| answer["status"] == "failed") {
                Some(failed) => Err(failed.to_string()),
                None => Ok(answers.iter().map(|a| text(a, "id").to_owned()).collect()),
            }
        })
    }

    pub fn wait_for_commit(&self, id: &str) -> CommittedTransaction {
        let path = paths::transaction(&id) + "?wait=2";
        let is_decided = |found: &Value| found["status"] != "pending";
        CommittedTransaction::from_json(&self.wait_for_answer("node0", &path, is_decided))
    }

    /// Commits empty transfers until one is at this height or above. Returns all of them.
    pub fn advance_to(&self, height: u64) -> Vec<CommittedTransaction> {
        let mut all: Vec<CommittedTransaction> = Vec::new();
        while all.last().is_none_or(|last| last.height < height) {
            let ids = self.submit(&[vec![self.empty_transfer()]]);
            all.push(self.wait_for_commit(&ids[0]));
        }
        all
    }

    /// Kills a node with `SIGKILL`.
    pub fn kill(&self, node: &str) {
        let document = self.ok(&format!("testnet kill {node}"));
        assert_eq!(document["state"], "stopped", "{document}");
    }

    pub fn start(&self, node: &str) {
        let document = self.ok(&format!("testnet start {node}"));
        assert_eq!(document["state"], "running", "{document}");
    }

    /// Deletes everything in a stopped node's folder except its key.
    pub fn wipe(&self, node: &str) {
        testnet::wipe(&self.dir().join(node)).unwrap();
        assert_eq!(self.node(node)["state"], "stopped");
    }

    pub fn client(&self, node: &str) -> Client {
        let info = wait_for(&format!("{node} to run"), || self.node_dir(node).running());
        Client::new(node, &info.http)
    }

    /// Repeats a request until its answer is wanted, and returns that. A request costs far less
    /// than a command.
    pub fn wait_for_answer(
        &self,
        node: &str,
        path: &str,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> Value {
        eventually(&format!("{node} has the wanted answer to {path}"), || {
            let answer = self.client(node).get(path);
            wanted(answer.map_err(|e| e.to_string())?, &is_wanted)
        })
    }

    pub fn get(&self, node: &str, path: &str) -> Value {
        self.wait_for_answer(node, path, |_| true)
    }

    pub fn wait_for_status(&self, node: &str, is_wanted: impl Fn(&Value) -> bool) {
        self.wait_for_answer(node, paths::STATUS, is_wanted);
    }

    pub fn height(&self) -> u64 {
        number(&self.get("node0", paths::STATUS), "height")
    }

    /// Waits until a node has the snapshot of this height.
    pub fn wait_for_snapshot(&self, node: &str, height: u64) {
        self.wait_for_answer(node, paths::SNAPSHOTS, |list| {
            array(list, "snapshots")
                .iter()
                .any(|s| s["height"] == height)
        });
    }

    /// Advances a chain with a snapshot interval of 10 to its next snapshot, and waits until these
    /// nodes have that. Returns its height.
    pub fn advance_to_snapshot(&self, nodes: &[&str]) -> u64 {
        let height = (self.height() / 10 + 1) * 10;
        self.advance_to(height);
        for node in nodes {
            self.wait_for_snapshot(node, height);
        }
        height
    }

    /// Repeats a command until its output is wanted, and returns that.
    pub fn wait_for(
        &self,
        condition: &str,
        line: &str,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> Value {
        eventually(condition, || wanted(self.ok(line), &is_wanted))
    }

    pub fn wait_for_success(&self, line: &str) {
        eventually(&format!("`{line}` succeeds"), || {
            let output = self.run(line);
            (output.exit_code == Some(0))
                .then_some(())
                .ok_or(format!("{output:?}"))
        });
    }

    /// Asserts that `count` nodes agree on a new block.
    pub fn assert_goes_on(&self, count: usize) {
        self.assert_agreement(self.transfer("alice", "bob", 1).height, count);
    }

    /// Asserts that `count` nodes agree on the blocks of these transactions, which are still there.
    pub fn assert_all_have(&self, acknowledged: &[CommittedTransaction], count: usize) {
        let highest = acknowledged.iter().map(|a| a.height).max().unwrap();
        self.assert_agreement(highest, count);
        // A load commits hundreds, and a request is much cheaper than a command.
        let node = self.client("node0");
        for expected in acknowledged {
            let found = node.get::<Value>(&paths::transaction(&expected.id));
            let block = node.get::<Value>(&paths::block(&expected.height));
            if let (Ok(found), Ok(block)) = (found, block)
                && found["status"] == "committed"
            {
                assert_eq!(&CommittedTransaction::from_json(&found), expected);
                assert_eq!(block["hash"], expected.block_hash, "{block}");
            } else {
                // node0 may have skipped the block by a snapshot. Commands ask other nodes, too.
                self.assert_still_committed(slice::from_ref(expected));
            }
        }
    }

    pub fn status(&self) -> Value {
        self.ok("testnet status")
    }

    /// Returns the entry of one node in `testnet status`.
    pub fn node(&self, name: &str) -> Value {
        let status = self.status();
        let nodes = status["nodes"].as_array().unwrap();
        let node = nodes.iter().find(|node| node["name"] == name);
        node.unwrap_or_else(|| panic!("no node {name} in {status}"))
            .clone()
    }

    /// Waits until the running nodes have this height. Asserts that `count` have one root there.
    pub fn assert_agreement(&self, height: u64, count: usize) {
        for entry in fs::read_dir(self.dir()).unwrap().flatten() {
            if NodeDir::new(entry.path()).is_running() {
                let node = entry.file_name().into_string().unwrap();
                self.wait_for_status(&node, |status| status["height"].as_u64() >= Some(height));
            }
        }
        let roots = self.ok(&format!("verify roots --no-strict --height {height}"));
        let nodes = roots["nodes"].as_array().unwrap();
        let equal = nodes.iter().filter(|n| n["root"] == roots["root"]).count();
        assert!(roots["agree"] == true && equal == count, "{roots}");
    }

    /// Asserts that one of four validators votes. While `node2` is paused, no block is committed
    /// without it.
    pub fn assert_votes(&self, node: &str) {
        self.wait_for_status(node, |status| status["voting"] == true);
        self.ok("testnet pause node2");
        let ids = self.submit(&[vec![self.empty_transfer()]]);
        let height = self.wait_for_commit(&ids[0]).height;
        self.ok("testnet resume node2");
        let block = self.get("node0", &paths::block(&height));
        let address = self.node_dir(node).key().unwrap().address().to_string();
        let mut signatures = array(&block["certificate"], "signatures").iter();
        assert!(signatures.any(|s| s["validator"] == address), "{block}");
    }

    /// Asserts that each acknowledged transaction is still in the same block.
    pub fn assert_still_committed(&self, acknowledged: &[CommittedTransaction]) {
        for expected in acknowledged {
            let found =
                CommittedTransaction::from_json(&self.ok(&format!("query tx {}", expected.id)));
            assert_eq!(&found, expected);
            let block = self.ok(&format!("query block {}", expected.height));
            assert_eq!(block["hash"], expected.block_hash, "{block}");
        }
    }

    /// Waits until a line in a node's log contains `text`. Returns the last such line.
    pub fn wait_for_log_line(&self, node: &str, text: &str) -> String {
        let log = self.dir().join(node).join("node.log");
        eventually(&format!("{node} logs {text:?}"), || {
            let log = fs::read_to_string(&log).map_err(|e| e.to_string())?;
            let line = log.lines().rfind(|line| line.contains(text));
            line.map(str::to_owned).ok_or(log)
        })
    }
}

fn wanted(document: Value, is_wanted: &impl Fn(&Value) -> bool) -> Result<Value, String> {
    match is_wanted(&document) {
        true => Ok(document),
        false => Err(document.to_string()),
    }
}
