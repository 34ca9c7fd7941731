//! What scenarios do with a testnet: transfers, crashes, and checks of what its nodes agree on.

use client::{Client, paths};
use harness::{
    program::{Program, array, number, text},
    testnet,
    wait::eventually,
};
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

    /// Sends a transfer, and waits until it is committed.
    pub fn transfer(&self, from: &str, to: &str, amount: u64) -> CommittedTransaction {
        let line = format!("tx transfer {from} {to} {amount}");
        CommittedTransaction::from_json(&self.ok(&line))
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
        Client::new(node, text(&self.node(node), "http"))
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

    /// Waits until a node's entry in `testnet status` is wanted.
    pub fn wait_for_node(&self, name: &str, state: &str, is_wanted: impl Fn(&Value) -> bool) {
        let condition = format!("{name} {state}");
        eventually(&condition, || wanted(self.node(name), &is_wanted));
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

    /// Asserts that `count` nodes agree on a block that was committed while `node` was down.
    pub fn assert_goes_on_without(&self, node: &str, count: usize) {
        self.kill(node);
        let committed = self.transfer("alice", "bob", 1);
        self.start(node);
        self.assert_agreement(committed.height, count);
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

    /// Waits until `count` nodes have reached this height. Then asserts that their state roots at this height are equal.
    pub fn assert_agreement(&self, height: u64, count: usize) {
        let condition = format!("{count} nodes have reached height {height}");
        self.wait_for(&condition, "testnet status", |status| {
            let heights = array(status, "nodes").iter().map(|n| n["height"].as_u64());
            heights.filter(|own| *own >= Some(height)).count() == count
        });
        let roots = self.ok(&format!("verify roots --no-strict --height {height}"));
        let nodes = roots["nodes"].as_array().unwrap();
        let equal = nodes.iter().filter(|n| n["root"] == roots["root"]).count();
        assert!(roots["agree"] == true && equal == count, "{roots}");
    }

    /// Commits transactions until the certificate of a block has this validator's signature.
    pub fn wait_for_vote_of(&self, node: &str) {
        let validators = self.ok("query validators");
        let list = validators["validators"].as_array().unwrap();
        let validator = list.iter().find(|v| v["name"] == node);
        let validator = validator.unwrap_or_else(|| panic!("no {node} in {validators}"));
        eventually(&format!("{node} has signed a block"), || {
            let height = self.transfer("alice", "bob", 1).height;
            let certificate = &self.ok(&format!("query block {height}"))["certificate"];
            let signatures = certificate["signatures"].as_array().unwrap();
            let signed = signatures
                .iter()
                .any(|s| s["validator"] == validator["address"]);
            signed.then_some(()).ok_or_else(|| certificate.to_string())
        });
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
